/* route_queue.c - the mail that waits in Postfix on the frontends' hosts. */
#include "cluster_common.h"

/* The command fails if a host has not answered, but the results of the others still count. */
static json_t *run_queue_route(struct api_call *call)
{
	const json_t *ids = json_object_get(call->input, "ids");
	json_t *result;

	if (ids != NULL && json_array_size(ids) == 0) /* the other filters alone would select more */
		return api_fail(call, 422, "ids is empty");
	result = api_run_route(call);
	if (result == NULL && json_get_flag(api_failed_output(call), "complete"))
		return api_fail(call, 404, "no message with such an id is in a state that permits this");
	return result_or_partial(call, result, "hosts");
}

/* clang-format off */
#define QUEUE_FILTERS \
	{ .name = "user", .help = "Only the mail that this user has submitted, or that Roost has sent for them.", .as = "--user" }, \
	{ .name = "from", .help = "The envelope sender: an address, `@DOMAIN`, or `<>` for bounces.", .as = "--from" }, \
	{ .name = "to", .help = "A remaining recipient: an address or `@DOMAIN`.", .as = "--to" }, \
	{ .name = "state", .type = "'waiting'|'deferred'|'held'", .help = "Only the messages in this state.", .as = "--state" }, \
	{ .name = "older_than", .help = "The least time that they have waited, such as `2h`.", .as = "--older-than" }, \
	{ .name = "host", .help = "Only the queue of this frontend's host.", .as = "--host" }
#define QUEUE_OUTCOME \
	"count:integer complete:boolean " \
	"hosts:[{name:string state:'answered'|'incomplete'|'failed'|'no_queue' count:integer reason:string|null " \
	"copies:integer|null takeover_in_s:integer|null}]"
#define QUEUE_INCOMPLETE "`complete` is false if a host did not answer or finish. If it is down, `copies` is the " \
	"number of matching copies of its mail, which another host takes over in `takeover_in_s` seconds. They are listed " \
	"with `copy`, and cannot be changed until then."
#define QUEUE_CHANGE(command_name) \
	.scope = "cluster", \
	.inputs = API_INPUTS( \
		{ .name = "ids", .type = "[string]", .help = "Queue ids.", .as = API_OPERAND }, \
		{ .name = "all", .type = "boolean", .help = "Select all messages, instead of ids and filters.", .as = "--all" }, \
		QUEUE_FILTERS), \
	.result = "{" QUEUE_OUTCOME "}", .command = (command_name), .handle = run_queue_route

const struct api_route queue_routes[] = {
	{ "GET", "/queue", "listQueue", "List the mail that waits in Postfix",
	  .description = "The oldest messages come first, and `count` is the number of all that match. " QUEUE_INCOMPLETE,
	  .scope = "cluster",
	  .inputs = API_INPUTS(QUEUE_FILTERS,
		{ .name = "limit", .type = "integer", .help = "The number of messages, from 1 to 1000. The default is 100.",
		  .as = "--limit", .max = 1000 }),
	  .result = "{messages:[{id:string host:string state:'waiting'|'deferred'|'held' age_s:integer size:integer "
	            "user:string|null sender:string recipient_count:integer recipients:[{address:string reason:string}] "
	            "copy:boolean}] "
	            QUEUE_OUTCOME "}",
	  .command = "queue list", .handle = run_queue_route },
	{ "POST", "/queue/retry", "retryQueuedMail", "Try to deliver queued mail now",
	  .description = QUEUE_INCOMPLETE, QUEUE_CHANGE("queue retry") },
	{ "POST", "/queue/hold", "holdQueuedMail", "Keep queued mail from being delivered",
	  .description = QUEUE_INCOMPLETE, QUEUE_CHANGE("queue hold") },
	{ "POST", "/queue/release", "releaseQueuedMail", "Deliver held mail",
	  .description = QUEUE_INCOMPLETE, QUEUE_CHANGE("queue release") },
	{ "POST", "/queue/delete", "deleteQueuedMail", "Delete queued mail permanently",
	  .description = "The messages are lost, and their senders are not notified. " QUEUE_INCOMPLETE,
	  QUEUE_CHANGE("queue delete --yes") },
	{ 0 },
};
/* clang-format on */
