/* cmd_drain.c - `roost server drain` empties a server and keeps it empty, until `roost server undrain`. */
#include <jansson.h>
#include <stdio.h>
#include <string.h>
#include <strings.h>

#include "command.h"
#include "drained_servers.h"
#include "user_gather.h"
#include "http_get.h"
#include "kept_mail.h"
#include "survey.h"

#define STATUS_MS 10000

/* The server with the INBOX of the folders P, if it can receive them. */
static struct survey_server *home_of(const struct survey *s, const struct survey_part *p)
{
	for (size_t i = 0; !p->has_root && i < s->part_count; i++) {
		struct survey_server *server = survey_server(s, s->parts[i].server);

		if (s->parts[i].has_root && strcmp(s->parts[i].root, p->root) == 0 && server != NULL && server->is_up &&
		    !server->is_drained)
			return server;
	}
	return NULL;
}

static bool wish_all_away(const struct survey *s, const char *name, struct move_wishes *w, struct fault *why)
{
	struct survey_server *source = survey_server(s, name), *target;

	if (source == NULL)
		return fault_set(why, FAULT_CLIENT, "there is no server %s", name);
	for (size_t i = 0; i < s->part_count; i++) {
		const struct survey_part *p = &s->parts[i];

		if (strcasecmp(p->server, name) != 0)
			continue;
		if (!source->is_up)
			return fault_set(why, FAULT_TRANSIENT, "%s is down: nothing can be moved from it", name);
		target = home_of(s, p);
		if (target == NULL)
			target = survey_lightest(s, source);
		if (target == NULL)
			return fault_set(why, FAULT_CLIENT, "no other server is up and not drained");
		survey_plan_move(w, source, target, p);
	}
	return true;
}

/* What waits on a server and does not move with its users. */
struct waiting_work {
	bool is_known;
	json_int_t outbox_jobs, quarantined, salvaged_items;
};

static json_int_t salvaged_items_in(const json_t *page)
{
	return json_integer_value(json_object_get(page, "salvage_kept")) +
	       json_integer_value(json_object_get(page, "salvage_pending"));
}

/* For what all members of a server share. */
static void note_highest(const json_t *status, const char *key, json_int_t *highest)
{
	const json_int_t value = json_integer_value(json_object_get(status, key));

	*highest = value > *highest ? value : *highest;
}

static void add_waiting_work(const struct cluster_node *member, struct waiting_work *w)
{
	json_t *status = http_get_status_page(member->at.at[SERVICE_ADMIN], STATUS_MS), *partitions, *page;
	const char *name;

	w->is_known = w->is_known || status != NULL;
	note_highest(status, "outbox_jobs", &w->outbox_jobs);
	note_highest(status, "quarantined", &w->quarantined);
	partitions = json_object_get(status, "partitions");
	if (partitions == NULL)
		w->salvaged_items += salvaged_items_in(status);
	json_object_foreach (partitions, name, page)
		w->salvaged_items += salvaged_items_in(page);
	json_decref(status);
}

static bool check_nothing_waits(const struct config *config, const char *server, struct fault *why)
{
	struct waiting_work w = { 0 };
	struct cluster c;

	if (!cluster_read(config, &c, why))
		return false;
	for (const struct cluster_node *m = c.members; m != NULL && m < c.members + c.member_count; m++) {
		if (m->is_up && strcasecmp(m->server, server) == 0)
			add_waiting_work(m, &w);
	}
	cluster_fini(&c);
	if (!w.is_known)
		(void)fprintf(
			stderr,
			"cannot check whether jobs are waiting in the outbox of %s: admin_listen does not respond\n",
			server);
	if (w.outbox_jobs > 0)
		return fault_set(why, FAULT_TRANSIENT,
		                 "%lld jobs wait in the outbox of %s: keep it running, and drain it again later",
		                 (long long)w.outbox_jobs, server);
	if (w.quarantined > 0)
		return fault_set(why, FAULT_OPERATOR, "%s has %lld copies in quarantine: see `roost quarantine list`",
		                 server, (long long)w.quarantined);
	return w.salvaged_items == 0 ||
	       fault_set(why, FAULT_OPERATOR, "%lld salvaged items wait on %s: see `roost salvage list` on its members",
	                 (long long)w.salvaged_items, server);
}

static bool check_server_exists(const struct config *config, const char *name, struct fault *why)
{
	const struct cluster_server *server;
	struct cluster c;
	bool is_known;

	if (!cluster_read_for_server(config, bytes_of(name), &c, &server, why))
		return false;
	is_known = server != NULL;
	cluster_fini(&c);
	return is_known || fault_set(why, FAULT_CLIENT, "there is no server %s", name);
}

/* A drain that cannot begin leaves no mark. */
static bool mark_drained(const struct config *config, const char *name, struct fault *why)
{
	struct move_wishes w = { 0 };
	struct survey s;
	bool is_old = false;
	const bool ok = survey_make(&s, config, false, why) && wish_all_away(&s, name, &w, why) &&
	                drained_servers_set(config, name, true, &is_old, why);

	if (is_old)
		(void)fprintf(stderr,
		              "%s cannot be marked as drained until all daemons are upgraded: remove it from "
		              "`serverlist`\n",
		              name);
	move_wishes_fini(&w);
	survey_fini(&s);
	return ok || is_old;
}

static bool run_server_drain(const struct args *a, struct fault *why)
{
	const char *name = a->operands[0];
	const size_t at_once = args_number(a, "--at-once", MOVES_AT_ONCE);
	const struct gather_request spread = { .config = a->config, .server = name, .at_once = at_once, .out = a->out };
	bool ok = check_server_exists(a->config, name, why) && mark_drained(a->config, name, why);
	size_t count = 1, moved = 0;

	/* A tree leaves its server from one partition. If this fails, the tree's own move reports it. */
	if (ok)
		(void)user_gather(&spread, &(size_t){ 0 }, why);
	for (size_t round = 0; ok && count > 0; round++) {
		struct move_wishes w = { .out = a->out };
		struct survey s;

		ok = survey_make(&s, a->config, round == 0, why) && wish_all_away(&s, name, &w, why) &&
		     move_jobs_drain(a->config, name, round, &w, at_once, why);
		count = w.count;
		moved += w.moved;
		if (ok && count == 0) {
			const struct survey_server *spare = survey_lightest(&s, survey_server(&s, name));

			ok = kept_mail_evacuate(a->config, name, spare != NULL ? spare->name : NULL, a->out, why);
		}
		move_wishes_fini(&w);
		survey_fini(&s);
	}
	if (ok)
		printer_field(a->out, "moved", cell_number(moved));
	return ok && check_nothing_waits(a->config, name, why);
}

static bool run_server_undrain(const struct args *a, struct fault *why)
{
	const char *name = a->operands[0];
	bool is_old;

	if (!check_server_exists(a->config, name, why) || !drained_servers_set(a->config, name, false, &is_old, why))
		return false;
	printer_field(a->out, "server", cell_str(name));
	printer_field(a->out, "drained", cell_bool(false));
	printer_text(a->out, "%s accepts new users again\n", name);
	return true;
}

/* clang-format off */
const struct cli_command roost_server_drain = {
	.name = "server drain",
	.summary = "Move all mailboxes of a server to other servers",
	.operands = "SERVER",
	.description = "Marks SERVER as drained, so that it gets no new users or shared folders, and then moves its "
	               "mailboxes and deleted folders away. If the command is interrupted, you can run it again.",
	.example = "roost server drain backendb --at-once 5",
	.options = OPTIONS(OPTION_CONCURRENT_MOVES, OPTION_JSON, OPTION_CLUSTER),
	.config = INSTALLED_ADMIN,
	.effect = COMMAND_OPERATES,
	.run = run_server_drain,
};

const struct cli_command roost_server_undrain = {
	.name = "server undrain",
	.summary = "Let a drained server have users again",
	.operands = "SERVER",
	.description = "Removes the mark that `roost server drain` has set. No user moves back until you run "
	               "`roost rebalance` or `roost user move`.",
	.example = "roost server undrain backendb",
	.options = OPTIONS(OPTION_JSON, OPTION_CLUSTER),
	.config = INSTALLED_ADMIN,
	.effect = COMMAND_OPERATES,
	.run = run_server_undrain,
};
/* clang-format on */
