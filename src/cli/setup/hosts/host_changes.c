/* host_changes.c - the steps (plan_steps.h) of the commands of `roost host`. */
#include <stdio.h>
#include <string.h>

#include "clock.h"
#include "cluster.h"
#include "host_reboot.h"
#include "plan_steps.h"
#include "setup_apply.h"
#include "site_hosts.h"

struct host_request {
	const char *const *names;
	const char *new_name;
	bool is_arbiter, begins;
};

/* Questions about the hosts. */

static bool is_this_machine(struct setup *s, const char *host)
{
	return strcmp(host_key_digest(s, host), host_own_key_digest(s)) == 0;
}

static const char *find_this_machine(struct setup *s, struct fault *why)
{
	for (size_t i = 0; i < s->hosts.count; i++) {
		if (is_this_machine(s, s->hosts.at[i]))
			return s->hosts.at[i];
	}
	(void)fault_set(why, FAULT_CLIENT, "run this on one of the site's hosts");
	return NULL;
}

static const char *find_planned_host(struct setup *s, const char *given, struct fault *why)
{
	const char *host = setup_plan_host(s, bytes_of(given), why);

	if (host == NULL || setup_list_has(&s->hosts, host))
		return host;
	(void)fault_set(why, FAULT_CLIENT, "the site has no host %s; `roost host list` shows its hosts", host);
	return NULL;
}

static const json_t *reported_state(struct setup *s, const char *host)
{
	return host_record_of(host_records_read(s), host_summary_find(plan_summary(s), "hosts", "name", host));
}

static bool has_only_directory(const struct setup *s, const char *host)
{
	return s->mupdates.count == 1 && strcmp(s->mupdates.at[0], host) == 0;
}

static void release_cluster(void *cluster)
{
	cluster_fini(cluster);
}

static const struct cluster *read_site_cluster(struct setup *s, struct fault *why)
{
	const struct config *admin = plan_admin_config(s, why);
	struct cluster *c = arena_zalloc(&s->arena, sizeof(*c));

	if (admin == NULL || !cluster_read(admin, c, why))
		return NULL;
	arena_on_free(&s->arena, release_cluster, c);
	return c;
}

static bool is_member_in_sync(const struct cluster *c, const struct setup_member *m)
{
	const struct cluster_server *server = cluster_server(c, bytes_of(m->server));

	return server != NULL && cluster_is_member_up(c, m->server, m->name) &&
	       bytes_has_word(bytes_of(server->in_sync), bytes_of(m->name));
}

/* The guards. */

static bool check_server_can_spare(const struct setup *s, const struct cluster *c, const struct setup_member *leaving,
                                   struct fault *why)
{
	bool has_partner = false;

	for (const struct setup_member *m = s->members; m < s->members + s->member_count; m++) {
		if (m == leaving || strcmp(m->server, leaving->server) != 0)
			continue;
		if (is_member_in_sync(c, m))
			return true;
		has_partner = true;
	}
	if (has_partner)
		return fault_set(
			why, FAULT_TRANSIENT,
			"no other member of %s is up and in sync, so %s may have its only mail; see `roost status`",
			leaving->server, leaving->host);
	return fault_set(why, FAULT_CLIENT, "%s has the only member of %s; add another one first (see cluster.md)",
	                 leaving->host, leaving->server);
}

static bool has_other_frontend(struct setup *s, const struct cluster *c, const char *host)
{
	for (size_t i = 0; i < s->frontends.count; i++) {
		const struct cluster_node *f = cluster_node(c, BYTES_NONE,
		                                            bytes_of(setup_frontend_name(s, s->frontends.at[i])));

		if (strcmp(s->frontends.at[i], host) != 0 && f != NULL && f->is_up)
			return true;
	}
	return false;
}

/* A host that has not joined yet needs no directory. */
static bool check_other_hosts(struct setup *s, const char *leaving, struct fault *why)
{
	for (size_t i = 0; i < s->hosts.count; i++) {
		const char *host = s->hosts.at[i];

		if (strcmp(host, leaving) == 0 || is_this_machine(s, host))
			continue;
		if (setup_list_has(&s->mupdates, leaving) && (setup_runs_etcd(s, host) || s->mupdates.count == 1) &&
		    reported_state(s, host) != NULL && !host_answers(s, host))
			return fault_set(
				why, FAULT_TRANSIENT,
				"%s is down, and the directory cannot do without both hosts; bring it back or replace it first",
				host);
		if (reported_state(s, host) == NULL && host_answers(s, host))
			return fault_set(
				why, FAULT_OPERATOR,
				"%s does not follow the plan yet; upgrade it, and run `roost setup` and its invitations",
				host);
	}
	return true;
}

static bool check_no_other_maintenance(struct setup *s, const char *except, struct fault *why)
{
	for (size_t i = 0; i < s->hosts.count; i++) {
		if (strcmp(s->hosts.at[i], except) != 0 && host_is_in_maintenance(s, s->hosts.at[i]))
			return fault_set(why, FAULT_CLIENT,
			                 "%s is in maintenance; run `roost host maintenance %s --end` first",
			                 s->hosts.at[i], s->hosts.at[i]);
	}
	return true;
}

static bool check_site_can_spare(struct setup *s, const char *host, struct fault *why)
{
	const struct cluster *c;

	if (s->hosts.count == 1)
		return fault_set(why, FAULT_CLIENT, "%s is the site's only host", host);
	if (!check_no_other_maintenance(s, host, why) || (c = read_site_cluster(s, why)) == NULL)
		return false;
	for (const struct setup_member *m = s->members; m < s->members + s->member_count; m++) {
		if (strcmp(m->host, host) == 0 && !check_server_can_spare(s, c, m, why))
			return false;
	}
	if (!has_other_frontend(s, c, host))
		return fault_set(why, FAULT_TRANSIENT, "no other host has a running frontend; see `roost status`");
	return check_other_hosts(s, host, why);
}

/* Continuing alone. */

static const struct setup_member *find_member_to_force(struct setup *s, const struct cluster *c, const char *own)
{
	for (const struct setup_member *m = s->members; m < s->members + s->member_count; m++) {
		if (strcmp(m->host, own) == 0 &&
		    (c == NULL || cluster_connected_master(c, bytes_of(m->server)) == NULL))
			return m;
	}
	return NULL;
}

/* A member needs a moment to find the new directory. */
static bool force_own_masters(struct setup *s, const char *own, struct fault *why)
{
	const uint64_t end = clock_mono_ms() + s->wait_s * 1000;
	const struct setup_member *m;

	while ((m = find_member_to_force(s, read_site_cluster(s, why), own)) != NULL) {
		const char *printed = setup_run(s, SETUP_ADMIN_COMMAND("promote", m->server, m->name, "--yes"), NULL,
		                                why);

		if (printed != NULL)
			(void)printf("%s\n", printed);
		if (!setup_pause_until(end))
			return printed != NULL || fault_context(why, "%s has no master", m->server);
	}
	s->lacks_directory = false;
	return true;
}

/* STEP_DONE: this host serves without LOST. */
static enum step_result step_without(struct setup *s, const char *lost, struct fault *why)
{
	const char *own = find_this_machine(s, why);

	if (own == NULL || !check_no_other_maintenance(s, lost, why))
		return STEP_FAILED;
	if (has_only_directory(s, lost)) {
		s->awaits_nothing = true;
		return step_if(host_edit_move_directory(s, own, DIRECTORY_IS_TAKEN, why), STEP_APPLY);
	}
	if (!setup_unit_is(s, "is-enabled", "roost-mupdate")) { /* an earlier run was interrupted */
		s->awaits_nothing = true;
		return STEP_APPLY;
	}
	if (!force_own_masters(s, own, why) || !plan_repair(s, why))
		return STEP_FAILED;
	host_reboot_reclaim_right();
	host_report(s, NULL);
	return STEP_DONE;
}

static enum step_result step_alone(struct setup *s, const void *request, struct fault *why)
{
	const char *own = find_this_machine(s, why), *partner;
	enum step_result result;

	if (own == NULL)
		return STEP_FAILED;
	if (s->hosts.count != 2)
		return step_if(fault_set(why, FAULT_CLIENT,
		                         "this is for a site of two hosts, and this one has %zu; see "
		                         "lost-host.md",
		                         s->hosts.count),
		               STEP_FAILED);
	partner = s->hosts.at[strcmp(s->hosts.at[0], own) == 0];
	if (host_answers(s, partner))
		return step_if(fault_set(why, FAULT_CLIENT,
		                         "%s still answers; shut it down first, or see `roost status`", partner),
		               STEP_FAILED);
	if ((result = step_without(s, partner, why)) == STEP_DONE)
		(void)printf("\n%s serves alone. If %s returns, it yields, and mail that only it has is salvaged.\n"
		             "Otherwise run `roost host replace %s`.\n",
		             own, partner, partner);
	return result;
}

bool hosts_continue_alone(const struct setup *options, struct fault *why)
{
	return plan_steps_run(options, step_alone, &(struct host_request){ 0 }, why);
}

/* Maintenance. */

/* A host that is off when its maintenance begins applies that when it returns. */
static bool is_leaving_unfinished(struct setup *s, const char *host)
{
	const json_t *state = reported_state(s, host);

	return state != NULL && json_get_number(state, "serial") < plan_serial(s) &&
	       (json_get_number(state, "fetched") == plan_serial(s) || host_answers(s, host));
}

static bool begin_maintenance(struct setup *s, const char *host, struct fault *why)
{
	if (!check_site_can_spare(s, host, why))
		return false;
	if (reported_state(s, host) == NULL)
		return fault_set(why, FAULT_OPERATOR,
		                 "%s does not follow the plan yet; `roost setup` prints its invitation", host);
	registry_set_flag(host_table_row(s, host), "maintenance", true);
	return true;
}

static bool await_members_in_sync(struct setup *s, const char *host, struct fault *why)
{
	const uint64_t end = clock_mono_ms() + s->wait_s * 1000;

	plan_turn_release(s);
	for (const struct setup_member *m = s->members; m < s->members + s->member_count; m++) {
		const struct cluster *c;

		while (strcmp(m->host, host) == 0 &&
		       ((c = read_site_cluster(s, why)) == NULL || !is_member_in_sync(c, m))) {
			if (!setup_pause_until(end))
				return fault_set(why, FAULT_TRANSIENT, "%s is not in sync yet; see `roost status`",
				                 m->name);
		}
	}
	return true;
}

static enum step_result step_maintenance(struct setup *s, const void *request, struct fault *why)
{
	const struct host_request *r = request;
	const char *host = find_planned_host(s, r->names[0], why);

	if (host == NULL)
		return STEP_FAILED;
	if (r->begins && !host_is_in_maintenance(s, host))
		return step_if(begin_maintenance(s, host, why), STEP_APPLY);
	if (!r->begins && host_is_in_maintenance(s, host)) {
		if (setup_list_has(&s->mupdates, host) && !host_answers(s, host))
			return step_if(fault_set(why, FAULT_CLIENT, "%s does not answer; start it first, or replace it",
			                         host),
			               STEP_FAILED);
		registry_set_flag(host_table_row(s, host), "maintenance", false);
		return STEP_APPLY;
	}
	if (is_this_machine(s, host) ? s->revision != NULL && !host_has_applied(s) : is_leaving_unfinished(s, host))
		return STEP_APPLY;
	if (!r->begins) {
		if (!await_members_in_sync(s, host, why))
			return STEP_FAILED;
		(void)printf("\n%s is in service.\n", host);
		return STEP_DONE;
	}
	(void)printf("\n%s is in maintenance, and you can shut it down. Afterwards, run:\n"
	             "    roost host maintenance %s --end\n",
	             host, host);
	if (has_only_directory(s, host))
		(void)printf(
			"It has the only mupdate server. While that is down, mail flows, but no mailbox can be created.\n");
	return STEP_DONE;
}

bool hosts_set_maintenance(const struct setup *options, const char *name, bool begins, struct fault *why)
{
	return plan_steps_run(options, step_maintenance, &(struct host_request){ .names = &name, .begins = begins },
	                      why);
}

/* Replacing and removing. */

/* The lost host may have the only current mail, and giving that up is the operator's decision. */
static bool check_survivor_serves(struct setup *s, const char *lost, const char *own, struct fault *why)
{
	const struct cluster *c = has_only_directory(s, lost) ? NULL : read_site_cluster(s, why);

	if (s->hosts.count == 2 && find_member_to_force(s, c, own) != NULL)
		return fault_set(
			why, FAULT_CLIENT,
			"this host does not serve without %s. If that will not return soon, run `roost host alone` first",
			lost);
	for (const struct setup_member *m = s->members; c != NULL && m < s->members + s->member_count; m++) {
		if (strcmp(m->host, lost) == 0 && !check_server_can_spare(s, c, m, why))
			(void)printf(
				"warning: no running member has all mail of %s. Keep the disk of %s, and see cluster.md\n",
				m->server, lost);
	}
	return true;
}

/* STEP_DONE: the site no longer needs anything of HOST but its place in etcd. */
static enum step_result step_to_let_go(struct setup *s, const char *host, struct fault *why)
{
	const char *own = find_this_machine(s, why);

	if (own == NULL || !check_no_other_maintenance(s, host, why))
		return STEP_FAILED;
	if (strcmp(own, host) == 0)
		return step_if(fault_set(why, FAULT_CLIENT, "%s is this host; run the command on another one", host),
		               STEP_FAILED);
	if (host_is_in_maintenance(s, host) && is_leaving_unfinished(s, host))
		return STEP_APPLY;
	if (!host_answers(s, host))
		return step_if(check_survivor_serves(s, host, own, why), STEP_DONE);
	if (!site_backups_await_elsewhere(s, host, why)) {
		if (host_is_in_maintenance(s, host))
			(void)printf("To let %s pass on its backups, run `roost host maintenance %s --end`.\n", host,
			             host);
		return STEP_FAILED;
	}
	if (!host_is_in_maintenance(s, host))
		return step_if(begin_maintenance(s, host, why), STEP_APPLY);
	if (!has_only_directory(s, host) || !host_has_mail_role(s, host))
		return STEP_DONE;
	return step_if(check_other_hosts(s, host, why) && host_edit_move_directory(s, own, DIRECTORY_IS_REFILLED, why),
	               STEP_APPLY);
}

static enum step_result step_replace(struct setup *s, const void *request, struct fault *why)
{
	const struct host_request *r = request;
	const char *old = setup_plan_host(s, bytes_of(r->names[0]), why);
	const char *new = old != NULL && r->new_name != NULL ? setup_plan_host(s, bytes_of(r->new_name), why) : old;
	enum step_result result;

	if (new == NULL)
		return STEP_FAILED;
	if (!setup_list_has(&s->hosts, old) && host_was_retired(s, old) && setup_list_has(&s->hosts, new))
		return STEP_APPLY_LAST;
	if (find_planned_host(s, old, why) == NULL || (strcmp(old, new) != 0 && !site_check_new_host(s, new, why)))
		return STEP_FAILED;
	if (strcmp(old, new) == 0 && !host_is_in_maintenance(s, old) && host_answers(s, old)) {
		if (!host_was_retired(s, old))
			return step_if(
				fault_set(why, FAULT_CLIENT,
			                  "%s is running. Name its successor, or run `roost host maintenance %s` first",
			                  old, old),
				STEP_FAILED);
		(void)printf(
			"%s was replaced before, and is running. To replace it again, put it in maintenance first.\n",
			old);
		return STEP_DONE;
	}
	if ((result = step_to_let_go(s, old, why)) != STEP_DONE)
		return result;
	/* An invitation that was never used stays valid. */
	if (strcmp(old, new) == 0 && host_was_retired(s, old) && !s->lacks_directory && reported_state(s, old) == NULL)
		return STEP_APPLY_LAST;
	return step_if(host_edit_replace(s, old, new, false, why), STEP_APPLY_LAST);
}

bool hosts_replace(const struct setup *options, const char *old, const char *new, struct fault *why)
{
	if (!plan_steps_run(options, step_replace, &(struct host_request){ .names = &old, .new_name = new }, why))
		return false;
	(void)printf(
		"\nThe old disk has mail and the site's keys. If you cannot erase it, run `roost setup new-secrets` when "
		"the new host has joined.\n");
	return true;
}

struct leftover_search {
	struct setup *setup;
	struct registry_txn *txn;
	const char *kind;
};

static bool is_planned_id(struct setup *s, struct bytes id)
{
	uint64_t number;

	for (size_t i = 0; bytes_to_u64(id, UINT64_MAX, &number) && i < s->hosts.count; i++) {
		if (json_get_number(host_table_row(s, s->hosts.at[i]), "id") == number)
			return true;
	}
	return false;
}

static bool remove_leftover(void *arg, struct bytes name, const json_t *record)
{
	const struct leftover_search *l = arg;
	struct setup *s = l->setup;

	if (strcmp(l->kind, HOST_RECORDS) == 0
	            ? !is_planned_id(s, name)
	            : setup_list_has(&s->removed, arena_str(&s->arena, bytes_from(name, bytes_find(name, '/') + 1))))
		registry_remove(l->txn, l->kind, name);
	return true;
}

/* The records of a daemon that is gone would hold back changes that wait for all daemons. */
static bool remove_leftovers(void *setup, struct registry_txn *t, struct fault *why)
{
	static const char *const kinds[] = { HOST_RECORDS, DAEMON_RECORDS, NAMING_RECORDS, FORGETTING_ANSWER_RECORDS };

	for (size_t i = 0; i < sizeof(kinds) / sizeof(kinds[0]); i++)
		registry_list(t, kinds[i], BYTES_NONE, BYTES_NONE, remove_leftover,
		              &(struct leftover_search){ setup, t, kinds[i] });
	return true;
}

/* A new directory never knew the frontend, but the registry may. */
static bool forget_removed_daemons(struct setup *s, struct fault *why)
{
	const struct cluster *c = read_site_cluster(s, why);

	for (size_t i = 0; c != NULL && i < s->removed.count; i++) {
		const char *name = s->removed.at[i];

		if (setup_run(s, SETUP_ADMIN_COMMAND("frontend", "forget", name), NULL, why) == NULL &&
		    cluster_node(c, BYTES_NONE, bytes_of(name)) != NULL)
			return false;
	}
	return c != NULL && plan_directory_run(s, remove_leftovers, s, why);
}

static bool is_conversion_pending(struct setup *s)
{
	return s->converted_from != NULL && setup_list_has(&s->mupdates, s->converted_from) &&
	       !setup_exists(arena_printf(&s->arena, "%s/private/converted", s->dir));
}

/* etcd needs three hosts, so two get a single mupdate server again. */
static enum step_result step_to_single_directory(struct setup *s, const char *leaving, struct fault *why)
{
	const char *own = find_this_machine(s, why);
	const bool keeps_data = setup_mupdates_check(s, why) && is_conversion_pending(s) &&
	                        strcmp(s->converted_from, leaving) != 0;

	return step_if(own != NULL &&
	                       host_edit_move_directory(s, keeps_data ? s->converted_from : own,
	                                                keeps_data ? DIRECTORY_KEEPS_DATA : DIRECTORY_IS_REFILLED, why),
	               STEP_APPLY);
}

static enum step_result step_remove(struct setup *s, const void *request, struct fault *why)
{
	const struct host_request *r = request;
	const char *host = setup_plan_host(s, bytes_of(r->names[0]), why);
	enum step_result result;

	if (host != NULL && !setup_list_has(&s->hosts, host) && host_was_retired(s, host)) {
		if (!host_has_applied(s))
			return STEP_APPLY;
		plan_turn_release(s);
		if (!hosts_await_plan(s, why) || !forget_removed_daemons(s, why))
			return STEP_FAILED;
		(void)printf(
			"\n%s is removed. Publish the records of `roost dns` again, and erase its disk, which has mail "
			"and the site's keys.\nIf that disk is lost, run `roost setup new-secrets`.\n",
			host);
		if (s->hosts.count == 2)
			(void)printf("If %s is lost now, the site stops until you run `roost host alone`.\n",
			             s->mupdates.at[0]);
		return STEP_DONE;
	}
	if (host == NULL || find_planned_host(s, host, why) == NULL ||
	    (s->hosts.count == 1 && !check_site_can_spare(s, host, why)))
		return STEP_FAILED;
	if ((result = step_to_let_go(s, host, why)) != STEP_DONE)
		return result;
	if (!check_site_can_spare(s, host, why))
		return STEP_FAILED;
	if (has_only_directory(s, host) || (setup_runs_etcd(s, host) && s->hosts.count == SETUP_ETCD_MEMBERS))
		return step_to_single_directory(s, host, why);
	return step_if(host_edit_remove(s, host, why), STEP_APPLY);
}

bool hosts_remove(const struct setup *options, const char *name, struct fault *why)
{
	return plan_steps_run(options, step_remove, &(struct host_request){ .names = &name }, why);
}

/* Adding and renaming. */

static enum step_result step_add(struct setup *s, const void *request, struct fault *why)
{
	const struct host_request *r = request;

	for (const char *const *name = r->names; *name != NULL; name++) {
		const char *host = setup_plan_host(s, bytes_of(*name), why);

		if (host != NULL && setup_list_has(&s->hosts, host))
			(void)printf("%s is already in the plan. If it was lost, use `roost host replace`.\n", host);
		if (host == NULL || !host_edit_add(s, host, r->is_arbiter, why))
			return STEP_FAILED;
	}
	return step_if(s->hosts.count == s->old_hosts || check_no_other_maintenance(s, "", why), STEP_APPLY_LAST);
}

bool hosts_add(const struct setup *options, const char *const *names, bool is_arbiter, struct fault *why)
{
	return plan_steps_run(options, step_add, &(struct host_request){ .names = names, .is_arbiter = is_arbiter },
	                      why);
}

static bool rename_this_machine(struct setup *s, const char *own, const char *new, struct fault *why)
{
	if (setup_runs_etcd(s, own))
		return fault_set(why, FAULT_CLIENT,
		                 "etcd knows this host as %s. On another host, run `roost host replace %s %s`, and "
		                 "install this one again",
		                 own, own, new);
	if (!site_check_new_host(s, new, why) || !check_no_other_maintenance(s, "", why))
		return false;
	if (!setup_is_this_machine(s, new))
		return fault_set(why, FAULT_CLIENT, "%s does not resolve to an address of this machine", new);
	return host_edit_replace(s, own, new, true, why);
}

static enum step_result step_rename(struct setup *s, const void *request, struct fault *why)
{
	const struct host_request *r = request;
	const char *own = find_this_machine(s, why);
	const char *new = own != NULL ? setup_plan_host(s, bytes_of(r->new_name), why) : NULL;

	return step_if(new != NULL && (strcmp(own, new) == 0 || rename_this_machine(s, own, new, why)),
	               STEP_APPLY_LAST);
}

bool hosts_rename(const struct setup *options, const char *new, struct fault *why)
{
	return plan_steps_run(options, step_rename, &(struct host_request){ .new_name = new }, why);
}
