/* entry.h - the entries of the journal: one effect each, as bytes and as structs (docs/internals/formats.md,
 * "Entries"). Pure.
 *
 * The bytes of an entry are its head (a fixed header and the effect's data) and, for a message, its body. They are the
 * same on all members. The head's checksum covers the head; the body's hash stands in the head. */
#ifndef ROOST_STORE_ENTRIES_ENTRY_H
#define ROOST_STORE_ENTRIES_ENTRY_H

#include <stddef.h>

#include "archive_types.h"
#include "arena.h"
#include "buffer.h"
#include "entry_header.h"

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

/* The most changes that a list in the short form has. */
#define FLAG_LIST_SHORT_MAX (1u << 24)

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

/* Of a message that is in the archive, and not in the entry. */
struct entry_stub {
	uint32_t size; /* of the message; 0: the entry is no stub */
	lsn_t object;  /* these two as in struct index_body; a stub that was read from a pack has neither */
	struct bytes place;
};

/* ---- the fields of each type. "COUNT" marks the arrays whose length is the entry's count. ---- */

/* APPEND */
struct entry_append {
	uint64_t body_hash; /* of the message, as the sums are */
	struct bytes sums;  /* u64 hashes of the body's blocks; none if it is one block, or of an old version */
	struct entry_compressed compressed;
	struct entry_stub stub;
	struct bytes op_id, structure;
	struct entry_delivery *deliveries; /* COUNT */
	struct entry_decision *decisions;
	size_t decision_count;
};

/* EPOCH */
struct entry_epoch {
	struct bytes master, in_sync;
	uint64_t id;          /* random, from STORE_LEVEL_TERM_IDS on; else 0 */
	uint32_t uidvalidity; /* unless 0, the mailboxes get new ones from this on, in the order of their ids */
	uint32_t skipped;     /* how many numbers of each kind are left out (intent.h) */
	uint32_t validities;  /* with SKIPPED: the last UIDVALIDITY that is left out */
};

/* CREATE */
struct entry_create {
	struct bytes name, acl, partition;
	uint32_t uidvalidity;
};

/* RENAME */
struct entry_rename {
	mailbox_id_t *mailboxes; /* COUNT */
	struct bytes *names;     /* COUNT: their new names */
};

/* FLAGS; and SEEN, which also changes the \Seen of a reader (index_seen.h). */
struct entry_flags {
	struct entry_flag *changes; /* COUNT */
	bool is_short;              /* CHANGES are stored in the form of STORE_LEVEL_MESSAGE_BLOCKS */
	struct bytes reader;        /* SEEN only, as the next two */
	struct entry_seen seen;
	bool is_seen;
};

/* EXPUNGE, RETAIN */
struct entry_expunge {
	uint32_t *uids;   /* COUNT */
	uint64_t kept_at; /* RETAIN: when the messages were expunged, in seconds since 1970 UTC */
};

/* COPY, PLACE */
struct entry_copies {
	struct entry_copy *copies; /* COUNT */
	mailbox_id_t source;       /* the mailbox that loses the moved messages, or the replaced one; 0: none does */
	modseq_t source_modseq;
	uint32_t replaced; /* PLACE: the UID in SOURCE */
	uint64_t kept_at;  /* PLACE: as for RETAIN; 0: the replaced message is not kept */
};

/* SUBSCRIBE */
struct entry_subscribe {
	struct bytes user, name;
	bool is_on;
};

/* RECLAIM */
struct entry_reclaim {
	mailbox_id_t *mailboxes; /* COUNT */
	uint32_t *uids;          /* COUNT */
};

/* DIGEST */
struct entry_digests {
	uint64_t all;               /* over all records that count */
	struct entry_digest *slice; /* COUNT */
};

/* SALVAGED: see index_salvaged(). */
struct entry_salvaged {
	struct bytes key;
	uint64_t value;
};

/* QUOTA */
struct entry_quota {
	struct bytes root;
	struct quota_limits limits;
};

/* USER */
struct entry_user {
	struct bytes from, to;   /* TO is empty if the user is deleted */
	mailbox_id_t *mailboxes; /* COUNT: where the user has attributes */
	uint32_t *uids;          /* COUNT */
};

/* ARRIVE */
struct entry_arrive {
	struct bytes root, partition;
	mailbox_id_t *mailboxes; /* COUNT: the ids here of a tree's list, in its order */
	struct bytes parcel;     /* its head (parcel_form.h); empty: the tree has settled */
};

#define RENEWED_ROW (8 + 8 + 4) /* bytes of a row of RENEW, without its structure */

/* RENEW */
struct entry_renew {
	uint64_t progress;
	const struct renewed *bodies; /* COUNT */
};

/* IMPORT */
struct entry_import {
	struct bytes object_id;
	uint32_t uidvalidity;
	uint64_t uidnext;        /* a lower bound */
	struct entry_gone *gone; /* COUNT */
};

#define ENTRY_KEYWORD_ROW_BYTES (8 + 4) /* without its value */

/* KEYWORD_ROWS */
struct entry_keyword_row {
	uint64_t key;       /* a slot or a reference (keywords.h) */
	struct bytes value; /* its name or its set; empty: it is freed */
};

/* ARCHIVE */
struct entry_archive {
	const struct archive_record *record; /* with the number 0 if it is new */
	const struct archived_body *bodies;  /* COUNT, without hashes and sizes */
};

struct entry {
	enum entry_type type;
	lsn_t lsn;
	epoch_t epoch;
	lsn_t committed; /* known when it was made: that of the master */

	/* What most types have. It is zero in the others. */
	mailbox_id_t mailbox; /* that is changed; of COPY and PLACE the target; of ATTRIBUTE 0 for the server */
	modseq_t modseq;      /* of the changed messages; a SEEN without one records what a reader begins with */
	size_t count;         /* the length of the type's list */

	/* Optional parts. ENTRY_TYPES lists which type may have which. */
	struct bytes body;         /* as it is stored */
	int64_t time;              /* when its messages were added, in seconds since 1970 UTC; 0: of an old version */
	struct entry_given *given; /* attributes that what it creates has from the beginning */
	size_t given_count;
	struct entry_operation operation;
	struct bytes event; /* entry_event.h; empty: none */

	/* Only the member of its type may be read. An initializer that names no member clears all of them, because the
	 * first is the largest; one that names a member clears only that member. */
	union {
		struct entry_append append;
		struct entry_epoch term;
		struct entry_create create;
		struct entry_rename rename;
		struct bytes acl;
		struct bytes *keywords;                 /* COUNT: all of the mailbox */
		struct entry_keyword_row *keyword_rows; /* COUNT */
		struct entry_flags flags;
		struct entry_expunge expunge;
		struct entry_copies copy;
		struct entry_subscribe subscribe;
		struct entry_reclaim reclaim;
		struct entry_digests digest;
		struct entry_salvaged salvaged;
		struct entry_attribute *attributes; /* COUNT */
		struct entry_quota quota;
		uint64_t level;
		struct entry_user user;
		struct entry_arrive arrive;
		struct entry_renew renew;
		struct entry_import import;
		struct entry_archive archive;
	};
};
static_assert(sizeof(struct entry) == offsetof(struct entry, append) + sizeof(struct entry_append),
              "the first member of the union must be the largest");

/* Append the head of E; the body is given beside it. */
void entry_write(struct buffer *to, const struct entry *e);
/* Read a head, its checksum included; lists live in A, bytes are borrowed. BODY is what follows it (may be NULL/0 with
 * CHECK_BODY false). False with WHY: damaged. */
bool entry_read(struct bytes head, struct bytes body, bool check_body, struct arena *a, struct entry *e_r,
                struct fault *why);

/* entry_read() for the result alone: a journal's journal_check_fn. */
bool entry_check(struct bytes head, struct bytes body, bool check_body, struct fault *why);

/* Bytes of an APPEND's message, whose body was given. */
uint32_t entry_message_size(const struct entry *e);

/* Append the hashes of BODY's blocks, if it has more than one. */
void entry_sums(struct bytes body, struct buffer *to);
/* Whether B, which begins with block FIRST of a body, has the hashes that SUMS says. */
bool entry_blocks_are_whole(struct bytes sums, uint64_t first, struct bytes b);

#endif
