/* known_addresses.c - a record has 24 bits of each address's digest, which are too few to identify the address. */
#include "known_addresses.h"

#include <openssl/hmac.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>

#include "alloc.h"
#include "clock.h"
#include "registry.h"

#define MAX_KNOWN_ADDRESSES 32
#define KNOWN_ADDRESS_PAUSE_US 60000000 /* between the writes of a full record */
#define MAX_ADDRESS_UPDATES 1000

static atomic_uint address_updates; /* in progress */

struct known_address {
	char id[ACCOUNT_ID_LENGTH + 1];
	json_int_t digest;
};

static struct known_address known_address_of(const struct account *a, struct bytes address)
{
	struct known_address k = { 0 };
	uint8_t digest[EVP_MAX_MD_SIZE];

	(void)snprintf(k.id, sizeof(k.id), "%s", a->id);
	if (HMAC(EVP_sha256(), k.id, ACCOUNT_ID_LENGTH, address.p, address.n, digest, NULL) == NULL)
		abort();
	k.digest = digest[0] << 16 | digest[1] << 8 | digest[2];
	return k;
}

static const json_t *stored_addresses(struct registry_txn *t, const struct known_address *k)
{
	return json_object_get(registry_get(t, KNOWN_ADDRESS_RECORDS, bytes_of(k->id)), "digests");
}

static bool is_address_stored(struct registry_txn *t, const struct known_address *k)
{
	const json_t *digests = stored_addresses(t, k);

	for (size_t i = 0; i < json_array_size(digests); i++) {
		if (json_integer_value(json_array_get(digests, i)) == k->digest)
			return true;
	}
	return false;
}

bool known_address_has(struct registry_txn *t, const struct account *a, struct bytes address)
{
	const struct known_address k = known_address_of(a, address);

	return is_address_stored(t, &k);
}

/* A version is the time of its update. One that is in the future does not prevent a write. */
static bool is_address_due(struct registry_txn *t, const struct known_address *k)
{
	return !is_address_stored(t, k) &&
	       (json_array_size(stored_addresses(t, k)) < MAX_KNOWN_ADDRESSES ||
	        (uint64_t)clock_wall_us() - registry_version(t, KNOWN_ADDRESS_RECORDS, bytes_of(k->id)) >=
	                KNOWN_ADDRESS_PAUSE_US);
}

static bool store_known_address(void *arg, struct registry_txn *t, struct fault *why)
{
	const struct known_address *k = arg;
	json_t *record, *digests;
	struct account a;

	(void)why;
	if (!account_by_id(t, bytes_of(k->id), &a) || a.state == ACCOUNT_DELETED || !is_address_due(t, k))
		return true;
	record = registry_edit(t, KNOWN_ADDRESS_RECORDS, bytes_of(k->id));
	if (!json_is_array(json_object_get(record, "digests")))
		(void)json_object_set_new(record, "digests", json_array());
	digests = json_object_get(record, "digests");
	(void)json_array_append_new(digests, json_integer(k->digest));
	if (json_array_size(digests) > MAX_KNOWN_ADDRESSES)
		(void)json_array_remove(digests, 0);
	return true;
}

static void free_known_address(void *arg, const struct fault *why)
{
	(void)why;
	address_updates--;
	free(arg);
}

void known_address_add(struct registry_txn *t, const struct account *a, struct bytes address)
{
	struct known_address *k = must_alloc(sizeof(*k));

	*k = known_address_of(a, address);
	if (address_updates++ < MAX_ADDRESS_UPDATES && is_address_due(t, k) && registry_can_update())
		registry_update(store_known_address, free_known_address, k);
	else
		free_known_address(k, NULL);
}
