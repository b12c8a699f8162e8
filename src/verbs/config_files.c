/* config_files.c - the files are opened as the daemon opens them. Root can read them all, which proves nothing. */
#include "config_files.h"

#include <grp.h>
#include <pwd.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "file.h"
#include "installed.h"
#include "tls.h"
#include "users.h"
#include "verb_args.h"

static bool can_read_itself(const struct config *c, struct fault *why)
{
	return file_is_readable(config_path(c), why);
}

static bool can_read_accounts(const struct config *c, struct fault *why)
{
	struct users *users = users_open(config_string(c, "users_file"), why);
	bool ok = users != NULL;

	users_close(&users);
	return ok;
}

static bool can_use_certificate(const struct config *c, struct fault *why)
{
	const char *cert = config_string(c, "tls_server_cert");

	return cert == NULL ||
	       tls_server_check(cert, config_string(c, "tls_server_key"), config_string(c, "tls_login_ca_file"), why);
}

static bool can_use_authorities(const struct config *c, struct fault *why)
{
	struct tls_context *client = tls_client_new(config_string(c, "tls_client_ca_file"), why);
	bool ok = client != NULL;

	tls_free(&client);
	return ok;
}

size_t config_files_tell_problems(const struct config *c)
{
	static config_check_fn *const checks[] = { can_read_itself, can_read_accounts, can_use_certificate,
		                                   can_use_authorities };
	const struct passwd *user = geteuid() == 0 && strcmp(installed_dir(), INSTALLED_DIR) == 0 ? getpwnam("roost")
	                                                                                          : NULL;
	bool is_daemon = user != NULL && initgroups("roost", user->pw_gid) == 0 && setegid(user->pw_gid) == 0 &&
	                 seteuid(user->pw_uid) == 0;
	struct fault why;
	size_t count = 0;

	for (size_t i = 0; i < sizeof(checks) / sizeof(checks[0]); i++) {
		if (!checks[i](c, &why))
			count += (size_t)verb_failed("config", &why);
	}
	if (is_daemon && (seteuid(0) != 0 || setegid(getgid()) != 0))
		abort();
	return count;
}
