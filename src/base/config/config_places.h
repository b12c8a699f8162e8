/* config_places.h - checks the place of an archive or of backups. */
#ifndef ROOST_BASE_CONFIG_PLACES_H
#define ROOST_BASE_CONFIG_PLACES_H

#include "config.h"

/* KEY is a bucket or an absolute path. False with WHY: emptying a partition would delete it too. */
bool config_check_outside_partitions(const struct config *c, const char *key, struct fault *why);

#endif
