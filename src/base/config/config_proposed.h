/* config_proposed.h - reads a configuration before it is written. */
#ifndef ROOST_BASE_CONFIG_PROPOSED_H
#define ROOST_BASE_CONFIG_PROPOSED_H

#include "config.h"

/* What config_read() would return if PATH had the content TEXT. Unlike config_parse(), it follows @include. */
struct config *config_read_proposed(struct bytes text, const char *path, struct fault *why);

#endif
