/* fe_imap_command.h - how a client's command is carried out. Private to frontend/imap/.
 *
 * Each command has a handler in the table of fe_imap_dispatch.c. A handler answers the client, or chooses the server
 * that is to answer, or says that the mailbox list has to be brought up to date first. fe_imap_run() does what it says,
 * so that "find the mailbox, synchronise, refuse" stands in one place. */
#ifndef ROOST_FRONTEND_IMAP_FE_IMAP_COMMAND_H
#define ROOST_FRONTEND_IMAP_FE_IMAP_COMMAND_H

#include "arena.h"
#include "buffer.h"
#include "fe_imap_again.h"
#include "frontend_private.h"
#include "imap_command.h"
#include "master_loss.h"

struct fe_imap;
struct fe_operation;
struct imap_link;

/* What a handler wants to be done next. */
enum fe_step {
	FE_DONE,    /* nothing: the client has its answer */
	FE_FORWARD, /* send the command as it stands to the server that was chosen (fe_imap_choose()) */
	FE_SYNC,    /* bring the mailbox list up to date, then call the handler again; at most once for a command */
	FE_LATER,   /* call the handler again in a moment */
	FE_FETCH,   /* the same, when the directory may have answered (fe_imap_fetch.c) */
	FE_WAITS,   /* nothing: an operation is under way, or the client has to say more; fe_imap_end() follows */
};
typedef enum fe_step fe_handler(struct fe_imap *s);

/* The command at hand. All is zero where there is none. */
struct fe_command {
	uint64_t number; /* its place in the session, from 1 on: what waits for something knows the command by it */
	struct imap_command c;
	struct buffer raw;  /* its bytes, with literals that need no "+" */
	struct bytes text;  /* RAW before any rewriting; empty if the command is not the client's */
	struct arena arena; /* lives as long as the command */
	uint64_t began_ms, deadline_ms;
	fe_handler *handler;
	struct audit_event *audit; /* in the arena; NULL for most commands */
	bool has_synced;           /* the mailbox list was brought up to date for it */
	bool has_followed;         /* so were the subscriptions, after a refresh of that list */
	struct on_demand_wait fetch;
	bool is_idling, is_idling_here; /* IDLE: the next line is DONE; no server knows of it */

	char server[LOCATIONS_SERVER_MAX]; /* the one that was chosen, */
	struct bytes place; /* as this mailbox (internal, in the arena) is there: it may move. Empty: for another reason
	                     */
	bool is_with_parent;  /* PLACE was on the server of its nearest ancestor when that server was chosen */
	bool is_for_selected; /* it goes wherever the selected mailbox is */
	struct bytes *others; /* more mailboxes (internal) that it needs on the same server; in the arena */
	size_t other_count;
	struct imap_link *link; /* the connection to it; NULL: none is used now */
	struct fe_wait wait;    /* for that server */
	struct timer *retry;
	bool is_sent;                   /* to the server */
	unsigned losses;                /* servers that were lost with it */
	struct master_losses deaths;    /* of those */
	uint64_t change;                /* its number, if it was sent with one: fe_imap_once.c */
	uint8_t lane;                   /* of that number; 0: it was sent when no other was under way */
	bool ends_queue;                /* what the client has sent next has to wait for it: fe_imap_ahead.c */
	bool has_continued;             /* the client has the "+" of IDLE */
	uint64_t progress_report;       /* a hash of the last INPROGRESS */
	struct fe_answer answer;        /* how much of it the client has */
	struct fe_operation *operation; /* owned; NULL: the command is forwarded as it stands */
	struct buffer final;            /* the tagged line that waits for the list */
};

#define FE_LIST_INCOMPLETE "[UNAVAILABLE] this frontend has not received the mailbox list yet, try again later"
#define FE_OUTCOME_UNKNOWN "[UNAVAILABLE] the server was lost; whether the command was done is not known"

/* The handler of VERB; NULL: clients have no such command. */
fe_handler *fe_imap_handler(enum imap_verb verb);

/* The configured limits for parsing. */
struct imap_command_limits fe_imap_limits(const struct fe_imap *s);
/* Copy the complete command BYTES to the zeroed CMD and parse it there. False with WHY: it is malformed. */
bool fe_imap_parse(const struct fe_imap *s, struct bytes bytes, struct fe_command *cmd, struct fault *why);
/* A complete command: parse it, refuse it where it is not allowed now, and run its handler. BYTES are the beginning of
 * the client's input, and are consumed. */
void fe_imap_command(struct fe_imap *s, struct bytes bytes);
/* The session has a command now, which may take PATIENCE_MS until a server does it. */
void fe_imap_begin(struct fe_imap *s, uint64_t patience_ms);
/* Carry out the command at hand by HANDLER. */
void fe_imap_run(struct fe_imap *s, fe_handler *handler);
/* fe_imap_fetch.c: call HANDLER if the frontend has the mailboxes and records that the command needs. */
enum fe_step fe_imap_fetch_then(struct fe_imap *s, fe_handler *handler);
/* locations_has_scope() for the session's user. */
bool fe_imap_has_scope(struct fe_imap *s);
/* fe_imap_url.c: look up the mailboxes of the command's URLs, without any effect on the command. */
void fe_urls_read_places(struct fe_imap *s);
/* Parse the command at hand again, since handlers change it, and run its handler from the beginning. */
void fe_imap_reroute(struct fe_imap *s);
/* Bring the mailbox list up to date, then call NEXT, if the command at hand is still the same. */
void fe_imap_sync_then(struct fe_imap *s, void (*next)(struct fe_imap *s));
/* For commands that are answered from the mailbox list: run HANDLER when the list has every change that was
 * acknowledged before, or when the directory has proved too slow (locations_refresh()). */
enum fe_step fe_imap_refresh_then(struct fe_imap *s, fe_handler *handler);

/* Have TO's bytes sent instead of the command at hand, which stays valid until it is done; TO is emptied. */
void fe_imap_replace_raw(struct fe_imap *s, struct buffer *to);

/* What handlers return: the client is told STATUS and TEXT. */
enum fe_step fe_imap_reply(struct fe_imap *s, const char *status, const char *text);
/* It is told NO and TEXT because something is not in the mailbox list, but only if the list is up to date. */
enum fe_step fe_imap_missing(struct fe_imap *s, const char *text);
/* SERVER gets the command. */
enum fe_step fe_imap_choose(struct fe_imap *s, const char *server);
/* The same because the mailbox INTERNAL is there: if it has moved before anything is done, its new server gets it. */
enum fe_step fe_imap_choose_for(struct fe_imap *s, struct bytes internal, const char *server);
/* The chosen server must also have the COUNT mailboxes NAMES (internal; all in the command's arena). If a move
 * separates them, the command's handler is run again. */
void fe_imap_choose_with(struct fe_imap *s, struct bytes *names, size_t count);

/* Tell the client that its COMMAND could not be read, or BYE where that happens too often. */
void fe_imap_bad(struct fe_imap *s, struct bytes command, struct bytes tag, const char *text);
/* The command at hand has its answer: forget it, and read the next one. */
void fe_imap_done(struct fe_imap *s);
/* Give CMD, which is about to run, its event for the audit log if it needs one. */
void fe_imap_begin_audit(struct fe_imap *s, struct fe_command *cmd);
/* The same without reading: the session ends. */
void fe_imap_forget(struct fe_imap *s);
/* Answer the command at hand; that is its end. */
void fe_imap_end(struct fe_imap *s, const char *status, const char *text);

/* fe_imap_forward.c */
/* Go to the server that was chosen, trying again later where it cannot be reached. */
void fe_imap_try(struct fe_imap *s);
/* Nothing has happened yet at that server, because of WHY: try again soon, until patience is over; the command fails
 * then. */
void fe_imap_try_later(struct fe_imap *s, const char *why);
/* Whether the command has waited long enough for its server, or that is known to be down. */
bool fe_imap_is_late(const struct fe_imap *s);
/* Call AGAIN with the session soon, the later the longer the command has waited. */
void fe_imap_retry(struct fe_imap *s, loop_fn *again);
/* COMMAND, or its beginning, is about to be done or refused: if it asks for another mailbox, the selected one is left
 * first. */
void fe_imap_leave_for(struct fe_imap *s, struct bytes command);

/* The handlers, by the file that has them. */
/* fe_imap_auth.c, fe_imap_enable.c, fe_imap_dispatch.c: answered by the frontend */
fe_handler fe_cmd_authenticate, fe_cmd_capability, fe_cmd_login, fe_cmd_unauthenticate, fe_cmd_enable;
fe_handler fe_cmd_getjmapaccess;
/* fe_imap_sessions.c: for administrators */
fe_handler fe_cmd_sessions;
/* fe_imap_route.c: one server does it; which one? */
fe_handler fe_to_mailbox, fe_to_selected, fe_to_inbox, fe_to_metadata, fe_to_new_mailbox, fe_to_quota_root, fe_to_tree;
/* COPY, MOVE; APPEND, REPLACE without URLs: by one server, or fe_imap_copy.c and fe_imap_replace.c */
fe_handler fe_to_target, fe_to_message_target;
/* fe_imap_list.c, _esearch.c, _notify.c, _url.c: several servers do it */
fe_handler fe_cmd_list, fe_cmd_esearch, fe_cmd_notify, fe_cmd_append, fe_cmd_urls, fe_cmd_resetkey;
/* fe_imap_follow.c: if it is due, this comes before the command's own handler. */
bool fe_follow_is_due(struct fe_imap *s);
fe_handler fe_follow_begin;

#endif
