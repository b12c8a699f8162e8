/* conversion_copy.h - make etcd equal to the LMDB store and the registry of this host. Calls block. */
#ifndef ROOST_DIRECTORY_CONVERSION_COPY_H
#define ROOST_DIRECTORY_CONVERSION_COPY_H

#include "config.h"
#include "etcd.h"
#include "kv.h"

struct conversion_copy;

/* Whether etcd has taken over. False with WHY: it cannot be read. */
bool conversion_is_committed(const struct config *c, struct etcd *etcd, bool *is_committed_r, struct fault *why);

/* Exclude all earlier runs, and read what they have copied. ETCD is lent until the copy is freed. NULL with WHY. */
struct conversion_copy *conversion_copy_begin(const struct config *c, struct etcd *etcd, struct fault *why);
/* Write the differences between a snapshot of STORE and etcd. *MAILBOXES_R: how many the snapshot has. */
bool conversion_copy_update(struct conversion_copy *copy, struct kv *store, size_t *mailboxes_r, struct fault *why);
/* Let the mupdate servers serve the copy. After a failure that may still happen. */
bool conversion_copy_commit(struct conversion_copy *copy, struct fault *why);
/* Sets *COPY to NULL; NULL is allowed. */
void conversion_copy_free(struct conversion_copy **copy);

#endif
