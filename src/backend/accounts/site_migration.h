/* site_migration.h - copies the global scripts and the server's metadata from this server's store into the registry,
 * once, when the cluster has begun to keep accounts. The store keeps its copy, which is no longer read. */
#ifndef ROOST_BACKEND_ACCOUNTS_SITE_MIGRATION_H
#define ROOST_BACKEND_ACCOUNTS_SITE_MIGRATION_H

#include "backend_private.h"

/* On the main thread, once the shards and the script watch exist. From then on these also receive the changes of the
 * site's scripts and metadata. Stopping is allowed without a start. */
void site_migration_start(struct backend *b);
void site_migration_stop(void);

#endif
