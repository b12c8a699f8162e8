/* dir_change.h - one change of the directory and how it is decided, whatever store holds the records. */
#ifndef ROOST_DIRECTORY_DIR_CHANGE_H
#define ROOST_DIRECTORY_DIR_CHANGE_H

#include "arena.h"
#include "job_record.h"
#include "kv.h"
#include "partition_claim.h"
#include "record.h"
#include "term.h"

enum dir_change_kind {
	CHANGE_RECORD,     /* RESERVE, ACTIVATE, DEACTIVATE, DELETE */
	CHANGE_TERM,       /* XREIGN: compare-and-swap */
	CHANGE_FIRST_TERM, /* only if there is none yet, or an older one that is held as WANTED has it */
	CHANGE_NONE,       /* FIND, where only the store knows for sure what is so now */
	CHANGE_FORCE_TERM, /* hand a server whose members do not join to another of them */
	CHANGE_AWAIT,      /* the server has to tell its mailboxes (again) */
	CHANGE_TOLD,       /* it has told them */
	CHANGE_HOLD,       /* grant no terms from the record if WANTED shows it is behind (IS_OLD) or has epoch 0 */
	CHANGE_PARTITION,  /* a member joins with a partition: note it, if it may */
	CHANGE_FRONTEND,   /* the frontend NAME is at the addresses in LOCATION, or is removed (RECORD_DELETE) */
	CHANGE_JOB,        /* a user is to be renamed or deleted, or mailboxes are to move */
	CHANGE_JOB_DONE,   /* SERVER has done its part of it; a move that was not made is over */

	/* Of a move, with JOB's FROM and ID, and what is SAID of it: */
	CHANGE_MOVE_STATE,  /* how far it is */
	CHANGE_MOVE_COMMIT, /* it is made, if ATTEMPT is the present one and ASKED_EPOCH the source's */
	CHANGE_MOVE_THAW,   /* the source asks for the next attempt */
	CHANGE_MOVE_CANCEL, /* it is given up, if it was not made */
	CHANGE_MOVE_ROW,    /* the mailbox NAME follows it */
};

struct mupdate_line;

/* One change; made by a session, filled by the writer, freed by change_free(). All bytes are in its arena. */
struct dir_change {
	struct dir_change *next;
	struct arena arena;
	uint64_t session; /* id of who asked; 0: nobody waits */
	struct bytes tag;
	enum dir_change_kind kind;

	enum record_command command;
	struct bytes name, location, acl;
	struct bytes server; /* whose member (or account) asks; lower-cased; empty: an administrator */
	struct bytes member; /* which member; empty: not told apart, all may write */
	bool has_joined;     /* MEMBER is Roost's, which writes only as master: else it is refused, not ignored */
	bool is_report;      /* the server is reporting the mailboxes that it has */
	bool is_partial;     /* of CHANGE_TOLD: the report left out names that the server holds */

	bool is_for_new; /* of CHANGE_AWAIT: only if the server has no term yet */
	bool is_barrier; /* a NOOP: it is answered once the session has all that was committed before */

	uint64_t asked_epoch;
	struct term wanted; /* of a change of configuration */
	bool may_be_done;   /* it was tried before and nobody knows with what success */

	struct partition_claim claim;          /* of CHANGE_PARTITION */
	const struct mupdate_line *claimed_by; /* the command, in the arena */
	enum claim_verdict verdict;
	bool is_old;

	struct job job;         /* asked for, by FROM and ID; then as it is now; nobody is MISSING: it is over */
	struct bytes logged_id; /* of JOB, if the registry has it; its new name is then taken already */
	struct job_move said;   /* of CHANGE_MOVE_...: the new state, LOCATION and ATTEMPT */
	bool is_home;           /* of CHANGE_MOVE_THAW: the registry has the tree at SERVER */
	bool is_last;           /* of CHANGE_MOVE_ROW: then see whether there are more */

	bool is_ok;
	const char *text; /* of the answer; in the arena or fixed */
	bool is_changed;
	uint64_t history_serial; /* the end of the history after it (dir_history.h); 0: it has added nothing */
	bool is_move;
	bool is_not_master; /* refused for that */
	bool is_ignored; /* of another mail server's member that is not master: answered positively, and nothing changed
	                  */
	struct record before,
		after;    /* of a changed record (ACL of BEFORE is not kept); of CHANGE_NONE: AFTER is what is */
	struct term term; /* of a change of configuration: the one in force after it */
};

struct dir_change *change_new(enum dir_change_kind kind);
void change_free(struct dir_change **c);
/* Free FIRST, which may be NULL, and all that follow it by NEXT. */
void change_free_chain(struct dir_change *first);
/* A record that has become AFTER, was BEFORE, or a server's configuration that has become REIGN: what followers are
 * told, with nobody waiting for an answer. */
struct dir_change *change_of_record(struct bytes name, const struct record *before, const struct record *after);
struct dir_change *change_of_term(struct bytes server, const struct term *term);
struct dir_change *change_of_job(const struct job *job);

/* What a decision reads and writes; each KV_OK, or what went wrong. What is got is lent until the next put. */
struct dir_view {
	enum kv_result (*get_record)(void *at, struct bytes name, struct record *record_r);
	/* Which server deleted the last record of NAME; empty: not known. */
	enum kv_result (*get_deleted_by)(void *at, struct bytes name, struct bytes *server_r);
	/* A record of RECORD_NONE removes; it was DELETED_BY that server. */
	enum kv_result (*put_record)(void *at, struct bytes name, const struct record *record, struct bytes deleted_by);
	enum kv_result (*get_term)(void *at, struct bytes server, struct term *term_r);
	enum kv_result (*put_term)(void *at, struct bytes server, const struct term *term);
	/* The job that stands under SCOPE; no id: there is none. To put such a one removes it. */
	enum kv_result (*get_job)(void *at, struct bytes scope, struct job *job_r);
	enum kv_result (*put_job)(void *at, struct bytes scope, const struct job *job);
	/* As frontend_list.h has it; empty: there are none. */
	enum kv_result (*get_frontends)(void *at, struct bytes *list_r);
	enum kv_result (*put_frontends)(void *at, struct bytes list);
};

/* Decide C on what V shows at AT, put what it changes, and fill its outcome. May be called again for the same change,
 * when what it read has changed meanwhile. */
enum kv_result change_decide(const struct dir_view *v, void *at, struct dir_change *c);
/* The outcome where it cannot be decided. */
void change_refuse(struct dir_change *c, const char *text);

#endif
