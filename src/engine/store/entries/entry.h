/* entry.h - the entries of the journal: one effect each, as bytes and as structs (docs/reference/formats.md,
 * "Entries"). Pure.
 *
 * The bytes of an entry are its head (a fixed header and the effect's data) and, for a message, its body. They are the
 * same on all members. The head's checksum covers the head; the body's hash stands in the head. */
#ifndef ROOST_STORE_ENTRIES_ENTRY_H
#define ROOST_STORE_ENTRIES_ENTRY_H

#include "arena.h"
#include "buffer.h"
#include "index_operation.h"
#include "store_types.h"

/* All types: the number in the journal, which stays, and the row in the file of that name (entry_row.h). */
#define ENTRY_TYPES(TYPE) \
	TYPE(ENTRY_EPOCH, 1, entry_epoch) \
	TYPE(ENTRY_CREATE, 2, entry_create) \
	TYPE(ENTRY_DELETE, 3, entry_delete) \
	TYPE(ENTRY_RENAME, 4, entry_rename) \
	TYPE(ENTRY_ACL, 5, entry_acl) \
	TYPE(ENTRY_KEYWORDS, 6, entry_keywords) \
	TYPE(ENTRY_APPEND, 7, entry_append) \
	TYPE(ENTRY_FLAGS, 8, entry_flags) \
	TYPE(ENTRY_EXPUNGE, 9, entry_expunge) \
	TYPE(ENTRY_COPY, 10, entry_copy) /* and move */ \
	TYPE(ENTRY_SUBSCRIBE, 11, entry_subscribe) \
	TYPE(ENTRY_RETAIN, 12, entry_retain) /* entry_expunge.c */ \
	TYPE(ENTRY_RECLAIM, 13, entry_reclaim) \
	TYPE(ENTRY_DIGEST, 14, entry_digest) \
	TYPE(ENTRY_SALVAGED, 15, entry_salvaged) \
	TYPE(ENTRY_ATTRIBUTE, 16, entry_attribute) \
	TYPE(ENTRY_QUOTA, 17, entry_quota) \
	TYPE(ENTRY_PLACE, 18, entry_place) /* entry_copy.c */ \
	TYPE(ENTRY_LEVEL, 19, entry_level) \
	TYPE(ENTRY_SEEN, 20, entry_seen) \
	TYPE(ENTRY_USER, 21, entry_user) \
	TYPE(ENTRY_ARRIVE, 22, entry_arrive) \
	TYPE(ENTRY_RENEW, 23, entry_renew) \
	TYPE(ENTRY_IMPORT, 24, entry_import)

#define NUMBER_OF_TYPE(type, number, row) type = number,
enum entry_type {
	ENTRY_TYPES(NUMBER_OF_TYPE) ENTRY_TYPES_END, /* one beyond the last */
};
#undef NUMBER_OF_TYPE

/* The format level that this program reads and writes: 0 is the first release; 1 added LEVEL entries and whatever else
 * asks store_format_level(); 2 the types from 20 on, and names for deleted mailboxes that are kept; 3 types 22 and 23,
 * and MAILBOXIDs of other servers; 4 what Sieve needs, and type 24; 5 and 6 what formats.md lists under "Format level".
 * A new type, or a new field of one, belongs to the next. */
#define STORE_FORMAT_LEVEL 6
#define STORE_LEVEL_UNKNOWN \
	"needs format level %llu, this program reads up to %d: run a newer one, as the other members do"

#define ENTRY_HEADER 48
#define ENTRY_MAGIC 0x31544e52u /* "RNT1" */
/* Largest head and body. */
#define ENTRY_HEAD_MAX (64u << 20)
#define ENTRY_BODY_MAX (1u << 30)
#define SALVAGED_KEY_MAX 64
/* A longer body has a hash for each block of so many bytes, the last may be shorter: a part is checked without the
 * rest. */
#define ENTRY_BLOCK (64u << 10)

/* New UIDVALIDITYs follow the highest that is here. One that is nearly the last of all must not use them up. */
#define UIDVALIDITY_LAST (UINT32_MAX - (1u << 26))

struct entry_gone {
	uint32_t uid;
	modseq_t modseq;
};

struct entry_delivery {
	mailbox_id_t mailbox;
	uint32_t uid;
	modseq_t modseq;
	int64_t internaldate;
	uint8_t flags;
	uint64_t keywords;
};

struct entry_flag {
	uint32_t uid;
	uint8_t flags;
	uint64_t keywords;
};

struct entry_copy {
	uint32_t source; /* COPY: UID there */
	uint32_t uid;
	lsn_t body;
	uint32_t size;
	int64_t internaldate;
	uint8_t flags;
	uint64_t keywords;
};

/* IS_SET: it has the value; else it is removed, and the value is empty. */
struct entry_attribute {
	struct attribute of;
	bool is_set;
};

/* Of what an entry makes: number AT, from 0, of its deliveries or copies; of a CREATE 0. */
struct entry_given {
	uint32_t at;
	struct bytes user, name, value; /* as in struct attribute */
};

/* A script has run for the recipient whose mail goes to MAILBOX. That counts as a delivery there, under one of these
 * numbers, which no message has. */
#define UID_OF_FILTERED (UINT32_MAX - 1)
#define UID_OF_REJECTED UINT32_MAX
struct entry_decision {
	mailbox_id_t mailbox, inbox;
	bool is_rejected;
	struct entry_memory {
		struct bytes key;
		int64_t until; /* 0: it is forgotten */
	} * memories;          /* of INBOX */
	size_t memory_count;
};

/* Messages that a reader has seen, or has not. */
struct entry_seen {
	struct uid_range *ranges;
	size_t count;
};

/* Of a mailbox: its record, and its messages from UID FIRST to LAST. */
struct entry_digest {
	mailbox_id_t mailbox;
	uint64_t record;
	uint32_t first, last;
	uint64_t rows;
};

/* Of a body that is stored as frames (compressed_body.h). */
struct entry_compressed {
	uint32_t size;     /* of the message; 0: it is not compressed */
	uint64_t hash;     /* of the frames: members and scrubbers check them without decompressing */
	struct bytes ends; /* u32 each */
};

/* Which fields a type uses stands behind them; the rest is zero. */
struct entry {
	enum entry_type type;
	lsn_t lsn;
	epoch_t epoch;
	lsn_t committed;    /* known when it was made: that of the master */
	struct bytes body;  /* APPEND: as it is stored */
	uint64_t body_hash; /* APPEND: of the message, as SUMS are */
	int64_t time;       /* APPEND COPY PLACE: when, seconds since 1970 UTC; 0: of an old version */
	struct bytes sums;  /* APPEND: u64 each, the hashes of the body's blocks; none if it is one block, or of an old
	                       version */
	struct entry_compressed compressed; /* APPEND */

	struct entry_given *given; /* CREATE APPEND COPY PLACE: attributes of what it makes, there from the beginning */
	size_t given_count;

	struct entry_decision *decisions; /* APPEND */
	size_t decision_count;

	struct entry_operation operation; /* of what sessions ask for: ENTRY_PART_OPERATION in the row */
	struct bytes event;               /* APPEND COPY PLACE FLAGS SEEN: as in imap_event.h; empty: none */

	mailbox_id_t mailbox; /* CREATE DELETE ACL KEYWORDS FLAGS EXPUNGE SEEN; COPY PLACE: the target; ATTRIBUTE: 0:
	                         the server */
	modseq_t modseq;      /* FLAGS EXPUNGE RETAIN COPY PLACE; ATTRIBUTE: of the messages named in it, 0 if there are
	                         none;      SEEN: 0: it says what the reader begins with */
	uint32_t skipped;     /* EPOCH: numbers that are left out (intent.h); then */
	uint32_t validities;  /* the last UIDVALIDITY that is left out */
	uint32_t uidvalidity; /* CREATE; EPOCH: not 0: that of the mailbox with the lowest id, the next has the next,
	                         and so on */
	struct bytes name, acl, partition; /* CREATE (all), ACL (acl), SUBSCRIBE and QUOTA (name) */
	struct bytes
		user; /* SUBSCRIBE; USER, whose NAME is the new one, empty: none; SEEN: the reader (index_seen.h) */
	bool is_on;   /* SUBSCRIBE; SEEN: he has seen them */
	struct entry_seen seen;        /* SEEN */
	struct bytes master, in_sync;  /* EPOCH */
	uint64_t term_id;              /* EPOCH: random, from STORE_LEVEL_TERM_IDS on; else 0 */
	struct bytes op_id, structure; /* APPEND */
	struct bytes key;              /* SALVAGED */
	struct quota_limits limits;    /* QUOTA, of the root "name" */
	uint64_t value; /* SALVAGED; LEVEL; RENEW; DIGEST: all records; RETAIN, PLACE: as of when what goes can be had
	                  back, seconds since 1970 UTC; PLACE: 0: it cannot */
	mailbox_id_t source; /* COPY: where from, if it is a move; PLACE: where a message goes, if one does; else 0 */
	modseq_t source_modseq;
	uint32_t replaced; /* PLACE: that message's UID */

	size_t count;                       /* of what the type has several of: */
	struct entry_delivery *deliveries;  /* APPEND */
	struct entry_flag *flags;           /* FLAGS; SEEN: what else the command has changed */
	uint32_t *uids;                     /* EXPUNGE RETAIN RECLAIM USER */
	struct entry_copy *copies;          /* COPY PLACE */
	const struct renewed *renewed;      /* RENEW */
	struct entry_gone *gone;            /* IMPORT, whose NAME is the MAILBOXID and VALUE the least UIDNEXT */
	struct entry_digest *digests;       /* DIGEST */
	struct entry_attribute *attributes; /* ATTRIBUTE */
	struct bytes *names;                /* KEYWORDS: all of the mailbox; RENAME: the new names */
	mailbox_id_t *mailboxes;            /* RENAME RECLAIM USER; ARRIVE: of a tree's list, in its order */
	struct bytes parcel; /* ARRIVE: its head (transfer/parcel_form.h), for the tree NAME; empty: it has settled */
};

/* Append the head of E; the body is given beside it. */
void entry_write(struct buffer *to, const struct entry *e);
/* Read a head, its checksum included; lists live in A, bytes are borrowed. BODY is what follows it (may be NULL/0 with
 * CHECK_BODY false). False with WHY: damaged. */
bool entry_read(struct bytes head, struct bytes body, bool check_body, struct arena *a, struct entry *e_r,
                struct fault *why);

/* Bytes of an APPEND's message, whose body was given. */
uint32_t entry_message_size(const struct entry *e);

/* The header alone, without checking anything beyond it. False: fewer bytes than a header, no magic, or absurd lengths.
 */
struct entry_header {
	uint32_t head_size, body_size;
	enum entry_type type;
	bool has_sums, has_time, has_given, has_skips, has_operation, has_decisions, is_compressed, has_event;
	lsn_t lsn;
	epoch_t epoch;
	lsn_t committed;
	uint64_t checksum;
};
bool entry_header_read(struct bytes raw, struct entry_header *h_r);
/* Whether the head's checksum is right. */
bool entry_head_is_whole(struct bytes head);
uint64_t entry_hash(struct bytes b);
/* Append the hashes of BODY's blocks, if it has more than one. */
void entry_sums(struct bytes body, struct buffer *to);
/* Whether B, which begins with block FIRST of a body, has the hashes that SUMS says. */
bool entry_blocks_are_whole(struct bytes sums, uint64_t first, struct bytes b);

#endif
