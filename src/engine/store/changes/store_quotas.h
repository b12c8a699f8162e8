/* store_quotas.h - what a partition's writer must know about the rest of the server to enforce quotas. */
#ifndef ROOST_STORE_CHANGES_STORE_QUOTAS_H
#define ROOST_STORE_CHANGES_STORE_QUOTAS_H

#include "store_types.h"

#define STORE_QUOTAS_MAX_PARTITIONS 32

struct store;

struct store_quotas {
	struct store *const *partitions; /* all of the server */
	size_t count;
	/* The quota of MAILBOX's domain, whose root stays valid. False: it has none. Called on the writers' threads. */
	bool (*domain)(void *arg, struct bytes mailbox, struct quota *q_r);
	void *arg;
};

/* Call this before the writer of S starts. QUOTAS is lent until it has ended. Without it S counts only itself. */
void store_use_quotas(struct store *s, const struct store_quotas *quotas);

#endif
