/* cmd_cyrus.c - `roost cyrus admit`: lets a Cyrus cluster use the site's directory, and the site serve its users.
 *
 * The mailbox list is stored before the settings. A site that has the settings therefore has the complete list, and a
 * repeated run never reads Cyrus's again, which is out of date by then. */
#include <signal.h>
#include <stdio.h>
#include <string.h>

#include "cyrus_admission.h"
#include "cluster.h"
#include "location.h"
#include "plan_steps.h"
#include "settings_change.h"
#include "settings_trial.h"
#include "setup_apply.h"
#include "site_setup.h"

#define SYSTEM_CA_FILE "/etc/ssl/certs/ca-certificates.crt"

struct setup cyrus_step_options(const struct args *a)
{
	struct setup options = host_command_options(a);

	options.changes_settings = true;
	options.daemons = a->daemons;
	options.conflict = args_has(a, "--keep") ? SETUP_KEEP : SETUP_REFUSE;
	return options;
}

void cyrus_add_change(struct arena *arena, struct site_setting **changes, const char *key, const char *value)
{
	struct site_setting *x = arena_zalloc(arena, sizeof(*x));

	x->key = arena_str(arena, bytes_of(key));
	x->value = value != NULL ? arena_str(arena, bytes_of(value)) : NULL;
	x->next = *changes;
	*changes = x;
}

bool cyrus_is_site_location(const struct setup *s, struct bytes location)
{
	for (size_t i = 0; i < s->servers.count; i++) {
		if (location_same_server(location_of(location).server, bytes_of(s->servers.at[i])))
			return true;
	}
	return false;
}

static bool provide_cyrus_password(struct setup *s, const char *name, struct fault *why)
{
	const char *password;

	if (setup_exists(arena_printf(&s->arena, "%s/%s", s->dir, name)))
		return true;
	password = setup_make_secret(s, name, why);
	if (password == NULL)
		return false;
	return site_copy_put(s, s->dir, name, bytes_of(arena_printf(&s->arena, "%s\n", password)), why);
}

static const char *choose_ca_file(const struct admission *a, struct setup *s)
{
	const char *path = args_text(a->args, "--ca-file");

	if (path == NULL)
		path = site_settings_value(s, "cyrus_ca_file");
	return path != NULL ? arena_str(a->arena, bytes_of(path)) : SYSTEM_CA_FILE;
}

static bool examine_cyrus(struct admission *a, struct setup *s, struct fault *why)
{
	const struct setup_list *known = site_cyrus_servers(s);

	if (!s->restricts_backends)
		return fault_set(why, FAULT_CLIENT,
		                 "the site needs restricted backends; run `roost setup --restrict-backends`");
	a->is_repeated = site_cyrus_account(s) != NULL;
	a->ca_file = choose_ca_file(a, s);
	if (!setup_read(s, a->ca_file, &(struct bytes){ 0 }, why) && args_has(a->args, "--ca-file"))
		return false;
	for (size_t i = 0; i < known->count; i++) {
		if (admission_add_server(a, bytes_of(known->at[i]), why) == NULL)
			return false;
	}
	if (!a->is_repeated && !admission_read_list(a, why))
		return false;
	if (a->server_count == 0)
		return fault_set(why, FAULT_CLIENT,
		                 "Cyrus's mupdate server has no mailboxes; name the backends with --backend");
	if (!admission_check(a, s, why))
		return false;
	admission_choose_settings(a, s);
	if (a->problems > 0)
		return fault_set(why, FAULT_CLIENT, "nothing was changed, because of %zu problem%s", a->problems,
		                 a->problems == 1 ? "" : "s");
	return true;
}

/* The checks of `roost config set` must pass before the list is stored. They change only this step's settings. */
static bool check_admission_settings(const struct admission *a, struct setup *s, struct fault *why)
{
	const struct settings_request request = { .changes = a->changes };

	if (!settings_request_put(s, &request, &(struct site_settings *){ NULL }, why))
		return false;
	return settings_check_hosts(s, why);
}

static enum step_result step_examine_cyrus(struct setup *s, const void *request, struct fault *why)
{
	struct admission *a = *(struct admission *const *)request;

	if (!site_settings_read(s, why) || !examine_cyrus(a, s, why) || !check_admission_settings(a, s, why))
		return STEP_FAILED;
	if (args_has(a->args, "--check"))
		return STEP_DONE;
	if (!provide_cyrus_password(s, CYRUS_DIRECTORY_PASSWORD, why))
		return STEP_FAILED;
	if (!provide_cyrus_password(s, CYRUS_BACKEND_PASSWORD, why))
		return STEP_FAILED;
	return step_if(a->is_repeated || admission_store_list(a, why), STEP_DONE);
}

/* The directory ignores the changes of all members but the master, and may know the backend with other members. */
static bool provide_cyrus_master(const struct admission *a, struct setup *s, const struct cluster_server *server,
                                 struct fault *why)
{
	const char *row = site_settings_value(s, arena_printf(&s->arena, MEMBERS_KEY_PREFIX "%s", server->name));
	const char *first;

	if (row == NULL)
		return true;
	first = arena_printf(&s->arena, "%.*s", (int)strcspn(row, "="), row);
	if (strcmp(first, server->master) == 0)
		return true;
	if (a->is_repeated && strstr(row, arena_printf(&s->arena, " %s=", server->master)) != NULL)
		return true;
	return setup_run(s, SETUP_ADMIN_COMMAND("promote", server->name, first), NULL, why) != NULL;
}

static enum step_result step_advise_cyrus(struct setup *s, const void *request, struct fault *why)
{
	const struct admission *a = request;
	struct cluster c;
	bool ok = true;

	if (!site_settings_read(s, why) || !cluster_read(a->args->config, &c, why))
		return STEP_FAILED;
	for (size_t i = 0; ok && i < c.server_count; i++)
		ok = provide_cyrus_master(a, s, &c.servers[i], why);
	cluster_fini(&c);
	return step_if(ok && admission_advise(a, s, why), STEP_DONE);
}

static bool run_cyrus_admit(const struct args *args, struct fault *why)
{
	struct admission admission = { .args = args, .arena = args->arena }, *a = &admission;
	const struct setup options = cyrus_step_options(args);

	(void)signal(SIGPIPE, SIG_IGN);
	if (!host_check_is_on_site(why) || !admission_read_conf(a, why))
		return false;
	if (!plan_steps_run(&options, step_examine_cyrus, &a, why))
		return false;
	if (args_has(args, "--check")) {
		(void)printf("The site can admit this cluster. Nothing was changed.\n");
		return true;
	}
	if (!settings_change(&options, &(struct settings_request){ .changes = a->changes, .copies_files = true }, why))
		return fault_context(why, "repeat this command, or undo it with `roost cyrus end --abandon`");
	return plan_steps_run(&options, step_advise_cyrus, a, why);
}

static enum cli_effect effect_of_admission(const struct args *a)
{
	return args_has(a, "--check") ? COMMAND_SHOWS : COMMAND_OPERATES;
}

/* clang-format off */
const struct cli_command roost_cyrus = {
	.name = "cyrus",
	.summary = "Move a Cyrus cluster into the site",
	.description = "`admit` joins a running Cyrus cluster to a site of `roost setup --domain`, `move` brings its users "
	               "over, and `end` removes Cyrus from the site again. Run them as root on one of the site's hosts.",
	.example = "roost cyrus admit imapd.conf --frontend mail1.example.org",
	.manual = "migration.md reference/cyrus-site.md",
};

const struct cli_command roost_cyrus_admit = {
	.name = "cyrus admit",
	.summary = "Let a Cyrus cluster join the site",
	.operands = "FILE",
	.description = "FILE is a copy of a backend's `imapd.conf`. The command checks both sides, and changes nothing if it "
	               "finds a problem. It then copies the mailbox list, changes the site's settings on all hosts, and "
	               "writes the lines that Cyrus needs to `/etc/roost/for-cyrus`. Repeat it after an interruption, or "
	               "when either side has other hosts.",
	.example = "roost cyrus admit imapd.conf --ca-file ca.pem --frontend mail1,mail2 \\\n"
	           "    --backend imap1=imap1a,imap1b",
	.options = OPTIONS(
		{ .name = "--backend", .value = "NAME[=HOST,...]", .flags = SETUP_VALUE | OPTION_REPEATS,
		  .help = "The hosts of a backend that has a replica, the master first. Other backends are found in the "
		          "mailbox list, unless they are empty." },
		{ .name = "--frontend", .value = "HOST,...", .flags = SETUP_VALUE | OPTION_REPEATS,
		  .help = "Cyrus's frontends, which may then read the site's directory. This replaces the earlier list." },
		{ .name = "--ca-file", .value = "FILE", .flags = SETUP_VALUE | OPTION_ONCE,
		  .help = "The CAs of the backends' certificates, or these certificates. The default is the system's CAs." },
		{ .name = "--check", .help = "Only look for problems." },
		{ .name = "--keep", .help = "Keep a file that you have edited, and write the new version to `NAME.new`." },
		OPTION_SETUP_WAIT),
	.config = INSTALLED_ADMIN,
	.choose_effect = effect_of_admission,
	.run = run_cyrus_admit,
};
/* clang-format on */
