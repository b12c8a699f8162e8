/* cmd_admin.h - the list of administrators that `roost admin list` and the API share. */
#ifndef ROOST_CLI_CMD_ADMIN_H
#define ROOST_CLI_CMD_ADMIN_H

#include "config.h"
#include "registry_txn.h"

/* An array of objects with `name` and `source`, which the caller owns. */
json_t *cluster_admins_list(struct registry_txn *t, const struct config *config);

#endif
