/* cmd_import_site.c - `roost import-site`: copies the domains, aliases, forwarding, out-of-office replies and DKIM keys
 * of another site. It reads all sources before it changes anything. */
#include "command.h"
#include "postfix_settings.h"
#include "postfix_table.h"
#include "registry_remote.h"
#include "site_import.h"

static bool read_site_sources(struct site_import *run, struct fault *why)
{
	static const struct {
		const char *option;
		bool (*read)(struct site_import *run, const char *path, struct fault *why);
	} readers[] = {
		{ "--domains", site_read_domains }, { "--virtual", site_read_virtual }, { "--users", site_read_users },
		{ "--sql", site_read_sql },         { "--dkim", site_read_keys },
	};
	const char *path;

	for (size_t i = 0; i < sizeof(readers) / sizeof(readers[0]); i++) {
		for (size_t position = 0; (path = args_next(run->args, readers[i].option, &position)) != NULL;) {
			if (!readers[i].read(run, path, why))
				return fault_context(why, "nothing was changed");
		}
	}
	if (!postfix_settings_read(run, why))
		return fault_context(why, "nothing was changed");
	site_find_declarations(run);
	return true;
}

static bool import_site_items(struct site_import *run, struct fault *why)
{
	const struct postfix_table *table = postfix_table_new(run);

	if (!site_import_domains(run, why) || !site_import_keys(run, why))
		return false;
	if (!postfix_settings_look_up(run, why) || !site_import_addresses(run, why))
		return false;
	if (!site_import_replies(run, why))
		return false;
	postfix_settings_report(run);
	if (run->is_incomplete || run->sources.count == 0)
		return true;
	return site_prove_addresses(table, why);
}

static bool import_site(struct site_import *run, struct fault *why)
{
	if (!read_site_sources(run, why) || (run->registry = registry_remote_open(run->config, NULL, why)) == NULL)
		return false;
	site_report_begin(run);
	if (!import_site_items(run, why)) {
		site_report_failures(run);
		return fault_context(why, "the import has stopped, and can be repeated");
	}
	site_report_end(run);
	return true;
}

static int run_import_site(const struct args *a)
{
	struct arena arena = { .is_secret = true };
	struct site_import run = { .args = a,
		                   .config = a->config,
		                   .arena = &arena,
		                   .is_dry_run = args_has(a, "--dry-run"),
		                   .overwrites = args_has(a, "--overwrite"),
		                   .allows_removals = args_has(a, "--allow-removals") };
	struct fault why;
	int status;

	run.old_users = site_map_new(&run);
	run.new_domains = site_map_new(&run);
	run.addresses = site_map_new(&run);
	run.claimed = site_map_new(&run);
	run.rule_support = site_map_new(&run);
	run.planned = site_map_new(&run);
	run.forwarders = site_map_new(&run);
	run.site_domains = site_map_new(&run);
	status = import_site(&run, &why) ? run.counts[SITE_FAILED] > 0 : command_failed(&why);
	registry_remote_close(&run.registry);
	arena_fini(&arena);
	return status;
}

static bool check_import_site(const struct args *a, struct fault *why)
{
	return args_has(a, "--virtual") || args_has(a, "--domains") || args_has(a, "--sql") || args_has(a, "--dkim") ||
	       fault_set(why, FAULT_CLIENT, "give at least one of --virtual, --domains, --sql and --dkim");
}

static enum cli_effect effect_of_import_site(const struct args *a)
{
	return args_has(a, "--dry-run") ? COMMAND_SHOWS : COMMAND_CHANGES;
}

/* clang-format off */
#define QUERY_OPTION(option, text) \
	{ .name = (option), .value = "QUERY", .flags = OPTION_ONCE, .needs = "--sql", .help = (text) }

const struct cli_command roost_import_site = {
	.name = "import-site",
	.summary = "Copy domains, aliases, forwarding and DKIM keys",
	.description = "Create or import the users first, so that Roost knows their addresses. The entry for a user's "
	               "address becomes that user's forwarding, and every other one an alias.\n"
	               "\n"
	               "The command can be repeated. It follows the source, but keeps everything that was changed in "
	               "Roost, and the settings of users who are switched. If some items cannot be imported, they are "
	               "listed as FAILED, the others still are imported, and the exit status is 1.\n"
	               "\n"
	               "The report ends with the old addresses whose next message would end elsewhere than under "
	               "Postfix, also in a dry run. They are listed as DIFFERS, and do not change the exit status.\n"
	               "\n"
	               "The default queries fit PostfixAdmin. An empty QUERY is skipped.",
	.example = "roost import-site --virtual virtual --users passwd --postconf main.cf\n"
	           "roost import-site --dkim /etc/opendkim/keys\n"
	           "roost import-site --sql postfixadmin.conf",
	.manual = "reference/import.md",
	.options = OPTIONS(
		{ .name = "--virtual", .value = "FILE", .flags = OPTION_REPEATS | OPTION_NOT_EMPTY,
		  .help = "Read a table in the format of Postfix's virtual(5)." },
		{ .name = "--users", .value = "FILE", .flags = OPTION_REPEATS | OPTION_NOT_EMPTY,
		  .help = "Read the old site's users from a list, a passwd-file or a table of mailboxes." },
		{ .name = "--postconf", .value = "FILE", .flags = OPTION_ONCE | OPTION_NOT_EMPTY,
		  .help = "Read the old Postfix's settings from the output of `postconf`, or from its `main.cf`." },
		{ .name = "--local-domain", .value = "NAME", .flags = OPTION_REPEATS | OPTION_NOT_EMPTY,
		  .help = "A target in this domain is a user, as one at `localhost` is." },
		{ .name = "--domains", .value = "FILE", .flags = OPTION_REPEATS | OPTION_NOT_EMPTY,
		  .help = "Read a list of domains." },
		{ .name = "--dkim", .value = "DIR", .flags = OPTION_ONCE | OPTION_NOT_EMPTY,
		  .help = "Read the keys `DOMAIN/SELECTOR.private`, `DOMAIN.SELECTOR.key` and `DOMAIN.pem`." },
		{ .name = "--selector", .value = "NAME", .flags = OPTION_ONCE | OPTION_NOT_EMPTY, .needs = "--dkim",
		  .help = "Use this selector if a file's name has none, or if a domain has several keys." },
		{ .name = "--sql", .value = "FILE", .flags = OPTION_ONCE | OPTION_NOT_EMPTY,
		  .help = "Read the database that `account_source` and the `account_sql_` keys in FILE describe." },
		QUERY_OPTION("--domain-query", "It returns the domains."),
		QUERY_OPTION("--user-query", "It returns the addresses that have a mailbox."),
		QUERY_OPTION("--alias-query", "It returns addresses and their targets."),
		QUERY_OPTION("--vacation-query", "It returns the address, subject, text, start and end of each reply."),
		{ .name = "--overwrite", .help = "Also replace what was changed in Roost, except for switched users." },
		{ .name = "--allow-removals",
		  .help = "Follow a source that seems incomplete, because it has lost many entries or ends within a line." },
		{ .name = "--dry-run", .help = "Only report what would be done." },
		OPTION_JSON, OPTION_CLUSTER),
	.config = INSTALLED_ADMIN,
	.choose_effect = effect_of_import_site,
	.check = check_import_site,
	.run_with_status = run_import_site,
};
/* clang-format on */
