/* setup_mx.h - the names under which a site's hosts receive and send mail. The site has a domain. */
#ifndef ROOST_CLI_SETUP_SETUP_MX_H
#define ROOST_CLI_SETUP_SETUP_MX_H

#include "setup_private.h"

/* HOST's own name if the site has several frontends, and their names can all be in the public DNS. Otherwise the public
 * name. */
const char *setup_mx_name(const struct setup *s, const char *host);
/* The lines `mx_hosts` and `acme_peers` of frontend.conf, as far as the site needs them. */
const char *setup_mx_setting(struct setup *s);

#endif
