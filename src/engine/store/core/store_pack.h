/* store_pack.h - putting messages into a pack, from the journal or from another member. Any thread that may wait. */
#ifndef ROOST_STORE_CORE_STORE_PACK_H
#define ROOST_STORE_CORE_STORE_PACK_H

#include "pack_job.h"

struct store;

/* Messages whose extent is damaged and cannot be rewritten get this owner, plus the number of their pack. Rescued ones
 * (pack_rescue.h) get a higher one, and those that were packed without a summary get 0. */
#define SPARE_OWNER (1ull << 62)

/* Append the APPEND entry of BODY to RAW, head and body. False with WHY. */
typedef bool store_entry_source_fn(void *arg, lsn_t body, struct buffer *raw, struct fault *why);

/* Add the COUNT different BODIES to the job, in place of copies that are packed already. Each is checked against its
 * hash. Returns 0, or one of the bodies that could not be read, with WHY; the others are added nevertheless. */
lsn_t store_pack_bodies(struct store *s, struct pack_job *j, const lsn_t *bodies, size_t count,
                        store_entry_source_fn *source, void *arg, struct fault *why);
/* Pack the COUNT different BODIES again under OWNER. Those that cannot be moved stay where they are. */
void store_rehome_bodies(struct store *s, struct pack_job *j, mailbox_id_t owner, const lsn_t *bodies, size_t count);
/* A source that reads this member's own copy. ARG is the store. */
store_entry_source_fn store_own_entry;

/* As in struct catalog_home. */
uint32_t store_structure_hash(struct bytes structure);
/* Sort KEYS into the order of their extents. */
void store_sort_by_owner(struct pack_key *keys, size_t count);

#endif
