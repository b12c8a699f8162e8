/* route_collections.c - the routes for calendars and address books, for their owner and for administrators. */
#include <string.h>

#include "api_names.h"
#include "route_values.h"
#include "user_checks.h"

static bool check_dav_is_offered(struct api_call *call)
{
	return call->route->role != API_USER || config_switch(call->config, "dav") ||
	       api_fail(call, 409, "this site offers no calendars and address books");
}

/* LAST_OPERAND may be NULL. */
static json_t *run_on_collection(struct api_call *call, json_t *options, const char *last_operand)
{
	json_t *result;

	if (!check_dav_is_offered(call)) {
		json_decref(options);
		return NULL;
	}
	result = api_run_with(call, call->route->command, options,
	                      json_pack("[s s* s*]", route_user(call), api_text(call, "id"), last_operand), NULL);
	if (result == NULL && json_get_flag(api_failed_output(call), "missing"))
		call->error_status = 404;
	return result;
}

/* The command lists the shares of all collections together. */
static json_t *shares_of_collection(const json_t *result, const json_t *id)
{
	json_t *own = json_array(), *share;
	size_t i;

	json_array_foreach (json_object_get(result, "shares"), i, share) {
		if (json_equal(json_object_get(share, "id"), id))
			(void)json_array_append(own, share);
	}
	return own;
}

static json_t *list_user_collections(struct api_call *call)
{
	const bool hides_feeds = call->caller.token != NULL &&
	                         !api_scopes_allow(call->caller.scopes, "calendars", true);
	json_t *result = run_on_collection(call, NULL, NULL), *collections = json_object_get(result, "collections"), *c;
	size_t i;

	json_array_foreach (collections, i, c) {
		(void)json_object_set_new(c, "shares", shares_of_collection(result, json_object_get(c, "id")));
		if (hides_feeds)
			(void)json_object_del(c, "feed");
	}
	json_incref(collections);
	json_decref(result);
	return collections;
}

static json_t *change_user_collection(struct api_call *call)
{
	static const char *const settings[] = { "name", "color" };
	json_t *options = json_array();

	for (size_t i = 0; i < sizeof(settings) / sizeof(settings[0]); i++) {
		const char *value = api_text(call, settings[i]);

		if (route_has(call, settings[i]))
			route_add_option(options, route_format(call, "--%s", settings[i]), value != NULL ? value : "");
	}
	if (route_is_true(call, "send_mail"))
		(void)json_array_append_new(options, json_string("--send-mail"));
	if (route_is_true(call, "renew"))
		(void)json_array_append_new(options, json_string("--renew"));
	if (bytes_equal_str(bytes_of(api_text(call, "access")), "write"))
		(void)json_array_append_new(options, json_string("--write"));
	return run_on_collection(call, options, api_text(call, "identifier"));
}

static json_t *patch_user_collection(struct api_call *call)
{
	return route_has(call, "name") || route_has(call, "color") ? change_user_collection(call)
	                                                           : api_fail(call, 422, "the body changes nothing");
}

/* The command fails if it has refused an item, but its report is complete. */
static json_t *import_into_collection(struct api_call *call)
{
	json_t *options = route_is_true(call, "replace_newer") ? json_pack("[s]", "--replace-newer") : NULL;
	json_t *report = run_on_collection(call, options, "-");

	return report != NULL || json_get_number(api_failed_output(call), "refused") == 0
	               ? report
	               : json_deep_copy(api_failed_output(call));
}

/* Even the list reveals content, because it has the addresses of feeds. */
static const char *user_of_collections(struct api_call *call, const char *text)
{
	return user_of_content(call, text) != NULL ? user_with_inbox(call, text) : NULL;
}

/* clang-format off */
#define COLLECTION_TYPE \
	"{id:string name:string color:string|null items:integer bytes:integer url:string feed?:string|null " \
	"shares:[{with:string access:'read'|'write'}]}"
#define IMPORT_REPORT_TYPE \
	"{added:integer replaced:integer unchanged:integer outdated:integer refused:integer " \
	"refusals:[{uid:string title:string reason:string}]}"

#define IN_OWNER { "user", .help = "The user's name.", .resolve = user_of_collections },
#define IN_NO_OWNER
#define IN_ID { "id", .help = "The last segment of its URL.", .flags = API_REQUIRED }
#define IN_NAME { "name", "string|null", .help = "The name that clients show." }
#define IN_COLOR { "color", "string|null", .help = "The color, as in #3366cc." }
#define IN_ID_AND_MAIL IN_ID, { "send_mail", "boolean", .help = "Also notify outside participants of meetings, by mail." }
#define IN_IDENTIFIER { "identifier", .help = "A user, or group:NAME, of the owner's domain." }

/* The routes below BASE for CALLER. IN_USER is one of the first two inputs above. NAME completes the operations' ids,
 * and WORD is the command. The last arguments are the inputs for settings. */
#define COLLECTION_ROUTES(base, caller, in_user, name, word, a_noun, plural, media_type, in_delete, ...) \
	{ "GET", base, "list" name "s", "List the " plural, \
	  .description = "`url` and `feed` are paths unless the site has a `public_name`. A token that may only read " \
	                 "does not get `feed`.", \
	  .scope = "calendars", .role = caller, .inputs = (const struct api_input[]){ in_user { 0 } }, \
	  .result = COLLECTION_TYPE, .page_key = "id", .command = word " list", .handle = list_user_collections }, \
	{ "POST", base, "create" name, "Create " a_noun, \
	  .description = "`id` consists of letters, digits, `-` and `_`.", \
	  .scope = "calendars", .role = caller, .inputs = API_INPUTS(in_user IN_ID, __VA_ARGS__), \
	  .result = "{id:string}", .status = 201, .command = word " create", .handle = change_user_collection }, \
	{ "PATCH", base "/{id}", "update" name, "Change how clients show " a_noun, \
	  .scope = "calendars", .role = caller, .inputs = API_INPUTS(in_user IN_ID, __VA_ARGS__), \
	  .command = word " set", .handle = patch_user_collection }, \
	{ "DELETE", base "/{id}", "delete" name, "Delete " a_noun, \
	  .scope = "calendars", .role = caller, .inputs = API_INPUTS(in_user in_delete), \
	  .command = word " delete", .handle = change_user_collection }, \
	{ "PUT", base "/{id}/shares/{identifier}", "share" name, "Share " a_noun, \
	  .scope = "calendars", .role = caller, \
	  .inputs = API_INPUTS(in_user IN_ID, IN_IDENTIFIER, \
		{ "access", "'read'|'write'", .help = "What they may do.", .flags = API_REQUIRED }), \
	  .command = word " share", .handle = change_user_collection }, \
	{ "DELETE", base "/{id}/shares/{identifier}", "unshare" name, "Stop sharing " a_noun, \
	  .scope = "calendars", .role = caller, .inputs = API_INPUTS(in_user IN_ID, IN_IDENTIFIER), \
	  .command = word " unshare", .handle = change_user_collection }, \
	{ "POST", base "/{id}" API_UPLOAD_SUFFIX, "import" name, "Import a file into " a_noun, \
	  .description = "An item replaces the one with the same UID unless that is newer, and nobody is notified. " \
	                 "Refused items do not stop the import; the first 1,000 are listed.", \
	  .scope = "calendars", .role = caller, .upload = media_type, \
	  .inputs = API_INPUTS(in_user IN_ID, { "replace_newer", "boolean", .help = "Also replace newer items." }), \
	  .result = IMPORT_REPORT_TYPE, .command = word " import", .handle = import_into_collection }, \
	{ "POST", base "/{id}/export", "export" name, "Export " a_noun " as a file", \
	  .description = "It changes nothing, but is recorded in the audit log.", \
	  .scope = "calendars", .role = caller, .inputs = API_INPUTS(in_user IN_ID), .download = media_type, \
	  .status = 200, .command = word " export", .handle = change_user_collection }

#define FEED_ROUTES(base, caller, in_user, name) \
	{ "PUT", base "/{id}/feed", "publish" name, "Publish a calendar at a secret address", \
	  .scope = "calendars", .role = caller, \
	  .inputs = API_INPUTS(in_user IN_ID, { "renew", "boolean", .help = "Replace an existing address." }), \
	  .result = "{feed:string}", .has_secret_result = true, .command = "calendar feed", \
	  .handle = change_user_collection }, \
	{ "DELETE", base "/{id}/feed", "unpublish" name, "Revoke the secret address of a calendar", \
	  .scope = "calendars", .role = caller, .inputs = API_INPUTS(in_user IN_ID), \
	  .command = "calendar feed --revoke", .handle = change_user_collection }

const struct api_route collections_routes[] = {
	COLLECTION_ROUTES("/users/{user}/calendars", API_DOMAIN_ADMIN, IN_OWNER, "Calendar", "calendar", "a calendar",
	                  "calendars", "text/calendar", IN_ID_AND_MAIL, IN_NAME, IN_COLOR),
	FEED_ROUTES("/users/{user}/calendars", API_DOMAIN_ADMIN, IN_OWNER, "Calendar"),
	COLLECTION_ROUTES("/users/{user}/address-books", API_DOMAIN_ADMIN, IN_OWNER, "AddressBook", "addressbook",
	                  "an address book", "address books", "text/vcard", IN_ID, IN_NAME),

	COLLECTION_ROUTES("/account/calendars", API_USER, IN_NO_OWNER, "OwnCalendar", "calendar", "a calendar",
	                  "calendars", "text/calendar", IN_ID_AND_MAIL, IN_NAME, IN_COLOR),
	FEED_ROUTES("/account/calendars", API_USER, IN_NO_OWNER, "OwnCalendar"),
	COLLECTION_ROUTES("/account/address-books", API_USER, IN_NO_OWNER, "OwnAddressBook", "addressbook",
	                  "an address book", "address books", "text/vcard", IN_ID, IN_NAME),
	{ 0 },
};
/* clang-format on */
