/* fe_map_authors.c - reads a From or Sender field for the signer, by the same rule as JMAP's submissions. */
#include "fe_map_private.h"
#include "mime_forms.h"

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
