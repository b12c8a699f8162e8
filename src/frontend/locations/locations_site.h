/* locations_site.h - where commands on the site's data go. Every Roost server has it, in the registry. Any thread. */
#ifndef ROOST_FRONTEND_LOCATIONS_SITE_H
#define ROOST_FRONTEND_LOCATIONS_SITE_H

#include "locations.h"

/* The first Roost server whose master is up and offers SERVICE. All sessions get the same one, so they see each other's
 * changes immediately. False, and SERVER_R is unchanged: there is none. */
bool locations_site_server(struct locations *p, enum service service, char server_r[LOCATIONS_SERVER_MAX]);
/* Whether the server's metadata is in the registry. It is not if the server that keeps it is Cyrus. */
bool locations_share_metadata(struct locations *p, const struct config *config);
/* As locations_next_server(), among those that are up and keep global scripts of their own, as Cyrus does. */
bool locations_next_with_own_scripts(struct locations *p, const char *after, char server_r[LOCATIONS_SERVER_MAX]);

#endif
