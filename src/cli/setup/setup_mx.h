/* setup_mx.h - the names under which a site's hosts receive and send mail. The site has a domain. */
#ifndef ROOST_CLI_SETUP_SETUP_MX_H
#define ROOST_CLI_SETUP_SETUP_MX_H

#include "setup_private.h"

/* The domain of the site's own mail. It differs from S->domain after `roost setup move`. */
const char *setup_site_domain(struct setup *s);
/* Whether NAME is DOMAIN or below it. It is not if it belongs to OTHER, and OTHER is DOMAIN or below it. */
bool setup_name_is_in(const char *name, const char *domain, const char *other);

/* HOST's name in the public DNS. It is HOST itself, unless `roost setup move` has given it another. */
const char *setup_outside_name(const struct setup *s, const char *host);
/* Whether the site has several frontends or a service address, and the hosts' names can all be in the public DNS. */
bool setup_has_mx_for_each(const struct setup *s);
/* HOST's outside name in that case, and otherwise the public name. */
const char *setup_mx_name(const struct setup *s, const char *host);
/* The MX names of all frontends, as words. Empty if the only one would be an address. */
const char *setup_mx_names(struct setup *s);
/* The lines `mx_hosts`, `mx_name`, `acme_peers` and `service_address` of HOST's frontend.conf, as far as the site needs
 * them. */
const char *setup_mx_setting(struct setup *s, const char *host);

#endif
