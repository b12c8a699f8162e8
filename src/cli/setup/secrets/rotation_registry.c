/* rotation_registry.c - replaces the secrets that are in the registry. This comes last, when no old password opens
 * the directory any more. */
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "account_login.h"
#include "clock.h"
#include "dkim_material.h"
#include "login_secret.h"
#include "password_hash.h"
#include "registry_remote.h"
#include "rotation_private.h"
#include "srs.h"

struct registry_change {
	struct setup *setup;
	const struct config *admin;
	const json_t *state;
	const char *name; /* of a user or a domain */
	const char *hash; /* of that user's password; "": they have none */
	struct dkim_keys keys;
	struct dkim_key new_key;
	json_t *domains;
};

static bool update_registry(struct registry_change *c, registry_update_fn *fn, struct fault *why)
{
	return registry_remote_once(c->admin, fn, c, why);
}

/* The site's keys. */

static bool replace_srs_key(struct setup *s, json_t *record, struct fault *why)
{
	const char *key = rotation_random_key(s, why);
	const struct srs_site old = { .key = json_get_bytes(record, "key"),
		                      .former_keys = json_get_bytes(record, "former_keys"),
		                      .now = (uint64_t)clock_wall_s() };
	struct buffer former = { 0 };

	if (key == NULL)
		return false;
	srs_retire_key(&old, &former);
	registry_set_text(record, "former_keys", buffer_bytes(&former));
	registry_set_text(record, "key", bytes_of(key));
	buffer_fini(&former);
	return true;
}

/* The record of SRS notes the rotation for all three. The daemons make the other two again when they are missing. */
static bool replace_site_keys(void *arg, struct registry_txn *t, struct fault *why)
{
	const struct registry_change *c = arg;
	const struct bytes id = json_get_bytes(c->state, "id");
	json_t *srs = registry_edit(t, SITE_RECORDS, BYTES_LIT(SRS_RECORD));

	if (bytes_equal(json_get_bytes(srs, "rotation"), id))
		return true;
	registry_set_text(srs, "rotation", id);
	if (!replace_srs_key(c->setup, srs, why))
		return false;
	if (registry_get(t, SITE_RECORDS, BYTES_LIT(LESSON_TOKENS_RECORD)) != NULL)
		(void)json_object_clear(registry_edit(t, SITE_RECORDS, BYTES_LIT(LESSON_TOKENS_RECORD)));
	if (registry_get(t, SITE_RECORDS, BYTES_LIT(WEB_PUSH_SITE_RECORD)) != NULL)
		registry_remove(t, SITE_RECORDS, BYTES_LIT(WEB_PUSH_SITE_RECORD));
	return true;
}

/* The login processes agree on the new word after their reload. */
static bool check_login_secret(void *arg, struct registry_txn *t, struct fault *why)
{
	const struct registry_change *c = arg;
	struct bytes first;

	if (!config_switch(c->admin, "restrict_backends") || !config_word(c->admin, "login_secret", 0, &first))
		return true;
	if (bytes_equal(login_secret_current(c->admin, t), first))
		return true;
	return fault_set(why, FAULT_TRANSIENT,
	                 "the login processes do not use the new login_secret yet; see `roost status`");
}

static bool await_login_secret(struct registry_change *c, struct fault *why)
{
	const uint64_t end = clock_mono_ms() + c->setup->wait_s * 1000;

	while (!update_registry(c, check_login_secret, why)) {
		if (!setup_pause_until(end))
			return false;
	}
	return true;
}

/* The first user. */

static bool read_password_hash(void *arg, struct registry_txn *t, struct fault *why)
{
	struct registry_change *c = arg;
	struct account account;

	c->hash = "";
	if (login_account_follow(t, c->admin, bytes_of(c->name), &account)) {
		c->name = arena_str(&c->setup->arena, bytes_of(account.name));
		c->hash = arena_str(&c->setup->arena, bytes_of(registry_plain(t, account_login_hash(t, &account))));
	}
	return !registry_has_failed(t, why);
}

/* Setup has created the account without its domain. A user who has chosen another password since then keeps it. */
static bool replace_first_password(struct registry_change *c, const char *address, struct rotation_result *result,
                                   struct fault *why)
{
	struct setup *s = c->setup;
	const char *old = rotation_value(c->state, address, "old"), *new = rotation_value(c->state, address, "new");
	enum password_match match;

	c->name = arena_str(&s->arena, bytes_sub(bytes_of(address), 0, bytes_rfind(bytes_of(address), '@')));
	if (!update_registry(c, read_password_hash, why))
		return false;
	if (c->hash[0] == '\0')
		return true;
	if ((match = password_hash_verify(bytes_of(c->hash), bytes_of(old), why)) == PASSWORD_UNCHECKED)
		return false;
	if (match == PASSWORD_WRONG && password_hash_verify(bytes_of(c->hash), bytes_of(new), why) != PASSWORD_RIGHT)
		return true;
	result->users = arena_printf(&s->arena, "%s %s", result->users, address);
	if (match == PASSWORD_WRONG)
		return true; /* an earlier run has changed it */
	return setup_run(s, SETUP_ADMIN_COMMAND("user", "passwd", c->name), arena_printf(&s->arena, "%s\n", new),
	                 why) != NULL;
}

bool rotation_change_registry(struct setup *s, const json_t *state, struct rotation_result *result, struct fault *why)
{
	struct registry_change c = { .setup = s, .admin = plan_admin_config(s, why), .state = state };
	const char *name;
	json_t *values;

	if (c.admin == NULL || !await_login_secret(&c, why))
		return false;
	json_object_foreach (json_object_get(state, "secrets"), name, values) {
		if (strchr(name, '@') != NULL && !replace_first_password(&c, name, result, why))
			return false;
	}
	return update_registry(&c, replace_site_keys, why);
}

/* The DKIM keys. A key is new if the first word of dkim_secret has encrypted it. */

static bool add_dkim_domain(void *domains, struct bytes domain, const json_t *record)
{
	(void)json_array_append_new(domains, json_stringn((const char *)domain.p, domain.n));
	return true;
}

static bool list_dkim_domains(void *arg, struct registry_txn *t, struct fault *why)
{
	const struct registry_change *c = arg;

	(void)json_array_clear(c->domains);
	registry_list(t, DKIM_RECORDS, BYTES_NONE, BYTES_NONE, add_dkim_domain, c->domains);
	return true;
}

static bool read_dkim_keys(void *arg, struct registry_txn *t, struct fault *why)
{
	struct registry_change *c = arg;

	c->keys = dkim_material_public(&c->setup->arena, t, c->admin, bytes_of(c->name));
	return true;
}

static bool store_waiting_key(void *arg, struct registry_txn *t, struct fault *why)
{
	const struct registry_change *c = arg;

	return dkim_material_store(t, c->admin, bytes_of(c->name), &c->new_key, why);
}

static bool has_old_dkim_key(const struct registry_change *c, enum dkim_state state)
{
	const struct dkim_key *key = dkim_keys_find(&c->keys, state);

	return key != NULL && key->encryption != DKIM_CURRENT_SECRET;
}

/* Unlike `roost dkim rotate`, this does not keep an old key that is waiting. */
static bool provide_waiting_key(struct registry_change *c, struct fault *why)
{
	const bool needs_first = has_old_dkim_key(c, DKIM_ACTIVE) && dkim_keys_find(&c->keys, DKIM_WAITING) == NULL;

	if (!needs_first && !has_old_dkim_key(c, DKIM_WAITING))
		return true;
	if (!dkim_material_create(&c->setup->arena, &c->new_key, why))
		return false;
	return update_registry(c, store_waiting_key, why);
}

/* DNS cannot have a key that was just made, and asking for it would let resolvers remember that it is missing. */
static bool change_dkim_key(struct registry_change *c, struct rotation_result *result, struct fault *why)
{
	struct setup *s = c->setup;

	c->new_key = (struct dkim_key){ 0 };
	if (!update_registry(c, read_dkim_keys, why))
		return false;
	if (!provide_waiting_key(c, why))
		return false;
	if (!has_old_dkim_key(c, DKIM_ACTIVE))
		return true;
	if (c->new_key.selector == NULL &&
	    setup_run(s, SETUP_ADMIN_COMMAND("dkim", "activate", c->name), NULL, NULL) != NULL)
		(void)printf("%s: signs with its new DKIM key. Remove the record of the old one, %s._domainkey.%s\n",
		             c->name, dkim_keys_find(&c->keys, DKIM_ACTIVE)->selector, c->name);
	else
		result->dkim_domains = arena_printf(&s->arena, "%s %s", result->dkim_domains, c->name);
	return true;
}

bool rotation_change_dkim_keys(struct setup *s, struct rotation_result *result, struct fault *why)
{
	struct registry_change c = { .setup = s,
		                     .admin = plan_admin_config(s, why),
		                     .domains = setup_keep_json(s, json_array()) };

	if (c.admin == NULL || !update_registry(&c, list_dkim_domains, why))
		return false;
	for (size_t i = 0; i < json_array_size(c.domains); i++) {
		c.name = json_string_value(json_array_get(c.domains, i));
		if (!change_dkim_key(&c, result, why))
			return fault_context(why, "the DKIM key of %s", c.name);
	}
	return true;
}
