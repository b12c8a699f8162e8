/* role_host.c - what a role needs of this host: files, directories and addresses. Each is tried with the function that
 * the daemon uses, where that changes nothing. */
#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "config_keys.h"
#include "file.h"
#include "groups.h"
#include "login_oauth.h"
#include "net_address.h"
#include "reload.h"
#include "role.h"
#include "separation.h"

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
	struct users *users = has_login_process(c) ? users_open_masked(c, why)
	                                           : users_open(config_string(c, "users_file"), why);
	const bool ok = users != NULL;

	users_close(&users);
	return ok;
}

static bool can_use_tls(const struct config *c, struct fault *why)
{
	struct tls_context *server = NULL, *client = NULL;
	struct tls_context *cyrus = NULL;
	const bool ok = reload_open_tls(c, &server, &client, why) && reload_open_cyrus_tls(c, &cyrus, why);

	tls_free(&server);
	tls_free(&client);
	tls_free(&cyrus);
	return ok;
}

static bool can_read_groups(const struct config *c, struct fault *why)
{
	struct groups *groups;
	bool ok;

	if (!config_is_set(c, "groups_file"))
		return groups_check_source(c, why);
	groups = groups_open(c, why);
	ok = groups != NULL;
	groups_close(&groups);
	return ok;
}

static bool can_read_token_keys(const struct config *c, struct fault *why)
{
	struct oauth *oauth;
	bool ok;

	if (!oauth_is_wanted(c) || has_login_process(c))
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

/* Try the addresses of KEYS[LAST], and compare them with those of the keys before it. */
static bool can_listen(const struct config *c, const char *const *keys, size_t last, struct fault *why)
{
	const char *addresses = config_string(c, keys[last]);

	if (addresses == NULL)
		return true;
	if (!net_address_try(addresses, why))
		return config_fault(c, keys[last], why, "%s", why->what);
	for (size_t i = 0; i < last; i++) {
		const unsigned port = net_address_shared_port(config_string(c, keys[i]), addresses);

		if (port != 0)
			return config_fault(c, keys[last], why, "%s has port %u, too", keys[i], port);
	}
	return true;
}

/* A socket that exists may be the running daemon's, or systemd's in a directory that the daemon cannot change. */
static bool can_make_socket(const struct config *c, const char *key, struct fault *why)
{
	const char *path = config_string(c, key);
	struct stat file;
	char *dir;
	int err;

	if (path == NULL)
		return true;
	if (lstat(path, &file) == 0)
		return S_ISSOCK(file.st_mode) ||
		       config_fault(c, key, why, "%s is not a socket: choose another path", path);
	dir = bytes_to_str(bytes_sub(bytes_of(path), 0, bytes_rfind(bytes_of(path), '/') + 1));
	err = faccessat(AT_FDCWD, dir, W_OK | X_OK, AT_EACCESS) == 0 ? 0 : errno;
	free(dir);
	return err == 0 || config_fault(c, key, why, "%s: cannot be created: %s", path, strerror(err));
}

void role_examine_host(const struct role_class *class, const struct config *c, struct fault_list *to)
{
	config_check_fn *const checks[] = {
		can_read_configuration,
		can_read_accounts,
		can_use_tls,
		class->serves_people ? can_read_groups : NULL,
		class->serves_people ? can_read_token_keys : NULL,
		bytes_has_word(bytes_of(class->needed_keys), BYTES_LIT("configdirectory")) ? can_write_state : NULL,
		class->check_host,
	};
	const char *keys[ROLE_SERVICES_MAX + 2];
	size_t count = 0;
	struct fault why;

	for (size_t i = 0; i < sizeof(checks) / sizeof(checks[0]); i++) {
		if (checks[i] != NULL && !checks[i](c, &why))
			fault_list_add(to, &why);
	}
	for (const struct role_service *s = class->services; s->key != NULL; s++) {
		if (!s->is_local)
			keys[count++] = s->key;
		else if (!can_make_socket(c, s->key, &why))
			fault_list_add(to, &why);
	}
	if (class->kind == ROSTER_MEMBER)
		keys[count++] = "sync_listen";
	keys[count++] = "admin_listen";
	for (size_t i = 0; i < count; i++) {
		if (!can_listen(c, keys, i, &why))
			fault_list_add(to, &why);
	}
}
