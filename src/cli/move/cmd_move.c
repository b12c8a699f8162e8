/* cmd_move.c - `roost user move NAME SERVER`, `roost server drain SERVER`, `roost rebalance`: users go to other
 * servers while they work. */
#include <inttypes.h>
#include <jansson.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "alloc.h"
#include "cluster.h"
#include "command.h"
#include "http_get.h"
#include "location.h"
#include "move_check.h"
#include "move_jobs.h"
#include "names.h"
#include "survey.h"
#include "tree_home.h"

#define EVEN 10 /* servers are even if they differ by less than this part of what they have on average */
#define FIND_MS 10000

static bool check_move_target(const struct args *a, struct fault *why)
{
	const char *server = a->operands[1];

	if (server == NULL && args_has(a, "--check"))
		return fault_set(why, FAULT_CLIENT, "--check needs a SERVER");
	if (server == NULL)
		return args_has(a, "--partition") || args_has(a, "--cancel") ||
		       fault_set(why, FAULT_CLIENT, "SERVER is missing");
	if (args_has(a, "--cancel"))
		return fault_set(why, FAULT_CLIENT, "--cancel takes no SERVER");
	return !args_has(a, "--partition") || strchr(server, '!') == NULL ||
	       fault_set(why, FAULT_CLIENT, "--partition cannot be combined with SERVER!PARTITION");
}

static void add_server_name(void *arg, struct bytes name, struct bytes location, bool is_active, struct bytes acl)
{
	(void)name;
	(void)is_active;
	(void)acl;
	buffer_add(arg, location_of(location).server);
}

static bool move_user(const struct args *a, const char *root, struct fault *why)
{
	const struct bytes name = bytes_of(root);
	struct move_wishes w = { 0 };
	struct buffer target = { 0 };
	bool ok = true;

	if (a->count == 2)
		buffer_add_str(&target, a->operands[1]);
	else
		ok = cluster_command(a->config, "FIND", &name, 1, FIND_MS, add_server_name, &target, why) &&
		     (target.n > 0 || fault_set(why, FAULT_CLIENT, "there is no mailbox %s", root));
	if (args_has(a, "--partition"))
		buffer_addf(&target, "!%s", args_text(a, "--partition"));
	buffer_add_u8(&target, '\0');
	move_wishes_add(&w, root, NULL, (const char *)target.p);
	if (a->count == 2)
		ok = move_check(a->config, name, location_of(bytes_of(a->operands[1])).server, args_has(a, "--check"),
		                why);
	ok = ok && (args_has(a, "--check") || move_jobs_run(a->config, &w, 1, why));
	move_wishes_fini(&w);
	buffer_fini(&target);
	return ok;
}

static int run_user_move(const struct args *a)
{
	struct buffer root = { 0 };
	struct fault why;
	bool ok = tree_home_root(a->config, a->operands[0], args_has(a, "--shared"), &root, &why);
	char *name = bytes_to_str(buffer_bytes(&root));

	ok = ok && (args_has(a, "--cancel") ? move_job_cancel(a->config, name, &why) : move_user(a, name, &why));
	free(name);
	buffer_fini(&root);
	return ok ? 0 : command_failed(&why);
}

/* The server that is up and has least; NULL: there is none but BUT. */
static struct survey_server *lightest(const struct survey *s, const struct survey_server *but)
{
	struct survey_server *best = NULL;

	for (size_t i = 0; i < s->server_count; i++) {
		struct survey_server *one = &s->servers[i];

		if (one->is_up && one != but &&
		    (best == NULL ||
		     survey_weight(s, one->mailboxes, one->bytes) < survey_weight(s, best->mailboxes, best->bytes)))
			best = one;
	}
	return best;
}

/* P goes to TARGET, as far as the survey knows. */
static void add_wish(struct move_wishes *w, struct survey_server *source, struct survey_server *target,
                     const struct survey_part *p)
{
	move_wishes_add(w, p->root, source->name, target->name);
	source->mailboxes -= p->mailboxes;
	source->bytes -= p->bytes;
	target->mailboxes += p->mailboxes;
	target->bytes += p->bytes;
}

/* ---- drain ---- */

/* Where the user whose folders P are has his INBOX, if that is a server that is up. */
static struct survey_server *home_of(const struct survey *s, const struct survey_part *p)
{
	for (size_t i = 0; !p->has_root && i < s->part_count; i++) {
		struct survey_server *server = survey_server(s, s->parts[i].server);

		if (s->parts[i].has_root && strcmp(s->parts[i].root, p->root) == 0 && server != NULL && server->is_up)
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
			target = lightest(s, source);
		if (target == NULL)
			return fault_set(why, FAULT_CLIENT, "no other server is up");
		add_wish(w, source, target, p);
	}
	return true;
}

/* -1: it does not tell. */
static json_int_t outbox_jobs_of(const struct cluster_node *member)
{
	const char *admin = member->at.at[SERVICE_ADMIN];
	struct buffer body = { 0 };
	json_t *status = NULL;
	json_int_t jobs;

	if (admin[0] != '\0' && http_get(admin, "/status.json", FIND_MS, &body) == 200)
		status = json_loadb((const char *)body.p, body.n, 0, NULL);
	jobs = status == NULL ? -1 : json_integer_value(json_object_get(status, "outbox_jobs"));
	json_decref(status);
	buffer_fini(&body);
	return jobs;
}

/* Jobs do not move with their users. */
static bool check_outbox_is_empty(const struct config *config, const char *server, struct fault *why)
{
	json_int_t most = -1;
	struct cluster c;

	if (!cluster_read(config, &c, why))
		return false;
	for (const struct cluster_node *m = c.members; m < c.members + c.member_count; m++) {
		const json_int_t jobs = m->is_up && strcasecmp(m->server, server) == 0 ? outbox_jobs_of(m) : -1;

		most = jobs > most ? jobs : most;
	}
	cluster_fini(&c);
	if (most < 0)
		(void)fprintf(
			stderr,
			"cannot check whether jobs are waiting in the outbox of %s: admin_listen does not respond\n",
			server);
	return most <= 0 || fault_set(why, FAULT_TRANSIENT,
	                              "%lld jobs wait in the outbox of %s: keep it running, and drain it again later",
	                              (long long)most, server);
}

static bool drain(const struct config *config, const char *name, size_t at_once, struct fault *why)
{
	bool ok = true;

	for (size_t round = 0; ok; round++) {
		struct move_wishes w = { 0 };
		struct survey s;
		size_t count;

		ok = survey_make(&s, config, round == 0, why) && wish_all_away(&s, name, &w, why);
		count = w.count;
		ok = ok && move_jobs_drain(config, name, round, &w, at_once, why);
		move_wishes_fini(&w);
		survey_fini(&s);
		if (count == 0)
			break;
	}
	return ok && check_outbox_is_empty(config, name, why);
}

static int run_server_drain(const struct args *a)
{
	struct fault why;

	return drain(a->config, a->operands[0], args_number(a, "--at-once", MOVES_AT_ONCE), &why)
	               ? 0
	               : command_failed(&why);
}

/* ---- rebalance ---- */

/* The server that is up and has most. */
static struct survey_server *heaviest(const struct survey *s)
{
	struct survey_server *best = NULL;

	for (size_t i = 0; i < s->server_count; i++) {
		struct survey_server *one = &s->servers[i];

		if (one->is_up && (best == NULL || survey_weight(s, one->mailboxes, one->bytes) >
		                                           survey_weight(s, best->mailboxes, best->bytes)))
			best = one;
	}
	return best;
}

static uint64_t distance(uint64_t a, uint64_t b)
{
	return a > b ? a - b : b - a;
}

/* The user of SOURCE whose move comes nearest to closing GAP; NULL: none makes it smaller. */
static struct survey_part *choose_user(const struct survey *s, const struct survey_server *source, uint64_t gap)
{
	struct survey_part *best = NULL;
	uint64_t left = gap;

	for (size_t i = 0; i < s->part_count; i++) {
		struct survey_part *p = &s->parts[i];
		uint64_t weight = survey_weight(s, p->mailboxes, p->bytes);

		if (!p->has_root || p->is_spread || !names_is_user_root(bytes_of(p->root)) || weight > gap ||
		    strcmp(p->server, source->name) != 0 || distance(gap, 2 * weight) >= left)
			continue;
		left = distance(gap, 2 * weight);
		best = p;
	}
	return best;
}

static uint64_t average(const struct survey *s)
{
	uint64_t sum = 0, count = 0;

	for (size_t i = 0; i < s->server_count; i++) {
		if (!s->servers[i].is_up)
			continue;
		sum += survey_weight(s, s->servers[i].mailboxes, s->servers[i].bytes);
		count++;
	}
	return count == 0 ? 0 : sum / count;
}

static void wish_even(const struct survey *s, struct move_wishes *w)
{
	uint64_t even = average(s) / EVEN;

	for (;;) {
		struct survey_server *source = heaviest(s), *target = lightest(s, source);
		struct survey_part *p;
		uint64_t gap;

		if (target == NULL)
			return;
		gap = survey_weight(s, source->mailboxes, source->bytes) -
		      survey_weight(s, target->mailboxes, target->bytes);
		if (gap <= even || (p = choose_user(s, source, gap)) == NULL)
			return;
		add_wish(w, source, target, p);
		p->has_root = false; /* once is enough */
	}
}

static void print_servers(const struct survey *s, const char *when)
{
	for (size_t i = 0; i < s->server_count; i++) {
		const struct survey_server *one = &s->servers[i];

		if (!one->is_up)
			(void)printf("%s is down, and is skipped\n", one->name);
		else if (s->has_bytes)
			(void)printf("%s %s %.1f MB in %zu mailboxes\n", one->name, when, (double)one->bytes / 1048576,
			             one->mailboxes);
		else
			(void)printf("%s %s %zu mailboxes\n", one->name, when, one->mailboxes);
	}
	(void)fflush(stdout);
}

static int run_rebalance(const struct args *a)
{
	struct move_wishes w = { 0 };
	struct survey s = { 0 };
	struct fault why;
	bool ok = survey_make(&s, a->config, true, &why);

	if (ok) {
		print_servers(&s, "has");
		wish_even(&s, &w);
		if (w.count == 0)
			(void)printf("the servers are even\n");
		else
			(void)printf("%zu users to move\n", w.count);
		ok = move_jobs_run(a->config, &w, args_number(a, "--at-once", MOVES_AT_ONCE), &why);
	}
	if (ok && w.count > 0)
		print_servers(&s, "now has");
	move_wishes_fini(&w);
	survey_fini(&s);
	return ok ? 0 : command_failed(&why);
}

/* clang-format off */
const struct cli_command roost_user_move = {
	.name = "user move",
	.summary = "Move a user's mail to another server or partition",
	.operands = "NAME [SERVER]",
	.usage = "NAME SERVER[!PARTITION] [--shared] [--check] [-C FILE | --murder DIR]\n"
	         "NAME [SERVER] --partition NAME [--shared] [--check] [-C FILE | --murder DIR]\n"
	         "NAME --cancel [--shared] [-C FILE | --murder DIR]",
	.description = "The user can keep working during the move. If you interrupt the command, the move continues "
	               "in the background.",
	.example = "roost user move fred backendb",
	.options = OPTIONS(
		{ .name = "--partition", .value = "NAME", .flags = OPTION_ONCE | OPTION_NOT_EMPTY,
		  .help = "Move the mail to this partition." },
		{ .name = "--shared", .help = "NAME is a shared folder, not a user." },
		{ .name = "--check",
		  .help = "Do not move anything. Only report what a move to Cyrus would omit, or what would "
		          "prevent it." },
		{ .name = "--cancel", .excludes = "--partition", .help = "Cancel a move that is in progress." },
		OPTION_CLUSTER),
	.config = INSTALLED_ADMIN,
	.check = check_move_target,
	.run = run_user_move,
};

const struct cli_command roost_server_drain = {
	.name = "server drain",
	.summary = "Move all mailboxes of a server to other servers",
	.operands = "SERVER",
	.description = "Remove SERVER from the frontends' `serverlist` first. If the command is interrupted, you can "
	               "run it again.",
	.example = "roost server drain backendb --at-once 5",
	.options = OPTIONS(OPTION_CONCURRENT_MOVES, OPTION_CLUSTER),
	.config = INSTALLED_ADMIN,
	.run = run_server_drain,
};

const struct cli_command roost_rebalance = {
	.name = "rebalance",
	.summary = "Spread the users evenly over the servers",
	.description = "Moves users until the servers' sizes differ by less than a tenth of the average. The users "
	               "can keep working meanwhile. If the command is interrupted, you can run it again.",
	.example = "roost rebalance --at-once 5",
	.manual = "cluster.md",
	.options = OPTIONS(OPTION_CONCURRENT_MOVES, OPTION_CLUSTER),
	.config = INSTALLED_ADMIN,
	.run = run_rebalance,
};
/* clang-format on */
