/* fe_imap.h - IMAP through the frontend: the session. Private to frontend/imap/.
 *
 * A session answers what it can from the mailbox list and sends the rest, command by command, to the master of the
 * server that holds the mailbox, over a connection of its own that acts for the user. It holds one such connection for
 * each server it has needed. One command at a time: what the client pipelines waits, but for APPENDs.
 *
 *   fe_imap_session.c    the client's bytes: commands and lines
 *   fe_imap_command.h    the command at hand, and how handlers say what is to be done with it
 *   fe_imap_dispatch.c   the table of handlers; fe_imap_route.c chooses a server by the mailboxes that are named
 *   fe_imap_forward.c    a command to a server, and the answer back
 *   fe_imap_ahead.h      APPENDs that are sent behind the command at hand
 *   fe_imap_operation.h  commands that need several steps or servers
 *   fe_imap_link.h       a connection to a server; fe_imap_lost.c: what is done when it is lost */
#ifndef ROOST_FRONTEND_IMAP_FE_IMAP_H
#define ROOST_FRONTEND_IMAP_FE_IMAP_H

#include "access.h"
#include "capabilities.h"
#include "fe_imap_auth.h"
#include "fe_imap_command.h"
#include "fe_imap_output.h"
#include "fe_imap_program.h"
#include "fe_imap_trace.h"
#include "frontend_private.h"
#include "imap_input.h"
#include "imap_response.h"
#include "loop_step.h"
#include "names.h"
#include "timed_request.h"

struct imap_link;
struct imap_response;
struct fe_ahead;
struct fe_notify;
struct fe_orphan;

/* The selected mailbox. */
struct fe_selected {
	char *server;                /* owned; NULL: none is selected */
	struct imap_link *link;      /* where it is selected; NULL: that was lost, and the next command that goes to the
	                                server      puts the session back (fe_imap_resume.c) */
	struct buffer ticket, saved; /* for that */
	struct buffer name;  /* internal, as it was when it was selected, or as it was last known to be renamed */
	uint64_t renamed_in; /* the number of the command during which a ticket last changed the name */
	struct buffer home;  /* the server where it was last open */
	struct buffer tried; /* servers that have denied having it since, each followed by a space */
	bool is_readonly;
};

struct fe_imap {
	struct fe_session base;
	struct conn *conn;
	uint64_t id;              /* of the connection: what waits for something finds the session by it */
	uint8_t client_checks;    /* whether it is still there, after the end of its input */
	bool is_leaving;          /* the client has its last words */
	bool is_dead;             /* it is being freed */
	struct fe_orphan *orphan; /* owned; not NULL: the client has left, and an operation is still being finished */

	/* What comes from the client. */
	struct imap_input input;
	struct imap_frame_limits limits;
	unsigned failures; /* commands in a row that could not be read */

	/* Who it is. */
	struct fe_auth auth;
	char *user; /* authenticated; NULL: nobody is */
	struct fe_program program;
	bool is_admin;
	bool wants_inbox; /* logged in, and nothing done yet: fe_imap_autocreate.c */
	struct names names;

	/* What it has here. */
	unsigned features;        /* what it enabled */
	struct fe_notify *notify; /* what it wants to hear of; owned; NULL: it never said */
	unsigned notify_version;  /* grows with each change of that */
	struct {
		struct buffer lost; /* servers that had news for it, each with a blank behind */
		uint64_t deadline_ms;
		struct fe_wait wait;
		struct timer *timer;
	} watch;           /* fe_imap_watch.c's */
	struct list links; /* struct imap_link */
	struct fe_selected selected;

	struct fe_output output;
	struct fe_trace trace;
	struct fe_command cmd;
	struct timed_request request; /* its step at a server */
	struct fe_ahead *ahead;       /* the queue behind it; owned; NULL: it is empty */
	uint64_t commands;            /* so far */
	/* fe_imap_once.c: the session's id, empty until it is needed, and the number of its last change. */
	char key[FRONTEND_ID_SIZE];
	uint64_t changes;
};

extern const struct fe_part fe_imap_part;
void fe_imap_accept(struct conn *c, void *frontend);

/* fe_imap_session.c */
struct frontend *fe_imap_frontend(const struct fe_imap *s);
void fe_imap_free(struct fe_imap *s);

/* fe_imap_orphan.c: the client's connection has closed. True: the session continues without it and frees itself. */
bool fe_orphan_begin(struct fe_imap *s);

/* fe_imap_enable.c: have all backends that may speak without a command told what is enabled. */
void fe_imap_enable_all(struct fe_imap *s);

/* fe_imap_route.c */
/* The mailbox list. */
struct locations *fe_imap_locations(const struct fe_imap *s);
/* The internal name of the user's INBOX, in the command's arena, and its place. */
struct bytes fe_imap_inbox(struct fe_imap *s);
enum locations_result fe_imap_find_inbox(struct fe_imap *s, struct place *place_r);
/* Whether the user's account is about to get its INBOX, so that a missing mailbox of theirs proves nothing. */
bool fe_imap_awaits_inbox(struct fe_imap *s);
#define FE_INBOX_AWAITED "[UNAVAILABLE] your INBOX is not ready yet, try again later"
/* The user's rights in the mailbox INTERNAL, whose ACL is ACL. */
acl_rights_t fe_imap_rights(const struct fe_imap *s, struct bytes internal, struct bytes acl);
/* Whether only a backend can evaluate ACL, because this frontend is configured without groups. */
bool fe_imap_has_unknown_groups(const struct fe_imap *s, struct bytes acl);

/* fe_imap_metadata.c: the handler of metadata commands whose mailbox contains a wildcard. */
fe_handler fe_cmd_metadata_pattern;
/* The command changes the server's script for IMAP events, and perhaps other entries, which HOME keeps. */
enum fe_step fe_event_script_begin(struct fe_imap *s, const char *home);

/* fe_imap_selected.c */
static inline bool fe_has_selected(const struct fe_imap *s)
{
	return s->selected.server != NULL;
}
/* None is selected any more; where it is selected is told, or need not be. */
void fe_selected_leave(struct fe_imap *s);
void fe_selected_forget(struct fe_imap *s);
/* The mailbox is open on L. */
void fe_selected_opened(struct fe_imap *s, struct imap_link *l);
/* L has answered the command at hand with R: another mailbox may be selected now. */
void fe_selected_answered(struct fe_imap *s, struct imap_link *l, const struct imap_response *r);

/* fe_imap_resume.c */
/* The selected mailbox's connection is lost: whether the session can be put back at the next master. */
bool fe_resume_may(const struct fe_imap *s);
/* L, whose server is the selected mailbox's, can take a command: put the session back first, if that is due. False: it
 * is not; else fe_imap_link_ready() is called again, unless the session ends. */
bool fe_resume_begin(struct fe_imap *s, struct imap_link *l);

/* fe_imap_moved.c */
/* The command's server was chosen for the mailbox INTERNAL, which is not copied. */
void fe_moved_set_place(struct fe_imap *s, struct bytes internal);
/* The selected mailbox's connection is lost, or the command at hand waits: go to where their mailboxes are by now. */
void fe_moved_follow(struct fe_imap *s);
/* Whether the command at hand needs mailboxes that are no longer on its server (fe_imap_choose_with()). */
bool fe_moved_is_split(struct fe_imap *s);
/* The server of the mailbox INTERNAL, or of its nearest ancestor. False: the list has none; SERVER_R is unchanged. */
bool fe_moved_locate(struct fe_imap *s, struct bytes internal, char server_r[LOCATIONS_SERVER_MAX]);
bool fe_moved_locate_near(struct fe_imap *s, struct bytes internal, char server_r[LOCATIONS_SERVER_MAX]);
/* Whether the command at hand should wait, because a move is updating the list for the tree of INTERNAL. */
bool fe_moved_is_settling(struct fe_imap *s, struct bytes internal);
/* The selected mailbox's server has refused to resume the session; IS_MISSING: because it has no such mailbox. Choose
 * the server to try next. False: none is left. */
bool fe_moved_search(struct fe_imap *s, bool is_missing);
/* The selected mailbox's server says that there is no such mailbox: unless it has moved, the client is told so. */
void fe_moved_ask(struct fe_imap *s);

/* fe_imap_once.c */
/* CMD, which is about to go to L, changes something: tell its id first. False: it was sent before, and this server
 * cannot tell whether it was done. */
bool fe_once_tell(struct fe_imap *s, struct imap_link *l, struct fe_command *cmd);
/* Give CMD an id under which it can be sent while earlier commands have no answer yet. The lanes are used in turn: the
 * command that got one FE_LANES calls ago must have ended. */
#define FE_LANES 255
void fe_once_open_lane(struct fe_imap *s, struct fe_command *cmd);

/* fe_imap_lost.c */
/* The selected mailbox's server is not there any more as it was, because of WHY: the client has to come again. */
void fe_imap_selected_lost(struct fe_imap *s, const char *why);
/* Fail the current step of an operation, or else the command with NO and TEXT. The session continues, unless the client
 * has a part of a response. */
void fe_imap_give_up(struct fe_imap *s, const char *why, const char *text);
/* To send the command at hand twice is to do it once; or there is none. */
bool fe_imap_may_repeat(const struct fe_imap *s);
/* L's server has answered the command at hand with XNOTMASTER: it has done nothing. */
void fe_imap_link_deposed(struct fe_imap *s, struct imap_link *l);

/* fe_imap_autocreate.c: whether the user who has just logged in has no INBOX, and may have one made; begin that: the
 * session has a command then, and the client's next one waits. */
bool fe_autocreate_is_due(struct fe_imap *s);
void fe_autocreate_begin(struct fe_imap *s);

/* fe_imap_outcome.c: the command is about to try its server. */
void fe_imap_outcome_begin(struct fe_imap *s);
/* That server has sent the response R, or else (NULL) a later part of one. */
void fe_imap_outcome_note(struct fe_imap *s, const struct imap_response *r);

#endif
