/* forgetting.h - the records by which the daemons agree on the registry's next horizon (docs/internals/accounts.md). */
#ifndef ROOST_ACCOUNTS_FORGETTING_H
#define ROOST_ACCOUNTS_FORGETTING_H

#include "config.h"
#include "registry_txn.h"

/* The highest horizon that is allowed. */
struct forgetting_limit {
	uint64_t version;
	const char *reason; /* for operators */
};

void forgetting_lower_limit(struct forgetting_limit *l, uint64_t version, const char *reason);
/* The version that is AGE_S old; 0 while this host's clock is not trusted. */
uint64_t forgetting_cutoff(uint64_t age_s);
/* The id of the latest round; "" if there is none. */
const char *forgetting_round(struct registry_txn *t);
/* No round so far can have had a higher horizon. */
uint64_t forgetting_proposal(struct registry_txn *t);

/* Only in an update. */
void forgetting_begin_round(struct registry_txn *t, uint64_t proposal);
/* Answer the latest round for DAEMON, which has CONFIG. A master must have applied all changes. */
void forgetting_answer(struct registry_txn *t, const struct config *config, struct bytes daemon, bool is_master);

#endif
