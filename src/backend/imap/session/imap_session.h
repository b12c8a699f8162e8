/* imap_session.h - one IMAP connection: its states, the command at hand, and what handlers may do with them.
 *
 * A handler (cmd_*.c) is called with the command parsed and legal in the present state. It acts, sets the tagged answer
 * (answer.h) and says what it waits for. The session tells what changed in the selected mailbox, sends the tagged
 * answer, and takes the next command. One command runs at a time; what the client sends ahead waits unread. Only
 * APPENDs run beside each other (session_ahead.c). */
#ifndef ROOST_BACKEND_IMAP_SESSION_IMAP_SESSION_H
#define ROOST_BACKEND_IMAP_SESSION_IMAP_SESSION_H

#include "backend_private.h"
#include "body_reader.h"
#include "imap_command.h"
#include "imap_input.h"
#include "mail_access.h"
#include "names.h"
#include "prefetcher.h"
#include "store_view.h"

struct selected;
struct command;
struct session;

/* listener_fn; ARG is the struct backend. */
void imap_session_accept(struct conn *conn, void *arg);

enum cmd_step {
	CMD_DONE,        /* the tagged answer is set */
	CMD_WANT_INPUT,  /* a line of the client: command->on_line is set */
	CMD_WANT_OUTPUT, /* output waits: command->resume is called when it has drained */
	CMD_WANT_COMMIT, /* a submission or mailbox_op is under way; its function calls session_resume() */
	CMD_WANT_TURN,   /* others shall have their turn: command->resume is called in a later one */
	CMD_WANT_BODY,   /* a session_body_reader() or the prefetcher is pending: command->resume is called after it */
};

typedef enum cmd_step cmd_fn(struct session *s, struct command *cmd);

enum answer_status { ANSWER_OK, ANSWER_NO, ANSWER_BAD };

/* The command at hand. */
struct command {
	struct arena arena; /* dies with the command */
	struct imap_command
		c;          /* its bytes are in the arena; those of APPEND only during the first call of its handler */
	struct bytes bytes; /* as it came, in the arena; none for APPEND */
	size_t input_bytes; /* of an APPEND that has not begun, and is still in the input */
	enum cmd_step step;
	cmd_fn *resume;
	/* LINE without its line end; lent during the call. */
	enum cmd_step (*on_line)(struct session *s, struct command *cmd, struct bytes line);
	void *state; /* the handler's own, in the arena */
	uint64_t started_ns;
	struct audit_event *audit; /* in the arena; NULL for most commands */
	bool is_quiet;             /* no news of the selected mailbox before the tagged answer */
	bool tells_modseq;         /* the answer ends with the mailbox's HIGHESTMODSEQ, where QRESYNC is enabled */
	size_t missed;             /* messages that were asked for and are gone: [EXPUNGEISSUED] */
	uint32_t limited_uid;      /* below this UID nothing was done, as it was too much (limit.h); 0: all was done */
	uint64_t progress_ns;      /* when the client was last told how far it is; 0: never */
	uint64_t progress_done, progress_total; /* how far it said that it is; a total of 0: not known */
	/* The command's own answer told the flags of these messages: changes of them up to the modseq are not told
	 * again. */
	const struct uid_range *told;
	size_t told_count;
	modseq_t told_modseq;
	bool is_told_own; /* the command made the change of that modseq, all of it of these messages */

	/* session_ahead.c: */
	bool shares_commit; /* the next APPEND may begin before this one is answered */
	struct list in_ahead;
	size_t ahead_bytes;

	/* answer.h: */
	bool has_answer;
	bool was_sent; /* the handler has sent it itself */
	enum answer_status status;
	bool has_cause; /* the answer is a temporary error, or a call has had one */
	enum cause cause;
	struct buffer code, text;
};

enum session_state {
	SESSION_NOT_AUTHED,
	SESSION_AUTHED,
	SESSION_SELECTED,
	SESSION_ENDING, /* conn_close() was called */
};

struct session {
	struct client client; /* first: client_class functions get this */
	struct backend *backend;
	enum session_state state;
	struct identity identity;
	struct login login;
	struct mail_user user; /* valid once authenticated */
	struct imap_input input;
	uint64_t archive_retry_ms;    /* until then, unsolicited responses do not wait for the archive */
	struct prefetcher prefetcher; /* resumes a command that waits with CMD_WANT_BODY */
	struct selected *selected;    /* while SELECTED; owned */
	struct command *cmd;          /* NULL: none; owned */
	struct list ahead;            /* APPENDs that have begun behind CMD, oldest first; owned */
	size_t ahead_count, ahead_bytes;
	unsigned bad;        /* refused commands in a row */
	unsigned features;   /* enum imap_feature: what the client enabled */
	bool is_ready;       /* greeted */
	bool is_running;     /* session_run() is on the stack */
	bool has_yielded;    /* the next command waits for the session's turn */
	bool is_in_response; /* session_write_piece() has sent a part of one */
	bool collects_news;  /* what is written goes to NEWS: ticket.h */
	struct buffer news;
	struct notify *notify;              /* what NOTIFY has asked for; owned; NULL: it was never used */
	struct operation_id next_operation; /* XOPERATION's, for the next command; number 0: none */
	struct receiver *receiver;          /* of session_receive.c; owned; NULL: it was never used */
	struct map *jmap_watches;           /* of cmd_xjmapwatch.c; owned; NULL: it was never used */
	struct timer *progress;             /* of inprogress.c; owned; NULL: not made yet */
};

/* Every change of state goes through here. */
void session_enter(struct session *s, enum session_state state);
/* The command that waited for a commit goes on with STEP (not CMD_WANT_COMMIT twice without a waker). */
void session_resume(struct session *s, enum cmd_step step);
/* A reader whose DONE function resumes a command that waits with CMD_WANT_BODY, or else sends the session's news. */
struct body_reader session_body_reader(struct session *s);
/* Whether CMD has to wait with CMD_WANT_BODY until the records that it reads first are in memory. The session asks this
 * before it calls a handler; a login asks when it knows the user. */
bool session_prefetch(struct session *s, const struct command *cmd);
/* CMD, the current command or one behind it, is done. Its answer is sent after those of all commands before it. */
void session_done_in_order(struct session *s, struct command *cmd);
/* There may be news: tell them in a later turn, unless a command that runs then tells them. */
void session_wake(struct session *s);
/* Tell up to which modseq the client knows all of the selected mailbox. */
void session_tell_modseq(struct session *s);
/* "* BYE ..." and close; TEXT is ours, may begin with a code in brackets. */
void session_bye(struct session *s, const char *text);
/* For the steps of a long command that changes nothing: whether the session is ending, so that the command needs no
 * answer. This ends the session if its client has left. */
bool session_is_abandoned(struct session *s, const struct command *cmd);
/* The client proved who it is (identity is set). */
void session_logged_in(struct session *s);
/* The client uses FEATURES from now on; a selected mailbox's HIGHESTMODSEQ is told where CONDSTORE is new. */
void session_enable(struct session *s, unsigned features);
/* Nobody is logged in any more; a selected mailbox is left. */
void session_logged_out(struct session *s);
/* Undo XJMAPWATCH. */
void session_end_jmap_watches(struct session *s);
/* A login that had to wait has its result. */
void session_login_done(void *session, enum login_result result);
/* Append the capabilities of the present state. */
void session_capabilities(struct session *s, struct buffer *to);
/* Write to the client. */
void session_write(struct session *s, struct bytes b);
void session_write_str(struct session *s, const char *text);
/* Writes the content of RESPONSES, and frees the buffer. */
void session_send(struct session *s, struct buffer *responses);
/* The same for a LINE that still lacks its CRLF. */
void session_send_line(struct session *s, struct buffer *line);
/* Write PIECE, which is empty afterwards. If it ENDS_IN_RESPONSE, nothing but further pieces reaches the client until
 * that response is complete, not even a BYE, since it would be taken for a part of the message. */
void session_write_piece(struct session *s, struct buffer *piece, bool ends_in_response);
/* Bytes that the client has not taken yet. */
size_t session_pending(const struct session *s);
/* Whether a long answer should rest until the output drains. */
bool session_is_full(const struct session *s);

/* The internal form of a client's NAME, in the command's arena. False: the tagged answer is set. */
bool session_name(struct session *s, struct command *cmd, struct bytes name, struct bytes *internal_r);
/* The same for the old and the new name of RENAME. */
bool session_two_names(struct session *s, struct command *cmd, struct bytes *from_r, struct bytes *to_r);
/* selected_resolve() for the command's set of messages. False: the tagged answer is set. */
bool session_messages(struct session *s, struct command *cmd, uint32_t **index_r, size_t *count_r);
/* mail_view() of the session's user. NULL: the tagged answer is set. */
struct store_view *session_view(struct session *s, struct command *cmd);
/* Whether the ACL or the name of the selected mailbox has changed, or the user's groups now give other rights there. */
bool session_has_new_rights(const struct session *s);
/* The ACL of the selected mailbox, or its name, has changed: what comes next is under the rights of now. The client is
 * told what flags it may set; who may not read it any more is left without connection. */
void session_take_rights(struct session *s);
/* mail_allows() and mail_find() for a command. False: the tagged answer is set. */
bool session_allows(struct session *s, struct command *cmd, enum mailbox_action action, acl_rights_t rights);
bool session_mailbox(struct session *s, struct command *cmd, struct store_view *v, struct bytes internal,
                     enum mailbox_action action, struct mailbox *m_r, acl_rights_t *rights_r);

#endif
