/* installed.c - a file's name tells its role. Of several members none is guessed: some verbs remove mail. */
#include "installed.h"

#include <dirent.h>
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "alloc.h"
#include "config.h"
#include "file.h"

const char *installed_dir(void)
{
	const char *dir = getenv("ROOST_CONFIG_DIR");

	return dir != NULL && dir[0] != '\0' ? dir : INSTALLED_DIR;
}

static bool is_named_for(struct bytes name, const char *role)
{
	return bytes_equal_str(name, role) ||
	       (strcmp(role, "backend") == 0 && bytes_starts(name, BYTES_LIT("backend-")));
}

static int is_conf_entry(const struct dirent *entry)
{
	return bytes_ends(bytes_of(entry->d_name), BYTES_LIT(".conf"));
}

bool installed_list(struct arena *a, const char *dir, struct installed_file **first_r, struct fault *why)
{
	static const char *const roles[] = { "mupdate", "backend", "login", "frontend", "admin" };
	struct dirent **entries;
	int count = scandir(dir, &entries, is_conf_entry, alphasort);

	*first_r = NULL;
	if (count < 0)
		return errno == ENOENT || fault_errno(why, FAULT_OPERATOR, errno, "%s: cannot open", dir);
	for (size_t r = 0; r < sizeof(roles) / sizeof(roles[0]); r++) {
		for (int i = 0; i < count; i++) {
			const char *file = entries[i]->d_name;
			struct bytes name = bytes_make(file, strlen(file) - strlen(".conf"));

			if (!is_named_for(name, roles[r]))
				continue;
			*first_r = arena_alloc(a, sizeof(**first_r));
			**first_r = (struct installed_file){ arena_printf(a, "%s/%s", dir, file), arena_str(a, name),
				                             roles[r], NULL };
			first_r = &(*first_r)->next;
		}
	}
	for (int i = 0; i < count; i++)
		free(entries[i]);
	free(entries);
	return true;
}

bool installed_is_environment(void)
{
	struct arena a = { 0 };
	struct installed_file *first;
	struct fault why;
	const bool is_environment = config_environment_has_keys() &&
	                            installed_list(&a, installed_dir(), &first, &why) && first == NULL;

	arena_fini(&a);
	return is_environment;
}

/* CURE is told if there is none. */
static char *find_installed(const char *role, bool takes_any, const char *cure, struct fault *why)
{
	struct arena a = { 0 };
	struct installed_file *f;
	bool ok = installed_list(&a, installed_dir(), &f, why);
	char *path = NULL;

	while (f != NULL && strcmp(f->role, role) != 0)
		f = f->next;
	if (f != NULL && !takes_any && f->next != NULL && f->next->role == f->role)
		(void)fault_set(why, FAULT_CLIENT,
		                "this host has several members, such as %s and %s; choose one with -C FILE", f->path,
		                f->next->path);
	else if (f != NULL)
		path = must_strdup(f->path);
	else if (ok)
		(void)fault_set(why, FAULT_CLIENT, "%s has no %s%s.conf; %s, or name a configuration with -C FILE",
		                installed_dir(), role, strcmp(role, "backend") == 0 ? "-NAME" : "", cure);
	arena_fini(&a);
	return path;
}

char *installed_of_role(const char *role, struct fault *why)
{
	if (installed_is_environment())
		return must_strdup(CONFIG_ENVIRONMENT);
	return find_installed(role, false, "run this on a host that has one", why);
}

static char *find_only_daemon(struct fault *why)
{
	struct arena a = { 0 };
	struct installed_file *f;
	const bool ok = installed_list(&a, installed_dir(), &f, why);
	char *path = NULL;

	if (f != NULL && strcmp(f->role, "login") == 0 && f->next != NULL)
		f = f->next; /* it counts as a part of its frontend */
	/* admin.conf is the last in the list. */
	if (f != NULL && strcmp(f->role, "admin") != 0 && (f->next == NULL || strcmp(f->next->role, "admin") == 0))
		path = must_strdup(f->path);
	else if (ok)
		(void)fault_set(why, FAULT_CLIENT, "%s does not configure exactly one daemon; choose one with -C FILE",
		                installed_dir());
	arena_fini(&a);
	return path;
}

static bool has_only_members(void)
{
	return !file_exists_in(installed_dir(), "mupdate.conf") && !file_exists_in(installed_dir(), "frontend.conf") &&
	       file_exists_in(installed_dir(), "setup");
}

/* Every host of a site has admin.conf. On one that has only members, it is there for `roost host`. */
static char *find_admin_or_member(struct fault *why)
{
	char *admin = has_only_members() ? NULL : installed_of_role("admin", why), *member;

	if (admin == NULL)
		return installed_of_role("backend", why);
	member = find_installed("backend", true, "", NULL);
	if (member == NULL)
		return admin;
	(void)fault_set(why, FAULT_CLIENT, "choose -C %s for mailboxes, or -C %s for messages", admin, member);
	free(admin);
	free(member);
	return NULL;
}

/* A login process has the accounts and the rights that its frontend lacks. */
static char *find_login_or_frontend(struct fault *why)
{
	char *path = find_installed("login", false, "", NULL);

	return path != NULL ? path
	                    : find_installed("frontend", false, "users log in at frontends: run this on one", why);
}

static char *find_for_need(enum installed_need need, struct fault *why)
{
	char *path;

	if (need == INSTALLED_MEMBER)
		return installed_of_role("backend", why);
	if (need == INSTALLED_DAEMON)
		return find_only_daemon(why);
	if (need == INSTALLED_ANY)
		return (path = find_installed("admin", false, "", NULL)) != NULL ? path
		                                                                 : installed_of_role("backend", why);
	if (need == INSTALLED_EITHER)
		return find_admin_or_member(why);
	if (need == INSTALLED_ACCOUNTS)
		return find_login_or_frontend(why);
	path = find_installed(
		"admin", false,
		"`roost setup` writes it for all hosts of a site, or the mupdate server's host and the first frontend: run this there",
		why);
	if (path == NULL && need == INSTALLED_VIEW)
		path = find_login_or_frontend(NULL);
	if (path == NULL && need == INSTALLED_VIEW)
		path = find_installed("backend", true, "", NULL);
	return path;
}

/* Takes PATH. */
static char *path_if_there(char *path)
{
	if (access(path, F_OK) == 0)
		return path;
	free(path);
	return NULL;
}

char *installed_for_command(enum installed_need need, struct fault *why)
{
	const char *home = getenv("HOME");
	const bool is_environment = installed_is_environment();
	char *installed = is_environment ? NULL : find_for_need(need, why), *other = NULL;

	/* The murder of `make run` comes first, so that trying a failover there never hits a real one. */
	if (home != NULL && need != INSTALLED_MEMBER && need != INSTALLED_DAEMON)
		other = path_if_there(must_printf("%s/roost-murder/cli.conf", home));
	if (other == NULL)
		other = path_if_there(must_printf("%s.conf", installed_dir()));
	if (other == NULL)
		return is_environment ? must_strdup(CONFIG_ENVIRONMENT) : installed;
	if (installed != NULL)
		(void)fprintf(stderr, "roost: using %s; remove it to use %s, or choose with -C FILE\n", other,
		              installed);
	free(installed);
	return other;
}
