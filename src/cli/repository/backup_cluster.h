/* backup_cluster.h - exchanges facts about the backups with the running cluster. The caller owns the JSON results. */
#ifndef ROOST_CLI_BACKUP_CLUSTER_H
#define ROOST_CLI_BACKUP_CLUSTER_H

#include "arena.h"
#include "config.h"
#include "registry_txn.h"

/* An array with the names of the servers that need a backup. NULL with WHY. */
json_t *backup_cluster_servers(const struct config *c, struct fault *why);

struct backup_cluster_ids {
	const struct config *config;
	struct arena *arena;
	const char *site, *repository; /* the results, in ARENA, for repository_open_known() */
};
/* A registry_update_fn for a struct backup_cluster_ids. */
bool backup_cluster_identify(void *ids, struct registry_txn *t, struct fault *why);

/* Record the outcome of SERVER's test for `roost status`, or print a warning. ERROR is NULL after a success. */
void backup_cluster_record_test(const struct config *c, const char *server, const json_t *error);

#endif
