/* config_inherit.h - values that a configuration takes from the site where its file sets none. */
#ifndef ROOST_BASE_CONFIG_INHERIT_H
#define ROOST_BASE_CONFIG_INHERIT_H

#include "config.h"

/* Give C the settings of FROM, except for keys that its file sets. They replace those of an earlier call, and outlast
 * a reload. Each call keeps some memory, as config_replace() does. One thread at a time. */
void config_inherit(const struct config *c, const struct config *from);

#endif
