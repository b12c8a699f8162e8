/* known_addresses.c - a record has 24 bits of each address's digest, which are too few to identify the address. */
#include "known_addresses.h"

#include <openssl/hmac.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "backend_wall.h"
#include "clock.h"
#include "registry.h"
#include "runner.h"

#define MAX_KNOWN_ADDRESSES 32
#define KNOWN_ADDRESS_PAUSE_US 60000000 /* between the writes of a full record */
#define MAX_ADDRESS_UPDATES 1000

/* Items are compared as bytes, so it has no padding. */
struct known_address {
	char id[ACCOUNT_ID_LENGTH + 1];
	uint8_t digest[3];
};

static struct known_address known_address_of(const struct account *a, struct bytes address)
{
	struct known_address k = { 0 };
	uint8_t digest[EVP_MAX_MD_SIZE];

	(void)snprintf(k.id, sizeof(k.id), "%s", a->id);
	if (HMAC(EVP_sha256(), k.id, ACCOUNT_ID_LENGTH, address.p, address.n, digest, NULL) == NULL)
		abort();
	memcpy(k.digest, digest, sizeof(k.digest));
	return k;
}

static json_int_t address_number(const struct known_address *k)
{
	return k->digest[0] << 16 | k->digest[1] << 8 | k->digest[2];
}

static const json_t *stored_addresses(struct registry_txn *t, const struct known_address *k)
{
	return json_object_get(registry_get(t, KNOWN_ADDRESS_RECORDS, bytes_of(k->id)), "digests");
}

static bool is_address_stored(struct registry_txn *t, const struct known_address *k)
{
	const json_t *digests = stored_addresses(t, k);

	for (size_t i = 0; i < json_array_size(digests); i++) {
		if (json_integer_value(json_array_get(digests, i)) == address_number(k))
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

static void store_known_address(struct registry_txn *t, const void *item)
{
	const struct known_address *k = item;
	json_t *record, *digests;
	struct account a;

	if (!account_by_id(t, bytes_of(k->id), &a) || a.state == ACCOUNT_DELETED || !is_address_due(t, k) ||
	    backend_wall_restricts(t, known_addresses_job.config))
		return;
	record = registry_edit(t, KNOWN_ADDRESS_RECORDS, bytes_of(k->id));
	if (!json_is_array(json_object_get(record, "digests")))
		(void)json_object_set_new(record, "digests", json_array());
	digests = json_object_get(record, "digests");
	(void)json_array_append_new(digests, json_integer(address_number(k)));
	if (json_array_size(digests) > MAX_KNOWN_ADDRESSES)
		(void)json_array_remove(digests, 0);
}

struct runner_job known_addresses_job = {
	.name = "known-addresses",
	.processes = RUNS_IN_BACKEND | RUNS_IN_LOGIN,
	.write_item = store_known_address,
	.max_items = MAX_ADDRESS_UPDATES,
	.keeps_retry_pause = true,
};

void known_address_add(struct registry_txn *t, const struct account *a, struct bytes address)
{
	const struct known_address k = known_address_of(a, address);

	if (is_address_due(t, &k))
		runner_add_item(&known_addresses_job, bytes_make(&k, sizeof(k)));
}
