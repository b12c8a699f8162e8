/* cmd_failover.c - `roost promote SERVER MEMBER` and `roost failover SERVER`: ask the mupdate server, which asks the
 * master; the answer comes when the new term stands. */
#include <stdio.h>
#include <string.h>

#include "clock.h"
#include "cluster.h"
#include "command.h"
#include "http_get.h"
#include "json_get.h"
#include "master_call.h"
#include "readmit_wire.h"
#include "thread.h"

/* A little longer than the mupdate server itself waits. */
#define PROMOTE_MS 35000
#define SERVING_MS 10000
#define ASK_MS 1000
#define READMIT_POLL_US 200000

/* The directory's word is given before the new master has taken it up: wait until it says so itself. False: it
 * has not done so in time. */
static bool wait_serving(const struct cluster *c, const struct cluster_server *s)
{
	uint64_t end = clock_mono_ms() + SERVING_MS;
	const struct cluster_node *master = cluster_master(c, bytes_of(s->name));
	const char *admin = master != NULL ? master->at.at[SERVICE_ADMIN] : "";

	while (admin[0] != '\0' && http_get(admin, "/role", ASK_MS) != 200) {
		if (clock_mono_ms() >= end)
			return false;
		thread_sleep_us(2000);
	}
	return true;
}

static bool print_master(const struct args *a, const char *before, bool is_forced, uint64_t began_ms, struct fault *why)
{
	struct cluster c;
	const struct cluster_server *s;

	if (!cluster_read(a->config, &c, why))
		return false;
	s = cluster_server(&c, bytes_of(a->operands[0]));
	if (s != NULL) {
		if (!wait_serving(&c, s))
			(void)fprintf(
				stderr,
				"warning: %s has the term, but has not confirmed that it serves; see `roost status`\n",
				s->master);
		printer_field(a->out, "server", cell_str(s->name));
		printer_field(a->out, "master", cell_str(s->master));
		printer_field(a->out, "previous_master", cell_optional(bytes_of(before)));
		printer_field(a->out, "epoch", cell_number(s->epoch));
	}
	if (s != NULL && !is_forced && strcmp(before, s->master) == 0)
		printer_text(a->out, "%s: %s is the master already (epoch %llu)\n", s->name, s->master,
		             (unsigned long long)s->epoch);
	else if (s != NULL)
		printer_text(a->out, "%s: %s is the master now (epoch %llu); it took %llu ms\n", s->name, s->master,
		             (unsigned long long)s->epoch, (unsigned long long)(clock_mono_ms() - began_ms));
	cluster_fini(&c);
	return true;
}

/* Whether MEMBER is in sync; if it is empty, whether any member besides the master is. */
static bool is_successor_in_sync(const struct cluster_server *s, const char *member)
{
	return member[0] != '\0' ? bytes_has_word(bytes_of(s->in_sync), bytes_of(member))
	                         : strchr(s->in_sync, ' ') != NULL;
}

/* The master may keep MEMBER out of the in-sync set because it is slow or flapping, and the operator overrides that.
 * True: it is in the set now. */
static bool readmit_successor(const struct args *a, const char *member)
{
	const uint64_t end = clock_mono_ms() + PROMOTE_MS;
	struct master_call call;
	struct cluster c;
	struct fault ignored;
	json_t *response;
	bool is_coming, is_in_sync = false;

	master_call_open_server(&call, a->config, a->operands[0]);
	call.patience_ms = 0;
	response = master_call_send(&call, READMIT_CALL, json_pack("{s:s}", "member", member), BYTES_NONE, &ignored);
	is_coming = json_get_flag(response, "readmitted");
	json_decref(response);
	master_call_close(&call);
	while (is_coming && !is_in_sync && clock_mono_ms() < end && cluster_read(a->config, &c, &ignored)) {
		const struct cluster_server *s = cluster_server(&c, bytes_of(a->operands[0]));

		is_in_sync = s != NULL && is_successor_in_sync(s, member);
		cluster_fini(&c);
		thread_sleep_us(READMIT_POLL_US);
	}
	return is_in_sync;
}

static bool hand_over_to(const struct args *a, const char *member, bool is_forced, struct fault *why)
{
	struct bytes args[] = { bytes_of(a->operands[0]), bytes_of(member) };
	struct cluster c;
	const struct cluster_server *s;
	char *before;
	uint64_t began;
	bool may_be_kept_out, ok;

	if (!cluster_read_for_server(a->config, args[0], &c, &s, why))
		return false;
	before = s != NULL ? arena_str(a->arena, bytes_of(s->master)) : NULL;
	may_be_kept_out = s != NULL && !is_successor_in_sync(s, member) && cluster_master(&c, args[0]) != NULL;
	cluster_fini(&c);
	if (before == NULL)
		return fault_set(why, FAULT_CLIENT, "there is no server %s; `roost status` lists the servers",
		                 a->operands[0]);
	began = clock_mono_ms();
	ok = cluster_command(a->config, is_forced ? "XFORCE" : "XPROMOTE", args, 2, PROMOTE_MS, NULL, NULL, why);
	if (!ok && may_be_kept_out && readmit_successor(a, member))
		ok = cluster_command(a->config, "XPROMOTE", args, 2, PROMOTE_MS, NULL, NULL, why);
	return ok && print_master(a, before, is_forced, began, why);
}

static bool run_promote(const struct args *a, struct fault *why)
{
	return hand_over_to(a, a->operands[1], args_has(a, "--yes"), why);
}

static bool run_failover(const struct args *a, struct fault *why)
{
	return hand_over_to(a, "", false, why);
}

/* clang-format off */
const struct cli_command roost_failover = {
	.name = "failover",
	.summary = "Hand a server's master role to another member",
	.operands = "SERVER",
	.description = "The master of SERVER hands over to any member that is in sync. The command returns when the "
	               "new master is serving. No mail is rejected or lost. You do not need this command when a "
	               "master dies, because it is replaced automatically.",
	.example = "roost failover backenda",
	.manual = "cluster.md",
	.options = OPTIONS(OPTION_JSON, OPTION_CLUSTER),
	.config = INSTALLED_ADMIN,
	.effect = COMMAND_OPERATES,
	.skips_naming_rules = true,
	.run = run_failover,
};

const struct cli_command roost_promote = {
	.name = "promote",
	.summary = "Make a specific member the master",
	.operands = "SERVER MEMBER",
	.description = "The master of SERVER hands over to MEMBER, which must be in sync or remote. The command "
	               "returns when MEMBER is serving. No mail is rejected or lost.",
	.example = "roost promote backenda backenda1",
	.manual = "cluster.md",
	.options = OPTIONS(
		{ .name = "--yes",
		  .help = "Force the promotion on a server that is waiting for all its members because the "
		          "directory may be out of date, or whose in-sync members are all down. Make sure that they "
		          "are not serving. Mail that only a missing member has is unavailable until "
		          "that member returns and salvages it. A member that is empty, or whose snapshot or "
		          "restore is unfinished, is still rejected." },
		OPTION_JSON,
		OPTION_CLUSTER),
	.config = INSTALLED_ADMIN,
	.effect = COMMAND_OPERATES,
	.skips_naming_rules = true,
	.run = run_promote,
};
/* clang-format on */
