/* store_records.h - the kinds of records that the server keeps for itself, and how each is treated.
 *
 * A record is an attribute whose user is a name that begins with a hyphen, under which nobody can log in. Code that
 * treats the kinds differently asks the table in store_records.c, and does not compare names. The formats of the values
 * are in docs/internals/formats.md. Any thread. */
#ifndef ROOST_STORE_COMMON_STORE_RECORDS_H
#define ROOST_STORE_COMMON_STORE_RECORDS_H

#include "store_types.h"

#define SCRIPTS_USER "-sieve"             /* sieve_records.h */
#define MEMORY_USER "-sieve-memory"       /* a key in hexadecimal -> its expiry, in decimal seconds since 1970 */
#define KEYWORDS_USER "-keywords"         /* keywords.h */
#define RECENT_USER "-recent"             /* recent_record.h */
#define COLLECTION_USER "-dav"            /* dav_records.h and calendar_job.h */
#define TOMBSTONES_USER "-dav-gone"       /* the names of removed resources */
#define JMAP_RECORDS_USER "-jmap-"        /* followed by a type (jmap_records.h) */
#define SUBMISSION_USER "-submission"     /* submission_store.h */
#define ACCOUNT_USER "-account"           /* account_records.h */
#define REGISTRY_USER "-account-registry" /* followed by a bucket: a record's key -> its line (registry_batch.h) */
#define LEDGER_USER "-account-ledger"     /* of the top mailbox of a tree: the pieces of its ledgers */
#define REMAINS_USER "-account-remains"   /* also the start of longer names (user_remains.h) */
#define IMPORT_USER "-import"             /* import.h, which also has longer names that begin with it */
#define QUOTA_USER "-quota"               /* QUOTA_ANNOTATIONS_NAME -> that limit of the root, in decimal KiB */
#define QUEUE_USER "-queue"               /* the start of longer names (queue_copy_calls.c) */
#define QUEUE_OWNERS_USER "-queue-owners" /* the mail queues that have ever had a copy here */
#define FOLLOW_USER "-follow"             /* follow_plan.h */

#define QUOTA_ANNOTATIONS_NAME "annotations"
/* Of a mailbox: the number of the last deletion of a user that included it. */
#define REMAINS_DELETION_MARK "deletion"
#define FOLLOW_FOLDERS "folders"     /* of an INBOX: the records of its user */
#define FOLLOW_UNDELETED "undeleted" /* of a mailbox: it differs after each undeletion */

enum record_kind {
	RECORD_OF_CLIENT, /* metadata and annotations, and every name that is not listed above */
	RECORD_SCRIPT,
	RECORD_MEMORY,
	RECORD_KEYWORD,
	RECORD_RECENT,
	RECORD_COLLECTION,
	RECORD_TOMBSTONE,
	RECORD_JMAP,
	RECORD_SUBMISSION,
	RECORD_ACCOUNT,
	RECORD_REGISTRY,
	RECORD_LEDGER,
	RECORD_REMAINS,
	RECORD_IMPORT,
	RECORD_QUOTA,
	RECORD_QUEUE,
	RECORD_FOLLOW,
	RECORD_KINDS
};

/* No cell may be zero, so a test finds a row that omits a column. */
enum record_answer { RECORD_NO = 1, RECORD_YES };

enum record_on_full_disk {
	RECORD_NOT_WRITTEN = 1,
	RECORD_WRITTEN,
	RECORD_WRITTEN_FOR_DELETIONS, /* only at a partition or a deleted mailbox */
	RECORD_WRITTEN_FOR_REMOVALS,  /* only by an intent that begins with removing one */
};

enum record_in_move {
	RECORD_STAYS = 1, /* it belongs to a server, not to a mailbox */
	RECORD_MOVES,
	RECORD_MOVES_IF_SMALL,  /* otherwise the target derives it again */
	RECORD_MOVES_IF_USABLE, /* an older target gets the same information in another form */
};

enum record_at_cyrus {
	RECORD_CONVERTED = 1, /* it is sent in Cyrus's form */
	RECORD_NOT_NEEDED,    /* it means nothing at Cyrus */
	RECORD_LOST,          /* `roost user move` reports the loss */
};

enum record_in_restore {
	RECORD_LEFT_OUT = 1,   /* it is derived again, or describes a state that has passed */
	RECORD_REBUILT,        /* the commands that restore its object write it again */
	RECORD_PARTLY_REBUILT, /* user_data.h distinguishes its contents */
};

struct record_rules {
	const char *user;
	enum record_answer is_prefix;  /* longer names that begin with USER are of this kind too */
	enum record_answer is_limited; /* by the number of attributes that one user may have at an object */
	enum record_on_full_disk on_full_disk;
	enum record_answer follows_renamed_inbox; /* RENAME INBOX copies it to the new folder */
	enum record_answer is_salvaged;
	enum record_answer is_dumped;
	enum record_answer is_prefetched; /* with its mailbox. Otherwise only threads that may wait read it */
	enum record_in_move in_move;
	enum record_at_cyrus at_cyrus;
	enum record_in_restore in_restore; /* of one user or folder */
	const char *description;           /* for operators; needed if it is lost at Cyrus */
};

extern const struct record_rules record_table[RECORD_KINDS];

/* USER is that of an attribute, and is empty for a shared one. */
enum record_kind record_kind_of(struct bytes user);
const struct record_rules *record_rules_of(struct bytes user);

/* Whether an attribute marks its message as a scheduling job (calendar_job.h). */
bool record_is_calendar_job(struct bytes user, struct bytes name);

#endif
