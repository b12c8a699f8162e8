/* cmd_setup.c - the commands of `roost setup`, and their options. */
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "command.h"
#include "installed.h"
#include "local_edits.h"
#include "settings_change.h"
#include "setup_apply.h"
#include "setup_backends.h"
#include "setup_logins.h"
#include "site_address.h"
#include "site_move.h"
#include "site_roles.h"
#include "site_setup.h"

#define SETUP_DAYS_MAX 3650
/* clang-format off */
#define OPTION_DRY_RUN \
	{ .name = "--dry-run", .help = "Only print how this host's files, Postfix's settings and the daemons would change." }
/* clang-format on */

/* The kind of plan entry that an option adds, or NULL. */
static const char *plan_kind(const struct given_option *g)
{
	const char *kind = g->option->name + strlen("--");

	return setup_plan_takes(kind) ? kind : NULL;
}

/* Add the options --writers, or all others: a server must be known before its writers. */
static bool add_to_plan(struct setup *s, const struct args *a, bool are_writers, struct fault *why)
{
	for (size_t i = 0; i < a->given_count; i++) {
		const char *kind = plan_kind(&a->given[i]), *value = a->given[i].text;

		if (kind != NULL && (strcmp(kind, "writers") == 0) == are_writers &&
		    !setup_plan_add(s, kind, value, why))
			return fault_context(why, "--%s %.100s", kind, value);
	}
	return true;
}

static bool is_site_option(const char *name)
{
	static const char *const names[] = { "--add-host",        "--backups",     "--dry-run", "--smarthost",
		                             "--smarthost-login", "--spf-include", "--alerts",  "--alert-ping" };

	for (size_t i = 0; i < sizeof(names) / sizeof(names[0]); i++) {
		if (strcmp(name, names[i]) == 0)
			return true;
	}
	return false;
}

static bool add_one_of_three_hosts(struct setup *s, const char *host, struct fault *why)
{
	const size_t before = s->hosts.count;

	return site_add_host(s, host, why) &&
	       (s->hosts.count == before || s->hosts.count <= SETUP_ETCD_MEMBERS ||
	        fault_set(
			why, FAULT_CLIENT,
			"the site has three hosts; add further ones with `roost host add`, or with --server and --frontend"));
}

static bool add_site_options(struct setup *s, const struct args *a, struct fault *why)
{
	for (size_t i = 0; i < a->given_count; i++) {
		const char *name = a->given[i].option->name, *value = a->given[i].text;

		if (s->domain == NULL && is_site_option(name))
			return fault_set(why, FAULT_CLIENT, "%s is only for a site that was set up with --domain",
			                 name);
		if ((strcmp(name, "--add-host") == 0 && !add_one_of_three_hosts(s, value, why)) ||
		    (strcmp(name, "--backups") == 0 && !site_backups_choose(s, value, why)))
			return fault_context(why, "%s %.100s", name, value);
	}
	return true;
}

static bool gather_plan(struct setup *s, const struct args *a, struct fault *why)
{
	bool asks = !s->renews && isatty(STDIN_FILENO);

	for (size_t i = 0; i < a->given_count; i++)
		asks = asks && plan_kind(&a->given[i]) == NULL;
	if (!setup_plan_read(s, why) || !add_to_plan(s, a, false, why) ||
	    (args_has(a, "--webmail") && !setup_site_set_web(s, "webmail", why)) ||
	    (args_has(a, "--behind-proxy") && !setup_site_set_web(s, "proxy", why)) ||
	    !setup_site_complete(s, args_text(a, "--host"), !args_has(a, "--files-only"), why) ||
	    !add_site_options(s, a, why) || !add_to_plan(s, a, true, why) ||
	    (asks && s->domain == NULL && !setup_ask(s, why)))
		return false;
	setup_mupdates_choose(s);
	if (s->domain != NULL && s->old_hosts == 0 && !args_has(a, "--alerts"))
		s->alerts = "postmaster";
	if (s->domain != NULL && s->old_hosts == 0 && !args_has(a, "--privileged-networks"))
		setup_privileged_choose(s, !args_has(a, "--files-only"));
	return setup_plan_settle(s, why) &&
	       (!args_has(a, "--service-address") || args_has(a, "--files-only") ||
	        site_address_check_network(s, why)) &&
	       site_address_store_hook(s, args_text(a, "--service-address-hook"), why);
}

static bool write_setup(struct setup *s, bool is_files_only, struct fault *why)
{
	const struct setup_folder *folders;

	if (s->domain != NULL && !is_files_only)
		return site_apply(s, why);
	if ((folders = setup_write_folders(s, why)) == NULL)
		return false;
	setup_writers_print(s);
	setup_mupdates_print(s);
	setup_print_install_steps(s, folders);
	if (s->old_hosts == 0)
		setup_privileged_print(s);
	else if (s->hosts.count > s->old_hosts)
		edits_print_remaining(s, stdout);
	return true;
}

static bool check_can_start(struct setup *s, struct fault *why)
{
	struct fault reason;

	return setup_can_start(s, &reason) ||
	       fault_set(why, reason.kind, "%s, or add --files-only to write the files without starting anything",
	                 reason.what);
}

static bool set_up(const struct args *a, bool is_dry_run, struct fault *why)
{
	struct setup s = { .arena.is_secret = true,
		           .wait_s = args_number(a, "--wait", SETUP_WAIT_S),
		           .conflict = setup_chosen_conflict(a),
		           .days = args_number(a, "--days", SETUP_DAYS),
		           .renews = args_has(a, "--renew"),
		           .smarthost_login = args_text(a, "--smarthost-login"),
		           .is_dry_run = is_dry_run };
	const bool is_files_only = args_has(a, "--files-only"), starts_site = args_has(a, "--domain") && !is_files_only;
	bool is_new, ok;

	s.dir = setup_choose_dir(&s, a, starts_site);
	s.starts_hosts = !is_files_only && strcmp(s.dir, setup_site_dir(&s)) == 0;
	is_new = !setup_exists(s.dir);
	ok = (!args_has(a, "--domain") || setup_site_set_domain(&s, args_text(a, "--domain"), why) ||
	      fault_context(why, "--domain")) &&
	     (!(starts_site || is_dry_run) || check_can_start(&s, why)) && (!is_dry_run || site_copy_enter(&s, why));
	s.domain = NULL; /* it was only checked: the plan comes first */
	ok = ok && setup_open(&s, why) && gather_plan(&s, a, why) &&
	     (s.domain == NULL || is_files_only || check_can_start(&s, why)) &&
	     (!args_has(a, "--strict-logins") || setup_logins_advance(&s, why)) &&
	     (!args_has(a, "--restrict-backends") || setup_backends_restrict(&s, why)) &&
	     write_setup(&s, is_files_only, why);
	if (ok && !is_dry_run) {
		setup_logins_print_advice(&s);
		setup_backends_print_advice(&s);
	}
	(void)fflush(stdout);
	if (!ok && is_new)
		(void)rmdir(s.dir); /* if it is still empty */
	setup_close(&s);
	if (ok && s.starts_hosts && s.domain != NULL && !is_dry_run)
		settings_adopt_agreed_edits(&s);
	return ok;
}

static bool upgrades_site(const struct args *a)
{
	struct setup s = { 0 };
	const bool upgrades = !args_has(a, "--files-only") &&
	                      strcmp(setup_choose_dir(&s, a, false), setup_site_dir(&s)) == 0 && site_needs_upgrade(&s);

	arena_fini(&s.arena);
	return upgrades;
}

static bool run_setup(const struct args *a, struct fault *why)
{
	const bool is_dry_run = args_has(a, "--dry-run");

	if (!is_dry_run && upgrades_site(a) && !(set_up(a, true, why) && site_preview_confirm(why)))
		return false;
	return set_up(a, is_dry_run, why);
}

static bool check_can_separate(struct setup *s, struct fault *why)
{
	if (s->hosts.count == 0)
		return fault_set(why, FAULT_CLIENT, "%s has no plan; name the directory of `roost setup` with --dir",
		                 s->dir);
	if (s->domain == NULL)
		return !s->is_dry_run ||
		       fault_set(why, FAULT_CLIENT, "--dry-run is only for a site that was set up with --domain");
	return setup_can_start(s, why);
}

/* The upgrade changes Postfix, so it has a command and a confirmation of its own. */
static bool check_is_upgraded(struct setup *s, struct fault *why)
{
	return s->domain == NULL || !site_needs_upgrade(s) ||
	       fault_set(why, FAULT_CLIENT,
	                 "an earlier release has set up this site; run `roost setup` first (see upgrade.md)");
}

static bool run_setup_separate(const struct args *a, struct fault *why)
{
	struct setup s = { .arena.is_secret = true,
		           .conflict = setup_chosen_conflict(a),
		           .days = SETUP_DAYS,
		           .wait_s = args_number(a, "--wait", SETUP_WAIT_S),
		           .is_dry_run = args_has(a, "--dry-run") };
	bool ok;

	s.dir = setup_choose_dir(&s, a, false);
	s.starts_hosts = strcmp(s.dir, setup_site_dir(&s)) == 0;
	ok = (!setup_exists(s.dir) || (s.is_dry_run ? setup_lock_site(&s, s.wait_s, why) : setup_open(&s, why))) &&
	     setup_plan_read(&s, why) && check_can_separate(&s, why) && (!s.is_dry_run || site_copy_enter(&s, why)) &&
	     setup_plan_settle(&s, why) && roles_advance(&s, why) && check_is_upgraded(&s, why) &&
	     write_setup(&s, false, why);
	if (ok && s.roles == SETUP_ROLES_PREPARED)
		(void)printf(
			"\nThis is the first of two rounds. When all hosts have their files, run `roost setup separate` again.\n");
	(void)fflush(stdout);
	setup_close(&s);
	return ok;
}

static bool run_setup_move(const struct args *a, struct fault *why)
{
	const struct site_move_request request = { .domain = a->operands[0],
		                                   .public_name = args_text(a, "--public-name"),
		                                   .dropped_domain = args_text(a, "--drop"),
		                                   .is_forced = args_has(a, "--force") };
	struct setup options = { .arena.is_secret = true,
		                 .conflict = setup_chosen_conflict(a),
		                 .days = SETUP_DAYS,
		                 .wait_s = args_number(a, "--wait", SETUP_WAIT_S),
		                 .changes_hosts = true,
		                 .is_files_only = args_has(a, "--files-only") };
	struct setup probe = { 0 }; /* each step frees the arena of its copy of OPTIONS */
	bool ok = true;

	options.dir = setup_choose_dir(&probe, a, false);
	options.starts_hosts = !options.is_files_only && strcmp(options.dir, setup_site_dir(&probe)) == 0;
	if (!setup_exists(arena_printf(&probe.arena, "%s/plan", options.dir)))
		ok = site_check_exists(&options, why);
	else if (!options.is_files_only)
		ok = check_can_start(&probe, why);
	ok = ok && site_move(&options, &request, why);
	(void)fflush(stdout);
	arena_fini(&probe.arena);
	return ok;
}

static bool run_setup_install(const struct args *a, struct fault *why)
{
	struct setup s = { .arena.is_secret = true, .conflict = setup_chosen_conflict(a) };
	const bool ok = setup_install(&s, a->operands[0], why);

	arena_fini(&s.arena);
	return ok;
}

static bool run_setup_invite(const struct args *a, struct fault *why)
{
	struct setup s = { .arena.is_secret = true };
	bool ok;

	s.dir = setup_choose_dir(&s, a, false);
	s.starts_hosts = strcmp(s.dir, setup_site_dir(&s)) == 0;
	ok = (!setup_exists(s.dir) || !s.starts_hosts || setup_lock_site(&s, SETUP_WAIT_S, why)) &&
	     setup_plan_read(&s, why) && setup_invite(&s, a->operands[0], why);
	setup_close(&s);
	return ok;
}

static bool run_setup_join(const struct args *a, struct fault *why)
{
	struct setup s = { .arena.is_secret = true,
		           .conflict = setup_chosen_conflict(a),
		           .wait_s = args_number(a, "--wait", SETUP_WAIT_S),
		           .is_dry_run = args_has(a, "--dry-run") };
	const bool ok = setup_can_start(&s, why) && setup_join(&s, why);

	(void)fflush(stdout);
	setup_close(&s);
	return ok;
}

static bool run_setup_renew_due(const struct args *a, struct fault *why)
{
	struct setup s = { .arena.is_secret = true, .conflict = SETUP_KEEP, .days = SETUP_DAYS };
	bool ok;

	s.dir = setup_choose_dir(&s, a, false);
	ok = (!setup_exists(s.dir) || setup_lock_site(&s, SETUP_WAIT_S, why)) && setup_plan_read(&s, why) &&
	     setup_renew_due(&s, why);
	setup_close(&s);
	return ok;
}

/* clang-format off */
const struct cli_command roost_setup = {
	.name = "setup",
	.summary = "Set up a mail site, or write the files of a cluster",
	.description = "With `--domain`, sets up a complete site: it installs and starts the daemons of this host, "
	               "configures Postfix, creates the first user and schedules backups. Roles for which you name no "
	               "host run on this one. It prints a command for each further host, and is safe to repeat.\n\n"
	               "Without `--domain`, it only writes a folder for each host of a cluster, and prints the "
	               "commands to run next. If you name no hosts, it asks for them.\n\n"
	               "To change a site later, run it on any of its hosts with only the new options; the other hosts follow. "
	               "`roost host` adds, replaces and removes hosts.",
	.example = "roost setup --domain example.org --user fred\n"
	           "roost setup --webmail",
	.manual = "quickstart.md install.md reference/setup.md",
	.options = OPTIONS(
		{ .name = "--domain", .value = "DOMAIN", .flags = SETUP_VALUE | OPTION_ONCE,
		  .help = "Set up a site that receives and sends the mail of DOMAIN. It needs root, systemd and Postfix." },
		{ .name = "--user", .value = "NAME", .flags = SETUP_VALUE | OPTION_ONCE, .needs = "--domain",
		  .help = "The first user, who also receives the postmaster's mail. The default is `owner`." },
		{ .name = "--host", .value = "HOST", .flags = SETUP_VALUE | OPTION_ONCE, .needs = "--domain",
		  .help = "The name by which other hosts reach this one. The default is its fully qualified name." },
		{ .name = "--add-host", .value = "HOST", .flags = SETUP_VALUE | OPTION_REPEATS,
		  .help = "Add a second or third host to a site, with a frontend, Postfix and a copy of the mail. With three, "
		          "each also runs a mupdate server." },
		{ .name = "--privileged-networks", .value = "LIST", .flags = SETUP_VALUE | OPTION_ONCE,
		  .help = "Let administrators and daemons log in only from the cluster's hosts and these networks, addresses or "
		          "names, which commas separate. `hosts` adds none, and `any` ends the restriction. A new site begins "
		          "with the address of your SSH session." },
		{ .name = "--strict-logins",
		  .help = "Give a running site the logins of a new one: closed inner ports, an account for commands, and no SCRAM "
		          "at frontends. It takes two rounds." },
		{ .name = "--restrict-backends",
		  .help = "Keep passwords and second factors from the backends of a running site, as in a new one. It needs strict "
		          "logins, and restarts the daemons." },
		{ .name = "--backups", .value = "FILE", .flags = SETUP_VALUE | OPTION_ONCE,
		  .help = "Write a site's encrypted backups to the storage that FILE describes with `backup_url` and the "
		          "`s3_` keys. `local` is a directory on each of the first two hosts, which new sites begin with." },
		{ .name = "--alerts", .value = "ADDRESS", .flags = SETUP_VALUE | OPTION_ONCE,
		  .help = "Mail lasting problems to the postmaster and to this address at another provider. With `postmaster`, "
		          "the default of a new site, there is no second address. `none` turns alerts off." },
		{ .name = "--alert-ping", .value = "URL", .flags = SETUP_VALUE | OPTION_ONCE,
		  .help = "Request this URL of a monitoring service every minute while the site serves. `none` ends that." },
		{ .name = "--service-address", .value = "ADDRESS", .flags = SETUP_VALUE | OPTION_ONCE,
		  .help = "Let keepalived keep this address of the public name on a working host. Give an IPv4 address, an IPv6 "
		          "address, or both with a comma. `none` ends that." },
		{ .name = "--service-address-hook", .value = "FILE", .flags = SETUP_VALUE | OPTION_ONCE,
		  .help = "Run this shell script on the host that gets the service address, for a provider that moves addresses "
		          "by an API. `none` ends that." },
		{ .name = "--smarthost", .value = "HOST[:PORT]", .flags = SETUP_VALUE | OPTION_ONCE,
		  .help = "Send all outgoing mail through this server, with verified TLS. The default port is 587. `none` ends that." },
		{ .name = "--smarthost-login", .value = "FILE", .flags = SETUP_VALUE | OPTION_ONCE,
		  .help = "Log in at the smarthost with the line NAME:PASSWORD in FILE." },
		{ .name = "--spf-include", .value = "DOMAIN", .flags = SETUP_VALUE | OPTION_REPEATS,
		  .help = "Let the SPF record of `roost dns` include this one, such as that of the smarthost." },
		OPTION_DRY_RUN,
		{ .name = "--webmail",
		  .help = "Serve Roundcube at the public name, on each frontend's host. nginx gets ports 80 and 443." },
		{ .name = "--behind-proxy", .excludes = "--webmail",
		  .help = "Leave ports 80 and 443 to your own web server, which forwards to " SETUP_HTTP_BEHIND_PROXY "." },
		{ .name = "--files-only", .excludes = "--dry-run",
		  .help = "Only write the folders of a site with a domain. This needs neither root nor systemd." },
		OPTION_SETUP_DIR,
		{ .name = "--mupdate", .value = "HOST,HOST,HOST", .flags = SETUP_VALUE | OPTION_REPEATS,
		  .help = "Run a mupdate server and etcd on each of three hosts, or a single mupdate server on one. "
		          "By default, three hosts of a new cluster are chosen." },
		{ .name = "--server", .value = "NAME=HOST,HOST", .flags = SETUP_VALUE | OPTION_REPEATS,
		  .help = "Add a server with a member on each of these hosts." },
		{ .name = "--frontend", .value = "HOST", .flags = SETUP_VALUE | OPTION_REPEATS,
		  .help = "Add a frontend on this host." },
		{ .name = "--public-name", .value = "NAME", .flags = SETUP_VALUE | OPTION_REPEATS,
		  .help = "Add this name to the frontends' certificates. With `--domain`, clients use the first one, "
		          "and the default is `mail.DOMAIN`." },
		{ .name = "--writers", .value = "[SERVER=]N", .flags = SETUP_VALUE | OPTION_REPEATS,
		  .help = "The number of partitions on the disk of new servers, or of SERVER. The default is one "
		          "for every 4 cores of this machine, at most 16." },
		{ .name = "--renew", .help = "Issue all certificates again, with the same keys." },
		{ .name = "--days", .value = "N", .min = 1, .max = SETUP_DAYS_MAX, .flags = SETUP_VALUE,
		  .help = "The lifetime of new certificates. The default is 730 days." },
		OPTION_SETUP_WAIT,
		OPTION_CONFLICTS),
	.effect = COMMAND_LOCAL,
	.run = run_setup,
};

const struct cli_command roost_setup_install = {
	.name = "setup install",
	.summary = "Install one host's folder in /etc/roost",
	.operands = "FOLDER",
	.description = "Copies FOLDER, which `roost setup` has written, to `/etc/roost`. Run it as root on the host "
	               "that the folder is for.",
	.example = "roost setup install roost-setup/hosts/localhost",
	.options = OPTIONS(OPTION_CONFLICTS),
	.effect = COMMAND_LOCAL,
	.run = run_setup_install,
};

const struct cli_command roost_setup_invite = {
	.name = "setup invite",
	.summary = "Send a host its files",
	.operands = "HOST",
	.description = "Writes the folder of HOST to standard output, for `roost setup join`. It contains passwords "
	               "and keys, so send it only through a protected channel, such as ssh.",
	.example = "roost setup invite b.example.org | ssh root@b.example.org roost setup join",
	.options = OPTIONS(OPTION_SETUP_DIR),
	.effect = COMMAND_LOCAL,
	.run = run_setup_invite,
};

const struct cli_command roost_setup_join = {
	.name = "setup join",
	.summary = "Install this host's files, and start its daemons",
	.description = "Reads the output of `roost setup invite` from standard input. It installs the files, starts, "
	               "restarts or reloads the daemons, and waits until they serve. If they need a host that does not "
	               "run yet, it names that host instead. Repeat it whenever `roost setup` lists this host.",
	.example = "roost setup invite b.example.org | ssh root@b.example.org roost setup join\n"
	           "roost setup join --wait 3600 < invitation",
	.options = OPTIONS(OPTION_SETUP_WAIT, OPTION_DRY_RUN, OPTION_CONFLICTS),
	.effect = COMMAND_LOCAL,
	.run = run_setup_join,
};

const struct cli_command roost_setup_move = {
	.name = "setup move",
	.summary = "Move the site's names and its own mail to another domain",
	.operands = "DOMAIN",
	.description = "Moves the public name, the MX names, the postmaster, and the senders of forwarded mail, alerts and "
	               "bounces to DOMAIN, so that the earlier domain can expire. No account changes its name, and the "
	               "earlier names keep working until you drop them.\n\n"
	               "It changes nothing until DOMAIN belongs to the site, has a postmaster, and has its MX, SPF and DKIM "
	               "records in DNS. It ends with the tasks that are left for you, and is safe to repeat.",
	.example = "roost setup move example.com\n"
	           "roost setup move example.com --drop example.org",
	.manual = "domains.md reference/setup.md",
	.options = OPTIONS(
		{ .name = "--public-name", .value = "NAME", .flags = SETUP_VALUE | OPTION_ONCE,
		  .help = "The new name for clients. By default, `mail.example.org` becomes `mail.DOMAIN`." },
		{ .name = "--drop", .value = "OLD-DOMAIN", .flags = SETUP_VALUE | OPTION_ONCE,
		  .help = "After the move, remove the earlier names in this domain from the cluster's certificates and from "
		          "the MTA-STS policy." },
		{ .name = "--force",
		  .help = "Check neither DNS nor the public certificates. With `--files-only`, do not ask the cluster either." },
		{ .name = "--files-only", .help = "Only write the hosts' folders." },
		OPTION_SETUP_DIR, OPTION_SETUP_WAIT, OPTION_CONFLICTS),
	.effect = COMMAND_LOCAL,
	.run = run_setup_move,
};

const struct cli_command roost_setup_separate = {
	.name = "setup separate",
	.summary = "Give each role of a running site its own account",
	.description = "Gives each frontend a login process, and moves frontends and mupdate servers to accounts of their "
	               "own, while the site serves. All daemons must run this release. With several hosts it takes two "
	               "rounds, and prints the commands for the other hosts. It is safe to repeat.",
	.example = "roost setup separate",
	.manual = "reference/isolation.md",
	.options = OPTIONS(OPTION_SETUP_DIR, OPTION_SETUP_WAIT, OPTION_DRY_RUN, OPTION_CONFLICTS),
	.effect = COMMAND_LOCAL,
	.run = run_setup_separate,
};

const struct cli_command roost_setup_renew_due = {
	.name = "setup renew-due",
	.summary = "Renew the certificates that expire within 30 days",
	.description = "Renews these certificates in the hosts' folders, and installs that of this host. It changes no "
	               "other file, and does not reload the daemons. The unit `roost-renew` runs it daily, and then "
	               "reloads them.",
	.example = "roost setup renew-due",
	.options = OPTIONS(OPTION_SETUP_DIR),
	.effect = COMMAND_LOCAL,
	.run = run_setup_renew_due,
};
/* clang-format on */
