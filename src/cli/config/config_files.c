/* config_files.c - the files are opened as the daemon opens them. Root can read them all, which proves nothing. */
#include "config_files.h"

#include <grp.h>
#include <pwd.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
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

/* A daemon has its own account if its configuration belongs to that account's group. Until its first start under it,
 * its configdirectory is still the account roost's, or only that one can create it. */
static bool take_daemon_rights(const struct config *c, const struct cli_daemon *role)
{
	const char *state = config_string(c, "configdirectory");
	const struct passwd *user = getpwnam("roost");
	char name[32];
	struct stat st;
	uid_t uid;
	gid_t gid;

	if (user == NULL)
		return false;
	uid = user->pw_uid;
	gid = user->pw_gid;
	(void)snprintf(name, sizeof(name), "roost-%s", role->name);
	if ((user = getpwnam(name)) != NULL && stat(config_path(c), &st) == 0 && st.st_gid == user->pw_gid) {
		gid = user->pw_gid;
		if (state != NULL && stat(state, &st) == 0 && st.st_uid != uid)
			uid = user->pw_uid;
	} else {
		name[strlen("roost")] = '\0';
	}
	return initgroups(name, gid) == 0 && setegid(gid) == 0 && seteuid(uid) == 0;
}

size_t config_files_tell_problems(const struct config *c, const struct cli_daemon *role, bool checks_dates)
{
	const char *cert = config_string(c, "tls_server_cert");
	bool is_daemon = geteuid() == 0 && is_installed_path(config_path(c)) && take_daemon_rights(c, role);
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
