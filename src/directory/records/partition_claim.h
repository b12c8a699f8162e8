/* partition_claim.h - with which partition a member may join: the mupdate server knows which one each member's was
 * last. Pure.
 *
 * A name in the in-sync set promises that it has all that was acknowledged. That is so of one partition, at its newest
 * run (store_identity.h), and neither of an older copy nor of another disk. Where the name is in no such set any
 * partition will do: it gets from the master what it lacks. */
#ifndef ROOST_DIRECTORY_PARTITION_CLAIM_H
#define ROOST_DIRECTORY_PARTITION_CLAIM_H

#include "partition_run.h"
#include "term.h"

struct partition_claim {
	struct bytes member;
	struct bytes partition; /* "ID.RUN.TOKEN,TOKEN...": the process's own, and those that it goes on from */
	uint64_t epoch;         /* of the newest configuration that it knows */
	bool replaces;          /* an operator wants it to: it was restored from a backup, or by `roost replace` */
	bool has_waited;        /* long enough for others to come that have more */
	bool is_old;            /* it was an older copy, and has been given an id of its own since */
};

enum claim_verdict {
	CLAIM_GRANTED,
	CLAIM_RENEWS,  /* granted to an older copy once it has an id of its own: else its runs could pass those of the
	                  newest */
	CLAIM_WAITS,   /* until the server goes on without that member, or its others have not come */
	CLAIM_REFUSED, /* it is the only one that has what was acknowledged */
};

/* What becomes of C while NOW is the server's configuration. *IS_OLD_R: the partition is the member's, but an older
 * copy of it. */
enum claim_verdict partition_claim_decide(const struct term *now, const struct partition_claim *c, bool *is_old_r);

#endif
