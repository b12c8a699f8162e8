/* route_servers.c - the routes that fail servers over, and that empty servers and partitions. */
#include <string.h>

#include "cluster.h"
#include "cluster_common.h"

/* A second failover would undo the first. */
static json_t *fail_over(struct api_call *call)
{
	if (call->is_retry)
		return api_fail(call, 409,
		                "an earlier attempt with this Idempotency-Key may have changed the master; check "
		                "the server, and use a new key if necessary");
	return run_or_conflict(call);
}

static bool check_member(struct api_call *call, const char *server, const char *member)
{
	bool is_known;
	struct cluster c;
	struct fault why;

	if (!cluster_read(call->config, &c, &why))
		return api_fail_with(call, &why) != NULL;
	is_known = cluster_node(&c, bytes_of(server), bytes_of(member)) != NULL;
	cluster_fini(&c);
	return is_known || api_fail(call, 422, "%s has no member %s", server, member) != NULL;
}

static json_t *promote(struct api_call *call)
{
	return check_member(call, api_text(call, "server"), api_text(call, "member")) ? run_or_conflict(call) : NULL;
}

static json_t *list_partitions(struct api_call *call)
{
	return as_items(split_locations(take_member(api_run(call, "partition list", NULL), "partitions")));
}

/* The command would report a partition that does not exist as emptied. */
static const char *known_partition(struct api_call *call, const char *text)
{
	json_t *items = take_member(list_partitions(call), "items");
	const char *server = api_text(call, "server");
	bool is_known = false;

	for (size_t i = 0; i < json_array_size(items); i++) {
		const json_t *p = json_array_get(items, i);

		is_known = is_known || (bytes_equal_nocase_str(bytes_of(server), json_get_text(p, "server")) &&
		                        strcmp(json_get_text(p, "partition"), text) == 0);
	}
	json_decref(items);
	if (call->error_status != 0)
		return NULL;
	return is_known ? text : api_fail(call, 404, "%s has no partition %s", server, text);
}

static const char *drain_target(struct api_call *call, const char *text)
{
	const char *server = known_server(call, text), *partition = api_text(call, "target_partition");

	if (server == NULL || !check_target_partition(call, server, partition))
		return NULL;
	if (strcmp(server, api_text(call, "server")) != 0)
		return check_target_not_drained(call, server) ? server : NULL;
	if (partition == NULL || strcmp(partition, api_text(call, "partition")) == 0)
		return api_fail(call, 422, "the target must be another server or partition");
	return server;
}

static json_t *drain_partition(struct api_call *call)
{
	const char *partition = api_text(call, "target_partition");
	const json_t *at_once = json_object_get(call->input, "at_once");
	json_t *from = json_sprintf("%s!%s", api_text(call, "server"), api_text(call, "partition"));
	json_t *to = json_sprintf("%s%s%s", api_text(call, "target_server"), partition != NULL ? "!" : "",
	                          partition != NULL ? partition : "");
	json_t *options = at_once != NULL ? json_pack("[o]", json_sprintf("--at-once=%" JSON_INTEGER_FORMAT,
	                                                                  json_integer_value(at_once)))
	                                  : NULL;

	return refusal_as(call, 409,
	                  api_run_with(call, "partition drain", options, json_pack("[o, o]", from, to), NULL));
}

#define MASTER_TYPE "{server:string master:string previous_master:string|null epoch:integer}"
#define MOVED_TYPE "{moved:integer}"

/* clang-format off */
const struct api_route servers_routes[] = {
	{ "POST", "/servers/{server}/failover", "failOverServer", "Hand the master role to another in-sync member",
	  .description = "The response comes when the new master is serving. No mail is rejected or lost.",
	  .scope = "cluster", .inputs = API_INPUTS(SERVER_INPUT(API_OPERAND)),
	  .result = MASTER_TYPE, .command = "failover", .handle = fail_over },
	{ "POST", "/servers/{server}/promote", "promoteMember", "Make a specific member the master",
	  .scope = "cluster",
	  .inputs = API_INPUTS(
		SERVER_INPUT(API_OPERAND),
		{ .name = "member", .help = "The new master.", .flags = API_REQUIRED, .as = API_OPERAND },
		{ .name = "force", .type = "boolean", .as = "--yes",
		  .help = "Promote the member although the members that may have newer mail are down." }),
	  .result = MASTER_TYPE, .command = "promote", .handle = promote },
	{ "POST", "/servers/{server}/drain", "drainServer", "Move all mailboxes of a server to other servers",
	  .description = "The server gets no new users until it is undrained.",
	  .scope = "cluster", .inputs = API_INPUTS(SERVER_INPUT(API_OPERAND), AT_ONCE_INPUT),
	  .result = MOVED_TYPE, .is_job = true, .command = "server drain", .handle = run_or_conflict },
	{ "POST", "/servers/{server}/undrain", "undrainServer", "Let a drained server have users again",
	  .scope = "cluster", .inputs = API_INPUTS(SERVER_INPUT(API_OPERAND)),
	  .result = "{server:string drained:boolean}", .command = "server undrain" },
	{ "POST", "/servers/{server}/forget", "forgetServer", "Remove a lost server's mailboxes from the directory",
	  .description = "All members of the server must be down.",
	  .scope = "cluster",
	  .inputs = API_INPUTS(
		SERVER_INPUT(API_OPERAND),
		{ .name = "confirm", .type = "boolean", .as = "--yes",
		  .help = "Remove the mailboxes. Otherwise they are only counted." }),
	  .result = "{server:string mailboxes:integer forgotten:boolean}", .command = "server forget",
	  .handle = run_or_conflict },
	{ "POST", "/servers/{server}/give-up", "giveUpServer", "Stop waiting for a lost server to report its mailboxes",
	  .scope = "cluster",
	  .inputs = API_INPUTS(SERVER_INPUT(API_OPERAND)),
	  .command = "mailbox give-up", .handle = run_or_conflict },
	{ "POST", "/rebalance", "rebalance", "Spread the users evenly over the servers",
	  .scope = "cluster", .inputs = API_INPUTS(AT_ONCE_INPUT),
	  .result = MOVED_TYPE, .is_job = true, .command = "rebalance", .handle = run_or_conflict },
	{ "GET", "/partitions", "listPartitions", "List the partitions of all servers",
	  .scope = "cluster", .result = "{items:[{server:string partition:string users:integer mailboxes:integer}]}",
	  .command = "partition list", .handle = list_partitions },
	{ "POST", "/servers/{server}/partitions/{partition}/drain", "drainPartition", "Move all mailboxes off a partition",
	  .scope = "cluster",
	  .inputs = API_INPUTS(
		SERVER_INPUT(NULL),
		{ .name = "partition", .help = "The partition to empty.", .flags = API_REQUIRED,
		  .resolve = known_partition },
		{ .name = "target_server", .help = "The server that gets the mailboxes. It may be the same one.",
		  .flags = API_REQUIRED, .resolve = drain_target },
		{ .name = "target_partition", .help = "The partition that gets the mailboxes." },
		AT_ONCE_INPUT),
	  .result = MOVED_TYPE, .is_job = true, .command = "partition drain", .handle = drain_partition },
	{ 0 },
};
/* clang-format on */
