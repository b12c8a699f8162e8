/* registry_upkeep.h - what the registry's thread does between its jobs: it rebuilds the shortcuts and the index,
 * drops forgotten tombstones, and erases old values from the file. Private to the registry. */
#ifndef ROOST_REGISTRY_REGISTRY_UPKEEP_H
#define ROOST_REGISTRY_REGISTRY_UPKEEP_H

#include "registry_store.h"

#define REGISTRY_WRITE_RETRY_MS 5000

struct registry_upkeep {
	/* Set by the caller. */
	struct kv *kv;
	const atomic_bool *is_stopping;

	uint64_t due_ms; /* of the next call; 0: after the next job */

	uint64_t next_erasure_ms, next_step_ms;
	bool has_erasure_failed;
};

/* Take the steps that are due. LINK may be NULL. No transaction of this thread is open. */
void registry_upkeep_run(struct registry_upkeep *u, const struct registry_link *link, bool may_erase);

#endif
