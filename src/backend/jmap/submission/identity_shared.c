/* identity_shared.c - finds the addresses that a user has through groups, shared folders and chains of aliases.
 *
 * A folder's rights may have to be fetched from the directory, which is too slow for each push and each submission. So
 * the addresses are looked up only when a client asks for its identities, and are kept in a record. The record grants
 * nothing: a submission checks its addresses itself. */
#include "alias_edit.h"
#include "group.h"
#include "jmap_sending.h"
#include "own_address.h"
#include "registry.h"

#define SHARED_IDENTITIES "identity-shared"
#define MAX_SHARED_IDENTITIES 100
#define MAX_SHARED_CANDIDATES 500

struct shared_search {
	struct call *call;
	struct registry_txn *txn;
	json_t *aliases; /* their names are its keys, in the order in which they were found */
};

static bool add_shared_candidate(void *arg, struct bytes name)
{
	const struct shared_search *s = arg;

	if (json_object_size(s->aliases) == MAX_SHARED_CANDIDATES)
		return false;
	if (!bytes_starts(name, BYTES_LIT("@")))
		jmap_set_member(s->aliases, name, json_true());
	return true;
}

static bool consider_aliases_of_group(void *arg, struct bytes name, const json_t *group)
{
	const struct shared_search *s = arg;
	const char *target = arena_printf(&s->call->task.arena, "%s/%.*s", json_get_text(group, "id"), BYTES_FMT(name));

	aliases_of_target(s->txn, TARGET_GROUP, bytes_of(target), add_shared_candidate, arg);
	return true;
}

static bool consider_folder_alias(void *arg, struct bytes key, const json_t *record)
{
	const struct shared_search *s = arg;

	return !names_is_in_own_domain(&s->call->task.user.names, json_get_bytes(record, "target")) ||
	       add_shared_candidate(arg, alias_of_index_key(key));
}

static bool consider_aliases_of_alias(void *arg, struct bytes name)
{
	aliases_of_alias(((const struct shared_search *)arg)->txn, name, add_shared_candidate, arg);
	return true;
}

/* The addresses that the user may have; it lasts as long as the call. NULL: the registry cannot be read. */
static json_t *find_shared_candidates(struct call *c)
{
	struct shared_search s = { c, registry_read(), call_keep(c, json_object()) };
	const struct bytes own = own_address_main(c->backend, s.txn, bytes_of(c->head.user), &c->task.arena);
	json_t *addresses = call_keep(c, json_array());
	struct fault why;

	aliases_of_account(s.txn, bytes_of(c->head.user_id), consider_aliases_of_alias, &s);
	group_each_of_account(s.txn, c->head.user_id, consider_aliases_of_group, &s);
	registry_list(s.txn, ALIAS_INDEX_RECORDS, bytes_of(target_field(TARGET_FOLDER)), BYTES_NONE,
	              consider_folder_alias, &s);
	for (void *it = json_object_iter(s.aliases); it != NULL; it = json_object_iter_next(s.aliases, it)) {
		(void)consider_aliases_of_alias(&s, jmap_iter_key(it));
		(void)json_array_append_new(addresses,
		                            identity_alias_address(jmap_iter_key(it), address_split(own).domain));
	}
	if (registry_has_failed(s.txn, &why))
		addresses = NULL;
	registry_end(&s.txn);
	return addresses;
}

json_t *identity_shared_addresses(struct call *c)
{
	json_t *records = jmap_records(c, SHARED_IDENTITIES);
	json_t *addresses = json_incref(json_object_get(json_array_get(records, 0), "addresses"));

	json_decref(records);
	return call_keep(c, addresses != NULL ? addresses : json_array());
}

/* If an address cannot be checked now, the record stays as it is. False: the call has failed. */
static bool update_shared_addresses(struct call *c)
{
	json_t *candidates = find_shared_candidates(c), *allowed = call_keep(c, json_array());

	if (candidates == NULL)
		return true;
	for (size_t i = 0; i < json_array_size(candidates) && json_array_size(allowed) < MAX_SHARED_IDENTITIES; i++) {
		json_t *address = json_array_get(candidates, i);
		struct fault why;

		if (own_address_is_allowed(c->backend, c->task.shard->loop, bytes_of(c->head.user), c->head.user_id,
		                           jmap_bytes(address), &why))
			(void)json_array_append(allowed, address);
		else if (why.kind != FAULT_NONE)
			return true;
	}
	if (!json_equal(allowed, identity_shared_addresses(c)) && !call_has_failed(c))
		jmap_cache_record(c, SHARED_IDENTITIES, call_keep(c, json_pack("{sO}", "addresses", allowed)));
	return !call_has_failed(c);
}

bool identity_get(struct call *c)
{
	return update_shared_addresses(c) && jmap_get(c);
}

bool identity_changes(struct call *c)
{
	return update_shared_addresses(c) && jmap_changes(c);
}
