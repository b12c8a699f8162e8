/* site_domain.h - the domain from which the site sends its own mail. */
#ifndef ROOST_BASE_SITE_DOMAIN_H
#define ROOST_BASE_SITE_DOMAIN_H

#include "config.h"

/* The value of `site_domain`, or else of `defaultdomain`. It belongs to C. NULL: neither is set. */
static inline const char *site_domain_of(const struct config *c)
{
	const char *domain = config_string(c, "site_domain");

	return domain != NULL ? domain : config_string(c, "defaultdomain");
}

#endif
