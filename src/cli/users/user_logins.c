/* user_logins.c - finds a login in the registry and in users_file. */
#include "user_logins.h"

#include <stdlib.h>
#include <unistd.h>

#include "domain.h"
#include "names.h"
#include "password_hash.h"
#include "policy.h"
#include "registry_offline.h"
#include "registry_remote.h"
#include "user_name.h"

static bool is_named_by(const struct config *config, const char *key, struct bytes name)
{
	const char *value = config_string(config, key);

	return value != NULL && user_name_same(config, bytes_of(value), name);
}

/* An administrator's configuration usually lists no accounts, so the names that `roost setup` gives them are assumed.
 */
static bool is_assumed_special(const struct config *config, struct bytes name)
{
	return !config_is_set(config, "admins") && !config_is_set(config, "configdirectory") &&
	       bytes_has_word(BYTES_LIT("admin proxy mta"), name);
}

static bool is_known_special(const struct config *config, struct bytes name)
{
	if (auth_only_administers_domain(config, name))
		return false;
	return auth_is_privileged(config, name) || user_name_is_listed(config, "submitservers", name) ||
	       is_named_by(config, "mupdate_authname", name) || is_named_by(config, "proxy_authname", name);
}

bool login_name_is_special(const struct config *config, struct bytes name)
{
	return is_known_special(config, name) || is_assumed_special(config, name);
}

bool login_name_check_ordinary(const struct config *config, struct bytes name, struct fault *why)
{
	if (is_known_special(config, name))
		return fault_set(
			why, FAULT_CLIENT,
			"%.*s has special rights, so only the users_file of each daemon decides about its logins",
			BYTES_FMT(name));
	return !is_assumed_special(config, name) ||
	       fault_set(
		       why, FAULT_CLIENT,
		       "`roost setup` gives %.*s special rights; if it is an ordinary user here, set `admins` in this "
		       "command's configuration",
		       BYTES_FMT(name));
}

bool login_account_make(struct registry_txn *t, const struct config *config, struct bytes name,
                        struct account *account_r, struct fault *why)
{
	const struct names names = names_of(config, BYTES_NONE, false);
	struct buffer canonical = { 0 };
	bool ok;

	if (login_account_find(t, config, name, account_r))
		return true;
	domain_spell_user(config, name, &canonical);
	name = buffer_bytes(&canonical);
	ok = names_check_new_user(&names, name, why) && account_check_new(t, config, name, why);
	if (ok) {
		account_create(t, name, account_r);
		(void)registry_create(t, LOGIN_RECORDS, bytes_of(account_r->id)); /* saves a round trip */
		(void)domain_ensure_for_user(t, config, name);
	}
	buffer_fini(&canonical);
	return ok;
}

char *login_file_spell(const char *file, const struct config *config, struct bytes name, struct fault *why)
{
	char *spelled = users_spell(file, config, name, why);
	struct buffer ascii = { 0 };
	bool exists = false;

	if (spelled == NULL || bytes_is_ascii(user_name_domain(config, name)) ||
	    (users_exists(file, bytes_of(spelled), &exists, why) && exists))
		return spelled;
	free(spelled);
	buffer_add(&ascii, name);
	names_spell_domain(&(struct names){ .virt = true }, &ascii);
	spelled = users_spell(file, config, buffer_bytes(&ascii), why);
	buffer_fini(&ascii);
	return spelled;
}

bool login_file_lookup(const struct config *config, const char *name, bool *found_r, struct users_key *key_r,
                       struct fault *why)
{
	const char *file = config_string(config, "users_file");
	struct users *users;

	*found_r = false;
	if (file == NULL || access(file, F_OK) != 0)
		return true;
	users = users_open(file, why);
	if (users == NULL)
		return false;
	users_use_default_domain(users, config);
	if (config_switch(config, "username_tolower"))
		users_ignore_case(users);
	*found_r = users_lookup(users, bytes_of(name), key_r);
	users_close(&users);
	return true;
}

struct bytes login_present_hash(struct registry_txn *t, const struct config *config, const char *name)
{
	struct buffer hash = { 0 };
	struct users_key key;
	struct account a;
	struct fault why;
	bool is_in_file;

	if (login_account_find(t, config, bytes_of(name), &a))
		buffer_add_str(&hash, account_login_hash(t, &a));
	if (hash.n == 0 && login_file_lookup(config, name, &is_in_file, &key, &why) && is_in_file)
		password_hash_of_key(&key, &hash);
	return bytes_of(registry_adopt(t, &hash));
}

struct login_query {
	const struct config *config;
	const char *name;
};

static bool has_cluster_login(void *arg, struct registry_txn *t, struct fault *why)
{
	const struct login_query *q = arg;
	struct account a;

	return (login_account_find(t, q->config, bytes_of(q->name), &a) && account_login_hash(t, &a)[0] != '\0') ||
	       fault_set(why, FAULT_CLIENT, "the cluster has no such login");
}

bool login_is_in_local_copy(const struct config *config, const char *name)
{
	static const char *const roles[] = { "frontend", "login", "backend", "mupdate" };
	const char *parent = config_string(config, "configdirectory");
	struct login_query q = { config, name };
	struct fault why;
	bool found = false;

	for (size_t i = 0; parent != NULL && !found && i < sizeof(roles) / sizeof(roles[0]); i++) {
		char *dir = registry_directory(parent, roles[i]);

		found = access(dir, F_OK) == 0 && registry_read_offline(dir, has_cluster_login, &q, &why);
		free(dir);
	}
	return found;
}

bool login_overrides_file(const struct config *config, const char *name)
{
	struct login_query q = { config, name };
	struct fault why;

	if (login_name_is_special(config, bytes_of(name)))
		return false;
	if (config_is_set(config, "configdirectory"))
		return login_is_in_local_copy(config, name);
	return config_is_set(config, "mupdate_server") && registry_remote_once(config, has_cluster_login, &q, &why);
}
