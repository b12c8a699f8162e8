/* route_mailboxes.c - the routes for the directory's mailboxes, and for users and copies that need a decision after a
 * restore or a migration. */
#include "api_names.h"
#include "cluster_common.h"
#include "names.h"

static json_t *list_mailboxes(struct api_call *call)
{
	const char *server = api_text(call, "server");
	/* The command takes the beginning of a location. */
	json_t *operands = server != NULL ? json_pack("[s+]", server, "!") : NULL;

	return split_locations(take_member(api_run_with(call, "mailbox list", NULL, operands, NULL), "mailboxes"));
}

static json_t *show_mailbox(struct api_call *call)
{
	json_t *found = split_locations(take_member(refusal_as(call, 404, api_run_route(call)), "mailboxes"));
	json_t *mailbox = json_incref(json_array_get(found, 0));

	json_decref(found);
	return mailbox;
}

/* TEXT if one of ITEMS has it as its member KEY. It releases ITEMS, which are NULL after a failure. */
static const char *require_listed(struct api_call *call, json_t *items, const char *key, const char *text)
{
	bool is_listed = false;

	for (size_t i = 0; i < json_array_size(items); i++)
		is_listed = is_listed ||
		            names_is_in_tree(bytes_of(text), bytes_of(registry_text(json_array_get(items, i), key)));
	json_decref(items);
	if (call->error_status != 0)
		return NULL;
	return is_listed ? text : api_fail(call, 404, "there is no copy %s", text);
}

/* A copy can be released while other servers are down. */
static const char *quarantined_copy(struct api_call *call, const char *text)
{
	json_t *copies = take_member(api_run(call, "quarantine list", NULL), "copies");

	if (call->error_status == 503) {
		call->error_status = 0;
		return text;
	}
	return require_listed(call, copies, "id", text);
}

static const char *standby_copy(struct api_call *call, const char *text)
{
	return require_listed(call, take_member(api_run(call, "standby list", NULL), "copies"), "name", text);
}

#define MAILBOX_TYPE "{name:string server:string partition:string state:'active'|'reserved' acl:string}"

/* clang-format off */
#define OPTIONAL_SERVER_INPUT(text, passed_as) \
	{ .name = "server", .help = (text), .resolve = known_server, .as = (passed_as) }
#define COPY_SERVER_INPUT OPTIONAL_SERVER_INPUT("The server, if several have a copy.", API_OPERAND)
#define QUARANTINED_INPUT \
	{ .name = "id", .help = "The id of the copy.", .flags = API_REQUIRED, .resolve = quarantined_copy, .as = API_OPERAND }
#define STANDBY_INPUT \
	{ .name = "mailbox", .help = "The internal name of the copy, such as `user.bob`.", .flags = API_REQUIRED, \
	  .resolve = standby_copy, .as = API_OPERAND }

const struct api_route mailboxes_routes[] = {
	{ "GET", "/mailboxes", "listMailboxes", "List the directory's mailboxes by their internal names",
	  .description = "Each page reads the complete list of the cluster, or of the server.",
	  .scope = "cluster", .inputs = API_INPUTS(OPTIONAL_SERVER_INPUT("List only this server's mailboxes.", NULL)),
	  .result = MAILBOX_TYPE, .page_key = "name", .command = "mailbox list", .handle = list_mailboxes },
	{ "GET", "/mailboxes/{mailbox}", "getMailbox", "Show where a mailbox is stored",
	  .scope = "cluster",
	  .inputs = API_INPUTS({ .name = "mailbox", .help = "The internal name, such as `user.fred.Sent`.",
	                         .flags = API_REQUIRED, .as = API_OPERAND }),
	  .result = MAILBOX_TYPE, .command = "mailbox find", .handle = show_mailbox },
	{ "GET", "/missing-users", "listMissingUsers", "List the users whose INBOX is lost",
	  .scope = "cluster", .result = "{user:string server:string since:time}", .page_key = "user",
	  .command = "user missing", .list = "missing" },
	{ "POST", "/missing-users/{user}/recreate", "recreateUser", "Give a missing user an empty INBOX",
	  .scope = "cluster",
	  .inputs = API_INPUTS(
		{ .name = "user", .help = "The name of the user.", .flags = API_REQUIRED, .resolve = api_user,
		  .as = API_OPERAND },
		OPTIONAL_SERVER_INPUT("Create it there, instead of on the user's last server.", "--server")),
	  .result = "{user:string server:string}", .command = "user recreate", .handle = run_or_conflict },
	{ "GET", "/quarantine", "listQuarantine", "List the quarantined copies of mailboxes",
	  .scope = "cluster",
	  .result = "{id:string mailbox:string server:string partition:string reason:string mailboxes:integer "
	            "messages:integer bytes:integer since:time}",
	  .page_key = "mailbox id", .command = "quarantine list", .list = "copies" },
	{ "POST", "/quarantine/{id}/release", "releaseQuarantinedCopy", "Give a quarantined copy to its owner or another user",
	  .scope = "cluster",
	  .inputs = API_INPUTS(
		QUARANTINED_INPUT,
		{ .name = "user", .help = "Put the copy into a new folder of this user.", .resolve = api_user,
		  .as = "--user" }),
	  .result = "{id:string server:string user:string|null folder?:string}", .command = "quarantine release",
	  .handle = run_or_conflict },
	{ "DELETE", "/quarantine/{id}", "deleteQuarantinedCopy", "Delete a quarantined copy permanently",
	  .scope = "cluster", .inputs = API_INPUTS(QUARANTINED_INPUT),
	  .command = "quarantine delete", .handle = run_or_conflict },
	{ "GET", "/standby", "listStandbyCopies", "List the standby copies that Cyrus has replicated",
	  .scope = "cluster", .inputs = API_INPUTS(OPTIONAL_SERVER_INPUT("List only this server's copies.", API_OPERAND)),
	  .result = "{name:string server:string mailboxes:integer messages:integer state:'standby'|'incomplete'}",
	  .page_key = "name server", .command = "standby list", .list = "copies" },
	{ "POST", "/standby/{mailbox}/adopt", "adoptStandbyCopy", "Make a standby copy the real one",
	  .scope = "cluster", .inputs = API_INPUTS(STANDBY_INPUT, COPY_SERVER_INPUT),
	  .is_job = true, .command = "standby adopt", .handle = run_or_conflict },
	{ "DELETE", "/standby/{mailbox}", "dropStandbyCopy", "Delete a standby copy",
	  .scope = "cluster", .inputs = API_INPUTS(STANDBY_INPUT, COPY_SERVER_INPUT),
	  .command = "standby drop", .handle = run_or_conflict },
	{ "POST", "/users/{user}/adopt", "adoptUser", "Make a user's standby copy the real one",
	  .scope = "cluster",
	  .inputs = API_INPUTS(
		{ .name = "user", .help = "The name of the user.", .flags = API_REQUIRED, .resolve = api_any_user,
		  .as = API_OPERAND },
		COPY_SERVER_INPUT),
	  .is_job = true, .command = "user adopt", .handle = run_or_conflict },
	{ 0 },
};
/* clang-format on */
