/* route_trace.c - the routes that find out what has happened to a message, or to a user's commands. The record names
 * users only by the names that they had, and a message can cross domains, so only the cluster's administrators may
 * search it. A recording of commands belongs to one account, so the administrators of its domain may have it too. */
#include <string.h>

#include "cluster_common.h"
#include "recording.h"
#include "user_checks.h"

#define MAX_EVENTS 1000

static void rename_trace_fields(json_t *object)
{
	static const char *const names[][2] = {
		{ "reason", "reason_code" }, /* before the next one gets this name */
		{ "msgid", "message_id" },   { "queue", "queue_id" }, { "id", "delivery_id" },
		{ "mbox", "mailbox" },       { "size", "bytes" },     { "why", "reason" },
	};

	for (size_t i = 0; i < sizeof(names) / sizeof(names[0]); i++)
		rename_member(object, names[i][0], names[i][1]);
}

/* The newest items of the array KEY of STORY, under the API's names. */
static json_t *newest_items(const json_t *story, const char *key)
{
	const json_t *all = json_object_get(story, key);
	const size_t count = json_array_size(all);
	json_t *items = json_array();

	for (size_t i = count > MAX_EVENTS ? count - MAX_EVENTS : 0; i < count; i++) {
		json_t *item = json_deep_copy(json_array_get(all, i));

		rename_trace_fields(item);
		(void)json_array_append_new(items, item);
	}
	return items;
}

static bool is_complete(const json_t *story)
{
	const json_t *hosts = json_object_get(story, "hosts");

	for (size_t i = 0; i < json_array_size(hosts); i++) {
		const json_t *host = json_array_get(hosts, i);

		if (strcmp(json_get_text(host, "state"), "answered") != 0 || json_get_flag(host, "limited"))
			return false;
		if (json_get_flag(host, "cut") || json_get_number(host, "lost") > 0)
			return false;
	}
	return !json_get_flag(story, "cut") && json_array_size(json_object_get(story, "events")) <= MAX_EVENTS;
}

/* The members that a trace and a recording have in common. */
static json_t *describe_story(const json_t *story)
{
	return json_pack("{s:o, s:o, s:b}", "events", newest_items(story, "events"), "hosts",
	                 newest_items(story, "hosts"), "complete", is_complete(story));
}

static json_t *trace(struct api_call *call)
{
	const bool is_search = api_text(call, "user") != NULL || api_text(call, "from") != NULL ||
	                       api_text(call, "to") != NULL || api_text(call, "subject") != NULL;
	json_t *story, *result;

	if ((api_text(call, "id") != NULL) + (api_text(call, "mailbox") != NULL) + is_search != 1)
		return api_fail(call, 422, "send either id or mailbox, or search with user, from, to and subject");
	/* The command fails if it finds nothing, or if a host does not answer. */
	story = result_or_partial(call, api_run_route(call), "hosts");
	if (story == NULL)
		return NULL;
	result = describe_story(story);
	(void)json_object_set_new(result, "last_seen", newest_items(story, "last_seen"));
	(void)json_object_set_new(result, "records_subjects", json_boolean(json_get_flag(story, "records_subjects")));
	(void)json_object_set_new(result, "records_mta",
	                          json_boolean(config_string(call->config, "queue_socket") != NULL));
	json_decref(story);
	return result;
}

static json_t *get_recording(struct api_call *call)
{
	json_t *recording = result_or_partial(call, api_run_route(call), "hosts"), *result;

	if (recording == NULL)
		return NULL;
	result = describe_story(recording);
	(void)json_object_set(result, "until", json_object_get(recording, "until"));
	json_decref(recording);
	if (call->caller.domain != NULL)
		(void)json_object_del(result, "hosts");
	return result;
}

/* clang-format off */
#define TRACE_HOSTS_TYPE "[{name:string state:'answered'|'failed'|'too_old' reason?:string since?:time limited:boolean}]"

const struct api_route trace_routes[] = {
	{ "GET", "/trace", "traceMail", "Show what has happened to a message, a mailbox or a user's mail",
	  .description = "The result has the newest 1,000 events, the oldest first. `complete` is false if a host did "
	                 "not answer, or if events are missing. `user`, `from`, `to` and `subject` can be combined. "
	                 "`records_mta` is true if the trace includes Postfix's events.",
	  .scope = "trace",
	  .inputs = API_INPUTS(
		{ .name = "id", .help = "A Message-ID, the MTA's queue id, or a delivery id.", .as = API_OPERAND },
		{ .name = "mailbox", .help = "The name of a mailbox, such as `user/fred/Work`.", .as = "--mailbox" },
		{ .name = "user", .help = "A user who has received, sent or changed mail, or whose commands were refused.", .as = "--user" },
		{ .name = "from", .help = "An address or a domain, of the envelope sender or in `From`.", .as = "--from" },
		{ .name = "to", .help = "An address, such as an alias, or a domain, to which the mail was sent.", .as = "--to" },
		{ .name = "subject", .help = "A part of the subject. Subjects are recorded only with `trace_subjects`.", .as = "--subject" }),
	  .result = "{events:[{time:time host:string event:string text:string message_id?:string queue_id?:string "
	            "delivery_id?:string from?:string to?:string user?:string mailbox?:string uid?:integer "
	            "bytes?:integer server?:string reason?:string program?:string command?:string author?:string "
	            "subject?:string client?:string outcome?:string reason_code?:string scope?:string rule?:string "
	            "verified?:string score?:string symbols?:string}] "
	            "last_seen:[{mailbox:string uid:integer}] hosts:" TRACE_HOSTS_TYPE " complete:boolean "
	            "records_subjects:boolean records_mta:boolean}",
	  .command = "trace", .handle = trace },
	{ "PUT", "/users/{user}/recording", "startRecording", "Record a user's IMAP commands for a limited time",
	  .description = "Passwords, messages and search texts are left out.",
	  .scope = "trace", .role = API_DOMAIN_ADMIN,
	  .inputs = API_INPUTS(
		INPUT_USER(user_of_content),
		{ .name = "minutes", .type = "integer", .help = "The duration; the default is 60.", .as = "--minutes",
		  .max = RECORDING_MAX_MINUTES }),
	  .result = "{until:time}",
	  .command = "session record" },
	{ "DELETE", "/users/{user}/recording", "stopRecording", "Stop recording a user's IMAP commands",
	  .scope = "trace", .role = API_DOMAIN_ADMIN,
	  .inputs = API_INPUTS(INPUT_USER(user_of_content)),
	  .command = "session record --stop" },
	{ "GET", "/users/{user}/recording", "getRecording", "Show a user's recorded IMAP commands",
	  .description = "The result has the newest 1,000 events, the oldest first. `until` is null unless commands are "
	                 "being recorded. Only the cluster's administrators get `hosts`.",
	  .scope = "trace", .role = API_DOMAIN_ADMIN,
	  .inputs = API_INPUTS(INPUT_USER(user_of_content)),
	  .result = "{until:time|null events:[{time:time host:string event:string text:string client:string "
	            "program?:string mailbox?:string command?:string reason?:string}] hosts?:" TRACE_HOSTS_TYPE " "
	            "complete:boolean}",
	  .command = "session recording", .handle = get_recording },
	{ 0 },
};
/* clang-format on */
