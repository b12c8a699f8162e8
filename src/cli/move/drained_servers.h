/* drained_servers.h - a command's view of the servers that are marked as drained (drained.h). Blocks. */
#ifndef ROOST_CLI_DRAINED_SERVERS_H
#define ROOST_CLI_DRAINED_SERVERS_H

#include "buffer.h"
#include "config.h"
#include "fault.h"

/* Append their names, in lower case and separated by spaces. A cluster without a registry has none. */
bool drained_servers_read(const struct config *config, struct buffer *names, struct fault *why);
/* *IS_OLD_R is true after a failure if the cluster has no registry yet. */
bool drained_servers_set(const struct config *config, const char *server, bool is_drained, bool *is_old_r,
                         struct fault *why);

#endif
