/* role_host.c - what a role needs of this host: files, directories and addresses. Each is tried with the function that
 * the daemon uses, where that changes nothing. */
#include <stdlib.h>
#include <string.h>

#include "alloc.h"
#include "file.h"
#include "groups.h"
#include "login_oauth.h"
#include "net_cure.h"
#include "reload.h"
#include "role.h"
#include "words.h"

#define EXAMINED_ADDRESSES_MAX 256

static bool can_read_configuration(const struct config *c, struct fault *why)
{
	for (const struct config_key *k = config_keys; k->name != NULL; k++) {
		const char *path = config_path_of(c, k->name);

		if (path != NULL && !file_is_readable(path, why))
			return false;
	}
	return true;
}

static bool can_read_accounts(const struct config *c, struct fault *why)
{
	struct users *users = users_open(config_string(c, "users_file"), why);
	const bool ok = users != NULL;

	users_close(&users);
	return ok;
}

static bool can_use_tls(const struct config *c, struct fault *why)
{
	struct tls_context *server = NULL, *client = NULL;
	const bool ok = reload_open_tls(c, &server, &client, why);

	tls_free(&server);
	tls_free(&client);
	return ok;
}

static bool can_read_groups(const struct config *c, struct fault *why)
{
	struct groups *groups;
	bool has_none, ok;

	if (!config_is_set(c, "groups_file"))
		return true;
	groups = groups_open(c, &has_none, why);
	ok = groups != NULL;
	groups_close(&groups);
	return ok;
}

static bool can_read_token_keys(const struct config *c, struct fault *why)
{
	struct oauth *oauth;
	bool ok;

	if (!oauth_is_wanted(c))
		return true;
	oauth = oauth_open(c, why);
	ok = oauth != NULL;
	oauth_close(&oauth);
	return ok;
}

static bool can_write_state(const struct config *c, struct fault *why)
{
	return file_can_make_dir(config_string(c, "configdirectory"), why) ||
	       config_fault(c, "configdirectory", why, "%s", why->what);
}

struct listening {
	struct examined_address {
		const char *key;
		char host[NET_HOST_MAX];
		unsigned port;
	} at[EXAMINED_ADDRESSES_MAX];
	size_t count;
};

/* Whether WILDCARD is an address for listening everywhere that includes HOST. */
static bool covers_host(const char *wildcard, const char *host)
{
	return strcmp(wildcard, "*") == 0 || (strcmp(wildcard, "0.0.0.0") == 0 && strchr(host, ':') == NULL) ||
	       (strcmp(wildcard, "::") == 0 && strchr(host, ':') != NULL);
}

static bool can_listen(struct listening *all, const char *key, const char *address, struct fault *why)
{
	struct examined_address one = { .key = key };

	if (!net_address_split(address, one.host, &one.port, why) || !net_address_has_come(address, why))
		return false;
	for (size_t i = 0; i < all->count && one.port != 0; i++) {
		const struct examined_address *other = &all->at[i];

		if (other->port == one.port && other->key != key &&
		    (strcmp(other->host, one.host) == 0 || covers_host(other->host, one.host) ||
		     covers_host(one.host, other->host)))
			return fault_set(why, FAULT_OPERATOR, "%s has port %u, too", other->key, one.port);
	}
	if (all->count < EXAMINED_ADDRESSES_MAX)
		all->at[all->count++] = one;
	return true;
}

static void examine_addresses(struct listening *all, const struct config *c, const char *key, struct fault_list *to)
{
	struct bytes rest = bytes_of(config_string(c, key)), word;
	struct fault why;

	while (words_next(&rest, &word)) {
		char *address = bytes_to_str(word);

		if (!can_listen(all, key, address, &why) && !config_fault(c, key, &why, "%s", why.what))
			fault_list_add(to, &why);
		free(address);
	}
}

static void examine_socket(const struct config *c, const char *key, struct fault_list *to)
{
	const struct bytes path = bytes_of(config_string(c, key));
	char *dir = bytes_to_str(bytes_sub(path, 0, bytes_rfind(path, '/') + 1));
	struct fault why;

	if (path.n > 0 && !(file_is_readable(dir, &why) && file_can_make_dir(dir, &why)) &&
	    !config_fault(c, key, &why, "%s", why.what))
		fault_list_add(to, &why);
	free(dir);
}

void role_examine_host(const struct role_class *class, const struct config *c, struct fault_list *to)
{
	struct listening *all = must_calloc(1, sizeof(*all));
	config_check_fn *const checks[] = {
		can_read_configuration,
		can_read_accounts,
		can_use_tls,
		class->serves_people ? can_read_groups : NULL,
		class->serves_people ? can_read_token_keys : NULL,
		bytes_has_word(bytes_of(class->needed_keys), BYTES_LIT("configdirectory")) ? can_write_state : NULL,
		class->check_host,
	};
	struct fault why;

	for (size_t i = 0; i < sizeof(checks) / sizeof(checks[0]); i++) {
		if (checks[i] != NULL && !checks[i](c, &why))
			fault_list_add(to, &why);
	}
	for (const struct role_service *s = class->services; s->key != NULL; s++) {
		if (s->is_local)
			examine_socket(c, s->key, to);
		else
			examine_addresses(all, c, s->key, to);
	}
	if (class->kind == ROSTER_MEMBER)
		examine_addresses(all, c, "sync_listen", to);
	examine_addresses(all, c, "admin_listen", to);
	free(all);
}
