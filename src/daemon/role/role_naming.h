/* role_naming.h - a daemon's part in the site's naming rules (naming.h). Backends and frontends publish those of their
 * files and report a disagreement. The mupdate server takes the site's where its file has none. */
#ifndef ROOST_ROLE_ROLE_NAMING_H
#define ROOST_ROLE_ROLE_NAMING_H

#include "role.h"

extern struct runner_job naming_job;
/* Append "site_naming" to a JSON object if the daemon disagrees with the site. Any thread. */
void role_naming_json(const struct role *r, struct buffer *to);

#endif
