/* cmd_cyrus_end.c - `roost cyrus end`: removes the records, settings and passwords of an admitted Cyrus cluster.
 *
 * Each step finds its work in the directory or the plan, so a repeated command completes an interrupted one. */
#include <stdio.h>
#include <string.h>

#include "cyrus_admission.h"
#include "arena_grow.h"
#include "cluster.h"
#include "drained.h"
#include "file.h"
#include "location.h"
#include "names.h"
#include "partition_files.h"
#include "plan_steps.h"
#include "registry_remote.h"
#include "settings_change.h"
#include "setup_apply.h"
#include "terminal.h"

#define MAX_SHOWN_TREES 10
#define DELETE_MS 60000

struct cyrus_end {
	const struct args *args;
	const struct setup *setup; /* during a step */
	struct bytes *records;
	size_t record_count, record_capacity;
	size_t mailboxes, shown; /* of those records, the ones with users' data */
	const char *keys;        /* patterns of the settings that the present change removes */
	struct site_setting *changes;
};

/* Cyrus also lists deleted mailboxes, and creates one for scripts at a ManageSieve login. */
static bool is_leftover_at_cyrus(struct bytes name)
{
	const size_t mark = bytes_find(name, '!');
	const struct bytes local = mark < name.n ? bytes_from(name, mark + 1) : name;

	return bytes_starts(local, BYTES_LIT("DELETED.")) || bytes_ends(local, BYTES_LIT(".#sieve"));
}

static void print_record_at_cyrus(struct bytes name, struct bytes location)
{
	struct buffer line = { 0 };

	terminal_escape(&line, name);
	buffer_add_str(&line, " is on ");
	terminal_escape(&line, location_of(location).server);
	(void)printf("%.*s\n", BYTES_FMT(buffer_bytes(&line)));
	buffer_fini(&line);
}

static void note_record_at_cyrus(void *arg, struct bytes name, struct bytes location, bool is_active, struct bytes acl)
{
	struct cyrus_end *e = arg;
	struct arena *arena = e->args->arena;
	const struct bytes top = names_top(name);

	if (cyrus_is_site_location(e->setup, location))
		return;
	e->records = arena_grow(arena, e->records, e->record_count, &e->record_capacity, sizeof(*e->records));
	e->records[e->record_count++] = arena_copy(arena, name);
	if (is_leftover_at_cyrus(name))
		return;
	e->mailboxes++;
	if (args_has(e->args, "--abandon") || e->shown == MAX_SHOWN_TREES || (top.n < name.n && e->shown > 0))
		return;
	e->shown++;
	print_record_at_cyrus(name, location);
}

/* After a loss of the directory, a backend's mailboxes are unknown until it has reported them. */
static bool check_cyrus_is_empty(struct cyrus_end *e, const struct cluster *c, struct fault *why)
{
	e->record_count = e->mailboxes = e->shown = 0;
	if (!cluster_command(e->args->config, "LIST", NULL, 0, CYRUS_DIRECTORY_MS, note_record_at_cyrus, e, why))
		return false;
	if (args_has(e->args, "--abandon"))
		return true;
	if (bytes_of(c->awaited).n > 0)
		return fault_set(why, FAULT_TRANSIENT,
		                 "the directory awaits the mailboxes of %s; at Cyrus, run `ctl_mboxlist -m`",
		                 c->awaited);
	if (e->mailboxes > 0)
		return fault_set(why, FAULT_CLIENT, "Cyrus still has %zu mailbox%s; move or delete them first",
		                 e->mailboxes, e->mailboxes == 1 ? "" : "es");
	return true;
}

/* The mark takes effect when the mupdate servers no longer have the members- line. */
static bool mark_cyrus_forgotten(void *cluster, struct registry_txn *t, struct fault *why)
{
	const struct cluster *c = cluster;

	for (size_t i = 0; i < c->server_count; i++) {
		const struct bytes name = bytes_of(c->servers[i].name);

		if (cluster_server_kind(c, name) == SERVER_FOREIGN)
			server_set_forgotten(t, name, c->servers[i].epoch);
	}
	return true;
}

static bool remove_cyrus_records(struct cyrus_end *e, struct cluster *c, struct fault *why)
{
	const struct config *config = e->args->config;

	if (!check_cyrus_is_empty(e, c, why))
		return false;
	if (e->record_count > 0 && !cluster_command_each(config, "DELETE", e->records, e->record_count, DELETE_MS, why))
		return false;
	return registry_remote_once(config, mark_cyrus_forgotten, c, why);
}

/* This precedes the settings, because the directory ends an account with its INBOX only while that is Cyrus's. */
static enum step_result step_remove_records(struct setup *s, const void *request, struct fault *why)
{
	struct cyrus_end *e = *(struct cyrus_end *const *)request;
	struct cluster c;
	bool is_removed;

	e->setup = s;
	if (!setup_exists(arena_printf(&s->arena, "%s/" CYRUS_DIRECTORY_PASSWORD, s->dir)))
		return step_if(fault_set(why, FAULT_CLIENT, "no Cyrus cluster is admitted"), STEP_FAILED);
	if (!site_settings_read(s, why) || !cluster_read(e->args->config, &c, why))
		return STEP_FAILED;
	is_removed = remove_cyrus_records(e, &c, why);
	cluster_fini(&c);
	e->changes = NULL;
	for (const struct site_setting *x = s->settings->first; x != NULL; x = x->next) {
		if (setting_key_matches(e->keys, x->key))
			cyrus_add_change(e->args->arena, &e->changes, x->key, NULL);
	}
	return step_if(is_removed, STEP_DONE);
}

static bool remove_cyrus_settings(struct cyrus_end *e, const char *keys, struct fault *why)
{
	const struct setup options = cyrus_step_options(e->args);

	e->keys = keys;
	if (!plan_steps_run(&options, step_remove_records, &e, why))
		return false;
	return e->changes == NULL ||
	       settings_change(&options, &(struct settings_request){ .changes = e->changes }, why);
}

static enum step_result step_remove_passwords(struct setup *s, const void *request, struct fault *why)
{
	if (!store_remove_tree(CYRUS_FOLDERS, 2, why) || !file_remove_in(s->dir, CYRUS_BACKEND_PASSWORD, why))
		return STEP_FAILED;
	return step_if(file_remove_in(s->dir, CYRUS_DIRECTORY_PASSWORD, why), STEP_APPLY_LAST);
}

/* The first change restarts the mupdate servers. The second restarts the other daemons, which only then forget the
 * backends. Its check also finds a user who has moved back in between. */
static bool run_cyrus_end(const struct args *a, struct fault *why)
{
	const struct setup options = cyrus_step_options(a);
	struct cyrus_end e = { .args = a };

	if (!host_check_is_on_site(why))
		return false;
	if (!remove_cyrus_settings(&e, MEMBERS_KEY_PREFIX "* cyrus_hosts", why))
		return false;
	if (!remove_cyrus_settings(&e, "cyrus_account cyrus_secret cyrus_ca_file", why))
		return false;
	if (!plan_steps_run(&options, step_remove_passwords, NULL, why))
		return false;
	(void)printf("\nCyrus is no longer part of the site, and its passwords and addresses are removed.\n");
	return true;
}

/* clang-format off */
const struct cli_command roost_cyrus_end = {
	.name = "cyrus end",
	.summary = "Remove the Cyrus cluster from the site",
	.description = "Removes Cyrus's accounts, addresses and servers from all hosts. It is refused while Cyrus has "
	               "mailboxes. The site keeps Cyrus's way of naming mailboxes.",
	.example = "roost cyrus end",
	.options = OPTIONS(
		{ .name = "--abandon",
		  .help = "Give the move up: the site forgets the mailboxes that Cyrus has, and deletes their users' accounts. "
		          "Nothing changes at Cyrus." },
		{ .name = "--keep", .help = "Keep a file that you have edited, and write the new version to `NAME.new`." },
		OPTION_SETUP_WAIT),
	.config = INSTALLED_ADMIN,
	.effect = COMMAND_OPERATES,
	.run = run_cyrus_end,
};
/* clang-format on */
