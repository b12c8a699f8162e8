/* registry_horizon.h - the version up to which a copy has forgotten tombstones (docs/internals/accounts.md,
 * "Forgetting"). Any thread. */
#ifndef ROOST_REGISTRY_REGISTRY_HORIZON_H
#define ROOST_REGISTRY_REGISTRY_HORIZON_H

#include "registry.h"
#include "registry_batch.h"

struct registry_horizon {
	uint64_t version; /* 0: nothing is forgotten */
	uint64_t origin;  /* identifies the site: the version of "site/id" before the first horizon; 0: unknown */
	uint64_t site;    /* the present version of that record, which identifies the site too */
};

/* Whether LINE is of a kind that is forgotten, and not newer than the horizon VERSION. */
bool registry_horizon_covers(uint64_t version, const struct registry_line *line);
/* Whether the copies belong to different sites, and one would refute the other's records. */
bool registry_horizons_conflict(struct registry_horizon a, struct registry_horizon b);
void registry_horizon_write(struct buffer *to, struct registry_horizon h);
/* Zero for a malformed TEXT. */
struct registry_horizon registry_horizon_parse(struct bytes text);

/* Of the snapshot T, and of the daemon's copy now. Zero if it cannot be read. */
struct registry_horizon registry_horizon_in(struct registry_txn *t);
struct registry_horizon registry_own_horizon(void);
/* The caller guarantees that the copy has stored every live record up to H. Otherwise the missing ones would be removed
 * from all copies. A lower horizon changes nothing. DONE may be NULL. */
void registry_raise_horizon(struct registry_horizon h, registry_done_fn *done, void *arg);

/* The horizon of the directory from which the stand-in reads. */
void registry_set_stand_in_horizon(uint64_t version);
uint64_t registry_stand_in_horizon(void);

#endif
