/* config_places.h - checks the place of an archive or of backups. */
#ifndef ROOST_BASE_CONFIG_PLACES_H
#define ROOST_BASE_CONFIG_PLACES_H

#include "config.h"

/* The value of KEY without trailing slashes; empty if it is not set. */
struct bytes config_url(const struct config *c, const char *key);
/* Whether the bucket or directory INNER is OUTER, or is below it. Nothing is within "" or "/". */
bool config_url_is_within(struct bytes inner, struct bytes outer);

/* KEY is a bucket or an absolute path. False with WHY: emptying a partition would delete it too, or it would store
 * objects in one. */
bool config_check_outside_partitions(const struct config *c, const char *key, struct fault *why);
/* False with WHY: pruning the backups at backup_url could delete archived mail. */
bool config_check_backups_apart(const struct config *c, struct fault *why);

#endif
