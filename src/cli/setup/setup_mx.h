/* setup_mx.h - the names under which a site's hosts receive and send mail. The site has a domain. */
#ifndef ROOST_CLI_SETUP_SETUP_MX_H
#define ROOST_CLI_SETUP_SETUP_MX_H

#include "setup_private.h"

/* Whether the site has several frontends or a service address, and the hosts' names can all be in the public DNS. */
bool setup_has_mx_for_each(const struct setup *s);
/* HOST's own name in that case, and otherwise the public name. */
const char *setup_mx_name(const struct setup *s, const char *host);
/* The lines `mx_hosts`, `acme_peers` and `service_address` of frontend.conf, as far as the site needs them. */
const char *setup_mx_setting(struct setup *s);

#endif
