/* route_folders.c - folders, and the rights in them. */
#include <string.h>

#include "api_names.h"
#include "cluster_common.h"
#include "folder_names.h"
#include "route_values.h"
#include "user_checks.h"
#include "user_name.h"

static json_t *get_folders(struct api_call *call)
{
	const char *domain = route_listed_domain(call);
	json_t *options, *page;

	if (route_has(call, "user") || !api_can_run_page(call) ||
	    (domain != NULL && !user_names_have_domains(call->config)))
		return items_in_domain(call, api_run_route(call), "name", domain);
	options = json_array();
	route_add_option(options, "--domain", domain);
	page = api_run_page(call, options);
	(void)json_object_set_new(page, "items",
	                          items_in_domain(call, json_incref(json_object_get(page, "items")), "name", domain));
	return page;
}

static json_t *describe_folder(struct api_call *call, const char *name)
{
	const char *server = folder_server(call, name);

	if (server == NULL)
		return NULL;
	return server[0] != '\0' ? json_pack("{s:s s:s}", "name", name, "server", server) : route_fail_stale(call);
}

static json_t *get_folder(struct api_call *call)
{
	return describe_folder(call, api_text(call, "folder"));
}

/* Create the folder `name`, or rename another one to it. */
static json_t *make_named_folder(struct api_call *call)
{
	const char *name = api_text(call, "name"), *server = folder_server(call, name);

	if (server == NULL)
		return NULL;
	if (server[0] == '\0')
		return route_succeeded(api_run_route(call)) ? describe_folder(call, name) : NULL;
	if (call->is_retry && !route_has(call, "folder"))
		return describe_folder(call, name);
	return api_fail(call, 409, "the folder %s exists already", name);
}

static json_t *get_rights(struct api_call *call)
{
	json_t *entries = api_run_route(call);

	for (size_t i = 0; i < json_array_size(entries); i++) {
		json_t *entry = json_array_get(entries, i);

		(void)json_object_set(entry, "preset", json_object_get(entry, "name"));
	}
	return entries;
}

static json_t *get_users_rights(struct api_call *call)
{
	json_t *options = json_array(), *result, *entries;

	route_add_option(options, "--user", api_text(call, "user"));
	route_add_option(options, "--domain", route_listed_domain(call));
	if (api_can_run_page(call))
		return api_run_page(call, options);
	result = api_run_with(call, call->route->command, options, NULL, NULL);
	entries = json_incref(json_object_get(result, call->route->list));
	json_decref(result);
	return entries;
}

static const char *grantee(struct api_call *call, const char *text)
{
	const char *who = text + (text[0] == '-');

	if (strcmp(who, "anyone") == 0)
		return route_format(call, "%s", text);
	if (!bytes_starts(bytes_of(who), BYTES_LIT("group:")))
		who = api_any_user(call, who);
	else if (!route_check_domain(call, who))
		return NULL;
	return who != NULL ? route_format(call, "%s%s", text[0] == '-' ? "-" : "", who) : NULL;
}

static json_t *delete_rights(struct api_call *call)
{
	return refusal_as(call, 404, api_run_route(call));
}

/* clang-format off */
#define FOLDER_TYPE "{name:string server:string}"
#define INPUT_RECURSIVE { "recursive", "boolean", .help = "Include the folders below it.", .as = "--recursive" }
#define IDENTIFIER_HELP "A user, `group:NAME` or `anyone`. A leading minus sign denies the rights."

const struct api_route folders_routes[] = {
	{ "GET", "/folders", "listFolders", "List the shared folders, or those of a user",
	  .scope = "mail", .role = API_DOMAIN_ADMIN,
	  .inputs = API_INPUTS(INPUT_DOMAIN_FILTER,
		{ "user", .help = "List the folders of this user.", .resolve = user_with_inbox, .as = "--user" }),
	  .result = FOLDER_TYPE, .page_key = "name",
	  .command = "folder list", .list = "folders", .handle = get_folders },
	{ "POST", "/folders", "createFolder", "Create a shared folder, or one of a user",
	  .description = "Nobody has rights in a new shared folder, unless it inherits them.",
	  .scope = "mail", .role = API_DOMAIN_ADMIN,
	  .inputs = API_INPUTS(
		{ "name", .help = "The folder's complete name.", .flags = API_REQUIRED, .resolve = folder_any,
		  .as = API_OPERAND },
		{ "server", .help = "The folder's server.", .flags = API_CLUSTER_ONLY, .as = API_OPERAND },
		{ "inherit", "boolean", .help = "Give a shared folder the rights of the folder above it.",
		  .as = "--inherit" }),
	  .result = FOLDER_TYPE, .status = 201,
	  .command = "folder create", .handle = make_named_folder },
	{ "GET", "/folders/{folder}", "getFolder", "Show a folder",
	  .scope = "mail", .role = API_DOMAIN_ADMIN,
	  .inputs = API_INPUTS(INPUT_FOLDER),
	  .result = FOLDER_TYPE, .handle = get_folder },
	{ "PATCH", "/folders/{folder}", "renameFolder", "Rename a folder and those below it",
	  .scope = "mail", .role = API_DOMAIN_ADMIN,
	  .inputs = API_INPUTS(INPUT_FOLDER,
		{ "name", .help = "The new complete name.", .flags = API_REQUIRED, .resolve = folder_any,
		  .as = API_OPERAND }),
	  .result = FOLDER_TYPE,
	  .command = "folder rename", .handle = make_named_folder },
	{ "DELETE", "/folders/{folder}", "deleteFolder", "Delete a folder with its messages",
	  .scope = "mail", .role = API_DOMAIN_ADMIN,
	  .inputs = API_INPUTS(INPUT_FOLDER, INPUT_RECURSIVE),
	  .command = "folder delete", .handle = run_or_conflict },
	{ "GET", "/folders/{folder}/rights", "listRights", "List who has which rights in a folder",
	  .description = "`rights` has the letters of RFC 4314, and `preset` is their name if they have one.",
	  .scope = "rights", .role = API_DOMAIN_ADMIN,
	  .inputs = API_INPUTS(INPUT_FOLDER),
	  .result = "{identifier:string rights:string preset:string|null}", .page_key = "identifier",
	  .command = "acl show", .list = "acl", .handle = get_rights },
	{ "GET", "/rights", "listUsersRights", "List who has rights in users' folders",
	  .description = "Lists the entries of users' mail folders, except the owner's own. `reads` is true if the entry "
	                 "allows reading, and no denial for the same name or for `anyone` overrides it. `same_as_inbox` is "
	                 "true if the owner's INBOX has the same entry now, and null for the INBOX itself.",
	  .scope = "rights", .role = API_DOMAIN_ADMIN,
	  .inputs = API_INPUTS(INPUT_DOMAIN_FILTER,
		{ "user", .help = "List only this user's folders.", .resolve = user_with_inbox }),
	  .result = "{folder:string server:string identifier:string rights:string preset:string|null reads:boolean "
	            "same_as_inbox:boolean|null}",
	  .page_key = "folder identifier",
	  .command = "acl list", .list = "entries", .handle = get_users_rights },
	{ "PUT", "/folders/{folder}/rights/{identifier}", "setRights", "Grant or deny rights in a folder",
	  .scope = "rights", .role = API_DOMAIN_ADMIN,
	  .inputs = API_INPUTS(INPUT_FOLDER,
		{ "identifier", .help = IDENTIFIER_HELP, .resolve = grantee, .as = API_OPERAND },
		{ "rights", .help = "One of read, post, append, write, delete and all, or letters of RFC 4314.",
		  .flags = API_REQUIRED, .as = API_OPERAND },
		INPUT_RECURSIVE,
		{ "force", "boolean", .help = "Accept a user who does not exist, or is in another domain.",
		  .flags = API_CLUSTER_ONLY, .as = "--force" }),
	  .result = "{changed:[{folder:string identifier:string rights:string}]}",
	  .command = "acl set" },
	{ "DELETE", "/folders/{folder}/rights/{identifier}", "removeRights", "Remove an entry from a folder's rights",
	  .scope = "rights", .role = API_DOMAIN_ADMIN,
	  .inputs = API_INPUTS(INPUT_FOLDER, { "identifier", .help = IDENTIFIER_HELP, .as = API_OPERAND },
		INPUT_RECURSIVE),
	  .command = "acl remove", .handle = delete_rights },
	{ 0 },
};
/* clang-format on */
