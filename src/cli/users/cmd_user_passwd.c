/* cmd_user_passwd.c - `roost user passwd NAME`: changes the login that is in force, in the cluster or in users_file. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "account_login.h"
#include "account_summary.h"
#include "cmd_user.h"
#include "command.h"
#include "confirmation.h"
#include "password_prompt.h"
#include "registry_remote.h"
#include "user_logins.h"

struct password_change {
	const struct config *config;
	const char *name;
	bool reads_hash;
	bool is_in_file;
	struct users_key file_key;
	bool is_for_cluster, is_disabled, is_locked, is_held;
	size_t revoked, remaining; /* application passwords */
	struct buffer hash, replaced;
};

static bool change_in_file(const struct password_change *c, struct fault *why)
{
	char *name = account_file_name(c->config, c->name, why);
	const bool ok = name != NULL && account_set_password(c->config, name, false, why);

	free(name);
	return ok;
}

static void report_file_change(const struct password_change *c, const char *advice)
{
	(void)fprintf(
		stderr,
		"The password of %s was changed in %s only. Frontends with their own copy of that file keep the old password. %s\n",
		c->name, config_string(c->config, "users_file"), advice);
}

static bool choose_place(void *arg, struct registry_txn *t, struct fault *why)
{
	struct password_change *c = arg;
	struct account a;
	const bool has_account = login_account_find(t, c->config, bytes_of(c->name), &a);

	c->is_disabled = has_account && json_get_flag(a.record, "disabled");
	c->is_locked = has_account && account_is_locked(&a);
	c->is_held = has_account && json_get_flag(a.record, "held");
	c->remaining = has_account ? account_summary_count_app_passwords(t, &a) : 0;
	c->is_for_cluster = true;
	buffer_clear(&c->replaced);
	buffer_add(&c->replaced, login_present_hash(t, c->config, c->name));
	if (has_account && account_login_hash(t, &a)[0] != '\0')
		return true;
	if (c->is_in_file) {
		c->is_for_cluster = c->reads_hash;
		return true;
	}
	if (!has_account)
		return fault_set(why, FAULT_CLIENT,
		                 "%s is neither in the cluster nor in users_file; `roost user create` creates a user",
		                 c->name);
	return json_get_text(a.record, "source")[0] == '\0' ||
	       fault_set(why, FAULT_CLIENT, "the password of %s is kept in LDAP or SQL; change it there", c->name);
}

static bool store_hash(void *arg, struct registry_txn *t, struct fault *why)
{
	struct password_change *c = arg;
	const struct bytes name = bytes_of(c->name);
	struct account a;

	if (!c->is_in_file && !login_account_find(t, c->config, name, &a))
		return fault_set(why, FAULT_CLIENT, "%s was renamed or deleted meanwhile", c->name);
	if (!login_account_make(t, c->config, name, &a, why))
		return false;
	c->revoked = account_end_hold(t, &a);
	c->remaining = account_summary_count_app_passwords(t, &a);
	account_set_login(t, &a, buffer_bytes(&c->hash));
	if (c->is_in_file)
		account_note_imported(t, c->config, name, bytes_make(c->file_key.stored, USERS_KEY_SIZE));
	return true;
}

/* It also waits if the hash is stored already, as when an unconfirmed command is repeated. */
static bool change_in_cluster(struct password_change *c, struct fault *why)
{
	struct registry_remote *r = registry_remote_open(c->config, NULL, why);
	const bool ok = r != NULL && registry_remote_run(r, store_hash, c, why);

	if (ok)
		confirmation_await(r, c->config);
	registry_remote_close(&r);
	return ok;
}

static bool release_hold(void *arg, struct registry_txn *t, struct fault *why)
{
	struct password_change *c = arg;
	struct account a;

	c->revoked = login_account_find(t, c->config, bytes_of(c->name), &a) ? account_end_hold(t, &a) : 0;
	return true;
}

/* No transaction is open while the operator types. */
static bool change_with_cluster(struct password_change *c, struct fault *why)
{
	if (c->is_for_cluster) {
		if (!password_prompt_hash(c->config, c->reads_hash, buffer_bytes(&c->replaced), &c->hash, why) ||
		    !change_in_cluster(c, why))
			return false;
		if (!confirmation_has_failed())
			(void)fprintf(stderr, "The password of %s was changed in the cluster.\n", c->name);
	} else {
		if (!change_in_file(c, why))
			return false;
		report_file_change(
			c,
			"`roost user import-logins` moves the file's logins into the cluster, where one change holds everywhere.");
		if (c->is_held && !registry_remote_once(c->config, release_hold, c, why))
			return fault_context(why, "the login is still held; repeat the command");
	}
	if (c->revoked > 0)
		(void)fprintf(stderr, "The login came from a backup, so its application passwords were revoked: %zu\n",
		              c->revoked);
	else if (c->remaining > 0)
		(void)fprintf(
			stderr,
			"Application passwords that remain valid: %zu. Review them with `roost user app-password list USER`.\n",
			c->remaining);
	if (c->is_locked)
		(void)fputs("The account is locked; `roost user unlock` allows its logins.\n", stderr);
	else if (c->is_disabled)
		(void)fputs("The account is disabled; `roost user enable` allows its logins.\n", stderr);
	return true;
}

/* WHY has the reason why the registry is not available. */
static bool change_without_cluster(const struct password_change *c, bool may_have_logins, struct fault *why)
{
	if (c->reads_hash)
		return fault_context(why, "only the cluster can keep a hash; nothing was changed");
	if (login_is_in_local_copy(c->config, c->name))
		return fault_context(why, "the login of %s is in the cluster; nothing was changed", c->name);
	if (may_have_logins && !c->is_in_file)
		return fault_context(why,
		                     "%s is not in users_file, and the cluster did not answer; nothing was changed",
		                     c->name);
	if (!change_in_file(c, why))
		return false;
	report_file_change(
		c,
		may_have_logins
			? "The cluster did not answer. If it has a login of that name, that login is unchanged and stays in force: repeat this command later."
			: "Repeat this command there.");
	return true;
}

static bool change_privileged_password(const struct password_change *c, struct fault *why)
{
	if (c->reads_hash || !config_is_set(c->config, "users_file") || !change_in_file(c, why))
		return false;
	report_file_change(
		c,
		"Each daemon's users_file and each configuration that logs in with this account need the new password too (authentication.md).");
	return true;
}

static bool change_password(struct password_change *c, struct fault *why)
{
	struct registry_remote *r;
	bool is_old = false, ok;

	if (!login_name_check_ordinary(c->config, bytes_of(c->name), why))
		return change_privileged_password(c, why);
	if (!login_file_lookup(c->config, c->name, &c->is_in_file, &c->file_key, why))
		return false;
	if (!config_is_set(c->config, "mupdate_server")) {
		(void)config_fault(c->config, "mupdate_server", why, "is missing");
		return change_without_cluster(c, false, why);
	}
	r = registry_remote_open(c->config, &is_old, why);
	if (r == NULL)
		return change_without_cluster(c, !is_old, why);
	ok = registry_remote_run(r, choose_place, c, why);
	registry_remote_close(&r);
	return ok && change_with_cluster(c, why);
}

static bool run_user_passwd(const struct args *a, struct fault *why)
{
	struct password_change c = { .config = a->config, .name = a->operands[0], .reads_hash = args_has(a, "--hash") };
	const bool ok = change_password(&c, why);

	buffer_fini(&c.hash);
	buffer_fini(&c.replaced);
	return ok;
}

/* clang-format off */
const struct cli_command roost_user_passwd = {
	.name = "user passwd",
	.summary = "Change a user's password",
	.operands = "NAME",
	.description = "Reads the new password from standard input, and changes the login that is in force. A login in "
	               "the cluster changes at all frontends. A login in `users_file` changes only in that file, and "
	               "needs no running cluster. A user who has neither gets a login in the cluster.\n"
	               "\n"
	               "The sessions of the old password end, and application passwords stay valid. Those of "
	               "a login that is held after a restore are revoked.",
	.example = "roost user passwd fred\n"
	           "openssl passwd -6 | roost user passwd fred --hash",
	.options = OPTIONS(
		{ .name = "--hash", .help = "Read a password hash instead, and store it in the cluster." },
		OPTION_CLUSTER),
	.choose_config = account_choose_config,
	.effect = COMMAND_REVOKES,
	.run = run_user_passwd,
};
/* clang-format on */
