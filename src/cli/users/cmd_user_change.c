/* cmd_user_change.c - `roost user rename OLD NEW`, `roost user delete NAME [--purge]`, `roost user jobs`: on all
 * servers, and in the credential file where there is one. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "command.h"
#include "confirmation.h"
#include "purge_wait.h"
#include "user_job.h"
#include "user_logins.h"
#include "user_name.h"
#include "users.h"
#include "names.h"

static char *canonical(const struct config *config, const char *name)
{
	struct buffer to = { 0 };
	char *copy;

	user_name_canonical(config, bytes_of(name), &to);
	names_spell_domain(&(struct names){ .virt = user_names_have_domains(config) }, &to);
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

/* Change the login in users_file; TO is NULL for a deletion. IS_IN_CLUSTER: the job has changed the login in force. */
static bool change_login(const struct config *config, const char *from, const char *to, bool is_in_cluster,
                         struct fault *why)
{
	const char *file = config_string(config, "users_file");
	bool exists = false, ok;
	char *old, *new;

	if (is_in_cluster && !confirmation_has_failed())
		(void)printf("login in the cluster: %s\n",
		             to != NULL ? "renamed, with the same password" : "no longer works");
	if (file == NULL || access(file, F_OK) != 0) {
		if (!is_in_cluster)
			(void)printf(
				"logins: not changed here; %s %s wherever accounts are kept (users_file on each host, or "
				"LDAP)\n",
				to != NULL ? "rename" : "remove", from);
		return true;
	}
	old = login_file_spell(file, config, bytes_of(from), why);
	new = old == NULL || to == NULL ? NULL : canonical(config, to);
	ok = old != NULL && users_exists(file, bytes_of(old), &exists, why);
	if (ok && !exists && !is_in_cluster)
		(void)printf("%s: has no %s; if logins are kept elsewhere, such as in LDAP, change them there\n", file,
		             from);
	else if (ok && exists && (new == NULL || strcmp(old, new) != 0))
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
	old = login_file_spell(file, config, bytes_of(from), why);
	new = old == NULL ? NULL : login_file_spell(file, config, bytes_of(to), why);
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

static bool run_user_rename(const struct args *a, struct fault *why)
{
	const char *from = a->operands[0], *to = a->operands[1];
	const bool is_in_cluster = login_overrides_file(a->config, from);
	const bool keeps_file = args_has(a, "--keep-file");

	return (keeps_file || is_login_free(a->config, from, to, why)) &&
	       user_job_run(a->config, from, to, false, NULL, why) &&
	       (keeps_file || change_login(a->config, from, to, is_in_cluster, why));
}

static bool run_user_delete(const struct args *a, struct fault *why)
{
	const bool is_in_cluster = login_overrides_file(a->config, a->operands[0]);
	const bool waits = args_has(a, "--wait");
	struct purge_start start = { 0 };
	struct buffer postponed = { 0 };
	bool ok;

	if (waits)
		purge_wait_prepare(a->config, a->operands[0], &start);
	ok = user_job_run(a->config, a->operands[0], NULL, args_has(a, "--purge"), &postponed, why) &&
	     (args_has(a, "--keep-file") || change_login(a->config, a->operands[0], NULL, is_in_cluster, why)) &&
	     (!waits || purge_wait(a->config, &start, buffer_bytes(&postponed), why));
	purge_wait_fini(&start);
	buffer_fini(&postponed);
	return ok;
}

static bool run_user_jobs(const struct args *a, struct fault *why)
{
	return user_job_list(a->config, a->out, why);
}

/* clang-format off */
#define OPTION_KEEP_FILE \
	{ .name = "--keep-file", .help = "Do not change `users_file`. A line there stays valid unless it has been imported." }

const struct cli_command roost_user_rename = {
	.name = "user rename",
	.summary = "Rename a user on all servers",
	.operands = "OLD NEW",
	.description = "Changes the name on all servers, including in the access rights of other users' mailboxes, "
	               "and in `users_file`. The user keeps their password, aliases and groups.\n\n"
	               "If OLD was created before `virtdomains` was turned on, NEW may be the same name. The user then "
	               "moves into the domain.",
	.example = "roost user rename fred frederick",
	.options = OPTIONS(OPTION_KEEP_FILE, OPTION_CLUSTER),
	.config = INSTALLED_ADMIN,
	.effect = COMMAND_REVOKES,
	.run = run_user_rename,
};

const struct cli_command roost_user_delete = {
	.name = "user delete",
	.summary = "Delete a user's account and mail",
	.operands = "NAME",
	.description = "Deletes the user on all servers and from `users_file`. The folders are kept for "
	               "`expunge_delay`, and `roost undelete` can restore them during that time.",
	.example = "roost user delete fred\nroost user delete fred --purge --wait",
	.options = OPTIONS(
		{ .name = "--purge", .help = "Do not keep anything for `roost undelete`, and start to erase the mail "
		                             "from the disks of all members. The user may be deleted already." },
		{ .name = "--wait", .needs = "--purge",
		  .help = "Wait until all members have erased the mail. Fail if one of them is down, or if a copy "
		          "is in quarantine." },
		OPTION_KEEP_FILE, OPTION_CLUSTER),
	.config = INSTALLED_ADMIN,
	.effect = COMMAND_REVOKES,
	.run = run_user_delete,
};

const struct cli_command roost_user_jobs = {
	.name = "user jobs",
	.summary = "List the renames, deletions and moves in progress",
	.description = "Prints each job with its progress, and the servers that it is waiting for.",
	.example = "roost user jobs",
	.options = OPTIONS(OPTION_JSON, OPTION_CLUSTER),
	.config = INSTALLED_ADMIN,
	.effect = COMMAND_SHOWS,
	.run = run_user_jobs,
};
/* clang-format on */
