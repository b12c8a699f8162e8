/* cmd_user_change.c - `roost user rename OLD NEW`, `roost user delete NAME [--purge]`, `roost user jobs`: on all
 * servers, and in the credential file where there is one. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "user_job.h"
#include "user_name.h"
#include "users.h"
#include "verb_args.h"
#include "verbs.h"

#define WHERE "   [-C FILE | --murder DIR]"

static char *canonical(const struct config *config, const char *name)
{
	struct buffer to = { 0 };
	char *copy;

	user_name_canonical(config, bytes_of(name), &to);
	copy = bytes_to_str(buffer_bytes(&to));
	buffer_fini(&to);
	return copy;
}

/* A second account with or without the default domain would still log in under the old name. */
static bool remove_other_form(const struct config *config, const char *file, const char *name, struct fault *why)
{
	struct buffer other = { 0 };
	bool exists = false;
	const bool ok = !user_name_other_form(config, bytes_of(name), &other) ||
	                (users_exists(file, buffer_bytes(&other), &exists, why) &&
	                 (!exists || users_delete(file, buffer_bytes(&other), why)));

	buffer_fini(&other);
	return ok;
}

/* The login: TO is NULL: it goes. */
static bool change_login(const struct config *config, const char *from, const char *to, struct fault *why)
{
	const char *file = config_string(config, "users_file");
	bool exists = false, ok;
	char *old, *new;

	if (file == NULL || access(file, F_OK) != 0) {
		(void)printf("logins: not changed here; %s %s where they are kept (users_file of each machine, LDAP)\n",
		             to != NULL ? "rename" : "remove", from);
		return true;
	}
	old = users_spell(file, config, bytes_of(from), why);
	new = old == NULL || to == NULL ? NULL : canonical(config, to);
	ok = old != NULL && users_exists(file, bytes_of(old), &exists, why);
	if (ok && !exists)
		(void)printf("%s: has no %s; if logins are kept elsewhere, such as in LDAP, change them there\n", file,
		             from);
	else if (ok && (new == NULL || strcmp(old, new) != 0))
		ok = new != NULL ? users_rename(file, bytes_of(old), bytes_of(new), why)
		                 : users_delete(file, bytes_of(old), why);
	if (ok && exists && (new == NULL || !user_name_same(config, bytes_of(old), bytes_of(new))))
		ok = remove_other_form(config, file, old, why);
	if (ok && exists)
		(void)printf("%s: %s; copy the file to machines that have their own\n", file,
		             to != NULL ? "renamed, with the same password" : "removed");
	free(old);
	free(new);
	return ok;
}

/* A login of the new name would be lost, or keep its old password. */
static bool is_login_free(const struct config *config, const char *from, const char *to, struct fault *why)
{
	const char *file = config_string(config, "users_file");
	bool has_from = false, has_to = false, ok;
	char *old, *new;

	if (file == NULL || access(file, F_OK) != 0)
		return true;
	old = users_spell(file, config, bytes_of(from), why);
	new = old == NULL ? NULL : users_spell(file, config, bytes_of(to), why);
	ok = new != NULL &&users_exists(file, bytes_of(old), &has_from, why) &&
	     users_exists(file, bytes_of(new), &has_to, why);
	if (ok && has_from && has_to && strcmp(old, new) != 0)
		ok = fault_set(why, FAULT_CLIENT,
		               "%s has a user %s already: `roost user del` removes that login; nothing was changed",
		               file, new);
	free(old);
	free(new);
	return ok;
}

int verb_user_rename(int argc, char **argv)
{
	struct verb_args a;
	struct fault why;
	int status = verb_args_read(&a, argc, argv, VERB_CONFIG | VERB_MURDER, 3, 3, "rename OLD NEW" WHERE);

	if (status == 0 && (!is_login_free(a.config, a.words[1], a.words[2], &why) ||
	                    !user_job_run(a.config, a.words[1], a.words[2], false, &why) ||
	                    !change_login(a.config, a.words[1], a.words[2], &why)))
		status = verb_failed("user", &why);
	verb_args_fini(&a);
	return status;
}

int verb_user_delete(int argc, char **argv)
{
	struct verb_args a;
	struct fault why;
	int status = verb_args_read(&a, argc, argv, VERB_CONFIG | VERB_MURDER | VERB_PURGE, 2, 2,
	                            "delete NAME [--purge]" WHERE);

	if (status == 0 && (!user_job_run(a.config, a.words[1], NULL, a.is_purge, &why) ||
	                    !change_login(a.config, a.words[1], NULL, &why)))
		status = verb_failed("user", &why);
	verb_args_fini(&a);
	return status;
}

int verb_user_jobs(int argc, char **argv)
{
	struct verb_args a;
	struct fault why;
	int status = verb_args_read(&a, argc, argv, VERB_CONFIG | VERB_MURDER, 1, 1, "jobs" WHERE);

	if (status == 0 && !user_job_list(a.config, &why))
		status = verb_failed("user", &why);
	verb_args_fini(&a);
	return status;
}
