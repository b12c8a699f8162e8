/* identity.c - Identity (RFC 8621 section 6). The user's address, each of their aliases and each user that they may
 * send as have a default identity, of which only the user's changes are stored. Those that the user has created are
 * stored completely. */
#include <inttypes.h>

#include "address.h"
#include "jmap_records.h"
#include "jmap_sending.h"
#include "own_address.h"
#include "registry.h"
#include "send_as.h"
#include "sieve.h"
#include "utf8.h"

/* The key of the main identity's changes, which survive a rename although its id does not. */
#define MAIN_IDENTITY "main"
#define DEFAULT_IDENTITY_PREFIX "ID"

#define MAX_CREATED_IDENTITIES 100
#define MAX_ALIAS_IDENTITIES 100
#define MAX_CHANGED_IDENTITIES 500 /* including those of former aliases */

/* ---- the user's addresses ---- */

/* Some readers decode an encoded word in the detail of an address, and then show another address. */
static bool is_plain_sender(struct bytes address)
{
	return sieve_is_address(address) && bytes_search(address, BYTES_LIT("=?")) == address.n;
}

bool identity_is_allowed(struct call *c, struct bytes address)
{
	struct fault why;

	if (!is_plain_sender(address))
		return false;
	return own_address_is_allowed(c->backend, c->task.shard->loop, bytes_of(c->head.user), c->head.user_id, address,
	                              &why) ||
	       (why.kind == FAULT_TRANSIENT &&
	        call_unavailable(c, fault_cause(&why), "the user's addresses cannot be checked now"));
}

bool identity_has_address(const json_t *identity, struct bytes address)
{
	return own_address_is_same(json_get_bytes(identity, "email"), address);
}

json_t *identity_alias_address(struct bytes name, struct bytes domain)
{
	return bytes_find(name, '@') < name.n ? jmap_string(name)
	                                      : json_sprintf("%.*s@%.*s", BYTES_FMT(name), BYTES_FMT(domain));
}

struct alias_addresses {
	json_t *list;
	struct bytes domain; /* for an alias that is valid in all */
};

static bool add_alias_address(void *arg, struct bytes name)
{
	const struct alias_addresses *to = arg;

	if (!bytes_starts(name, BYTES_LIT("@")))
		(void)json_array_append_new(to->list, identity_alias_address(name, to->domain));
	return json_array_size(to->list) <= MAX_ALIAS_IDENTITIES;
}

/* The main address and then the aliases, and the user's name for others. Both last as long as the call. */
static json_t *default_addresses(struct call *c, json_t **name_r)
{
	struct registry_txn *t = registry_read();
	const struct bytes id = bytes_of(c->head.user_id),
			   own = own_address_main(c->backend, t, bytes_of(c->head.user), &c->task.arena);
	struct alias_addresses all = { call_keep(c, json_pack("[o]", jmap_string(own))), address_split(own).domain };
	struct fault why;

	*name_r = call_keep(c, json_string(json_get_text(registry_peek(t, ACCOUNT_RECORDS, id), "display_name")));
	aliases_of_account(t, id, add_alias_address, &all);
	if (registry_has_failed(t, &why)) {
		(void)call_unavailable(c, CAUSE_STORE_FAILED, "the user's addresses cannot be read");
		all.list = NULL;
	}
	registry_end(&t);
	return all.list;
}

/* The name and the email of each user that this one may send as. The array lasts as long as the call. */
static json_t *represented_users(struct call *c)
{
	struct registry_txn *t = registry_read();
	json_t *users = call_keep(c, json_array());
	struct account deputy, *owners = NULL;
	size_t count = 0;

	if (account_by_id(t, bytes_of(c->head.user_id), &deputy))
		count = send_as_owners(t, c->backend->cfg, &deputy, &c->task.arena, &owners);
	for (size_t i = 0; i < count; i++) {
		const struct bytes address = own_address_main(c->backend, t, bytes_of(owners[i].name), &c->task.arena);
		const char *name = json_get_text(owners[i].record, "display_name");

		(void)json_array_append_new(users, json_pack("{ssso}", "name", name, "email", jmap_string(address)));
	}
	if (registry_has_failed(t, NULL))
		(void)call_unavailable(c, CAUSE_STORE_FAILED, "the user's addresses cannot be read");
	registry_end(&t);
	return users;
}

/* ---- listing ---- */

static json_t *blank_identity(json_t *name, json_t *email)
{
	return json_pack("{sOsOsnsnsssssb}", "name", name, "email", email, "replyTo", "bcc", "textSignature", "",
	                 "htmlSignature", "", "mayDelete", true);
}

static void add_default_identity(struct call *c, json_t *list, json_t *changes, json_t *name, json_t *address)
{
	const bool is_main = json_array_size(list) == 0;
	const char *id = arena_printf(&c->task.arena, DEFAULT_IDENTITY_PREFIX "%016" PRIx64,
	                              entry_hash(jmap_bytes(address)));
	json_t *change = jmap_list_find(changes, bytes_of(is_main ? MAIN_IDENTITY : id)), *identity;

	if (!is_main && (json_object_get(change, "isDestroyed") != NULL || jmap_list_find(list, bytes_of(id)) != NULL))
		return;
	identity = blank_identity(name, address);
	(void)json_object_update_existing(identity, change);
	(void)json_object_set_new(identity, "id", json_string(id));
	(void)json_object_set_new(identity, "mayDelete", json_boolean(!is_main));
	(void)json_array_append_new(list, identity);
}

static bool has_identity_for(const json_t *list, const json_t *address)
{
	for (size_t i = 0; i < json_array_size(list); i++) {
		if (bytes_equal_nocase(json_get_bytes(json_array_get(list, i), "email"), jmap_bytes(address)))
			return true;
	}
	return false;
}

static json_t *list_identities(struct call *c)
{
	json_t *name, *addresses = default_addresses(c, &name), *owners = represented_users(c);
	json_t *changes = jmap_records(c, CHANGED_IDENTITIES), *created = jmap_records(c, CREATED_IDENTITIES);
	json_t *shared = identity_shared_addresses(c), *list = call_has_failed(c) ? NULL : json_array();

	for (size_t i = 0; list != NULL && i < json_array_size(addresses); i++) {
		json_t *address = json_array_get(addresses, i);

		if (i == 0 || own_address_alias(c->backend->cfg, bytes_of(c->head.user), jmap_bytes(address),
		                                &c->task.arena) == ALIAS_OF_USER)
			add_default_identity(c, list, changes, name, address);
	}
	for (size_t i = 0; list != NULL && i < json_array_size(shared); i++) {
		if (!has_identity_for(created, json_array_get(shared, i)))
			add_default_identity(c, list, changes, name, json_array_get(shared, i));
	}
	for (size_t i = 0; list != NULL && i < json_array_size(owners); i++) {
		json_t *owner = json_array_get(owners, i), *address = json_object_get(owner, "email");

		if (!has_identity_for(created, address))
			add_default_identity(c, list, changes, json_object_get(owner, "name"), address);
	}
	(void)json_array_extend(list, created);
	json_decref(changes);
	json_decref(created);
	return list;
}

json_t *identity_find(struct call *c, struct bytes id)
{
	json_t *list = list_identities(c), *identity = json_incref(jmap_list_find(list, id));

	json_decref(list);
	return identity != NULL ? call_keep(c, identity) : NULL;
}

/* ---- changing ---- */

static bool is_one_line(const json_t *value)
{
	return json_is_string(value) && utf8_is_printable(jmap_bytes(value));
}

static bool is_signature(const json_t *value)
{
	const struct bytes text = jmap_bytes(value);

	return json_is_string(value) && bytes_find(text, '\0') == text.n;
}

static bool is_identity_address_list(const json_t *list)
{
	for (size_t i = 0; i < json_array_size(list); i++) {
		const json_t *address = json_array_get(list, i), *name = json_object_get(address, "name");

		if (!is_one_line(json_object_get(address, "email")) || !(jmap_is_null(name) || is_one_line(name)) ||
		    json_object_size(address) != 1u + (name != NULL))
			return false;
	}
	return json_is_array(list);
}

/* The properties of GIVEN that the user may change, which last as long as the call. NULL: one is invalid. */
static json_t *identity_settings(struct call *c, json_t *given)
{
	static const struct {
		const char *name, *expected;
		bool (*is_valid)(const json_t *value);
	} rows[] = {
		{ "name", "one line of text", is_one_line },
		{ "textSignature", "a text", is_signature },
		{ "htmlSignature", "a text", is_signature },
		{ "replyTo", "a list of EmailAddress objects", is_identity_address_list },
		{ "bcc", "a list of EmailAddress objects", is_identity_address_list },
	};
	json_t *settings = call_keep(c, json_object());
	bool ok = true;

	for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
		json_t *value = json_object_get(given, rows[i].name);

		if (jmap_is_null(value))
			value = rows[i].is_valid == is_identity_address_list ? json_null()
			                                                     : call_keep(c, json_string(""));
		else if (!rows[i].is_valid(value))
			ok = jmap_refuse_property(c, rows[i].name, "%s must be %s", rows[i].name, rows[i].expected);
		(void)json_object_set(settings, rows[i].name, value);
	}
	return ok ? settings : NULL;
}

/* Store the SETTINGS of IDENTITY, or destroy it if they are NULL. */
static bool store_identity(struct call *c, unsigned object, json_t *identity, json_t *settings)
{
	const struct call_place place = { object, 0 };
	const struct bytes id = json_get_bytes(identity, "id");

	if (json_is_false(json_object_get(identity, "mayDelete")))
		return jmap_put_record(c, place, CHANGED_IDENTITIES, BYTES_LIT(MAIN_IDENTITY), settings,
		                       MAX_CHANGED_IDENTITIES);
	if (bytes_starts(id, BYTES_LIT(DEFAULT_IDENTITY_PREFIX)))
		return jmap_put_record(c, place, CHANGED_IDENTITIES, id,
		                       settings != NULL ? settings
		                                        : call_keep(c, json_pack("{sb}", "isDestroyed", true)),
		                       MAX_CHANGED_IDENTITIES);
	if (settings != NULL) {
		(void)json_object_set(settings, "email", json_object_get(identity, "email"));
		(void)json_object_set_new(settings, "mayDelete", json_true());
	}
	return jmap_put_record(c, place, CREATED_IDENTITIES, id, settings, MAX_CREATED_IDENTITIES);
}

static json_t *create_identity(struct call *c, unsigned object, json_t *given)
{
	const struct call_place place = { object, 0 };
	const char *id = jmap_new_id(c, place, 'I');
	json_t *email = json_object_get(given, "email"), *settings = identity_settings(c, given);
	bool ok = settings != NULL;

	if (!sieve_is_address(jmap_bytes(email)))
		ok = jmap_refuse_property(c, "email", "email must be an address of the form name@example.org");
	if (ok && !identity_is_allowed(c, jmap_bytes(email)) && !call_was_done(c, place))
		ok = jmap_refuse(c, "forbiddenFrom", "%s is not one of the user's addresses", json_string_value(email));
	ok = ok && store_identity(c, object, call_keep(c, json_pack("{sssO}", "id", id, "email", email)), settings);
	return ok ? json_string(id) : NULL;
}

static bool update_identity(struct call *c, unsigned object, json_t *before, json_t *after)
{
	json_t *settings = identity_settings(c, after);

	return settings != NULL && store_identity(c, object, before, settings);
}

static bool destroy_identity(struct call *c, unsigned object, json_t *before)
{
	if (json_is_false(json_object_get(before, "mayDelete")))
		return jmap_refuse(c, "forbidden", "the identity for the user's main address cannot be destroyed");
	return store_identity(c, object, before, NULL);
}

static const struct jmap_property identity_properties[] = {
	{ "id", JMAP_SERVER_SET, NULL },
	{ "name", 0, NULL },
	{ "email", JMAP_IMMUTABLE, NULL },
	{ "replyTo", 0, NULL },
	{ "bcc", 0, NULL },
	{ "textSignature", 0, NULL },
	{ "htmlSignature", 0, NULL },
	{ "mayDelete", JMAP_SERVER_SET, NULL },
	{ NULL, 0, NULL },
};

const struct jmap_type jmap_identity_type = {
	.name = "Identity",
	.properties = identity_properties,
	.list = list_identities,
	.create = create_identity,
	.update = update_identity,
	.destroy = destroy_identity,
};

/* ---- for exports, imports and restores ---- */

bool identity_read_records(struct call *c, json_t *response)
{
	(void)json_object_set_new(response, "created", jmap_records(c, CREATED_IDENTITIES));
	(void)json_object_set_new(response, "defaults", jmap_records(c, CHANGED_IDENTITIES));
	return !call_has_failed(c);
}

/* RECORD may come from a file, so it is checked like a client's object. */
static bool add_identity_record(struct call *c, unsigned object, json_t *record, bool is_created)
{
	const struct bytes id = json_get_bytes(record, "id");
	const struct bytes email = json_get_bytes(record, "email");
	const bool is_main = bytes_equal_str(id, MAIN_IDENTITY);
	const bool is_default = is_main || bytes_starts(id, BYTES_LIT(DEFAULT_IDENTITY_PREFIX));
	json_t *settings;

	if (!jmap_is_id(id) || is_default == is_created)
		return jmap_refuse(c, "invalidProperties", "its id is invalid");
	if (is_created && !identity_is_allowed(c, email))
		return jmap_refuse(c, "forbiddenFrom", "%.*s is not one of the user's addresses", BYTES_FMT(email));
	(void)json_object_set_new(record, "mayDelete", json_boolean(!is_main));
	if (is_default && !is_main && json_object_get(record, "isDestroyed") != NULL)
		return store_identity(c, object, record, NULL);
	settings = identity_settings(c, record);
	return settings != NULL && store_identity(c, object, record, settings);
}

bool identity_add_records(struct call *c, json_t *response)
{
	static const char *const lists[] = { "created", "defaults" };
	json_t *present = call_keep(c, json_object()), *refused = call_keep(c, json_array());
	unsigned object = 0, added = 0;

	if (!identity_read_records(c, present))
		return false;
	for (size_t k = 0; k < 2; k++) {
		const json_t *given = json_object_get(c->head.arguments, lists[k]);

		if (json_array_size(given) > MAX_CHANGED_IDENTITIES)
			return call_fail(c, "requestTooLarge", "there are more than %d identities",
			                 MAX_CHANGED_IDENTITIES);
		for (size_t i = 0; i < json_array_size(given) && !call_has_failed(c); i++, object++) {
			json_t *record = json_array_get(given, i);

			if (jmap_list_find(json_object_get(present, lists[k]), json_get_bytes(record, "id")) != NULL)
				continue;
			if (add_identity_record(c, object, record, k == 0))
				added++;
			else
				(void)json_array_append(refused, json_object_get(call_keep(c, jmap_take_refusal(c)),
				                                                 "description"));
		}
	}
	registry_set_number(response, "added", added);
	(void)json_object_set(response, "refused", refused);
	return !call_has_failed(c);
}
