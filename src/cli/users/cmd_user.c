/* cmd_user.c - `roost user add|passwd|del NAME -C FILE`: the credential file (users_file). */
#include "cmd_user.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "user_name.h"
#include "users.h"
#include "verb_args.h"
#include "verbs.h"

#define USAGE "add|passwd|del NAME -C FILE"

bool verb_user_set_password(const char *file, const char *name, bool is_new, struct fault *why)
{
	char password[VERB_PASSWORD_MAX], again[VERB_PASSWORD_MAX];
	bool exists, ok;

	if (access(file, F_OK) != 0)
		exists = false;
	else if (!users_exists(file, bytes_of(name), &exists, why))
		return false;
	if (exists && is_new)
		return fault_set(why, FAULT_CLIENT, "%s is in %s already; `roost user passwd` changes the password",
		                 name, file);
	if (!exists && !is_new)
		return fault_set(why, FAULT_CLIENT, "%s is not in %s; `roost user add` makes a user", name, file);
	if (!verb_ask_password("Password: ", password, why))
		return false;
	if (isatty(STDIN_FILENO)) {
		ok = verb_ask_password("Once more: ", again, why);
		if (ok && strcmp(password, again) != 0)
			ok = fault_set(why, FAULT_CLIENT, "the two differ; nothing was changed");
		explicit_bzero(again, sizeof(again));
		if (!ok)
			return false;
	}
	ok = users_set_password(file, bytes_of(name), bytes_of(password), why);
	explicit_bzero(password, sizeof(password));
	return ok;
}

int verb_user(int argc, char **argv)
{
	struct verb_args a;
	struct fault why;
	const char *file;
	char *name = NULL;
	int status = verb_args_read(&a, argc, argv, VERB_CONFIG | VERB_ACCOUNTS, 2, 2, USAGE);
	bool ok;

	if (status == 0) {
		file = config_string(a.config, "users_file");
		if (file == NULL) {
			ok = config_fault(a.config, "users_file", &why, "is missing; it names the file to change");
		} else if ((name = users_spell(file, a.config, bytes_of(a.words[1]), &why)) == NULL) {
			ok = false;
		} else if (strcmp(a.words[0], "add") == 0 || strcmp(a.words[0], "passwd") == 0) {
			const bool is_new = strcmp(a.words[0], "add") == 0;

			ok = (!is_new || user_name_check_unreserved(a.config, bytes_of(name), &why)) &&
			     verb_user_set_password(file, name, is_new, &why);
		} else if (strcmp(a.words[0], "del") == 0) {
			ok = users_delete(file, bytes_of(name), &why);
		} else {
			(void)fprintf(stderr, "usage: roost user %s\n", USAGE);
			free(name);
			verb_args_fini(&a);
			return EXIT_USAGE;
		}
		status = ok ? 0 : verb_failed("user", &why);
		free(name);
	}
	verb_args_fini(&a);
	return status;
}
