/* fe_map_authors.c - reads a From or Sender field for the filter, by the same rule as JMAP's submissions. */
#include "domain.h"
#include "fe_map_private.h"
#include "mail_rules.h"
#include "mime_forms.h"
#include "registry.h"

/* KEY is the body of the field. The value has one address a line. A malformed field is not found. */
enum fe_address_result fe_map_authors(struct fe_lookup *l, struct bytes key, struct buffer *value)
{
	struct arena a = { 0 };
	size_t count;
	const struct email_address *addresses = email_addresses(key, &a, &count);
	const bool is_valid = email_shows_only(key, addresses, count, &a);

	for (size_t i = 0; is_valid && i < count; i++)
		buffer_addf(value, "%s%.*s", i > 0 ? "\n" : "", BYTES_FMT(addresses[i].email));
	arena_fini(&a);
	return FE_ADDRESS_FOUND;
}

/* KEY is the body of a From field. The value is the footer of its first address's domain, which also signs. */
enum fe_address_result fe_map_footer(struct fe_lookup *l, struct bytes key, struct buffer *value)
{
	struct registry_txn *t = registry_read();
	struct buffer domain = { 0 };
	struct arena a = { 0 };
	size_t count;
	const struct email_address *addresses = email_addresses(key, &a, &count);
	bool is_certain;

	if (count > 0 && domain_normalize(address_split(addresses[0].email).domain, &domain, NULL))
		buffer_add(value, mail_rules_footer(t, buffer_bytes(&domain)));
	is_certain = registry_is_certain(t, REGISTRY_TO_READ);
	registry_end(&t);
	buffer_fini(&domain);
	arena_fini(&a);
	return is_certain ? FE_ADDRESS_FOUND : fe_address_defer(l, "the rules are not known here yet, try again later");
}
