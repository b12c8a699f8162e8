/* fe_address_target.c - an address names an account by its id and a folder by its tag, so it outlasts a rename. An
 * account keeps mail that was accepted for it, even if it leaves the alias. A folder has to be a target still, because
 * only the alias knows its present name. */
#include "fe_address_target.h"

#include <stdlib.h>
#include <string.h>
#include <xxhash.h>

#include "registry.h"
#include "socketmap.h"

/* Leaves room for one more address with its quotes, and for the address of the rest. */
#define FULL_REPLY (SOCKETMAP_MAX_REPLY - 5 * TARGET_ADDRESS_MAX_LENGTH)

struct srs_site fe_site_key(struct registry_txn *t)
{
	const json_t *record = registry_peek(t, SITE_RECORDS, BYTES_LIT(SRS_RECORD));

	return (struct srs_site){ .key = json_get_bytes(record, "key"),
		                  .former_keys = json_get_bytes(record, "former_keys") };
}

static const char *hash_of_folder_name(struct fe_lookup *l, const char *folder)
{
	return arena_printf(&l->arena, "%08x", (unsigned)XXH3_64bits(folder, strlen(folder)));
}

/* A user in LDAP or SQL has their name in place of an account's id. */
static struct bytes reference_of_target(struct fe_lookup *l, const struct address_target *target)
{
	struct buffer text = { 0 };

	if (target->kind == TARGET_FOLDER) {
		buffer_addf(&text, "%c%s%s", REFERENCE_FOLDER, address_folder_tag(&l->targets, target->value),
		            hash_of_folder_name(l, target->value));
	} else if (strcmp(target->value, target->user) != 0) {
		buffer_addf(&text, "%c%s", REFERENCE_ACCOUNT, target->value);
	} else {
		buffer_add_u8(&text, REFERENCE_USER);
		buffer_add_hex(&text, bytes_of(target->user));
	}
	return arena_adopt(&l->arena, &text);
}

/* ---- writing ---- */

static int compare_references(const void *a, const void *b)
{
	const struct target_address *x = a, *y = b;

	return bytes_compare(x->reference, y->reference);
}

/* The local targets whose references sort after AFTER, in that order. */
static struct target_address *sorted_targets(struct fe_lookup *l, struct bytes after, size_t *count_r)
{
	struct target_address *all = arena_array(&l->arena, l->targets.count + 1, sizeof(*all));
	size_t count = 0;

	for (const struct address_target *t = l->targets.at; t < l->targets.at + l->targets.count; t++) {
		if (t->kind == TARGET_FORWARD)
			continue;
		all[count] = (struct target_address){ .label = bytes_of(t->kind == TARGET_FOLDER ? t->value : t->user),
			                              .reference = reference_of_target(l, t),
			                              .alias = l->address };
		if (bytes_compare(all[count].reference, after) > 0)
			count++;
	}
	qsort(all, count, sizeof(*all), compare_references);
	*count_r = count;
	return all;
}

static bool add_target_address(struct buffer *list, const struct srs_site *site, const struct target_address *target)
{
	struct buffer address = { 0 };
	bool fits;

	target_address_write(site, target, &address);
	if (list->n > 0)
		buffer_add_u8(list, ',');
	fits = address.n <= TARGET_ADDRESS_MAX_LENGTH && lmtp_address_write(list, buffer_bytes(&address));
	buffer_fini(&address);
	return fits;
}

/* The rest is defined by its first mailbox, so nobody is skipped or named twice if the alias changes meanwhile. */
static bool write_targets_after(struct fe_lookup *l, const struct srs_site *site, struct bytes after,
                                struct buffer *list)
{
	size_t count, i = 0;
	struct target_address *all = sorted_targets(l, after, &count);

	for (; i < count && list->n < FULL_REPLY; i++) {
		if (!add_target_address(list, site, &all[i]))
			return false;
	}
	if (i == count)
		return true;
	all[i].reference = bytes_of(arena_printf(&l->arena, "%c%.*s", REFERENCE_REST, BYTES_FMT(all[i].reference)));
	return add_target_address(list, site, &all[i]);
}

bool fe_targets_write(struct fe_lookup *l, const struct srs_site *site, struct buffer *list)
{
	const size_t start = list->n;

	if (write_targets_after(l, site, BYTES_NONE, list))
		return true;
	list->n = start;
	return false;
}

/* ---- reading ---- */

static enum fe_address_result verify_target_address(struct fe_lookup *l, struct bytes address,
                                                    struct target_address *target_r)
{
	struct registry_txn *t = registry_read();
	const struct srs_site site = fe_site_key(t);
	enum fe_address_result result = FE_ADDRESS_UNKNOWN;

	if (target_address_read(&site, address, target_r))
		result = FE_ADDRESS_FOUND;
	else if (target_address_split(address, target_r) &&
	         (site.key.n == 0 || !registry_is_certain(t, REGISTRY_TO_DESTROY)))
		result = fe_address_defer(l, "the key for the addresses of aliases is not known here, try again later");
	registry_end(&t);
	return result;
}

static bool is_rest_address(struct bytes address)
{
	struct target_address target;

	return target_address_split(address, &target) && ascii_lower(target.reference.p[0]) == REFERENCE_REST;
}

enum fe_address_result fe_targets_write_rest(struct fe_lookup *l, struct bytes address, struct buffer *list)
{
	enum fe_address_result result = FE_ADDRESS_UNKNOWN;
	struct target_address first;
	struct registry_txn *t;
	struct srs_site site;
	bool fits;

	if (is_rest_address(address))
		result = verify_target_address(l, address, &first);
	if (result != FE_ADDRESS_FOUND)
		return result;
	result = fe_address_resolve(l, first.alias);
	if (result != FE_ADDRESS_FOUND && result != FE_ADDRESS_UNKNOWN)
		return result;
	first.reference = bytes_from(first.reference, 1);
	t = registry_read();
	site = fe_site_key(t);
	fits = add_target_address(list, &site, &first) && write_targets_after(l, &site, first.reference, list);
	registry_end(&t);
	return fits ? FE_ADDRESS_FOUND : fe_address_defer(l, "a target of this alias has too long a name");
}

static enum fe_address_result find_target_account(struct fe_lookup *l, struct bytes id)
{
	struct registry_txn *t = registry_read();
	enum fe_address_result result = FE_ADDRESS_FOUND;
	struct account account;

	fe_lookup_forget(l);
	if (!account_by_id(t, id, &account))
		result = fe_address_defer(l, "the account is not known here yet, try again later");
	else if (account.state == ACCOUNT_DELETED)
		result = FE_ADDRESS_UNKNOWN;
	else
		address_targets_add(&l->targets, (struct address_target){ TARGET_ACCOUNT, account.id, account.name });
	registry_end(&t);
	return result;
}

static struct address_target *user_with_reference(struct fe_lookup *l, struct bytes reference)
{
	for (struct address_target *t = l->targets.at; t < l->targets.at + l->targets.count; t++) {
		if (t->kind != TARGET_FORWARD && bytes_equal(reference_of_target(l, t), reference))
			return t;
	}
	return NULL;
}

/* A folder that was removed from the alias and added again has another tag, so its name counts too. */
static struct address_target *folder_with_reference(struct fe_lookup *l, struct bytes reference)
{
	const struct bytes tag = bytes_sub(reference, 1, FOLDER_TAG_LENGTH);
	const struct bytes hash = bytes_from(reference, 1 + FOLDER_TAG_LENGTH);
	struct address_target *with_name = NULL;

	for (struct address_target *t = l->targets.at; t < l->targets.at + l->targets.count; t++) {
		if (t->kind != TARGET_FOLDER)
			continue;
		if (address_folder_has_tag(&l->targets, t->value, tag))
			return t;
		if (bytes_equal_str(hash, hash_of_folder_name(l, t->value)))
			with_name = t;
	}
	return with_name;
}

/* Resolve ADDRESS, and keep only the target with REFERENCE. */
static enum fe_address_result find_target_of(struct fe_lookup *l, struct bytes address, struct bytes reference)
{
	const enum fe_address_result result = fe_address_resolve(l, address);
	struct address_target *target;

	if (result != FE_ADDRESS_FOUND)
		return result;
	if (reference.p[0] == REFERENCE_FOLDER)
		target = folder_with_reference(l, reference);
	else
		target = user_with_reference(l, reference);
	if (target == NULL)
		return FE_ADDRESS_UNKNOWN;
	l->targets.at = target;
	l->targets.count = 1;
	return FE_ADDRESS_FOUND;
}

/* The source may know the user only by an address. Asking for the name spares it the other members. */
static enum fe_address_result find_target_user(struct fe_lookup *l, struct bytes alias, struct bytes reference)
{
	const struct bytes hex = bytes_from(reference, 1);
	enum fe_address_result result = FE_ADDRESS_UNKNOWN;
	uint8_t name[TARGET_ADDRESS_MAX_LENGTH / 2];

	if (bytes_read_hex(hex, name, hex.n / 2))
		result = find_target_of(l, bytes_make(name, hex.n / 2), reference);
	return result == FE_ADDRESS_UNKNOWN ? find_target_of(l, alias, reference) : result;
}

enum fe_address_result fe_target_resolve(struct fe_lookup *l, struct bytes address)
{
	uint8_t lower[TARGET_ADDRESS_MAX_LENGTH];
	struct target_address target;
	struct bytes reference;
	enum fe_address_result result;

	if (!frontend_allows(l->fe, GATE_CLIENTS))
		return fe_address_defer(l, "the mailbox list is not there yet");
	result = verify_target_address(l, address, &target);
	if (result == FE_ADDRESS_UNKNOWN)
		return fe_lookup_confirm_unknown(l);
	if (result != FE_ADDRESS_FOUND)
		return result;
	bytes_lower(lower, target.reference);
	reference = bytes_make(lower, target.reference.n);
	if (lower[0] == REFERENCE_ACCOUNT)
		result = find_target_account(l, bytes_from(reference, 1));
	else if (lower[0] == REFERENCE_USER)
		result = find_target_user(l, target.alias, reference);
	else if (lower[0] == REFERENCE_FOLDER)
		result = find_target_of(l, target.alias, reference);
	else
		result = fe_address_defer(l, "the MTA has to look this address up in the socketmap \"aliases\"");
	l->address = target.alias;
	l->is_direct = false;
	if (result == FE_ADDRESS_FOUND)
		return fe_address_find_form(l);
	return result == FE_ADDRESS_UNKNOWN ? fe_lookup_confirm_unknown(l) : result;
}
