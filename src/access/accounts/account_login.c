/* account_login.c - the records of logins. */
#include "account_login.h"

#include <string.h>
#include <xxhash.h>

#include "account_ending.h"
#include "account_history.h"
#include "base64.h"
#include "clock.h"
#include "domain.h"
#include "names.h"
#include "registry.h"
#include "registry_secrets.h"
#include "rule_pause.h"
#include "sealing.h"
#include "user_name.h"
#include "utf8.h"

#define KEY_PREFIX_SIZE 9    /* bytes */
#define MAX_IMPORTED_KEYS 64 /* of one name; the oldest is forgotten */
#define MAX_CLOCK_SKEW_S 60

const char *account_login_hash(struct registry_txn *t, const struct account *a)
{
	return json_get_text(registry_get(t, LOGIN_RECORDS, bytes_of(a->id)), "hash");
}

bool account_name_has_login(const struct config *config, struct bytes name)
{
	struct registry_txn *t = registry_read();
	struct account a;
	const bool has = account_by_name(t, config, name, &a) && account_login_hash(t, &a)[0] != '\0';

	registry_end(&t);
	return has;
}

void account_set_login(struct registry_txn *t, const struct account *a, struct bytes hash)
{
	json_t *login = registry_edit(t, LOGIN_RECORDS, bytes_of(a->id));
	const struct bytes former = json_get_bytes(login, "hash");

	if (!bytes_equal(former, hash) && (former.n > 0 || sealing_is_in_use(t)))
		account_raise_mark(login, "changed");
	registry_set_text(login, "hash", hash);
	(void)json_object_del(login, "imported");
}

/* Earlier releases keep the member "imported" when they set a password, so it must identify its hash. It is not
 * encrypted, and therefore covers only the scheme and the salt, which precede the last '$'. */
static uint64_t salt_checksum(struct bytes hash)
{
	const size_t end = bytes_rfind(hash, '$');

	return (uint32_t)XXH3_64bits(hash.p, end < hash.n ? end : 0) | 1;
}

void account_set_source_login(struct registry_txn *t, const struct account *a, struct bytes hash)
{
	account_set_login(t, a, hash);
	registry_set_number(registry_edit(t, LOGIN_RECORDS, bytes_of(a->id)), "imported", salt_checksum(hash));
}

bool account_login_follows_source(struct registry_txn *t, const struct account *a)
{
	return json_get_number(registry_get(t, LOGIN_RECORDS, bytes_of(a->id)), "imported") ==
	       salt_checksum(bytes_of(registry_plain(t, account_login_hash(t, a))));
}

void account_adopt_login(struct registry_txn *t, const struct account *a, struct bytes hash)
{
	registry_set_text(registry_edit(t, LOGIN_RECORDS, bytes_of(a->id)), "hash", hash);
}

uint64_t account_login_mark(struct registry_txn *t, const struct account *a)
{
	return json_get_number(registry_get(t, LOGIN_RECORDS, bytes_of(a->id)), "changed");
}

void account_confirm_login(struct registry_txn *t, const struct account *a)
{
	/* The backup does not know which browsers were logged out after it. */
	if (json_get_flag(a->record, "held"))
		account_end_access(t, a, ENDS_SESSIONS);
	registry_set_flag(account_edit(t, a), "held", false);
}

size_t account_revoke_app_passwords(struct registry_txn *t, const struct account *a)
{
	const json_t *login = registry_get(t, LOGIN_RECORDS, bytes_of(a->id));
	const size_t count = json_array_size(json_object_get(login, "app_passwords"));

	if (count > 0)
		(void)json_object_set_new(registry_edit(t, LOGIN_RECORDS, bytes_of(a->id)), "app_passwords",
		                          json_array());
	return count;
}

bool account_has_had_app_password(struct registry_txn *t, const struct account *a)
{
	return json_object_get(registry_get(t, LOGIN_RECORDS, bytes_of(a->id)), "app_passwords") != NULL;
}

size_t account_end_hold(struct registry_txn *t, const struct account *a)
{
	size_t count;

	if (!json_get_flag(a->record, "held"))
		return 0;
	count = account_revoke_app_passwords(t, a);
	account_confirm_login(t, a);
	return count;
}

bool account_check_enabled(const struct account *a, struct fault *why)
{
	if (account_is_locked(a))
		return fault_set(why, FAULT_CLIENT, "the account is locked; `roost user unlock` allows its logins");
	if (json_get_flag(a->record, "disabled"))
		return fault_set(why, FAULT_CLIENT, "the account is disabled; `roost user enable` allows its logins");
	if (a->txn != NULL && !domain_check_active(a->txn, bytes_of(a->name), why))
		return false;
	return !json_get_flag(a->record, "held") ||
	       fault_set(why, FAULT_CLIENT,
	                 "the account was restored from a backup, and may have an old password; "
	                 "`roost user passwd` or `roost user confirm` allows its logins");
}

void account_set_disabled(struct registry_txn *t, const struct account *a, bool is_disabled)
{
	if (is_disabled)
		account_end_access(t, a, ENDS_EVERYTHING);
	rule_pause_set_state_flag(t, a, account_is_locked(a) ? "stays_disabled" : "disabled", is_disabled);
}

bool account_is_locked(const struct account *a)
{
	return json_get_flag(a->record, "locked");
}

void account_lock(struct registry_txn *t, const struct account *a)
{
	json_t *record = account_edit(t, a);

	if (!json_get_flag(record, "locked"))
		registry_set_flag(record, "stays_disabled", json_get_flag(record, "disabled"));
	registry_set_flag(record, "disabled", true);
	registry_set_flag(record, "locked", true);
	rule_pause_end_approvals(record);
	account_end_access(t, a, ENDS_EVERYTHING);
}

void account_unlock(struct registry_txn *t, const struct account *a, uint64_t now_s)
{
	json_t *record = account_edit(t, a);

	registry_set_flag(record, "disabled", json_get_flag(record, "stays_disabled"));
	registry_set_flag(record, "stays_disabled", false);
	registry_set_flag(record, "locked", false);
	registry_set_number(record, "unlocked", now_s);
}

/* A time that is far in the future is from a wrong clock, and would withhold all mail until then. */
static bool account_withholds(const struct account *a, int64_t queued_s)
{
	const int64_t unlocked_s = (int64_t)json_get_number(a->record, "unlocked");

	return account_is_locked(a) || (queued_s < unlocked_s && unlocked_s <= clock_wall_s() + MAX_CLOCK_SKEW_S);
}

bool account_name_withholds(const struct config *config, struct bytes user, int64_t queued_s)
{
	struct registry_txn *t = registry_read();
	struct account a;
	const bool withholds = login_account_follow(t, config, user, &a) && account_withholds(&a, queued_s);

	registry_end(&t);
	return withholds;
}

static json_t *array_field(json_t *record, const char *field)
{
	if (!json_is_array(json_object_get(record, field)))
		(void)json_object_set_new(record, field, json_array());
	return json_object_get(record, field);
}

static json_t *key_prefix(struct bytes stored_key)
{
	struct buffer text = { 0 };
	json_t *prefix;

	base64_encode(&text, bytes_sub(stored_key, 0, KEY_PREFIX_SIZE));
	prefix = json_stringn((const char *)text.p, text.n);
	buffer_fini(&text);
	return prefix;
}

static bool has_key(const json_t *keys, struct bytes stored_key)
{
	json_t *prefix = key_prefix(stored_key);
	bool found = false;

	for (size_t i = 0; !found && i < json_array_size(keys); i++)
		found = json_equal(json_array_get(keys, i), prefix);
	json_decref(prefix);
	return found;
}

void account_note_imported(struct registry_txn *t, const struct config *config, struct bytes name,
                           struct bytes stored_key)
{
	const struct bytes lower = registry_lower(t, user_name_short(config, name));
	json_t *keys;

	keys = array_field(registry_edit(t, IMPORTED_RECORDS, lower), "keys");
	if (!has_key(keys, stored_key))
		(void)json_array_append_new(keys, key_prefix(stored_key));
	if (json_array_size(keys) > MAX_IMPORTED_KEYS)
		(void)json_array_remove(keys, 0);
}

bool account_is_imported(struct registry_txn *t, const struct config *config, struct bytes name,
                         struct bytes stored_key)
{
	const json_t *record = registry_peek(t, IMPORTED_RECORDS, registry_lower(t, user_name_short(config, name)));
	const json_t *keys = json_object_get(record, "keys");

	if (keys != NULL && has_key(keys, stored_key))
		return true;
	for (size_t i = 0; i < json_array_size(keys); i++)
		(void)registry_plain(t, json_string_value(json_array_get(keys, i)));
	return false;
}

bool account_app_password(struct registry_txn *t, const struct account *a, size_t index, struct app_password *p_r)
{
	const json_t *login = registry_get(t, LOGIN_RECORDS, bytes_of(a->id));
	const json_t *entry = json_array_get(json_object_get(login, "app_passwords"), index);

	*p_r = (struct app_password){ .name = json_get_text(entry, "name"),
		                      .hash = json_get_text(entry, "hash"),
		                      .protocols = json_get_text(entry, "protocols"),
		                      .created_us = json_get_number(entry, "created") };
	return entry != NULL;
}

/* If there is none of that name, *INDEX_R is their number. */
static bool find_app_password(struct registry_txn *t, const struct account *a, const char *name, size_t *index_r)
{
	struct app_password p;

	for (*index_r = 0; account_app_password(t, a, *index_r, &p); ++*index_r) {
		if (strcmp(p.name, name) == 0)
			return true;
	}
	return false;
}

static bool is_valid_name(struct bytes name)
{
	return name.n > 0 && name.n <= APP_PASSWORD_NAME_MAX && utf8_is_printable(name);
}

static json_t *edit_app_passwords(struct registry_txn *t, const struct account *a)
{
	return array_field(registry_edit(t, LOGIN_RECORDS, bytes_of(a->id)), "app_passwords");
}

bool account_add_app_password(struct registry_txn *t, const struct account *a, const struct app_password *p,
                              struct fault *why)
{
	json_t *entry;
	size_t count;

	if (!is_valid_name(bytes_of(p->name)))
		return fault_set(
			why, FAULT_CLIENT,
			"the name of an application password must be 1 to %d bytes of UTF-8 without control characters",
			APP_PASSWORD_NAME_MAX);
	if (find_app_password(t, a, p->name, &count))
		return fault_set(why, FAULT_CLIENT,
		                 "%s already has an application password \"%s\"; revoke it, or choose another name",
		                 a->name, p->name);
	if (count >= MAX_APP_PASSWORDS)
		return fault_set(why, FAULT_LIMIT, "%s already has %zu application passwords (limit: %d); revoke one",
		                 a->name, count, MAX_APP_PASSWORDS);
	entry = json_object();
	registry_set_text(entry, "name", bytes_of(p->name));
	registry_set_text(entry, "hash", bytes_of(p->hash));
	registry_set_text(entry, "protocols", bytes_of(p->protocols));
	registry_set_number(entry, "created", p->created_us);
	(void)json_array_append_new(edit_app_passwords(t, a), entry);
	return true;
}

bool account_revoke_app_password(struct registry_txn *t, const struct account *a, const char *name, struct fault *why)
{
	size_t index;

	if (!find_app_password(t, a, name, &index))
		return fault_set(
			why, FAULT_CLIENT,
			"%s has no application password of that name; `roost user app-password list` shows the names",
			a->name);
	(void)json_array_remove(edit_app_passwords(t, a), index);
	return true;
}

/* An account is named like its INBOX, which may be stored in modified UTF-7. */
bool login_account_find(struct registry_txn *t, const struct config *config, struct bytes name,
                        struct account *account_r)
{
	struct buffer encoded = { 0 };
	bool found = account_by_name(t, config, name, account_r);

	if (found || names_is_mutf7(name))
		return found;
	names_encode_user(name, &encoded);
	found = account_by_name(t, config, buffer_bytes(&encoded), account_r);
	buffer_fini(&encoded);
	return found;
}

bool login_account_follow(struct registry_txn *t, const struct config *config, struct bytes name,
                          struct account *account_r)
{
	const struct bytes lower = registry_lower(t, user_name_short(config, name));
	const char *id;

	if (login_account_find(t, config, name, account_r))
		return true;
	id = json_get_text(registry_peek(t, FORMER_NAME_RECORDS, lower), "account");
	return id[0] != '\0' && account_by_id(t, bytes_of(id), account_r);
}
