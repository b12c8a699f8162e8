/* route_bin.c - the routes for deleted events and contacts and their earlier versions, and for rewinding a calendar or
 * an address book. Each exists for the owner and for administrators. */
#include "api_names.h"
#include "cluster_common.h"
#include "deleted_mail.h"
#include "route_values.h"
#include "user_checks.h"

static bool is_bin_offered(const struct api_call *call)
{
	return call->route->role != API_USER || config_switch(call->config, "dav");
}

/* Releases OPTIONS. FIRST is NULL if the call has failed, and SECOND may be NULL. */
static json_t *run_on_bin(struct api_call *call, const char *command, json_t *options, const char *first,
                          const char *second)
{
	json_t *result;

	if (first == NULL || !is_bin_offered(call)) {
		json_decref(options);
		return first == NULL ? NULL : api_fail(call, 409, "this site offers no calendars and address books");
	}
	result = api_run_with(call, command, options, json_pack("[s s*]", first, second), NULL);
	if (result == NULL && json_get_flag(api_failed_output(call), "missing"))
		call->error_status = 404;
	return result;
}

static json_t *list_bin_items(struct api_call *call)
{
	const size_t limit = api_page_limit(call);
	const char *next = NULL;
	json_t *options, *items;

	if (!is_bin_offered(call))
		return json_pack("{s:[] s:n}", "items", "next");
	options = json_pack("[o]", json_sprintf("--limit=%zu", limit + 1));
	route_add_option(options, "--after", api_text(call, "after"));
	route_add_option(options, "--search", api_text(call, "q"));
	items = take_member(run_on_bin(call, "undelete --internal --list --all --items", options,
	                               deleted_mail_inbox(call), NULL),
	                    "items");
	if (items == NULL)
		return NULL;
	if (json_array_remove(items, limit) == 0)
		next = json_get_text(json_array_get(items, limit - 1), "id");
	return json_pack("{s:o s:s?}", "items", items, "next", next);
}

static json_t *restore_bin_item(struct api_call *call)
{
	json_t *options = json_array();

	route_add_option(options, "--item", api_text(call, "id"));
	return run_on_bin(call, "undelete --internal", options, deleted_mail_inbox(call), NULL);
}

/* The command fails if it has skipped an item, but its report is complete. */
static json_t *rewind_user_collection(struct api_call *call)
{
	json_t *options = json_array(), *report;

	route_add_option(options, "--to", api_text(call, "to"));
	if (route_is_true(call, "dry_run"))
		(void)json_array_append_new(options, json_string("--dry-run"));
	if (route_is_true(call, "partial"))
		(void)json_array_append_new(options, json_string("--partial"));
	report = run_on_bin(call, call->route->command, options, route_user(call), api_text(call, "id"));
	return report != NULL || json_object_get(api_failed_output(call), "undo") == NULL
	               ? report
	               : json_deep_copy(api_failed_output(call));
}

/* clang-format off */
#define BIN_OWNER { "user", .help = "The user's name.", .resolve = user_of_content },
#define BIN_NO_OWNER

#define BIN_ROUTES(base, caller, in_user, own) \
	{ "GET", base "/deleted-items", "list" own "DeletedItems", "List deleted and earlier versions of events and contacts", \
	  .description = "The latest removal comes first, and `q` searches the title and the name of the collection. " \
	                 "`state` is `changed` if the item exists in a later version.", \
	  .scope = "calendars", .role = caller, .inputs = (const struct api_input[]){ in_user { 0 } }, \
	  .result = "{id:string kind:'event'|'task'|'contact' title:string state:'deleted'|'changed' collection:string " \
	            "collection_name:string saved:time removed:time bytes:integer}", \
	  .page_key = "id", .command = "undelete", .handle = list_bin_items }, \
	{ "POST", base "/deleted-items/restore", "restore" own "DeletedItem", "Restore a version of an event or a contact", \
	  .description = "The version that it replaces is kept. `scheduled` is true if a meeting's participants are notified.", \
	  .scope = "calendars", .role = caller, \
	  .inputs = API_INPUTS(in_user { "id", .help = "The id from the list.", .flags = API_REQUIRED }), \
	  .result = "{scheduled:boolean}", .command = "undelete", .handle = restore_bin_item }

#define REWIND_ROUTE(base, caller, in_user, name, word, a_noun) \
	{ "POST", base "/{id}/rewind", "rewind" name, "Put " a_noun " back as it was at an earlier time", \
	  .description = "It is refused if the history of that time is incomplete. A rewind to `undo` reverses it. " \
	                 "`scheduled` counts the meetings whose participants are notified.", \
	  .scope = "calendars", .role = caller, \
	  .inputs = API_INPUTS(in_user { "id", .help = "The last segment of its URL.", .flags = API_REQUIRED }, \
		{ "to", "time", .help = "Changes from this second on are taken back.", .flags = API_REQUIRED }, \
		{ "dry_run", "boolean", .help = "Only count the changes." }, \
		{ "partial", "boolean", .help = "If the history is incomplete, restore the remaining versions and remove nothing." }), \
	  .result = "{restored:integer reverted:integer removed:integer skipped:integer complete:boolean undo:time|null " \
	            "scheduled:integer skips:[{title:string reason:string}]}", \
	  .command = word " rewind", .handle = rewind_user_collection }

const struct api_route bin_routes[] = {
	BIN_ROUTES("/users/{user}", API_DOMAIN_ADMIN, BIN_OWNER, ""),
	REWIND_ROUTE("/users/{user}/calendars", API_DOMAIN_ADMIN, BIN_OWNER, "Calendar", "calendar", "a calendar"),
	REWIND_ROUTE("/users/{user}/address-books", API_DOMAIN_ADMIN, BIN_OWNER, "AddressBook", "addressbook", "an address book"),
	BIN_ROUTES("/account", API_USER, BIN_NO_OWNER, "Own"),
	REWIND_ROUTE("/account/calendars", API_USER, BIN_NO_OWNER, "OwnCalendar", "calendar", "a calendar"),
	REWIND_ROUTE("/account/address-books", API_USER, BIN_NO_OWNER, "OwnAddressBook", "addressbook", "an address book"),
	{ 0 },
};
/* clang-format on */
