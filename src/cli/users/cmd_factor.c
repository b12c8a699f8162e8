/* cmd_factor.c - `roost factor list|remove|require`. Users add their factors themselves, in a browser. */
#include <string.h>

#include "command.h"
#include "confirmation.h"
#include "daemon_features.h"
#include "domain.h"
#include "factors.h"
#include "user_logins.h"

struct factor_command {
	const struct args *args;
	size_t removed; /* results */
	bool must_enrol;
	const char *rule;
};

/* An administrator's configuration usually has no `admins`, so the registry shows who is one of them. */
static bool find_factor_owner(struct registry_txn *t, const struct args *a, struct factor_owner *o_r, struct fault *why)
{
	const struct bytes name = bytes_of(a->operands[0]);
	const struct factor_owner admin = factor_owner_admin(t, a->config, name);
	struct account account;

	*o_r = factor_owner_of(t, a->config, name);
	if ((factors_of(&admin) != NULL && !config_is_set(a->config, "admins")) ||
	    (o_r->key.n == 0 &&
	     (registry_get(t, admin.records, admin.key) != NULL || login_name_is_special(a->config, name))))
		*o_r = admin;
	return o_r->key.n > 0 || registry_remote_account(t, a->config, a->operands[0], &account, why);
}

/* It changes nothing, so it is not repeated. */
static bool print_factors(void *arg, struct registry_txn *t, struct fault *why)
{
	static const struct table_column columns[] = {
		{ .key = "id", .heading = "ID", .width = -ACCOUNT_ID_LENGTH },
		{ .key = "kind", .heading = "KIND", .width = -8 },
		{ .key = "created", .heading = "CREATED", .width = -20 },
		{ .key = "name", .heading = "NAME" },
		{ .key = "host" },
		{ .key = "codes_left" },
		{ 0 },
	};
	const struct args *a = ((struct factor_command *)arg)->args;
	struct factor_owner o;

	if (!find_factor_owner(t, a, &o, why))
		return false;
	printer_list(a->out, "factors", columns);
	for (size_t i = 0; i < json_array_size(factors_of(&o)); i++) {
		const json_t *f = json_array_get(factors_of(&o), i), *hashes = json_object_get(f, "hashes");

		PRINTER_ROW(a->out, cell_str(json_get_text(f, "id")), cell_str(json_get_text(f, "kind")),
		            cell_time((int64_t)json_get_number(f, "created")), cell_str(json_get_text(f, "name")),
		            cell_optional(json_get_bytes(f, "host")),
		            hashes != NULL ? cell_number(json_array_size(hashes)) : cell_str(NULL));
	}
	if (factors_of(&o) == NULL)
		printer_text(a->out, "%s has no second factor.\n", a->operands[0]);
	return true;
}

static bool run_factor_list(const struct args *a, struct fault *why)
{
	return registry_remote_once(a->config, print_factors, &(struct factor_command){ .args = a }, why);
}

static bool remove_named_factors(void *arg, struct registry_txn *t, struct fault *why)
{
	struct factor_command *c = arg;
	const char *id = c->args->count > 1 ? c->args->operands[1] : NULL;
	struct factor_owner o;

	if (!find_factor_owner(t, c->args, &o, why))
		return false;
	c->removed = factors_remove(&o, id);
	c->must_enrol = factors_of(&o) == NULL && factors_are_required(&o);
	return id == NULL || c->removed > 0 ||
	       fault_set(why, FAULT_CLIENT, "there is no such factor; `roost factor list` shows the ids");
}

static bool check_factor_remove(const struct args *a, struct fault *why)
{
	return args_has(a, "--all") != (a->count > 1) || fault_set(why, FAULT_CLIENT, "give either ID or --all");
}

static bool run_factor_remove(const struct args *a, struct fault *why)
{
	struct factor_command c = { .args = a };

	if (!registry_remote_once(a->config, remove_named_factors, &c, why))
		return false;
	printer_field(a->out, "removed", cell_number(c.removed));
	if (!confirmation_has_failed())
		printer_text(a->out, "%zu %s removed.%s\n", c.removed, c.removed == 1 ? "factor was" : "factors were",
		             c.must_enrol ? " The next login asks for a new one." : "");
	return true;
}

static bool update_factor_rule(void *arg, struct registry_txn *t, struct fault *why)
{
	struct factor_command *c = arg;
	struct bytes domain = BYTES_NONE;

	if (args_has(c->args, "--domain")) {
		const char *given = args_text(c->args, "--domain");
		struct buffer normalized = { 0 };
		const bool is_valid = domain_normalize(bytes_of(given), &normalized, NULL);

		domain = bytes_of(registry_adopt(t, &normalized));
		if (!is_valid || registry_get(t, DOMAIN_RECORDS, domain) == NULL)
			return fault_set(why, FAULT_CLIENT, "there is no domain %s", given);
	}
	if (c->args->count > 0)
		factor_set_rule(t, domain, c->args->operands[0]);
	c->rule = arena_str(c->args->arena, bytes_of(factor_rule(t, domain)));
	return true;
}

static bool check_factor_require(const struct args *a, struct fault *why)
{
	return a->count == 0 || strcmp(a->operands[0], "nobody") == 0 || strcmp(a->operands[0], "admins") == 0 ||
	       strcmp(a->operands[0], "everybody") == 0 ||
	       fault_set(why, FAULT_CLIENT, "WHOM must be one of: " FACTOR_RULES);
}

static bool run_factor_require(const struct args *a, struct fault *why)
{
	struct factor_command c = { .args = a };

	if (a->count > 0 && strcmp(a->operands[0], "nobody") != 0 &&
	    !daemon_features_check(a->config, NAMING_KNOWS_ACCESS_RULES, "a second factor can be required", why))
		return false;
	if (!registry_remote_once(a->config, update_factor_rule, &c, why))
		return false;
	printer_field(a->out, "required_of", cell_str(c.rule));
	if (!confirmation_has_failed())
		printer_text(a->out, "The %s requires a second factor of %s.\n",
		             args_has(a, "--domain") ? "domain" : "site", c.rule);
	return true;
}

static enum cli_effect effect_of_factor_require(const struct args *a)
{
	return a->count > 0 ? COMMAND_REVOKES : COMMAND_SHOWS;
}

/* clang-format off */
const struct cli_command roost_factor = {
	.name = "factor",
	.summary = "Manage second factors",
	.description = "Users and administrators add passkeys and authenticator apps on the account page or in the "
	               "console. Their mail clients then need application passwords or OAuth.",
	.example = "roost factor list fred",
	.manual = "authentication.md",
};

const struct cli_command roost_factor_list = {
	.name = "factor list",
	.summary = "List a user's or an administrator's second factors",
	.operands = "USER",
	.description = "Lists the passkeys, the authenticator apps and the set of recovery codes, without their secrets.",
	.example = "roost factor list fred",
	.options = OPTIONS(OPTION_JSON, OPTION_CLUSTER),
	.config = INSTALLED_ADMIN,
	.effect = COMMAND_SHOWS,
	.run = run_factor_list,
};

const struct cli_command roost_factor_remove = {
	.name = "factor remove",
	.summary = "Remove a lost second factor",
	.operands = "USER [ID]",
	.description = "Removes the factor, and ends the sessions that it has opened. The recovery codes are removed with "
	               "the last other factor. The password then works alone, or only for adding a factor if one is "
	               "required.",
	.example = "roost factor remove admin --all",
	.options = OPTIONS({ .name = "--all", .help = "Remove all factors of the user." }, OPTION_JSON, OPTION_CLUSTER),
	.config = INSTALLED_ADMIN,
	.effect = COMMAND_REVOKES,
	.check = check_factor_remove,
	.run = run_factor_remove,
};

const struct cli_command roost_factor_require = {
	.name = "factor require",
	.summary = "Show or set who must have a second factor",
	.operands = "[WHOM]",
	.description = "WHOM is `nobody`, `admins` or `everybody`. The rules of the site and of a user's domain both "
	               "apply, but only the site's covers the cluster's accounts in `admins`, such as `admin`.\n"
	               "\n"
	               "The passwords of the covered users immediately stop working in mail clients, and those who have "
	               "no factor can only add one.",
	.example = "roost factor require admins\n"
	           "roost factor require everybody --domain example.com",
	.options = OPTIONS(
		{ .name = "--domain", .value = "DOMAIN", .flags = OPTION_ONCE | OPTION_NOT_EMPTY,
		  .help = "Use the rule of this domain instead of the site's." },
		OPTION_JSON, OPTION_CLUSTER),
	.config = INSTALLED_ADMIN,
	.choose_effect = effect_of_factor_require,
	.check = check_factor_require,
	.run = run_factor_require,
};
/* clang-format on */
