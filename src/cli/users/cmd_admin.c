/* cmd_admin.c - `roost admin`: appoints, dismisses and lists the administrators of the cluster. */
#include "cmd_admin.h"

#include "admin_role.h"
#include "command.h"
#include "confirmation.h"
#include "daemon_features.h"
#include "policy.h"
#include "registry_remote.h"
#include "user_logins.h"

struct role_change {
	const struct args *args;
	bool is_admin, has_changed;
};

static bool store_admin_role(void *arg, struct registry_txn *t, struct fault *why)
{
	struct role_change *c = arg;
	const struct config *config = c->args->config;
	const char *name = c->args->operands[0];
	struct account user;

	if (login_name_is_special(config, bytes_of(name)) && !admin_role_has(t, config, bytes_of(name)))
		return fault_set(why, FAULT_CLIENT,
		                 "%s has its rights from the daemons' configuration files; change them there", name);
	if (!registry_remote_account(t, config, name, &user, why))
		return false;
	c->has_changed = account_set_admin(t, &user, c->is_admin);
	return true;
}

static bool change_admin_role(const struct args *a, bool is_admin, struct fault *why)
{
	struct role_change c = { .args = a, .is_admin = is_admin };

	if (!registry_remote_once(a->config, store_admin_role, &c, why))
		return false;
	/* A command that is repeated after a frontend has failed to confirm it must wait again. */
	if (!c.has_changed)
		registry_remote_wait_once(a->config);
	printer_field(a->out, "user", cell_str(a->operands[0]));
	printer_field(a->out, "admin", cell_bool(is_admin));
	if (!confirmation_has_failed())
		printer_text(a->out, "%s is %s appointed administrator\n", a->operands[0], is_admin ? "an" : "not an");
	return true;
}

static bool run_admin_appoint(const struct args *a, struct fault *why)
{
	return daemon_features_check(a->config, NAMING_KNOWS_ACCESS_RULES, "an administrator can be appointed", why) &&
	       change_admin_role(a, true, why);
}

static bool run_admin_dismiss(const struct args *a, struct fault *why)
{
	return change_admin_role(a, false, why);
}

static void add_listed_admin(json_t *list, struct bytes name, const char *source)
{
	(void)json_array_append_new(list,
	                            json_pack("{s:s% s:s}", "name", (const char *)name.p, name.n, "source", source));
}

json_t *cluster_admins_list(struct registry_txn *t, const struct config *config)
{
	json_t *list = json_array(), *appointed = admin_role_holders(t);
	struct bytes name;

	/* The file for commands names only the account with which they log in. */
	if (!config_is_set(config, "admins") && !config_is_set(config, "configdirectory"))
		add_listed_admin(list, bytes_of(config_string(config, "mupdate_authname")), "configuration");
	for (size_t i = 0; config_word(config, "admins", i, &name); i++) {
		if (auth_is_admin(config, name))
			add_listed_admin(list, name, "configuration");
	}
	for (size_t i = 0; i < json_array_size(appointed); i++)
		add_listed_admin(list, bytes_of(json_string_value(json_array_get(appointed, i))), "appointed");
	json_decref(appointed);
	return list;
}

static bool print_cluster_admins(void *arg, struct registry_txn *t, struct fault *why)
{
	static const struct table_column columns[] = { { .key = "name", .heading = "NAME", .width = -32 },
		                                       { .key = "source", .heading = "SOURCE" },
		                                       { 0 } };
	const struct args *a = *(const struct args **)arg;
	json_t *list = cluster_admins_list(t, a->config);

	printer_list(a->out, "admins", columns);
	for (size_t i = 0; i < json_array_size(list); i++) {
		const json_t *admin = json_array_get(list, i);

		PRINTER_ROW(a->out, cell_str(json_get_text(admin, "name")), cell_str(json_get_text(admin, "source")));
	}
	json_decref(list);
	return true;
}

static bool run_admin_list(const struct args *a, struct fault *why)
{
	return registry_remote_once(a->config, print_cluster_admins, &a, why);
}

/* clang-format off */
const struct cli_command roost_admin = {
	.name = "admin",
	.summary = "Appoint and dismiss administrators of the cluster",
	.description = "An appointed administrator has all rights in the console and the API. In the mail protocols they "
	               "remain an ordinary user.",
	.example = "roost admin appoint ann\n"
	           "roost admin list",
	.manual = "reference/logins.md",
};

const struct cli_command roost_admin_appoint = {
	.name = "admin appoint",
	.summary = "Make a user an administrator of the cluster",
	.operands = "USER",
	.description = "USER logs in to the console with their own password. Their earlier tokens and sessions end.",
	.example = "roost admin appoint ann",
	.options = OPTIONS(OPTION_JSON, OPTION_CLUSTER),
	.config = INSTALLED_ADMIN,
	.effect = COMMAND_REVOKES,
	.run = run_admin_appoint,
};

const struct cli_command roost_admin_dismiss = {
	.name = "admin dismiss",
	.summary = "Dismiss an appointed administrator",
	.operands = "USER",
	.description = "The tokens and sessions of USER end. They keep their account and their mail.",
	.example = "roost admin dismiss ann",
	.options = OPTIONS(OPTION_JSON, OPTION_CLUSTER),
	.config = INSTALLED_ADMIN,
	.effect = COMMAND_REVOKES,
	.run = run_admin_dismiss,
};

const struct cli_command roost_admin_list = {
	.name = "admin list",
	.summary = "List the administrators of the cluster",
	.description = "Lists the appointed administrators, and those in the configuration file that the command reads.",
	.example = "roost admin list",
	.options = OPTIONS(OPTION_JSON, OPTION_CLUSTER),
	.config = INSTALLED_ADMIN,
	.effect = COMMAND_SHOWS,
	.run = run_admin_list,
};
/* clang-format on */
