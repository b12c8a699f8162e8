/* fe_map_dkim.c - the map `dkim`, from a domain to the selector and the private key that sign its mail. */
#include "dkim_keys.h"
#include "dkim_secret.h"
#include "domain.h"
#include "fe_map_private.h"
#include "frontend_private.h"
#include "registry.h"

enum fe_address_result fe_map_dkim(struct fe_lookup *l, struct bytes key, struct buffer *value)
{
	struct buffer domain = { 0 };
	struct registry_txn *t = registry_read();
	struct dkim_keys keys = { 0 };
	const struct dkim_key *active;
	enum fe_address_result result = FE_ADDRESS_FOUND;

	if (domain_normalize(key, &domain, NULL))
		keys = dkim_keys_read(t, buffer_bytes(&domain));
	active = dkim_keys_find(&keys, DKIM_ACTIVE);
	if (active != NULL) {
		buffer_addf(value, "%s ", active->selector);
		if (dkim_secret_open(l->fe->config, active, value) == DKIM_UNKNOWN_SECRET)
			result = fe_address_defer(l, "dkim_secret does not open the key of this domain");
	} else if (!registry_is_certain(t, REGISTRY_TO_REFUSE)) {
		result = fe_address_defer(l, "the keys are not known here yet, try again later");
	}
	registry_end(&t);
	buffer_fini(&domain);
	return result;
}
