/* site_naming.h - commands use the site's naming rules where their configuration file sets none. */
#ifndef ROOST_CLI_SITE_NAMING_H
#define ROOST_CLI_SITE_NAMING_H

#include "config.h"

/* Add the site's rules to CONFIG. Nothing happens if CONFIG is a backend's or a frontend's, or if the directory accepts
 * no connection. Blocks. */
void site_naming_load(const struct config *config);
/* Before each connection to the directory. False with WHY: site_naming_load() has missed the rules, and they are still
 * unknown or not those that the command has used so far. A failure to load them is reported without waiting again. */
bool site_naming_confirm(struct fault *why);
/* The files of SERVER's members no longer keep the site from adopting new rules. */
void site_naming_forget_server(const struct config *config, struct bytes server);

#endif
