/* config_files.c - the files are opened as the daemon opens them. Root can read them all, which proves nothing. */
#include "config_files.h"

#include <grp.h>
#include <pwd.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "command.h"
#include "installed.h"
#include "tls.h"
#include "config_advice.h"

static bool is_installed_path(const char *path)
{
	return bytes_starts(bytes_of(path), BYTES_LIT(INSTALLED_DIR "/"));
}

bool config_files_are_elsewhere(const struct config *c)
{
	const char *accounts = config_string(c, "users_file");

	return is_installed_path(accounts) && !is_installed_path(config_path(c)) &&
	       strcmp(config_path(c), CONFIG_ENVIRONMENT) != 0 && access(accounts, F_OK) != 0;
}

size_t config_files_tell_problems(const struct config *c, const struct cli_daemon *role, bool checks_dates)
{
	const struct passwd *user = geteuid() == 0 && is_installed_path(config_path(c)) ? getpwnam("roost") : NULL;
	const char *cert = config_string(c, "tls_server_cert");
	bool is_daemon = user != NULL && initgroups("roost", user->pw_gid) == 0 && setegid(user->pw_gid) == 0 &&
	                 seteuid(user->pw_uid) == 0;
	struct fault_list all = { 0 };
	struct fault why;
	size_t count;

	role->examine(c, &all); /* again, because it reads files, too */
	role->examine_host(c, &all);
	if (role->has_partitions)
		config_advise_on_archive(c);
	if (checks_dates && cert != NULL &&
	    !tls_server_check(cert, config_string(c, "tls_server_key"), config_string(c, "tls_login_ca_file"), &why))
		fault_list_add(&all, &why);
	if (is_daemon && (seteuid(0) != 0 || setegid(getgid()) != 0))
		abort();
	for (count = 0; count < all.count; count++)
		(void)command_failed(&all.at[count]);
	fault_list_fini(&all);
	return count;
}
