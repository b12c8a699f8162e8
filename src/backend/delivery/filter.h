/* filter.h - one user's scripts run on one message: the backend answers what they ask, and their actions become a
 * decision for the writer.
 *
 * A run waits for nothing. What it needs and does not have it notes as *wanted*; whoever has called gets that, and runs
 * it again. One thread at a time. */
#ifndef ROOST_BACKEND_SIEVE_FILTER_H
#define ROOST_BACKEND_SIEVE_FILTER_H

#include "backend_private.h"
#include "scripts.h"

struct mailbox_op;

#define FILTER_FAILED_KEYWORD "$SieveFailed"
/* These continue enum delivery_script. */
#define SCRIPT_RULES SCRIPTS_AT_DELIVERY /* the one of user_rules.h */
#define FILTER_SCRIPTS (SCRIPT_RULES + 1)
#define SCRIPT_UNKNOWN FILTER_SCRIPTS

/* A mailbox that is not on this server. */
struct absent_mailbox {
	struct absent_mailbox *next;
	struct bytes name; /* internal */
	bool is_own;       /* it is below the INBOX of the script's owner, which is on this server */
	enum {
		ABSENT_TO_ASK,    /* wanted: what the directory says */
		ABSENT_ELSEWHERE, /* with ACL */
		ABSENT_NOWHERE,
		ABSENT_TO_CREATE,   /* wanted: with ACL and USES */
		ABSENT_CREATED,     /* or that has failed */
		ABSENT_UNAVAILABLE, /* the directory did not answer */
	} state;
	struct bytes acl;
	unsigned uses;       /* enum special_use */
	const char *refusal; /* the limit that has prevented its creation; NULL: none */
};

/* What the filters of one delivery have in common. Zero it, and set the first two. */
struct filter_delivery {
	struct bytes op_id;          /* may be empty */
	bool are_older_daemons_gone; /* so all servers read the `delivery` of a job */
	struct bytes id;             /* random; empty: not needed yet */
	struct bytes body_digest;    /* empty: not needed yet */
};

/* Zero it, and set the first group. */
struct filter {
	struct backend *backend;
	struct arena *kept;               /* for what outlives a run */
	struct filter_delivery *delivery; /* lives as long as KEPT; NULL: this is no delivery */
	struct filter_event *event;       /* NULL: this is no IMAP event (filter_event.h) */
	struct bytes user;                /* may be a FOLDER_USER (outbox_job.h) */
	struct bytes keeps_in;            /* the internal name of the mailbox that `keep` means */
	struct bytes target; /* the address to which the envelope's recipient has led; empty at an IMAP event */
	enum quota_check quota;
	bool is_spam;             /* the script of spam.h replaces the user's script and rules */
	bool may_be_invitation;   /* is_wanted has to be set */
	struct sieve_input input; /* message, envelope and time */

	struct absent_mailbox *absent;
	size_t absent_count;
	const char *failures[FILTER_SCRIPTS]; /* why a script is left out; NULL: it is not */

	/* Of the last run, in ARENA, which the owner frees in the end. */
	struct arena arena;
	struct bytes *logged;
	size_t logged_count;
	struct bytes *suppressed; /* addresses that have had this message already */
	size_t suppressed_count;
	struct append_decision decision;
	bool is_wanted;                       /* the user gets the message, and not as spam */
	struct bytes marked;                  /* the mailbox of the decision's target */
	struct bytes header;                  /* with which the message is journaled; empty: its own */
	struct bytes rejection;               /* the reason */
	bool has_notice;                      /* a mail carries that reason, so the MTA is not refused */
	struct bytes refused_sender;          /* an address that the scripts were not allowed to send from */
	uint32_t sent_counts[FILTER_SCRIPTS]; /* recipients of the mail that each script sends */
	size_t *filed_by;                     /* the script behind each filing of the decision, or SCRIPT_UNKNOWN */
	bool has_run[FILTER_SCRIPTS];
	size_t failed_script; /* of FILTER_FAILED; may be SCRIPT_UNKNOWN */
	bool lacks_groups;    /* the outcome does not count: the user's groups are still being looked up */
	struct fault why;

	/* While it runs. */
	struct arena scratch; /* may hold the decoded message, which is too much to keep for each recipient */
	struct sieve_result result;
	struct bytes approval;       /* of the user's rules, in SCRATCH (user_rules.h) */
	uint64_t searched;           /* mailboxes that were tried for an id or a special use */
	struct server_entries *site; /* in SCRATCH; NULL: not opened, or the store has the server's entries */
	struct map site_values;      /* name -> struct bytes, in SCRATCH */
	struct store_view *view;
	struct mail_user as; /* whose names and rights the scripts have */
	mailbox_id_t inbox;
	uint32_t uidvalidity; /* of INBOX */
	bool may_block, wants_pool;
	unsigned book_turns; /* of all runs: those that have ended before an address book was read */
};

enum filter_outcome {
	FILTER_DECIDED,
	FILTER_FAILED,        /* f->why says why */
	FILTER_WANTS_MAILBOX, /* filter_wanted() */
	FILTER_WANTS_POOL,    /* it is too much for a loop's thread, or for one turn on the pool */
};
/* MAY_BLOCK: this is a pool thread. */
enum filter_outcome filter_run(struct filter *f, bool may_block);
/* Instead of a run, and without a message: pass the findings of sieve_forecast() for the user's active script to FOUND.
 * They count only with FILTER_DECIDED. No mailbox is created. Not on a loop's thread. */
enum filter_outcome filter_forecast(struct filter *f, void (*found)(void *arg, const char *text), void *arg);
/* False: the last run has reached a limit of its lookups, so that it may have missed mailboxes. */
bool filter_is_thorough(const struct filter *f);
/* Ask the directory for A, and wait. False: the answer proves nothing. Not on a loop's thread. */
bool filter_ask_directory(struct filter *f, struct absent_mailbox *a);
/* SCRIPT has failed for the reason in f->why, and later runs leave it out. For SCRIPT_UNKNOWN the user's is suspected
 * first. False: no script is left that may run. */
bool filter_leave_out(struct filter *f, size_t script);
/* The name of the global script that the shared FOLDER runs, lent by V. False: it has none. */
bool filter_folder_script(struct backend *b, struct store_view *v, mailbox_id_t folder, struct bytes *name_r);
/* Whether the mailbox INTERNAL of the user of NAMES is for spam or trash. */
bool filter_is_for_spam(const struct names *names, struct store_view *v, struct bytes internal);
/* The next one whose state has to be changed before another run; NULL: none. */
struct absent_mailbox *filter_wanted(const struct filter *f);
/* Add the creation of A, with its special uses, to OP. A counts as created from now on. */
void filter_add_creation(const struct filter *f, struct absent_mailbox *a, struct mailbox_op *op);

#endif
