/* store_types.h - the words that the store's headers share. */
#ifndef ROOST_STORE_TYPES_H
#define ROOST_STORE_TYPES_H

#include "buffer.h"
#include "bytes.h"
#include "fault.h"
#include "format_levels.h"

typedef uint64_t lsn_t;        /* position in the journal: counts entries from 1; 0: before the first */
typedef uint64_t modseq_t;     /* RFC 7162; counts from 1 within one mailbox, only grows */
typedef uint64_t epoch_t;      /* number of a term; 0: none yet */
typedef uint64_t mailbox_id_t; /* counts from 1, never used again; the same on all members; survives a rename */

#define MAILBOX_NAME_MAX 480 /* bytes of an internal name, and of a user name */
#define MAILBOX_ACL_MAX (64u << 10)
#define KEYWORD_NAME_MAX 256
#define KEYWORD_BITS 64 /* keywords whose names are in the record of their mailbox */
#define OP_ID_MAX 64
#define DELIVERY_KEEP_S (7 * 86400) /* an MTA usually repeats a delivery for four or five days */
#define STRUCTURE_MAX (16u << 20)
#define SESSION_ID_SIZE 16
#define OBJECT_ID_MAX 255 /* bytes of a MAILBOXID */
#define ATTRIBUTE_NAME_MAX 400
#define ATTRIBUTE_USER_AND_NAME_MAX 498 /* together, so that they fit a key of the index */
#define ATTRIBUTE_VALUE_MAX (1u << 20)

/* The largest head and body of a journal entry. */
#define ENTRY_HEAD_MAX (64u << 20)
#define ENTRY_BODY_MAX (1u << 30)
/* A longer body has a hash for each block of so many bytes, the last may be shorter: a part is checked without the
 * rest. */
#define ENTRY_BLOCK (64u << 10)
#define SALVAGED_KEY_MAX 64

/* The hash of all checksums and digests (XXH3). Its values are stored. */
uint64_t entry_hash(struct bytes b);

/* UIDs FIRST..LAST, both within; 1 <= first <= last. A set is an array of them, ascending and apart; UIDs without a
 * message are ignored. */
struct uid_range {
	uint32_t first, last;
};

/* What a client's session has asked for, the same when it is asked again at another master: there is one effect, and
 * one answer. */
struct operation_id {
	uint8_t session[SESSION_ID_SIZE];
	uint32_t number;  /* of the session's command, from 1, growing; 0: it has no id */
	uint32_t command; /* a hash of the command: another one of that number is refused */
	uint8_t step;     /* counts the command's intents from 0 */
};
/* What is known of it. */
enum operation_state {
	OPERATION_NEW,     /* the command had no effect, or so long ago that it is forgotten */
	OPERATION_DONE,    /* this very intent had its effect */
	OPERATION_STEPPED, /* others of the command had, this one not */
	OPERATION_OTHER,   /* another command of that number had */
	OPERATION_PASSED,  /* a later command of the session had */
};

/* An attribute: a named value of the server, of a mailbox, or of one message. */
struct attribute {
	uint32_t uid;       /* of the message; 0: of the mailbox or server itself */
	struct bytes user;  /* whose it is; empty: shared by all */
	struct bytes name;  /* bytes without NUL, at most ATTRIBUTE_NAME_MAX; compared as they are */
	struct bytes value; /* any bytes, at most ATTRIBUTE_VALUE_MAX; may be empty */
};

/* The value of an attribute whose name begins so is shown to nobody. */
#define ATTRIBUTE_SECRET "secret:"

/* One message of one mailbox, as the index has it. */
struct message {
	uint32_t uid;
	uint32_t flags;    /* enum imap_flag (imap_flags.h); \Recent is not stored */
	uint64_t keywords; /* 0: none. Other values are read through keywords.h */
	modseq_t modseq;
	int64_t internaldate; /* seconds since 1970 UTC */
	uint32_t size;        /* bytes of the body as stored: RFC822.SIZE */
	lsn_t body;           /* names the body: equal for copies of one message */
	int64_t savedate;     /* when it came into this mailbox, as internaldate; 0: nobody knows, it came under an old
	                         version */
	mailbox_id_t mailbox; /* set by a view, and not stored; 0: not known */
};

/* What a quota root limits (RFC 9208 section 5). */
enum quota_resource {
	QUOTA_STORAGE,
	QUOTA_MESSAGE,
	QUOTA_MAILBOX,
	QUOTA_RESOURCES, /* the number of those that a root's record has */
	/* Not in a root's record: see index_annotation_quota(). Its units are those of STORAGE. */
	QUOTA_ANNOTATIONS = QUOTA_RESOURCES,
	QUOTA_ALL_RESOURCES,
};
struct quota_limits {
	bool is_limited[QUOTA_ALL_RESOURCES];
	uint64_t limit[QUOTA_ALL_RESOURCES]; /* at most INT64_MAX; STORAGE: of 1024 bytes each. 0 where it is not
	                                        limited */
};
struct quota {
	struct bytes root; /* an internal name */
	struct quota_limits limits;
	uint64_t used[QUOTA_ALL_RESOURCES]; /* STORAGE: bytes */
};

enum store_result {
	STORE_OK,
	STORE_NO_MAILBOX, /* no such mailbox, or it was deleted meanwhile */
	STORE_EXISTS,     /* a mailbox of that name is there already */
	STORE_CONFLICT,   /* it is not as the intent expected (ACL changed meanwhile): read again */
	STORE_BAD,        /* a name, ACL or keyword that cannot be: empty, too long, with NUL */
	STORE_LIMIT,      /* too many keywords, UIDs used up, an entry over the limit */
	STORE_OVER_QUOTA, /* a limit of the mailbox's quota root stands in the way */
	STORE_NO_SPACE,   /* disk or index full; reading goes on */
	STORE_NOT_MASTER, /* never from the store itself: for whoever answers intents that no turn took */
	STORE_GONE,       /* entries that were asked for are not in the journal any more */
	STORE_DAMAGED,    /* of a read: what the disk has is not what was written */
	STORE_FAILED,     /* an operator's fault, logged: the outcome is unknown if it comes after the turn was sent */
	STORE_FEW_COPIES, /* from the member: fewer than intent.min_copies have it; it may have had its effect */
};

/* "no mailbox", "exists", ...: for logs and tests. */
const char *store_result_name(enum store_result r);

/* What a commit changed, so that sessions and the directory can be told. One per mailbox. */
enum store_change_bit {
	STORE_CHANGE_MESSAGES = 1u << 0, /* arrived, went, or changed flags */
	STORE_CHANGE_CREATED = 1u << 1,
	STORE_CHANGE_DELETED = 1u << 2,
	STORE_CHANGE_NAME = 1u << 3,
	STORE_CHANGE_ACL = 1u << 4,
	STORE_CHANGE_ATTRIBUTES = 1u << 5,    /* of the mailbox itself, or of the server */
	STORE_CHANGE_SUBSCRIPTIONS = 1u << 6, /* of a user */
	STORE_CHANGE_SCRIPTS = 1u << 7,       /* Sieve scripts, or shared entries, which may name one */
	STORE_CHANGE_EVENTS = 1u << 8,        /* an IMAP event was added */
};
/* What no mailbox is, and changes: numbers that none has. Users are told apart in this process only, and not always. */
#define STORE_CHANGE_OF_SERVER (1ull << 62)
mailbox_id_t store_change_of_user(struct bytes user);
struct store_change {
	mailbox_id_t mailbox; /* or one of these */
	uint32_t what;        /* enum store_change_bit */
};
struct store_changes {
	struct store_change *of; /* owned, sorted by mailbox; NULL where n is 0 */
	size_t n;
	size_t cap;
	uint64_t freed; /* bytes of bodies that nothing refers to any more */
	/* The keys of the journaled registry records that were written or removed, each with a line feed.
	 * A line with REMAINS_USER, a colon and an id names an account whose remains may have changed. */
	struct buffer records;
};
/* Free and leave empty. Zero-initialise to start. */
void store_changes_fini(struct store_changes *c);

/* A stored message that was parsed again. */
struct renewed {
	lsn_t body;
	uint64_t hash; /* of its bytes: an asynchronous server may have given the LSN to another one since */
	struct bytes structure;
};

struct mailbox {
	mailbox_id_t id;
	struct bytes name; /* lent */
	struct bytes acl;
	struct bytes partition;
	uint32_t uidvalidity;
	uint32_t uidnext;
	modseq_t highestmodseq;
	modseq_t resync_modseq; /* who was told one up to this may have seen, of a master that is lost, what is not so:
	                           tell it all */
	uint32_t exists;
	uint32_t unseen;        /* messages without \Seen */
	uint32_t deleted;       /* messages with \Deleted */
	uint64_t bytes;         /* sum of the sizes */
	uint64_t digest;        /* over the messages' records */
	struct bytes object_id; /* its MAILBOXID, if that came from another server; else empty: mailbox_object_id() */

	/* For keywords.h. */
	unsigned keyword_count;              /* the length of KEYWORDS */
	uint32_t keyword_version;            /* rises when names change; 0: none has since STORE_LEVEL_KEYWORD_SETS */
	uint32_t keyword_rows;               /* further names */
	uint32_t keyword_set_bytes;          /* of the stored sets */
	struct bytes keywords[KEYWORD_BITS]; /* names by slot, lent; empty: it is free */
};

/* An epoch of the journal, with the LSN of its first entry. */
struct store_epoch {
	epoch_t epoch;
	lsn_t first;
};

/* What an EPOCH entry records. */
struct store_term {
	lsn_t lsn;
	epoch_t epoch;
	struct bytes master;
	struct bytes in_sync; /* names separated by spaces */
};

/* An entry in memory. Its bytes are HEAD, then BODY. */
struct store_entry {
	lsn_t lsn;
	epoch_t epoch;
	struct bytes head;
	struct bytes body; /* a message's bytes: the intent's own memory; empty for most entries */
};

/* An answer of more is kept without its lists of UIDs. */
#define OPERATION_ANSWER_MAX (64u << 10)
/* Whose effect it is, and what was answered: an intent with that id finds it (index_operation.h). */
struct entry_operation {
	struct operation_id id; /* number 0: it carries none */
	int64_t time;           /* seconds since 1970 UTC: older ones expire by it */
	struct bytes answer;    /* as intent_answer_write() has it */
};

#endif
