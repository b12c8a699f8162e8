/* cmd_host.c - the commands of `roost host`, and its list. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "clock.h"
#include "command.h"
#include "health_hosts.h"
#include "host_reboot.h"
#include "settings_change.h"
#include "setup_apply.h"
#include "site_hosts.h"

struct setup host_command_options(const struct args *a)
{
	return (struct setup){ .arena.is_secret = true,
		               .dir = SETUP_SITE_DIR,
		               .days = SETUP_DAYS,
		               .wait_s = args_number(a, "--wait", SETUP_WAIT_S),
		               .starts_hosts = true,
		               .changes_hosts = true };
}

bool host_check_is_on_site(struct fault *why)
{
	struct setup s = { .dir = SETUP_SITE_DIR };
	const bool ok = setup_can_start(&s, why) &&
	                (setup_exists(SETUP_SITE_DIR "/plan") || site_check_exists(&s, why));

	setup_close(&s);
	return ok;
}

enum host_action { HOST_ADD, HOST_REPLACE, HOST_RENAME, HOST_REMOVE, HOST_MAINTAIN, HOST_ALONE };

/* The new host's invitation then has them. */
static bool adopt_edits_if(bool has_new_host, const struct setup *options)
{
	if (has_new_host)
		settings_adopt_agreed_edits(options);
	return has_new_host;
}

static bool run_host_change(const struct args *a, struct fault *why)
{
	struct setup options = host_command_options(a);

	options.conflict = setup_chosen_conflict(a);
	if (!host_check_is_on_site(why))
		return false;
	switch ((enum host_action)a->command->action) {
	case HOST_ADD:
		return adopt_edits_if(hosts_add(&options, a->operands, args_has(a, "--arbiter"), why), &options);
	case HOST_REPLACE:
		return adopt_edits_if(hosts_replace(&options, a->operands[0], a->operands[1], why), &options);
	case HOST_RENAME:
		return hosts_rename(&options, a->operands[0], why);
	case HOST_REMOVE:
		return hosts_remove(&options, a->operands[0], why);
	case HOST_MAINTAIN:
		return hosts_set_maintenance(&options, a->operands[0], !args_has(a, "--end"), why);
	case HOST_ALONE:
		break;
	}
	return hosts_continue_alone(&options, why);
}

static const char *listed_roles(struct setup *s, const json_t *host)
{
	const char *roles = json_get_text(host, "frontend");
	const json_t *member;
	size_t i;

	json_array_foreach (json_object_get(host, "members"), i, member)
		roles = arena_printf(&s->arena, "%s %s", roles, json_get_text(member, "name"));
	roles = arena_printf(&s->arena, "%s%s%s", roles, json_get_flag(host, "mupdate") ? " mupdate" : "",
	                     json_get_flag(host, "backups") ? " backups" : "");
	return roles + (roles[0] == ' ');
}

/* RECORDS is NULL if the plan is not shared, or without a directory. */
static const char *listed_state(struct setup *s, const json_t *records, const json_t *host)
{
	const json_t *record = host_record_of(records, host);
	const int64_t since_reboot_s = clock_wall_s() - (int64_t)json_get_number(record, "reboot");

	if (json_get_flag(host, "maintenance") || llabs(since_reboot_s) < HEALTH_MAX_REBOOT_S)
		return "maintenance";
	if (records != NULL && record == NULL)
		return "invited";
	if (!host_answers(s, json_get_text(host, "name")))
		return "down";
	return records != NULL && json_get_number(record, "serial") < plan_serial(s) ? "behind" : "up";
}

static void print_site_hosts(const struct args *a, struct setup *s)
{
	static const struct table_column columns[] = {
		{ "id", "ID", 2, false },      { "name", "HOST", -24, true }, { "state", "STATE", -11, true },
		{ "roles", "ROLES", 0, true }, { "error", NULL, 0, false },   { 0 },
	};
	const json_t *summary = s->revision != NULL ? plan_summary(s) : host_summary(s), *host;
	const json_t *records = s->revision != NULL ? host_records_read(s) : NULL;
	size_t i;

	printer_list(a->out, "hosts", columns);
	json_array_foreach (json_object_get(summary, "hosts"), i, host)
		PRINTER_ROW(a->out, cell_number(json_get_number(host, "id")), cell_str(json_get_text(host, "name")),
		            cell_str(listed_state(s, records, host)), cell_str(listed_roles(s, host)),
		            cell_optional(json_get_bytes(host_record_of(records, host), "error")));
	printer_field(a->out, "revision", cell_number(plan_serial(s)));
	json_array_foreach (json_object_get(summary, "hosts"), i, host) {
		const char *error = json_get_text(host_record_of(records, host), "error");

		if (error[0] != '\0')
			printer_text(a->out, "\n%s: %s\n", json_get_text(host, "name"), error);
	}
	if (s->lacks_directory)
		(void)fprintf(stderr, "warning: the directory cannot be reached, so this is only this host's view\n");
}

static bool run_host_list(const struct args *a, struct fault *why)
{
	struct setup s = { .arena.is_secret = true, .dir = SETUP_SITE_DIR };
	const bool ok = setup_plan_read(&s, why) && site_check_exists(&s, why) && plan_revision_read(&s, why);

	if (ok)
		print_site_hosts(a, &s);
	setup_close(&s);
	return ok;
}

static bool run_host_serve(const struct args *a, struct fault *why)
{
	if (!host_check_is_on_site(why))
		return false;
	if (args_has(a, "--before-start"))
		host_service_check();
	else if (args_has(a, "--before-shutdown"))
		host_reboot_begin();
	else
		host_service_run();
	return true;
}

/* clang-format off */
const struct cli_command roost_host = {
	.name = "host",
	.summary = "List, add, replace and remove the hosts of a site",
	.description = "Works on a site that was set up with `roost setup --domain`. Run it as root on any of its hosts. The "
	               "other hosts apply each change automatically, one at a time, and the command waits for them. All "
	               "subcommands are safe to repeat, and continue after an interruption.",
	.example = "roost host list\nroost host replace second.example.org",
	.manual = "lost-host.md reference/setup.md",
};

const struct cli_command roost_host_list = {
	.name = "host list",
	.summary = "List the hosts, with their states and roles",
	.description = "A host is `up`, `down`, in `maintenance`, which includes a reboot, `invited` until it has joined, or `behind` until it has "
	               "applied the latest plan.",
	.example = "roost host list",
	.options = OPTIONS(OPTION_JSON),
	.effect = COMMAND_SHOWS,
	.run = run_host_list,
};

const struct cli_command roost_host_add = {
	.name = "host add",
	.summary = "Add hosts to the site",
	.operands = "HOST...",
	.description = "Gives each HOST a frontend, Postfix and a copy of the first server's mail, and prints its "
	               "invitation. With the third host, each also gets a mupdate server.",
	.example = "roost host add second.example.org third.example.org",
	.options = OPTIONS(
		{ .name = "--arbiter",
		  .help = "Make the third host a small one without mail or clients, which only lets the other two fail over." },
		OPTION_SETUP_WAIT, OPTION_CONFLICTS),
	.effect = COMMAND_LOCAL,
	.run = run_host_change,
	.action = HOST_ADD,
};

const struct cli_command roost_host_replace = {
	.name = "host replace",
	.summary = "Let a new machine take the place of a host",
	.operands = "HOST [NEW-NAME]",
	.description = "Gives the id and the roles of HOST to a newly installed machine, and prints its invitation. If HOST "
	               "still runs, it first passes on its clients, its queue and its backups. If it was lost and starts "
	               "again, it stops serving.",
	.example = "roost host replace second.example.org\nroost host replace second.example.org fourth.example.org",
	.options = OPTIONS(OPTION_SETUP_WAIT, OPTION_CONFLICTS),
	.effect = COMMAND_LOCAL,
	.run = run_host_change,
	.action = HOST_REPLACE,
};

const struct cli_command roost_host_remove = {
	.name = "host remove",
	.summary = "Remove a host from the site",
	.operands = "HOST",
	.description = "Run it on another host. If HOST still runs, it first passes on its clients, its queue and its "
	               "backups. The command refuses a host that has the only current copy of some mail, or the only "
	               "frontend. If two hosts remain, this one gets the only mupdate server.",
	.example = "roost host remove first.example.org",
	.options = OPTIONS(OPTION_SETUP_WAIT, OPTION_CONFLICTS),
	.effect = COMMAND_LOCAL,
	.run = run_host_change,
	.action = HOST_REMOVE,
};

const struct cli_command roost_host_maintenance = {
	.name = "host maintenance",
	.summary = "Take a host out of service, or put it back",
	.operands = "HOST",
	.description = "HOST passes on the service address, its queue and the master role. Its Postfix, frontend and members "
	               "then stay stopped, also after a reboot, and raise no alert for four hours. Only one host can be in "
	               "maintenance, and only while the others can serve all mail.",
	.example = "roost host maintenance second.example.org\nroost host maintenance second.example.org --end",
	.options = OPTIONS(
		{ .name = "--end", .help = "Start everything on HOST again, and wait until its members are in sync." },
		OPTION_SETUP_WAIT, OPTION_CONFLICTS),
	.effect = COMMAND_LOCAL,
	.run = run_host_change,
	.action = HOST_MAINTAIN,
};

const struct cli_command roost_host_alone = {
	.name = "host alone",
	.summary = "Let the survivor of two hosts serve without the other",
	.description = "Gives this host the mupdate server, and makes its members the masters. Make sure that the other host "
	               "is off, and not only cut off. Mail that only that host has is unavailable until it returns. It then "
	               "yields, and that mail is salvaged.",
	.example = "roost host alone",
	.options = OPTIONS(OPTION_SETUP_WAIT, OPTION_CONFLICTS),
	.effect = COMMAND_LOCAL,
	.run = run_host_change,
	.action = HOST_ALONE,
};

const struct cli_command roost_host_rename = {
	.name = "host rename",
	.summary = "Change the name by which the cluster knows this host",
	.operands = "NEW-NAME",
	.description = "NEW-NAME must resolve to this machine. A first host that has the site's public name needs this before "
	               "the site can grow. The host's daemons restart. A host with etcd cannot be renamed.",
	.example = "roost host rename first.example.org",
	.options = OPTIONS(OPTION_SETUP_WAIT, OPTION_CONFLICTS),
	.effect = COMMAND_LOCAL,
	.run = run_host_change,
	.action = HOST_RENAME,
};

const struct cli_command roost_host_serve = {
	.name = "host serve",
	.summary = "Run the service that applies the site's plan on this host",
	.description = "The unit `roost-host` runs this as root on each host of a site that has several.",
	.example = "roost host serve",
	.options = OPTIONS(
		{ .name = "--before-start",
		  .help = "Only check once whether this host was removed or must yield, and keep its units stopped if so." },
		{ .name = "--before-shutdown",
		  .help = "If the system is shutting down, notify the other hosts and pass on this one's work. The unit "
		          "`roost-shutdown` runs this." }),
	.effect = COMMAND_LOCAL,
	.run = run_host_serve,
};
/* clang-format on */
