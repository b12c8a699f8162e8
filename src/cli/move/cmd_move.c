/* cmd_move.c - `roost user move NAME SERVER` and `roost rebalance`: users go to other
 * servers while they work. */
#include <stdio.h>
#include <string.h>

#include "alloc.h"
#include "cluster.h"
#include "command.h"
#include "location.h"
#include "move_check.h"
#include "move_jobs.h"
#include "names.h"
#include "survey.h"
#include "tree_home.h"
#include "user_gather.h"

#define EVEN 10 /* servers are even if they differ by less than this part of what they have on average */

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

/* A move to another server reads one partition, so the folders on others first join their top. */
static bool gather_before_move(const struct args *a, const char *root, struct bytes target, struct fault *why)
{
	struct cluster_record top;
	const struct gather_request request = {
		.config = a->config, .inbox = root, .server = top.server, .at_once = 1, .out = a->out
	};
	size_t count;

	if (!cluster_look_up(a->config, bytes_of(root), &top, why))
		return false;
	return !top.exists || location_same_server(bytes_of(top.server), location_of(target).server) ||
	       user_gather(&request, &count, why);
}

static bool move_user(const struct args *a, const char *root, struct fault *why)
{
	const struct bytes name = bytes_of(root);
	struct move_wishes w = { .out = a->out };
	struct buffer target = { 0 };
	bool ok = true;

	if (a->count == 2)
		buffer_add_str(&target, a->operands[1]);
	else
		ok = cluster_find(a->config, name, add_server_name, &target, why) &&
		     (target.n > 0 || fault_set(why, FAULT_CLIENT, "there is no mailbox %s", root));
	if (args_has(a, "--partition"))
		buffer_addf(&target, "!%s", args_text(a, "--partition"));
	buffer_add_u8(&target, '\0');
	move_wishes_add(&w, root, NULL, (const char *)target.p);
	if (a->count == 2)
		ok = move_check(a->config, name, location_of(bytes_of(a->operands[1])).server, args_has(a, "--check"),
		                a->out, why);
	if (ok && !args_has(a, "--check"))
		ok = gather_before_move(a, root, bytes_of((const char *)target.p), why) &&
		     move_jobs_run(a->config, &w, 1, why);
	if (ok)
		printer_field(a->out, "target", cell_str((const char *)target.p));
	move_wishes_fini(&w);
	buffer_fini(&target);
	return ok;
}

static bool run_user_move(const struct args *a, struct fault *why)
{
	struct buffer root = { 0 };
	bool ok = tree_home_root(a->config, a->operands[0], args_has(a, "--shared"), &root, why);
	char *name = arena_adopt_str(a->arena, &root);

	ok = ok && (args_has(a, "--cancel") ? move_job_cancel(a->config, name, why) : move_user(a, name, why));
	if (ok)
		printer_field(a->out, "mailbox", cell_str(name));
	return ok;
}

/* ---- rebalance ---- */

/* The server that has most, among those that are up and not drained. */
static struct survey_server *heaviest(const struct survey *s)
{
	struct survey_server *best = NULL;

	for (size_t i = 0; i < s->server_count; i++) {
		struct survey_server *one = &s->servers[i];

		if (one->is_up && !one->is_drained &&
		    (best == NULL ||
		     survey_weight(s, one->mailboxes, one->bytes) > survey_weight(s, best->mailboxes, best->bytes)))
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
		if (!s->servers[i].is_up || s->servers[i].is_drained)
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
		struct survey_server *source = heaviest(s), *target = survey_lightest(s, source);
		struct survey_part *p;
		uint64_t gap;

		if (target == NULL)
			return;
		gap = survey_weight(s, source->mailboxes, source->bytes) -
		      survey_weight(s, target->mailboxes, target->bytes);
		if (gap <= even || (p = choose_user(s, source, gap)) == NULL)
			return;
		survey_plan_move(w, source, target, p);
		p->has_root = false; /* once is enough */
	}
}

static void print_servers(const struct survey *s, const char *when, struct printer *out)
{
	for (size_t i = 0; i < s->server_count; i++) {
		const struct survey_server *one = &s->servers[i];

		if (one->is_drained)
			printer_text(out, "%s is drained, and is skipped\n", one->name);
		else if (!one->is_up)
			printer_text(out, "%s is down, and is skipped\n", one->name);
		else if (s->has_bytes)
			printer_text(out, "%s %s %.1f MB in %zu mailboxes\n", one->name, when,
			             (double)one->bytes / 1048576, one->mailboxes);
		else
			printer_text(out, "%s %s %zu mailboxes\n", one->name, when, one->mailboxes);
	}
	(void)fflush(stdout);
}

static bool run_rebalance(const struct args *a, struct fault *why)
{
	struct move_wishes w = { .out = a->out };
	struct survey s = { 0 };
	bool ok = survey_make(&s, a->config, true, why);

	if (ok) {
		print_servers(&s, "has", a->out);
		wish_even(&s, &w);
		if (w.count == 0)
			printer_text(a->out, "the servers are even\n");
		else
			printer_text(a->out, "%zu users to move\n", w.count);
		ok = move_jobs_run(a->config, &w, args_number(a, "--at-once", MOVES_AT_ONCE), why);
	}
	if (ok && w.count > 0)
		print_servers(&s, "now has", a->out);
	if (ok)
		printer_field(a->out, "moved", cell_number(w.moved));
	move_wishes_fini(&w);
	survey_fini(&s);
	return ok;
}

static enum cli_effect effect_of_user_move(const struct args *a)
{
	return args_has(a, "--check") ? COMMAND_SHOWS : COMMAND_CHANGES;
}

/* clang-format off */
const struct cli_command roost_user_move = {
	.name = "user move",
	.summary = "Move a user's mail to another server or partition",
	.operands = "NAME [SERVER]",
	.usage = "NAME SERVER[!PARTITION] [--shared] [--check] [--json] [-C FILE | --murder DIR]\n"
	         "NAME [SERVER] --partition NAME [--shared] [--check] [--json] [-C FILE | --murder DIR]\n"
	         "NAME --cancel [--shared] [--json] [-C FILE | --murder DIR]",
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
		OPTION_JSON,
		OPTION_CLUSTER),
	.config = INSTALLED_ADMIN,
	.choose_effect = effect_of_user_move,
	.check = check_move_target,
	.run = run_user_move,
};

const struct cli_command roost_rebalance = {
	.name = "rebalance",
	.summary = "Spread the users evenly over the servers",
	.description = "Moves users until the servers' sizes differ by less than a tenth of the average. The users "
	               "can keep working meanwhile. If the command is interrupted, you can run it again.",
	.example = "roost rebalance --at-once 5",
	.manual = "cluster.md",
	.options = OPTIONS(OPTION_CONCURRENT_MOVES, OPTION_JSON, OPTION_CLUSTER),
	.config = INSTALLED_ADMIN,
	.effect = COMMAND_OPERATES,
	.run = run_rebalance,
};
/* clang-format on */
