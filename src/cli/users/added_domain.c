/* added_domain.c - completes a domain that was added for a new user. */
#include "added_domain.h"

#include <stdio.h>

#include "dkim_material.h"
#include "domain_edit.h"
#include "registry_remote.h"

struct added_domain {
	const struct config *config;
	struct buffer name;
};

static bool give_key_to_domain(void *arg, struct registry_txn *t, struct fault *why)
{
	const struct added_domain *d = arg;

	return domain_check_exists(t, buffer_bytes(&d->name), why) &&
	       dkim_material_provide(t, d->config, buffer_bytes(&d->name), why);
}

void user_report_new_domain(const struct config *config, struct bytes user)
{
	struct added_domain d = { .config = config };
	struct fault why;

	(void)fprintf(stderr, "note: added the domain %.*s for %.*s\n", BYTES_FMT(domain_of_user(config, user)),
	              BYTES_FMT(user));
	if (config_is_set(config, "dkim_signer") && !(domain_normalize(domain_of_user(config, user), &d.name, &why) &&
	                                              registry_remote_once(config, give_key_to_domain, &d, &why)))
		(void)fprintf(stderr, "warning: the domain has no DKIM key (%s); run `roost dkim create`\n", why.what);
	buffer_fini(&d.name);
}
