/* setup_mx.h - the names under which a site's hosts receive and send mail. The site has a domain. */
#ifndef ROOST_CLI_SETUP_SETUP_MX_H
#define ROOST_CLI_SETUP_SETUP_MX_H

#include "setup_private.h"

/* HOST's own name if the site has several frontends, and their names can all be in the public DNS. Otherwise the public
 * name. */
const char *setup_mx_name(const struct setup *s, const char *host);
/* The line `mx_hosts` of frontend.conf. It is empty if the public name is an address. */
const char *setup_mx_setting(struct setup *s);

#endif
