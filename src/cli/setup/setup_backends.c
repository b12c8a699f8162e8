/* setup_backends.c - `roost setup --restrict-backends`, and the files that a restricted backend has in the place of
 * `daemons` and key.pem. The first has the administrators' hashes, and the second opens etcd.
 *
 * One round is enough, because the daemons themselves wait until all of them have the key. */
#include "setup_backends.h"

#include <errno.h>
#include <glob.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "file.h"
#include "rotation.h"
#include "server_key.h"
#include "setup_logins.h"
#include "site_cyrus.h"
#include "site_roles.h"
#include "site_setup.h"

bool setup_backends_have_own_files(struct setup *s)
{
	return s->restricts_backends ||
	       setup_exists(arena_printf(&s->arena, "%s/passwords/" BACKENDS_LOGIN_SECRET, s->dir));
}

/* The accounts that log in at backends, by INDEX. NULL after the last. */
static const char *account_at_backends(const struct setup *s, size_t index)
{
	static const char *const accounts[] = { "proxy", ROLES_FRONTEND_LOGIN, SETUP_COMMAND_ACCOUNT, "admin" };
	const size_t count = s->logins == SETUP_LOGINS_STRICT ? 3 : 4; /* otherwise commands log in as admin */

	if (index < count)
		return accounts[index];
	return index - count < s->servers.count ? s->servers.at[index - count] : NULL;
}

/* The new files are made from setup's passwords. An outdated one would lock its account out. */
static bool check_passwords_are_current(struct setup *s, struct fault *why)
{
	const char *path = arena_printf(&s->arena, "%s/daemons", installed_dir()), *account, *password;
	struct users *installed = s->starts_hosts ? users_open(path, &(struct fault){ 0 }) : NULL;
	struct users_key ignored;
	bool ok = true;

	for (size_t i = 0; ok && installed != NULL && (account = account_at_backends(s, i)) != NULL; i++) {
		ok = !users_lookup(installed, bytes_of(account), &ignored) ||
		     ((password = setup_password(s, account, why)) != NULL &&
		      (users_verify(installed, bytes_of(account), bytes_of(password)) ||
		       fault_set(why, FAULT_CLIENT, "%s has another password for %s; write it to %s/passwords/%s", path,
		                 account, s->dir, account)));
	}
	users_close(&installed);
	return ok;
}

/* It exists from before the plan is changed until the operator has got the advice. It is among the hosts' folders,
 * because other hosts have no need of it. */
static const char *conversion_marker(struct setup *s)
{
	return arena_printf(&s->arena, "%s/hosts/.restricting", s->dir);
}

bool setup_backends_restrict(struct setup *s, struct fault *why)
{
	if (s->restricts_backends)
		return true;
	if (s->old_logins != SETUP_LOGINS_STRICT)
		return fault_set(why, FAULT_CLIENT,
		                 "restricted backends need strict logins; finish `roost setup --strict-logins` first");
	for (size_t i = 0; i < s->old_hosts; i++) {
		if (!roles_ask_host(s, s->hosts.at[i], "has_restrict_backends", true, &(bool){ true }, why))
			return false;
	}
	s->restricts_backends = true;
	return check_passwords_are_current(s, why) &&
	       file_make_dirs(arena_printf(&s->arena, "%s/hosts", s->dir), 0700, why) &&
	       file_replace(conversion_marker(s), BYTES_NONE, 0600, why);
}

bool setup_backends_are_converted(struct setup *s)
{
	return s->restricts_backends && s->old_hosts > 0 &&
	       (!s->had_restricted_backends || setup_exists(conversion_marker(s)));
}

/* Only an explicit "no" lets the login processes decrypt the credentials again. */
void setup_backends_add_key(struct setup *s, struct buffer *text)
{
	if (!s->restricts_backends && setup_backends_have_own_files(s))
		buffer_add_str(text, "restrict_backends: no\n");
}

bool setup_backends_add_users(struct setup *s, struct setup_folder *f, const struct setup_member *m, struct fault *why)
{
	const char *account, *password;
	struct buffer text = { 0 };
	bool ok = true;

	for (size_t i = 0; ok && (account = account_at_backends(s, i)) != NULL; i++)
		ok = (password = setup_password(s, account, why)) != NULL &&
		     server_file_add_line(&text, m->server, bytes_of(account), bytes_of(password),
		                          bytes_of(rotation_second_value(s, account)), why);
	ok = ok && site_cyrus_add_backend_account(s, m->server, &text, why);
	ok = ok && setup_folder_add(f, arena_printf(&s->arena, "backend-%s" BACKENDS_USERS_ENDING, m->name),
	                            arena_copy(&s->arena, buffer_bytes(&text)), why);
	buffer_fini(&text);
	return ok;
}

/* These are `daemons` on a host without a mupdate server, and the copies that --keep and --replace have left. */
bool setup_backends_hide_old_files(struct setup *s, const struct setup_folder *f, struct fault *why)
{
	glob_t found;
	bool ok = true;

	if (setup_folder_find(f, BACKENDS_KEY) == NULL ||
	    glob(arena_printf(&s->arena, "%s/{daemons,key.pem}{,.new*,.old*}", f->path), GLOB_BRACE, NULL, &found) != 0)
		return true;
	for (char **path = found.gl_pathv; ok && *path != NULL; path++) {
		ok = setup_folder_find(f, strrchr(*path, '/') + 1) != NULL || chmod(*path, 0600) == 0 ||
		     fault_errno(why, FAULT_OPERATOR, errno, "%s: cannot set its mode", *path);
	}
	globfree(&found);
	return ok;
}

/* The backups have the setup directory only if it is this host's own. */
static void print_conversion_advice(struct setup *s)
{
	const bool is_saved = s->starts_hosts && site_backups_save_files(s);

	(void)printf(
		"\nBackends are restricted as soon as all hosts have their files, and `roost status` has a notice until then.\n"
		"From then on, a restore brings back passwords only together with %s/passwords/" BACKENDS_LOGIN_SECRET
		".\n%s\n",
		s->dir,
		is_saved ? "The backups have that file, and the recovery key opens it."
			 : "Copy that file to another machine now.");
	if (fflush(stdout) == 0 && !ferror(stdout))
		(void)unlink(conversion_marker(s));
}

void setup_backends_print_advice(struct setup *s)
{
	if (setup_backends_are_converted(s))
		print_conversion_advice(s);
	else if (!s->restricts_backends && s->logins == SETUP_LOGINS_STRICT)
		(void)puts(
			"\nThe backends of this site can read and set all passwords. `roost setup --restrict-backends` ends that\n"
			"(see reference/isolation.md).");
}
