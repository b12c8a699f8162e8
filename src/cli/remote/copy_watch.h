/* copy_watch.h - has the members in backup_holders compare their copies of the backups, and waits for their reports. */
#ifndef ROOST_CLI_COPY_WATCH_H
#define ROOST_CLI_COPY_WATCH_H

#include <jansson.h>

#include "config.h"

/* Wait for up to WAIT_MS for those of HOLDERS, a value of that key, that are up. The result, which the caller releases,
 * has a text for each by name: why its copy is not known to be complete, or "". NULL with WHY. */
json_t *copy_watch_compare(const struct config *config, struct bytes holders, uint64_t wait_ms, struct fault *why);
/* Only ask them. A failure is ignored, because they also compare after each backup. */
void copy_watch_notify(const struct config *config);

#endif
