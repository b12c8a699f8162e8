/* cmd_domain.c - `roost domain create`, `set`, `suspend` and `resume`. */
#include <stdio.h>
#include <string.h>

#include "account_ending.h"
#include "cluster.h"
#include "colleagues.h"
#include "command.h"
#include "daemon_features.h"
#include "dkim_material.h"
#include "domain_edit.h"
#include "domain_expiry.h"
#include "domain_limits.h"
#include "quota_size.h"
#include "registry_remote.h"
#include "user_name.h"

static const char *const domain_limit_options[DOMAIN_ITEMS] = {
	[DOMAIN_USERS] = "--max-users",
	[DOMAIN_ALIASES] = "--max-aliases",
};

struct domain_command {
	const struct args *args;
	const struct config *config;
	struct bytes domain;
	struct buffer server; /* --server, in lower case; empty for none */
};

/* ---- create and set ---- */

static bool is_default_domain(const struct domain_command *c)
{
	return domain_is_same(domain_of_user(c->config, BYTES_NONE), c->domain);
}

/* A NAME without a domain is a user of this one. */
static bool find_admin(struct domain_command *c, struct registry_txn *t, const char *name, struct account *account_r,
                       struct fault *why)
{
	const char *at = strrchr(name, '@');
	const int length = (int)(at != NULL ? (size_t)(at - name) : strlen(name));

	if (!domain_check_virtual(c->config, "a domain's administrator", why))
		return false;
	if (is_default_domain(c))
		return fault_set(why, FAULT_CLIENT, "the default domain is administered by the accounts in `admins`");
	if (at != NULL && !domain_is_same(bytes_of(at + 1), c->domain))
		return fault_set(why, FAULT_CLIENT, "an administrator must be a user of %.*s", BYTES_FMT(c->domain));
	name = arena_printf(c->args->arena, "%.*s@%.*s", length, name, BYTES_FMT(c->domain));
	return registry_remote_account(t, c->config, name, account_r, why);
}

/* Returns whether ID was in ADMINS. */
static bool remove_id(json_t *admins, const char *id)
{
	for (size_t i = 0; i < json_array_size(admins); i++) {
		const char *listed = json_string_value(json_array_get(admins, i));

		if (listed != NULL && strcmp(listed, id) == 0)
			return json_array_remove(admins, i) == 0;
	}
	return false;
}

/* These cannot be removed by name, but would count towards the limit. */
static void drop_former_admins(const struct domain_command *c, struct registry_txn *t, json_t *admins)
{
	struct account account;

	for (size_t i = json_array_size(admins); i-- > 0;) {
		if (!domain_listed_admin(t, c->config, c->domain, json_string_value(json_array_get(admins, i)),
		                         &account))
			(void)json_array_remove(admins, i);
	}
}

static bool edit_admins(struct domain_command *c, struct registry_txn *t, struct fault *why)
{
	json_t *record = registry_edit(t, DOMAIN_RECORDS, c->domain), *admins;
	struct account account;
	const char *name;

	if (!args_has(c->args, "--add-admin") && !args_has(c->args, "--remove-admin"))
		return true;
	if (!json_is_array(json_object_get(record, "admins")))
		(void)json_object_set_new(record, "admins", json_array());
	admins = json_object_get(record, "admins");
	drop_former_admins(c, t, admins);
	for (size_t at = 0; (name = args_next(c->args, "--remove-admin", &at)) != NULL;) {
		if (!find_admin(c, t, name, &account, why))
			return false;
		if (!remove_id(admins, account.id))
			return fault_set(why, FAULT_CLIENT, "%s is not an administrator in the domain's record",
			                 account.name);
		account_end_access(t, &account, ENDS_SESSIONS | ENDS_TOKENS);
	}
	for (size_t at = 0; (name = args_next(c->args, "--add-admin", &at)) != NULL;) {
		if (!find_admin(c, t, name, &account, why))
			return false;
		(void)remove_id(admins, account.id);
		(void)json_array_append_new(admins, json_string(account.id));
	}
	return json_array_size(admins) <= DOMAIN_MAX_ADMINS ||
	       fault_set(why, FAULT_CLIENT, "a domain can have at most %d administrators", DOMAIN_MAX_ADMINS);
}

static bool parse_domain_limit(const char *text, uint64_t *max_r)
{
	*max_r = DOMAIN_NO_LIMIT;
	return strcmp(text, "none") == 0 || bytes_to_u64(bytes_of(text), DOMAIN_MAX_LIMIT, max_r);
}

static bool sets_domain_limit(const struct args *a)
{
	return args_number(a, "--max-users", DOMAIN_NO_LIMIT) != DOMAIN_NO_LIMIT ||
	       args_number(a, "--max-aliases", DOMAIN_NO_LIMIT) != DOMAIN_NO_LIMIT;
}

/* ACTION is "limited" or "suspended". The names of the default domain's users do not contain it. */
static bool check_may_restrict(const struct domain_command *c, const char *action, struct fault *why)
{
	struct arena *a = c->args->arena;

	if (is_default_domain(c))
		return fault_set(why, FAULT_CLIENT, "the default domain cannot be %s", action);
	return domain_check_virtual(c->config, arena_printf(a, "a %s domain", action), why) &&
	       daemon_features_check(c->config, NAMING_KNOWS_ACCESS_RULES,
	                             arena_printf(a, "a domain can be %s", action), why);
}

static bool recount_domain(void *arg, struct registry_txn *t, struct fault *why)
{
	domain_limits_recount(t, ((const struct domain_command *)arg)->domain);
	return true;
}

static void edit_domain_limits(const struct domain_command *c, struct registry_txn *t)
{
	for (enum domain_item item = 0; item < DOMAIN_ITEMS; item++) {
		if (args_has(c->args, domain_limit_options[item]))
			domain_limit_set(t, c->domain, item, args_number(c->args, domain_limit_options[item], 0));
	}
	if (sets_domain_limit(c->args))
		domain_limits_recount(t, c->domain);
}

static bool check_not_deleting(const struct domain_command *c, struct registry_txn *t, struct fault *why)
{
	return domain_state_of(registry_get(t, DOMAIN_RECORDS, c->domain)) != DOMAIN_DELETING ||
	       fault_set(why, FAULT_LIMIT, "%.*s is being deleted; `roost domain delete --purge --yes` finishes that",
	                 BYTES_FMT(c->domain));
}

static bool sets_address_book(const struct args *a)
{
	return args_has(a, "--address-book") || args_has(a, "--no-address-book");
}

/* A master of an earlier release would not list the book, so clients would lose it in a failover. */
static bool check_may_have_address_book(const struct domain_command *c, struct fault *why)
{
	return domain_check_virtual(c->config, "a domain's address book", why) &&
	       daemon_features_check(c->config, NAMING_KNOWS_COLLEAGUES, "a domain can have an address book", why);
}

/* "30d" is how the keys spell 30 days. */
static bool parse_domain_expiry(const char *text, uint64_t *days_r)
{
	struct bytes number = bytes_of(text);

	*days_r = strcmp(text, "never") == 0 ? DOMAIN_EXPIRY_NEVER : DOMAIN_EXPIRY_DEFAULT;
	if (strcmp(text, "never") == 0 || strcmp(text, "default") == 0)
		return true;
	if (bytes_ends(number, BYTES_LIT("d")))
		number.n--;
	return bytes_to_u64(number, DOMAIN_EXPIRY_MAX_DAYS, days_r) && *days_r > 0;
}

static bool sets_domain_expiry(const struct args *a)
{
	return args_number(a, "--trash-expire", DOMAIN_EXPIRY_DEFAULT) != DOMAIN_EXPIRY_DEFAULT ||
	       args_number(a, "--junk-expire", DOMAIN_EXPIRY_DEFAULT) != DOMAIN_EXPIRY_DEFAULT;
}

/* A master of an earlier release would follow its keys, and expunge mail that the domain keeps. */
static bool check_may_have_expiry(const struct domain_command *c, struct fault *why)
{
	return domain_check_virtual(c->config, "a domain's expiry", why) &&
	       daemon_features_check(c->config, NAMING_KNOWS_DOMAIN_EXPIRY, "a domain can have its own expiry", why);
}

static void edit_domain_expiry(const struct args *a, json_t *record)
{
	if (args_has(a, "--trash-expire"))
		domain_expiry_set(record, DOMAIN_TRASH_EXPIRY, args_number(a, "--trash-expire", 0));
	if (args_has(a, "--junk-expire"))
		domain_expiry_set(record, DOMAIN_JUNK_EXPIRY, args_number(a, "--junk-expire", 0));
}

static bool edit_settings(struct domain_command *c, struct registry_txn *t, struct fault *why)
{
	const struct args *a = c->args;
	const uint64_t user_kb = args_number(a, "--user-quota", QUOTA_NONE);
	json_t *record = registry_edit(t, DOMAIN_RECORDS, c->domain);

	if ((user_kb != QUOTA_NONE || c->server.n > 0) &&
	    !domain_check_virtual(c->config, "a default for new users", why))
		return false;
	if (args_has(a, "--user-quota"))
		registry_set_number(record, "user_quota_kb", user_kb == QUOTA_NONE ? 0 : user_kb);
	if (args_has(a, "--server"))
		registry_set_text(record, "server", buffer_bytes(&c->server));
	if (sets_address_book(a))
		registry_set_flag(record, COLLEAGUES_ENABLED, args_has(a, "--address-book"));
	edit_domain_expiry(a, record);
	edit_domain_limits(c, t);
	return !args_has(a, "--quota") || domain_edit_quota(t, c->config, c->domain, args_number(a, "--quota", 0), why);
}

static bool create_domain(void *arg, struct registry_txn *t, struct fault *why)
{
	struct domain_command *c = arg;

	if (!check_not_deleting(c, t, why))
		return false;
	if (registry_get(t, DOMAIN_RECORDS, c->domain) != NULL)
		return fault_set(why, FAULT_CLIENT, "the domain %.*s already exists", BYTES_FMT(c->domain));
	domain_edit_create(t, c->domain);
	return edit_settings(c, t, why) && dkim_material_provide(t, c->config, c->domain, why);
}

static bool set_domain(void *arg, struct registry_txn *t, struct fault *why)
{
	struct domain_command *c = arg;

	return domain_check_exists(t, c->domain, why) && edit_settings(c, t, why) && edit_admins(c, t, why);
}

static bool choose_server(struct domain_command *c, struct fault *why)
{
	const struct given_option *given = args_find(c->args, "--server");
	const struct cluster_server *server;
	struct cluster cluster;

	if (given == NULL || strcmp(given->text, "none") == 0)
		return true;
	if (!cluster_read_for_server(c->config, bytes_of(given->text), &cluster, &server, why))
		return false;
	if (server != NULL)
		user_name_lower(bytes_of(server->name), &c->server);
	cluster_fini(&cluster);
	return c->server.n > 0 || fault_set(why, FAULT_CLIENT, "the cluster has no server %s", given->text);
}

/* ---- suspend and resume ---- */

static bool change_domain_state(const struct domain_command *c, struct registry_txn *t, enum domain_state state,
                                struct fault *why)
{
	if (!domain_check_exists(t, c->domain, why) || !check_not_deleting(c, t, why))
		return false;
	domain_set_state(registry_edit(t, DOMAIN_RECORDS, c->domain), state);
	return true;
}

static bool suspend_domain(void *arg, struct registry_txn *t, struct fault *why)
{
	const struct domain_command *c = arg;

	return domain_check_no_appointee(t, c->domain, why) && change_domain_state(c, t, DOMAIN_SUSPENDED, why);
}

static bool resume_domain(void *arg, struct registry_txn *t, struct fault *why)
{
	return change_domain_state(arg, t, DOMAIN_ACTIVE, why);
}

/* ---- the commands ---- */

static void warn_about_appointment(const struct domain_command *c)
{
	const char *warning = domain_appointment_warning(c->config);

	if (warning != NULL)
		(void)fprintf(stderr, "warning: %s\n", warning);
}

static bool apply_to_domain(struct domain_command *c, registry_update_fn *fn, struct fault *why)
{
	const bool has_settings = fn == create_domain || fn == set_domain;
	const bool sets_limit = has_settings && sets_domain_limit(c->args);

	if ((sets_limit && !check_may_restrict(c, "limited", why)) ||
	    (fn == suspend_domain && !check_may_restrict(c, "suspended", why)))
		return false;
	if (has_settings && args_has(c->args, "--address-book") && !check_may_have_address_book(c, why))
		return false;
	if (has_settings && sets_domain_expiry(c->args) && !check_may_have_expiry(c, why))
		return false;
	return registry_remote_once(c->config, fn, c, why) &&
	       (!sets_limit || registry_remote_once(c->config, recount_domain, c, why));
}

/* OUTCOME is printed after the change. */
static bool run_on_domain(const struct args *a, registry_update_fn *fn, const char *outcome, struct fault *why)
{
	struct domain_command c = { .args = a, .config = a->config };
	const bool ok = domain_operand(a->operands[0], a->arena, &c.domain, why) && choose_server(&c, why) &&
	                apply_to_domain(&c, fn, why);

	if (ok)
		domain_print_outcome(a->out, c.domain, outcome);
	if (ok && fn == create_domain)
		domain_warn_without_postmaster(a, c.domain);
	if (ok && fn == set_domain && args_has(a, "--add-admin"))
		warn_about_appointment(&c);
	buffer_fini(&c.server);
	return ok;
}

static bool run_domain_create(const struct args *a, struct fault *why)
{
	return run_on_domain(a, create_domain, "created", why);
}

static bool run_domain_set(const struct args *a, struct fault *why)
{
	return run_on_domain(a, set_domain, "changed", why);
}

static bool run_domain_suspend(const struct args *a, struct fault *why)
{
	return run_on_domain(a, suspend_domain, "suspended", why);
}

static bool run_domain_resume(const struct args *a, struct fault *why)
{
	return run_on_domain(a, resume_domain, "resumed", why);
}

static bool check_domain_set(const struct args *a, struct fault *why)
{
	static const char *const settings[] = { "--quota",        "--user-quota",   "--server",
		                                "--add-admin",    "--remove-admin", "--max-users",
		                                "--max-aliases",  "--address-book", "--no-address-book",
		                                "--trash-expire", "--junk-expire" };

	for (size_t i = 0; i < sizeof(settings) / sizeof(settings[0]); i++) {
		if (args_has(a, settings[i]))
			return true;
	}
	return fault_set(why, FAULT_CLIENT, "give at least one setting");
}

/* clang-format off */
static_assert(DOMAIN_EXPIRY_MAX_DAYS == 3650, "the texts below, the API and the console name the limit");
#define DOMAIN_EXPIRY_FORMS "a number of days from 1 to 3650, never, or default"
#define DOMAIN_SETTINGS \
	{ .name = "--quota", .value = "SIZE", .parse = quota_parse_kb, .expects = QUOTA_SIZE_FORMS, \
	  .help = "Limit the mail of the entire domain, such as to `50G`. `none` removes the limit." }, \
	{ .name = "--user-quota", .value = "SIZE", .parse = quota_parse_kb, .expects = QUOTA_SIZE_FORMS, \
	  .help = "The quota that `roost user create` gives the domain's new users, or `none`." }, \
	{ .name = "--max-users", .value = "COUNT", .parse = parse_domain_limit, .expects = "a number, or none", \
	  .help = "Limit the number of the domain's users and rooms. `none` removes the limit." }, \
	{ .name = "--max-aliases", .value = "COUNT", .parse = parse_domain_limit, .expects = "a number, or none", \
	  .help = "Limit the number of its aliases. `none` removes the limit." }, \
	{ .name = "--server", .value = "SERVER", .flags = OPTION_NOT_EMPTY, \
	  .help = "The server on which `roost user create` places them, or `none`." }, \
	{ .name = "--trash-expire", .value = "DAYS", .parse = parse_domain_expiry, .expects = DOMAIN_EXPIRY_FORMS, \
	  .help = "Expunge mail after 1 to 3650 days in a user's Trash, including mail that is there already. " \
	          "`never` keeps it, and `default` follows the key `trash_expire`." }, \
	{ .name = "--junk-expire", .value = "DAYS", .parse = parse_domain_expiry, .expects = DOMAIN_EXPIRY_FORMS, \
	  .help = "The same for Junk and `junk_expire`." }, \
	{ .name = "--address-book", .help = "Give its users a read-only address book of each other and its aliases." }, \
	{ .name = "--no-address-book", .excludes = "--address-book", .help = "Remove that book. This is the default." }

const struct cli_command roost_domain = {
	.name = "domain",
	.summary = "Manage mail domains",
	.description = "A domain has administrators, a quota, and defaults for its new users. "
	               "Without `strict_accounts`, domains that have users are added automatically.",
	.example = "roost domain create example.com --quota 50G",
	.manual = "domains.md",
};

const struct cli_command roost_domain_create = {
	.name = "domain create",
	.summary = "Add a domain",
	.operands = "DOMAIN",
	.description = "Adds DOMAIN to the cluster. An internationalized name is stored in its ASCII form. "
	               "Where `dkim_signer` is set, the domain gets a DKIM key.",
	.example = "roost domain create example.com --quota 50G --user-quota 2G",
	.options = OPTIONS(DOMAIN_SETTINGS, OPTION_JSON, OPTION_CLUSTER),
	.config = INSTALLED_ADMIN,
	.effect = COMMAND_CHANGES,
	.run = run_domain_create,
};

const struct cli_command roost_domain_set = {
	.name = "domain set",
	.summary = "Change a domain's settings or administrators",
	.operands = "DOMAIN",
	.description = "Changes the given settings of DOMAIN, and keeps the others. "
	               "A user who becomes an administrator, or ceases to be one, is disconnected.",
	.example = "roost domain set example.com --add-admin boss@example.com",
	.options = OPTIONS(DOMAIN_SETTINGS,
		{ .name = "--add-admin", .value = "USER", .flags = OPTION_REPEATS | OPTION_NOT_EMPTY,
		  .help = "Make this user of the domain one of its administrators." },
		{ .name = "--remove-admin", .value = "USER", .flags = OPTION_REPEATS | OPTION_NOT_EMPTY,
		  .help = "Make this administrator an ordinary user again." },
		OPTION_JSON, OPTION_CLUSTER),
	.config = INSTALLED_ADMIN,
	.effect = COMMAND_CHANGES,
	.check = check_domain_set,
	.run = run_domain_set,
};

const struct cli_command roost_domain_suspend = {
	.name = "domain suspend",
	.summary = "Lock out all users of a domain",
	.operands = "DOMAIN",
	.description = "Treats the users and administrators of DOMAIN as disabled: their sessions end, and their logins, "
	               "tokens, feeds, sending and forwarding stop. Mail for them is still delivered.",
	.example = "roost domain suspend example.com",
	.options = OPTIONS(OPTION_JSON, OPTION_CLUSTER),
	.config = INSTALLED_ADMIN,
	.effect = COMMAND_REVOKES,
	.run = run_domain_suspend,
};

const struct cli_command roost_domain_resume = {
	.name = "domain resume",
	.summary = "End a domain's suspension",
	.operands = "DOMAIN",
	.description = "Lets the users of DOMAIN log in again, except for those who are disabled or locked individually.",
	.example = "roost domain resume example.com",
	.options = OPTIONS(OPTION_JSON, OPTION_CLUSTER),
	.config = INSTALLED_ADMIN,
	.effect = COMMAND_CHANGES,
	.run = run_domain_resume,
};
/* clang-format on */
