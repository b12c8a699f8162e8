/* route_mailboxes.c - the routes for the directory's mailboxes, and for users and copies that need a decision after a
 * restore or a migration. */
#include "api_names.h"
#include "cluster_pages.h"
#include "cluster_common.h"
#include "json.h"
#include "mime.h"
#include "names.h"

#define SEARCHED_PER_STEP 10000

/* The first mailboxes after the cursor, in order. The directory may have millions, so no others are kept. */
struct mailbox_page {
	struct bytes after, search;
	size_t max;
	json_t *items;
};

static json_t *mailbox_item(struct bytes name, struct bytes location, bool is_active, struct bytes acl)
{
	struct buffer text = { 0 };
	json_t *item;

	buffer_add_u8(&text, '{');
	json_key_string(&text, "name", name);
	json_key_string(&text, "location", location);
	json_key_string(&text, "state", bytes_of(is_active ? "active" : "reserved"));
	json_key_string(&text, "acl", acl);
	buffer_add_u8(&text, '}');
	item = json_loadb((const char *)text.p, text.n, 0, NULL);
	buffer_fini(&text);
	return item;
}

static void add_to_mailbox_page(void *arg, struct bytes name, struct bytes location, bool is_active, struct bytes acl)
{
	struct mailbox_page *p = arg;
	size_t at = json_array_size(p->items);

	if (bytes_compare(name, p->after) <= 0)
		return;
	while (at > 0 && bytes_compare(name, bytes_of(json_get_text(json_array_get(p->items, at - 1), "name"))) < 0)
		at--;
	if (at == p->max || !mime_casemap_contains(name, p->search))
		return;
	(void)json_array_insert_new(p->items, at, mailbox_item(name, location, is_active, acl));
	(void)json_array_remove(p->items, p->max);
}

static json_t *list_mailboxes(struct api_call *call)
{
	const char *server = api_text(call, "server");
	struct mailbox_page p = { bytes_of(api_text(call, "after")), bytes_of(api_text(call, "q")),
		                  api_page_limit(call) + 1, json_array() };
	struct arena arena = { 0 };
	struct cluster_page page = { .choice = server != NULL ? MAILBOXES_OF_SERVER : MAILBOXES_ALL,
		                     .subject = bytes_of(server),
		                     .from = p.after,
		                     .limit = p.max + 1,
		                     .arena = &arena };
	struct fault why;
	bool ok;

	while ((ok = cluster_list_page(call->config, &page, add_to_mailbox_page, &p, &why)) && page.from.n > 0 &&
	       json_array_size(p.items) < p.max)
		page.limit = SEARCHED_PER_STEP;
	arena_fini(&arena);
	if (ok)
		return split_locations(p.items);
	json_decref(p.items);
	return api_fail_with(call, &why);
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
		            names_is_in_tree(bytes_of(text), bytes_of(json_get_text(json_array_get(items, i), key)));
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
	  .description = "`q` searches the names, and reads them until the page is full.",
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
