/* archive_types.h - what a partition records about the archive (docs/internals/archive.md). Pure. */
#ifndef ROOST_STORE_COMMON_ARCHIVE_TYPES_H
#define ROOST_STORE_COMMON_ARCHIVE_TYPES_H

#include "buffer.h"
#include "cursor.h"
#include "store_types.h"

#define ARCHIVE_ID_SIZE 16
#define ARCHIVE_BLOCK (128u << 10)    /* bytes of mail that are compressed and encrypted together */
#define ARCHIVE_PLACE_MAX (32u << 10) /* bytes of an encoded place */

/* An object with messages. It never changes, and is the same for all members and servers. */
struct archive_object {
	uint8_t id[ARCHIVE_ID_SIZE]; /* random */
	uint64_t key;                /* the id of its key */
	uint64_t size, hash;         /* of its stored bytes */
	uint64_t mail_bytes;         /* the sum of its messages' sizes */
};

/* An object is deleted only when no partition has a claim to it. */
struct archive_claim {
	uint64_t holder; /* archive_holder() of the partition that made the claim; 0: there is no claim */
	uint64_t serial; /* random */
};

/* The numbers are stored. */
enum archive_state {
	ARCHIVE_PLANNED = 1, /* the master may be uploading it */
	ARCHIVE_STORED,      /* messages may refer to it */
	ARCHIVE_RELEASED,    /* none does or ever will, and its grace period runs */
	ARCHIVE_EXPIRED,     /* the members give up the claim */
	ARCHIVE_DELETED,     /* only in entries: the record is removed */
};

/* An object as the index has it. */
struct archive_record {
	lsn_t number;  /* the entry that added it */
	lsn_t changed; /* the newest ARCHIVE entry about it, other than the confirmation of its claim */
	struct archive_object object;
	struct archive_claim claim;
	struct archive_claim lender; /* of a move's source, until CLAIM is known to be valid */
	enum archive_state state;
	int64_t since;       /* when it was planned, stored or released, in seconds since 1970 */
	uint64_t live_bytes; /* of the messages that are in use */
};

enum archive_order {
	ARCHIVE_BY_NUMBER,
	ARCHIVE_BY_CHANGE,
	ARCHIVE_BORROWED, /* by number, and only the records that have a lender */
};

/* Sums over the records of a partition. */
struct archive_totals {
	uint64_t objects, bytes;
	uint64_t unused_bytes; /* of the objects to which no message refers */
	uint64_t mail_bytes;   /* of the archived messages */
	uint64_t borrowed;     /* objects that are in use and have a lender */
	lsn_t changed;         /* the newest ARCHIVE entry */
};

/* Where a message is in its object. */
struct archive_place {
	uint64_t offset; /* of its first block */
	uint32_t skip;   /* bytes of other messages in that block; 0 if it has several blocks */
	struct bytes
		blocks; /* a varint with the stored size of each. All but the last have ARCHIVE_BLOCK bytes of mail */
};

/* A body and its encoded place. */
struct archived_body {
	lsn_t body;
	uint64_t hash;
	uint32_t size;
	struct bytes place;
};

void archive_object_write(struct buffer *to, const struct archive_object *o);
bool archive_object_read(struct cursor *c, struct archive_object *o_r);
void archive_claim_write(struct buffer *to, struct archive_claim claim);
bool archive_claim_read(struct cursor *c, struct archive_claim *claim_r);
/* Without NUMBER, CHANGED and LIVE_BYTES. */
void archive_record_write(struct buffer *to, const struct archive_record *r);
bool archive_record_read(struct cursor *c, struct archive_record *r_r);
/* *P_R borrows from ENCODED. False: it cannot be the place of a message with SIZE bytes. */
bool archive_place_read(struct bytes encoded, uint32_t size, struct archive_place *p_r);
/* Never 0. */
uint64_t archive_holder(const char *server, const char *partition);

#endif
