/* device.c - stores all devices of a domain in one record: { "domain_id", "devices": [...] }. The list is sorted by
 * address. */
#include "device.h"

#include <stdio.h>
#include <string.h>

#include "ip_address.h"
#include "user_name.h"

static_assert(MAX_DEVICES_PER_DOMAIN + 2 <= REGISTRY_MAX_KEYS, "one update removes a domain's devices and counts");

/* ---- names ---- */

/* Postfix and the filter must read the same address, so it has nothing that needs quotes or can be a route. */
static bool is_plain_local_part(struct bytes local)
{
	if (local.n == 0 || local.n > DEVICE_MAX_LOCAL_PART)
		return false;
	if (!ascii_is_alnum(local.p[0]) || local.p[local.n - 1] == '.')
		return false;
	if (bytes_search(local, BYTES_LIT("..")) < local.n)
		return false;
	for (size_t i = 0; i < local.n; i++) {
		const struct bytes signs = BYTES_LIT(".-_+");

		if (!ascii_is_alnum(local.p[i]) && bytes_find(signs, local.p[i]) == signs.n)
			return false;
	}
	return true;
}

static struct bytes domain_of_device_address(struct bytes address)
{
	return bytes_from(address, bytes_rfind(address, '@') + 1);
}

bool device_spell_address(struct bytes address, struct buffer *to, struct fault *why)
{
	const struct bytes local = bytes_sub(address, 0, bytes_rfind(address, '@'));
	struct buffer domain = { 0 };

	if (!is_plain_local_part(local) || !domain_normalize(domain_of_device_address(address), &domain, NULL))
		return fault_set(
			why, FAULT_CLIENT,
			"a device needs an address such as scanner@example.org, with at most %d letters, digits "
			"and the signs . - _ + before the @",
			DEVICE_MAX_LOCAL_PART);
	user_name_lower(local, to);
	buffer_add_u8(to, '@');
	buffer_add(to, buffer_bytes(&domain));
	buffer_fini(&domain);
	return true;
}

bool device_is_identity(struct bytes name)
{
	return bytes_starts_nocase(name, BYTES_LIT(DEVICE_PREFIX));
}

static struct bytes address_in_identity(struct bytes identity)
{
	return device_is_identity(identity) ? bytes_from(identity, strlen(DEVICE_PREFIX)) : BYTES_NONE;
}

bool device_identity_has_address(struct bytes identity, struct bytes address)
{
	struct buffer spelled = { 0 };
	bool is_same = false;

	if (device_spell_address(address, &spelled, NULL))
		is_same = bytes_equal(address_in_identity(identity), buffer_bytes(&spelled));
	buffer_fini(&spelled);
	return is_same;
}

void device_write_identity(const struct device *d, char identity_r[DEVICE_IDENTITY_SIZE])
{
	(void)snprintf(identity_r, DEVICE_IDENTITY_SIZE, DEVICE_PREFIX "%s", d->address);
}

/* ---- reading ---- */

/* A command of an earlier release deletes a domain without its devices, which its next owner must not inherit. */
static bool is_list_of_present_domain(struct registry_txn *t, struct bytes domain, const json_t *record)
{
	if (record == NULL || !domain_exists(t, domain))
		return false;
	return strcmp(json_get_text(record, "domain_id"), domain_id(t, domain)) == 0;
}

/* NULL: there are none. */
static const json_t *peek_device_list(struct registry_txn *t, struct bytes domain)
{
	const json_t *record = registry_peek(t, DEVICE_RECORDS, domain);

	return is_list_of_present_domain(t, domain, record) ? json_object_get(record, "devices") : NULL;
}

/* The index of the first device whose address is not less than ADDRESS. */
static size_t position_in_device_list(const json_t *list, struct bytes address)
{
	size_t i = 0;

	while (i < json_array_size(list) &&
	       bytes_compare(json_get_bytes(json_array_get(list, i), "address"), address) < 0)
		i++;
	return i;
}

/* NULL: LIST lacks the device. */
static json_t *entry_in_device_list(const json_t *list, struct bytes address)
{
	json_t *entry = json_array_get(list, position_in_device_list(list, address));

	return bytes_equal(json_get_bytes(entry, "address"), address) ? entry : NULL;
}

static bool read_device_entry(const json_t *entry, struct device *device_r)
{
	*device_r = (struct device){ .address = json_get_text(entry, "address"),
		                     .id = json_get_text(entry, "id"),
		                     .password_id = json_get_text(entry, "password_id"),
		                     .is_held = json_get_flag(entry, "held"),
		                     .record = entry };
	return entry != NULL;
}

bool device_find(struct registry_txn *t, struct bytes address, struct device *device_r)
{
	struct buffer spelled = { 0 };
	const json_t *entry = NULL;

	if (device_spell_address(address, &spelled, NULL)) {
		address = buffer_bytes(&spelled);
		entry = entry_in_device_list(peek_device_list(t, domain_of_device_address(address)), address);
	}
	buffer_fini(&spelled);
	return read_device_entry(entry, device_r);
}

bool device_by_identity(struct registry_txn *t, struct bytes identity, struct device *device_r)
{
	return device_find(t, address_in_identity(identity), device_r);
}

bool device_at(struct registry_txn *t, struct bytes domain, size_t index, struct device *device_r)
{
	return read_device_entry(json_array_get(peek_device_list(t, domain), index), device_r);
}

bool device_has_client(const struct device *d, struct bytes client)
{
	const json_t *network;
	size_t i;

	json_array_foreach (json_object_get(d->record, "networks"), i, network) {
		if (ip_network_text_has(bytes_of(json_string_value(network)), client))
			return true;
	}
	return false;
}

bool device_is_suspended(struct registry_txn *t, const struct device *d)
{
	return !domain_check_active(t, bytes_of(d->address), NULL);
}

bool devices_are_held(const json_t *record)
{
	const json_t *entry;
	size_t i;

	json_array_foreach (json_object_get(record, "devices"), i, entry) {
		if (json_get_flag(entry, "held"))
			return true;
	}
	return false;
}

/* ---- changing ---- */

void devices_set_held(json_t *record, bool is_held)
{
	json_t *entry;
	size_t i;

	json_array_foreach (json_object_get(record, "devices"), i, entry)
		registry_set_flag(entry, "held", is_held);
}

static json_t *edit_device_list(struct registry_txn *t, struct bytes domain)
{
	json_t *record = registry_edit(t, DEVICE_RECORDS, domain);

	if (!is_list_of_present_domain(t, domain, record)) {
		registry_set_text(record, "domain_id", bytes_of(domain_id(t, domain)));
		(void)json_object_set_new(record, "devices", json_array());
	}
	return json_object_get(record, "devices");
}

json_t *device_edit(struct registry_txn *t, struct bytes address, struct fault *why)
{
	json_t *list = edit_device_list(t, domain_of_device_address(address));
	json_t *entry = entry_in_device_list(list, address);
	char id[ACCOUNT_ID_LENGTH + 1];

	if (entry != NULL)
		return entry;
	if (json_array_size(list) >= MAX_DEVICES_PER_DOMAIN) {
		(void)fault_set(why, FAULT_LIMIT, "a domain can have %d devices; several machines can share one",
		                MAX_DEVICES_PER_DOMAIN);
		return NULL;
	}
	account_new_id(id);
	entry = json_pack("{s:s% s:s s:[]}", "address", address.p, address.n, "id", id, "networks");
	(void)json_array_insert_new(list, position_in_device_list(list, address), entry);
	return entry;
}

/* The size of NETWORKS if it lacks NETWORK. */
static size_t position_of_device_network(const json_t *networks, const char *network)
{
	const json_t *stored;
	size_t i;

	json_array_foreach (networks, i, stored) {
		if (bytes_equal_str(bytes_of(json_string_value(stored)), network))
			break;
	}
	return i;
}

bool device_add_network(json_t *record, const char *network, struct fault *why)
{
	json_t *networks = json_object_get(record, "networks");

	if (position_of_device_network(networks, network) < json_array_size(networks))
		return true;
	if (json_array_size(networks) >= DEVICE_MAX_NETWORKS)
		return fault_set(why, FAULT_LIMIT, "a device can have %d networks", DEVICE_MAX_NETWORKS);
	(void)json_array_append_new(networks, json_string(network));
	return true;
}

bool device_remove_network(json_t *record, const char *network, struct fault *why)
{
	json_t *networks = json_object_get(record, "networks");

	if (json_array_remove(networks, position_of_device_network(networks, network)) != 0)
		return fault_set(why, FAULT_CLIENT, "%s is not one of the device's networks", network);
	return true;
}

void device_set_password(json_t *record, struct bytes hash)
{
	char id[ACCOUNT_ID_LENGTH + 1] = "";

	if (hash.n > 0)
		account_new_id(id);
	registry_set_text(record, "hash", hash);
	registry_set_text(record, "password_id", bytes_of(id));
}

void device_confirm(json_t *record)
{
	registry_set_flag(record, "held", false);
}

static void remove_device_counts(struct registry_txn *t, const json_t *entry)
{
	const struct bytes id = json_get_bytes(entry, "id");

	if (id.n > 0 && registry_get(t, SENT_RECORDS, id) != NULL)
		registry_remove(t, SENT_RECORDS, id);
}

bool device_remove(struct registry_txn *t, struct bytes address)
{
	const struct bytes domain = domain_of_device_address(address);
	json_t *list = edit_device_list(t, domain);
	const json_t *entry = entry_in_device_list(list, address);

	if (entry == NULL)
		return false;
	remove_device_counts(t, entry);
	(void)json_array_remove(list, position_in_device_list(list, address));
	return true;
}

void devices_remove_all(struct registry_txn *t, struct bytes domain)
{
	const json_t *record = registry_get(t, DEVICE_RECORDS, domain), *entry;
	size_t i;

	if (record == NULL)
		return;
	json_array_foreach (json_object_get(record, "devices"), i, entry)
		remove_device_counts(t, entry);
	registry_remove(t, DEVICE_RECORDS, domain);
}
