/* list_digest.h - digests of a server's mailbox records, which a master and the directory compare before they compare
 * rows (docs/internals/formats.md, "MUPDATE"). Pure. */
#ifndef ROOST_MUPDATE_LIST_DIGEST_H
#define ROOST_MUPDATE_LIST_DIGEST_H

#include "buffer.h"
#include "cursor.h"

/* The sum of the digests of the records. It is zero for none. */
struct list_digest {
	uint64_t records;    /* of their names, states and ACLs */
	uint64_t partitions; /* of their names and partitions, which a member with one partition ignores */
};

struct list_digest list_digest_of(struct bytes name, bool is_active, struct bytes partition, struct bytes acl);
void list_digest_add(struct list_digest *sum, struct list_digest other);
void list_digest_subtract(struct list_digest *sum, struct list_digest other);

/* A range begins where the previous one ends. */
struct digest_range {
	struct list_digest digest;
	struct bytes end; /* the names of the range are less than this; empty: there is no limit */
};

void digest_range_write(struct buffer *to, const struct digest_range *range);
/* *RANGE_R borrows from C. False: there is no complete range. */
bool digest_range_read(struct cursor *c, struct digest_range *range_r);

#endif
