/* cmd_user.c - `roost user add|del NAME -C FILE`: the credential file (users_file). */
#include "cmd_user.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "command.h"
#include "password_hash.h"
#include "password_prompt.h"
#include "policy.h"
#include "server_key.h"
#include "strict_accounts.h"
#include "user_logins.h"
#include "user_name.h"
#include "users.h"

/* A daemon derives its key on an event loop, and earlier releases do so for each connection. */
static uint32_t choose_file_iterations(const struct config *config, struct bytes name, struct bytes password)
{
	const bool is_daemon = auth_is_daemon(config, name) || server_file_is_required(config) ||
	                       user_name_same(config, name, bytes_of(config_string(config, "servername"))) ||
	                       user_name_same(config, name, bytes_of(config_string(config, "proxy_authname")));

	if (is_daemon && !password_looks_generated(password))
		(void)fprintf(stderr,
		              "A daemon's hash is quick to compute, so %.*s needs a long random password. "
		              "`openssl rand -base64 18` prints one.\n",
		              BYTES_FMT(name));
	return is_daemon ? USERS_ITERATIONS : password_iterations(config);
}

static bool store_file_password(const struct config *config, struct bytes name, struct bytes password,
                                struct fault *why)
{
	const char *file = config_string(config, "users_file");
	uint32_t iterations;

	if (server_file_is_required(config) && auth_is_any_admin(config, name) &&
	    !user_name_is_listed(config, "command_accounts", name) && !password_looks_generated(password))
		return fault_set(
			why, FAULT_CLIENT,
			"a restricted backend could guess this administrator's password; use one from `openssl rand -base64 18`");
	iterations = choose_file_iterations(config, name, password);
	if (server_file_is_required(config))
		return server_file_set_password(file, config_string(config, "servername"), name, password, why);
	return users_set_password(file, name, password, iterations, why);
}

bool account_set_password(const struct config *config, const char *name, bool is_new, struct fault *why)
{
	const char *file = config_string(config, "users_file");
	char password[PASSWORD_LINE_MAX];
	bool exists, ok;

	if (access(file, F_OK) != 0)
		exists = false;
	else if (!users_exists(file, bytes_of(name), &exists, why))
		return false;
	if (exists && is_new)
		return fault_set(why, FAULT_CLIENT, "%s is in %s already; `roost user passwd` changes the password",
		                 name, file);
	if (!exists && !is_new)
		return fault_set(why, FAULT_CLIENT, "%s is not in %s; `roost user add` creates an account", name, file);
	ok = password_prompt_new(password, why) && password_check_new(config, bytes_of(password), why) &&
	     store_file_password(config, bytes_of(name), bytes_of(password), why);
	explicit_bzero(password, sizeof(password));
	return ok;
}

char *account_file_name(const struct config *config, const char *name, struct fault *why)
{
	const char *file = config_string(config, "users_file");

	if (file != NULL)
		return login_file_spell(file, config, bytes_of(name), why);
	(void)config_fault(config, "users_file", why, "is missing; it names the file to change");
	return NULL;
}

enum installed_need account_choose_config(const struct args *a)
{
	char *frontend = installed_of_role("frontend", NULL);
	const enum installed_need need = frontend != NULL ? INSTALLED_ACCOUNTS : INSTALLED_ADMIN;

	free(frontend);
	return need;
}

/* With an administrator's configuration, the name of a user from `roost user create` is taken. A daemon's file may
 * still get the line, because scripts add it at each frontend. */
static bool add_account(const struct config *config, const char *file, const char *name, struct fault *why)
{
	if (!config_is_set(config, "configdirectory") && login_overrides_file(config, name))
		return fault_set(why, FAULT_CLIENT,
		                 "%s has a login in the cluster already; `roost user passwd` changes the password",
		                 name);
	if (!user_name_check_unreserved(config, bytes_of(name), why) ||
	    !strict_check_plain(config, bytes_of(name), why) || !account_set_password(config, name, true, why))
		return false;
	if (!login_name_is_special(config, bytes_of(name)))
		(void)fprintf(stderr,
		              "note: this adds only a login to %s; `roost user create` also gives a user a mailbox\n",
		              file);
	return true;
}

static bool remove_account(const struct config *config, const char *file, const char *name, struct fault *why)
{
	return users_delete(file, bytes_of(name), why);
}

typedef bool account_change_fn(const struct config *config, const char *file, const char *name, struct fault *why);

static bool change_account(const struct args *a, account_change_fn *change, struct fault *why)
{
	char *name = account_file_name(a->config, a->operands[0], why);
	const bool ok = name != NULL && change(a->config, config_string(a->config, "users_file"), name, why);

	if ((ok || change == remove_account) && name != NULL && login_overrides_file(a->config, name))
		(void)fprintf(
			stderr,
			"%s has a login in the cluster, which overrides users_file and is unchanged. Use `roost user passwd` or `roost user disable`.\n",
			name);
	free(name);
	return ok;
}

static bool run_user_add(const struct args *a, struct fault *why)
{
	return change_account(a, add_account, why);
}

static bool run_user_del(const struct args *a, struct fault *why)
{
	return change_account(a, remove_account, why);
}

/* clang-format off */
const struct cli_command roost_user = {
	.name = "user",
	.summary = "Create, list, rename, move and delete users",
	.description = "`create`, `rename` and `delete` change both the account and the mail. `add` and `del` "
	               "change only the account in `users_file`.",
	.example = "roost user create fred\n"
	           "roost user move fred backendb",
	.manual = "users.md authentication.md migration.md reference/cyrus.md",
};

const struct cli_command roost_user_add = {
	.name = "user add",
	.summary = "Add an account to users_file",
	.operands = "NAME",
	.description = "Reads the password from standard input and adds the account. It does not create any mailbox; "
	               "`roost user create` does both.",
	.example = "roost user add fred",
	.options = OPTIONS(OPTION_CONFIG),
	.config = INSTALLED_ACCOUNTS,
	.effect = COMMAND_LOCAL,
	.run = run_user_add,
};

const struct cli_command roost_user_del = {
	.name = "user del",
	.summary = "Remove an account from users_file, but keep the mail",
	.operands = "NAME",
	.description = "Removes only the account. To delete the mail as well, use `roost user delete`.",
	.example = "roost user del fred",
	.options = OPTIONS(OPTION_CONFIG),
	.config = INSTALLED_ACCOUNTS,
	.effect = COMMAND_LOCAL,
	.run = run_user_del,
};
/* clang-format on */
