/* cmd_domain_show.c - `roost domain list` and `show`. */
#include "colleagues.h"
#include "command.h"
#include "domain_edit.h"
#include "domain_expiry.h"
#include "domain_limits.h"
#include "quota_size.h"
#include "registry_remote.h"

static_assert(DOMAIN_NO_LIMIT == QUOTA_NONE, "limits are printed like quotas");

static const struct {
	const char *count_key, *max_key;
} domain_limit_keys[DOMAIN_ITEMS] = {
	[DOMAIN_USERS] = { "users", "max_users" },
	[DOMAIN_ALIASES] = { "aliases", "max_aliases" },
};

static const struct {
	const char *member, *folder;
} domain_expiry_names[] = {
	{ DOMAIN_TRASH_EXPIRY, "Trash" },
	{ DOMAIN_JUNK_EXPIRY, "Junk" },
};

struct domain_report {
	const struct args *args;
	struct bytes domain; /* empty in a list */
	struct registry_txn *txn;
};

static const struct table_column domain_columns[] = {
	{ "domain", "DOMAIN", -30, false },
	{ NULL, "USED", 8, false },
	{ NULL, "QUOTA", 8, false },
	{ NULL, "USER-QUOTA", 10, false },
	{ "used_kb", NULL, 0, false },
	{ "quota_kb", NULL, 0, false },
	{ "user_quota_kb", NULL, 0, false },
	{ "server", NULL, 0, false },
	{ NULL, "SERVER", 0, true },
	{ "state", NULL, 0, false },
	{ 0 },
};

struct domain_facts {
	uint64_t used_kb, quota_kb, user_quota_kb;
	const char *server; /* NULL: any */
};

static struct domain_facts read_facts(struct registry_txn *t, struct bytes domain, const json_t *record)
{
	struct domain_facts f = { QUOTA_NONE, QUOTA_NONE, QUOTA_NONE, NULL };

	if (json_object_get(record, "quota_kb") != NULL)
		domain_quota_figures(t, domain, &f.used_kb, &f.quota_kb);
	if (json_get_number(record, "user_quota_kb") > 0)
		f.user_quota_kb = json_get_number(record, "user_quota_kb");
	if (json_get_text(record, "server")[0] != '\0')
		f.server = json_get_text(record, "server");
	return f;
}

/* The row of a domain that is not active ends with its state. */
static struct cell last_domain_cell(struct arena *a, const char *server, enum domain_state state)
{
	if (state == DOMAIN_ACTIVE)
		return cell_str(server);
	return cell_str(arena_printf(a, "%s  (%s)", server != NULL ? server : "-", domain_state_name(state)));
}

static bool print_domain_row(void *arg, struct bytes domain, const json_t *record)
{
	struct domain_report *c = arg;
	const struct domain_facts f = read_facts(c->txn, domain, record);

	PRINTER_ROW(c->args->out, cell_text(domain), quota_size_cell(c->args->arena, f.used_kb),
	            quota_size_cell(c->args->arena, f.quota_kb), quota_size_cell(c->args->arena, f.user_quota_kb),
	            quota_number_cell(f.used_kb), quota_number_cell(f.quota_kb), quota_number_cell(f.user_quota_kb),
	            cell_str(f.server), last_domain_cell(c->args->arena, f.server, domain_state_of(record)),
	            cell_str(domain_state_name(domain_state_of(record))));
	return true;
}

static bool list_domains(void *arg, struct registry_txn *t, struct fault *why)
{
	struct domain_report *c = arg;

	c->txn = t;
	printer_list(c->args->out, "domains", domain_columns);
	registry_list(t, DOMAIN_RECORDS, BYTES_NONE, BYTES_NONE, print_domain_row, c);
	return true;
}

static void print_size(struct domain_report *c, const char *key, const char *label, uint64_t kb)
{
	printer_field(c->args->out, key, quota_number_cell(kb));
	if (kb != QUOTA_NONE)
		printer_text(c->args->out, "%s: %.*s\n", label, BYTES_FMT(quota_size_cell(c->args->arena, kb).text));
}

static void print_domain_restrictions(struct domain_report *c, struct registry_txn *t, enum domain_state state)
{
	struct printer *out = c->args->out;

	printer_field(out, "state", cell_str(domain_state_name(state)));
	if (state != DOMAIN_ACTIVE)
		printer_text(out, "state: %s\n", domain_state_name(state));
	for (enum domain_item item = 0; item < DOMAIN_ITEMS; item++) {
		const struct domain_limit limit = domain_limit_read(t, c->domain, item);

		printer_field(out, domain_limit_keys[item].count_key, quota_number_cell(limit.count));
		printer_field(out, domain_limit_keys[item].max_key, quota_number_cell(limit.max));
		if (limit.max != DOMAIN_NO_LIMIT)
			printer_text(out, "%s: %llu of %llu\n", domain_limit_keys[item].count_key,
			             (unsigned long long)limit.count, (unsigned long long)limit.max);
	}
}

static void print_domain_expiry(struct printer *out, const json_t *record)
{
	for (size_t i = 0; i < sizeof(domain_expiry_names) / sizeof(domain_expiry_names[0]); i++) {
		const char *member = domain_expiry_names[i].member, *folder = domain_expiry_names[i].folder;
		const uint64_t days = domain_expiry_days(record, member);

		if (days == DOMAIN_EXPIRY_DEFAULT) {
			printer_field(out, member, cell_str(NULL));
			printer_text(out, "mail in %s expires: by the site's default\n", folder);
		} else if (days == DOMAIN_EXPIRY_NEVER) {
			printer_field(out, member, cell_str("never"));
			printer_text(out, "mail in %s expires: never\n", folder);
		} else {
			printer_field(out, member, quota_number_cell(days));
			printer_text(out, "mail in %s expires: after %llu day%s\n", folder, (unsigned long long)days,
			             days == 1 ? "" : "s");
		}
	}
}

static void print_admins(struct domain_report *c, struct registry_txn *t, const json_t *admins)
{
	static const struct table_column columns[] = { { "name", NULL, 0, false },
		                                       { "account", NULL, 0, false },
		                                       { 0 } };

	printer_list(c->args->out, "admins", columns);
	for (size_t i = 0; i < json_array_size(admins); i++) {
		const char *id = json_string_value(json_array_get(admins, i));
		struct account account;

		if (!domain_listed_admin(t, c->args->config, c->domain, id, &account))
			continue;
		PRINTER_ROW(c->args->out, cell_str(account.name), cell_str(id));
		printer_text(c->args->out, "administrator: %s\n", account.name);
	}
}

static bool show_domain(void *arg, struct registry_txn *t, struct fault *why)
{
	struct domain_report *c = arg;
	const json_t *record = domain_find(t, c->domain);
	const struct domain_facts f = read_facts(t, c->domain, record);

	if (record == NULL)
		return fault_set(why, FAULT_CLIENT, "there is no domain %.*s", BYTES_FMT(c->domain));
	printer_field(c->args->out, "domain", cell_text(c->domain));
	printer_text(c->args->out, "domain: %.*s\n", BYTES_FMT(c->domain));
	print_size(c, "quota_kb", "quota", f.quota_kb);
	print_size(c, "used_kb", "used", f.used_kb);
	print_size(c, "user_quota_kb", "quota of new users", f.user_quota_kb);
	printer_field(c->args->out, "server", cell_str(f.server));
	if (f.server != NULL)
		printer_text(c->args->out, "server of new users: %s\n", f.server);
	printer_field(c->args->out, "address_book", cell_bool(json_get_flag(record, COLLEAGUES_ENABLED)));
	if (json_get_flag(record, COLLEAGUES_ENABLED))
		printer_text(c->args->out, "address book: its users see each other\n");
	print_domain_expiry(c->args->out, record);
	print_domain_restrictions(c, t, domain_state_of(record));
	print_admins(c, t, json_object_get(record, "admins"));
	return true;
}

static bool run_domain_list(const struct args *a, struct fault *why)
{
	return registry_remote_once(a->config, list_domains, &(struct domain_report){ .args = a }, why);
}

static bool run_domain_show(const struct args *a, struct fault *why)
{
	struct domain_report report = { .args = a };

	if (!domain_operand(a->operands[0], a->arena, &report.domain, why))
		return false;
	if (!registry_remote_once(a->config, show_domain, &report, why))
		return false;
	domain_warn_without_postmaster(a, report.domain);
	return true;
}

/* clang-format off */
const struct cli_command roost_domain_list = {
	.name = "domain list",
	.summary = "List the domains",
	.description = "Lists all domains with their quotas and defaults. Usage is known for domains that have a quota.",
	.example = "roost domain list",
	.options = OPTIONS(OPTION_JSON, OPTION_CLUSTER),
	.config = INSTALLED_ADMIN,
	.effect = COMMAND_SHOWS,
	.run = run_domain_list,
};

const struct cli_command roost_domain_show = {
	.name = "domain show",
	.summary = "Show a domain's settings",
	.operands = "DOMAIN",
	.description = "Shows the state, limits, defaults and administrators of DOMAIN.",
	.example = "roost domain show example.com",
	.options = OPTIONS(OPTION_JSON, OPTION_CLUSTER),
	.config = INSTALLED_ADMIN,
	.effect = COMMAND_SHOWS,
	.run = run_domain_show,
};
/* clang-format on */
