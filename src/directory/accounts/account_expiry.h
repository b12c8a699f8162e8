/* account_expiry.h - removes the accounts that were deleted before a horizon, and the records that refer to them. A
 * pass takes many small updates. It can be abandoned at any point, and several can run concurrently. */
#ifndef ROOST_DIRECTORY_ACCOUNT_EXPIRY_H
#define ROOST_DIRECTORY_ACCOUNT_EXPIRY_H

#include "config.h"
#include "registry_txn.h"

/* A position in a pass. Set only HORIZON at the beginning. */
struct account_expiry {
	uint64_t horizon; /* 0: the pass has ended */
	size_t phase;
	char after[REGISTRY_MAX_KEY + 1];
};

/* Decide the next update, and advance E as if it were committed. */
void account_expiry_step(struct registry_txn *t, const struct config *config, struct account_expiry *e);

#endif
