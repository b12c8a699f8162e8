/* setup_dkim.h - gives DKIM keys to the domains of a site that is set up again. */
#ifndef ROOST_CLI_SETUP_SETUP_DKIM_H
#define ROOST_CLI_SETUP_SETUP_DKIM_H

#include "setup_private.h"

/* Give the one key of a 0.3.0 site to all its domains, unless that has been done. False with WHY, which may be NULL. */
bool setup_dkim_import(struct setup *s, struct fault *why);
/* The same, and then create a key for each domain without one. A failure is printed as a warning, because the cluster
 * may be waiting for other hosts. */
void setup_dkim_provide(struct setup *s);

#endif
