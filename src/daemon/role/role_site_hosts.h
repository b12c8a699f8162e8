/* role_site_hosts.h - the facts of a daemon's status from which the state of the site's hosts is judged. */
#ifndef ROOST_ROLE_ROLE_SITE_HOSTS_H
#define ROOST_ROLE_ROLE_SITE_HOSTS_H

#include "role.h"

/* Append "site_hosts" to a JSON object if the registry has the hosts, and the facts about this daemon's own host:
 * where its backups are, and whether it has restored old secrets. Any thread. */
void role_site_hosts_json(const struct role *r, struct buffer *to);

#endif
