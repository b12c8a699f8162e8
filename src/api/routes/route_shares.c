/* route_shares.c - the routes for who can open a user's folders and for their read state, for that user and for
 * administrators. */
#include "folder_names.h"
#include "route_values.h"
#include "user_checks.h"

static json_t *get_user_shares(struct api_call *call)
{
	return api_run(call, "user share", route_user(call), NULL);
}

static json_t *put_user_share(struct api_call *call)
{
	const char *command = route_is_true(call, "only_inbox") ? "user share --only-inbox" : "user share";

	return api_run(call, command, route_user(call), api_text(call, "who"), api_text(call, "access"), NULL);
}

static json_t *delete_user_share(struct api_call *call)
{
	return api_run(call, "user share", route_user(call), api_text(call, "who"), "none", NULL);
}

static json_t *run_on_read_state(struct api_call *call)
{
	const char *state = api_text(call, "read_state");
	json_t *options = state != NULL ? json_pack("[s]", "--recursive") : json_array();

	route_add_option(options, "--user", route_user(call));
	return api_run_with(call, "folder read-state", options, json_pack("[s s*]", "INBOX", state), NULL);
}

/* clang-format off */
#define SHARES_TYPE \
	"{shares:[{who:string access:'read'|'write'|'denied'|'other' scope:'all'|'inbox'|'some' folder_count:integer " \
	"folders:[string]}]}"
#define SHARES_HELP \
	"It lists everybody with an entry in any mail folder, and the most that it allows. `all` includes later " \
	"folders. `folders` has the first 20 names."
#define READ_STATE_TYPE "{read_state:'shared'|'separate'}"
#define READ_STATE_HELP "With `shared`, a message that one person reads is read for all."

#define IN_SHARER { "user", .help = "The user's name.", .resolve = user_with_inbox }
#define IN_SHAREE { "who", .help = "A user, or `group:NAME`, of the owner's domain." }
#define IN_SHARE(access_flags) \
	{ "access", "'read'|'write'", .help = "What they may do.", .flags = API_REQUIRED | (access_flags) }, \
	{ "only_inbox", "boolean", .help = "Share the INBOX, instead of all present and later folders." }
#define IN_READ_STATE \
	{ "read_state", "'shared'|'separate'", .help = READ_STATE_HELP, .flags = API_REQUIRED, .as = API_OPERAND }

const struct api_route shares_routes[] = {
	{ "GET", "/users/{user}/shares", "listShares", "List who can open a user's folders", .description = SHARES_HELP,
	  .scope = "rights", .role = API_DOMAIN_ADMIN, .inputs = API_INPUTS(IN_SHARER),
	  .result = SHARES_TYPE, .command = "user share", .handle = get_user_shares },
	{ "PUT", "/users/{user}/shares/{who}", "shareFolders", "Open a user's folders to a user or a group",
	  .scope = "rights", .role = API_DOMAIN_ADMIN, .inputs = API_INPUTS(IN_SHARER, IN_SHAREE, IN_SHARE(0)),
	  .result = SHARES_TYPE, .command = "user share", .handle = put_user_share },
	{ "DELETE", "/users/{user}/shares/{who}", "unshareFolders", "Remove an entry from all of a user's folders",
	  .scope = "rights", .role = API_DOMAIN_ADMIN, .inputs = API_INPUTS(IN_SHARER, IN_SHAREE),
	  .command = "user share", .handle = delete_user_share },
	{ "GET", "/users/{user}/read-state", "getReadState", "Get the read state of a user's INBOX",
	  .scope = "rights", .role = API_DOMAIN_ADMIN, .inputs = API_INPUTS(IN_SHARER),
	  .result = READ_STATE_TYPE, .command = "folder read-state", .handle = run_on_read_state },
	{ "PUT", "/users/{user}/read-state", "setReadState", "Set the read state of all of a user's folders",
	  .scope = "rights", .role = API_DOMAIN_ADMIN, .inputs = API_INPUTS(IN_SHARER, IN_READ_STATE),
	  .result = READ_STATE_TYPE, .command = "folder read-state", .handle = run_on_read_state },

	{ "GET", "/folders/{folder}/read-state", "getFolderReadState", "Get the read state of a folder",
	  .scope = "rights", .role = API_DOMAIN_ADMIN, .inputs = API_INPUTS(INPUT_FOLDER),
	  .result = READ_STATE_TYPE, .command = "folder read-state" },
	{ "PUT", "/folders/{folder}/read-state", "setFolderReadState", "Set the read state of a folder",
	  .scope = "rights", .role = API_DOMAIN_ADMIN,
	  .inputs = API_INPUTS(INPUT_FOLDER, IN_READ_STATE,
		{ "recursive", "boolean", .help = "Include the folders below it.", .as = "--recursive" }),
	  .result = READ_STATE_TYPE, .command = "folder read-state" },

	{ "GET", "/account/shares", "listOwnShares", "List who can open your folders", .description = SHARES_HELP,
	  .scope = "rights", .role = API_USER,
	  .result = SHARES_TYPE, .command = "user share", .handle = get_user_shares },
	{ "PUT", "/account/shares/{who}", "shareOwnFolders", "Open your folders to a user or a group",
	  .scope = "rights", .role = API_USER, .inputs = API_INPUTS(IN_SHAREE, IN_SHARE(API_CONFIRMED)),
	  .result = SHARES_TYPE, .command = "user share", .handle = put_user_share },
	{ "DELETE", "/account/shares/{who}", "unshareOwnFolders", "Remove an entry from all of your folders",
	  .scope = "rights", .role = API_USER, .inputs = API_INPUTS(IN_SHAREE),
	  .command = "user share", .handle = delete_user_share },
	{ "GET", "/account/read-state", "getOwnReadState", "Get the read state of your INBOX",
	  .scope = "rights", .role = API_USER,
	  .result = READ_STATE_TYPE, .command = "folder read-state", .handle = run_on_read_state },
	{ "PUT", "/account/read-state", "setOwnReadState", "Set the read state of all of your folders",
	  .scope = "rights", .role = API_USER, .inputs = API_INPUTS(IN_READ_STATE),
	  .result = READ_STATE_TYPE, .command = "folder read-state", .handle = run_on_read_state },
	{ 0 },
};
/* clang-format on */
