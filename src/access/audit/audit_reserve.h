/* audit_reserve.h - keeps one customer from pushing the entries of others out of the audit log.
 *
 * An entry that its ring overwrites moves to the reserve of its share, which is a smaller ring that only the same share
 * overwrites. All reserved entries are therefore older than those of the ring. Earlier releases do not list them, but
 * their purges clean them. */
#ifndef ROOST_AUDIT_AUDIT_RESERVE_H
#define ROOST_AUDIT_AUDIT_RESERVE_H

#include "registry_txn.h"

/* In an update, of which it takes two keys. DOMAIN is as audit_share() returns it. */
void audit_reserve_add(struct registry_txn *t, char ring, const char *domain, const json_t *entry);

/* Return false to stop. */
typedef bool audit_reserve_fn(void *arg, const json_t *entry);
/* Call FN with the entries whose numbers are below BEFORE, newest first. If DOMAIN is NULL, those of all shares. */
void audit_reserve_each(struct registry_txn *t, char ring, const char *domain, uint64_t before, audit_reserve_fn *fn,
                        void *arg);

#endif
