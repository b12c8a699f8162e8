/* route_moves.c - the routes that move users and shared folders, and that list the moves in progress. */
#include "api_names.h"
#include "cluster_common.h"
#include "folder_names.h"
#include "location.h"
#include "names.h"
#include "route_values.h"
#include "tree_home.h"

#define LIST_MS 60000

static json_t *owner_of(const struct api_call *call, const char *mailbox)
{
	const struct names names = names_of(call->config, BYTES_NONE, true);
	struct buffer user = { 0 };
	json_t *name = names_owner(&names, bytes_of(mailbox), &user)
	                       ? json_sprintf("%.*s", BYTES_FMT(buffer_bytes(&user)))
	                       : json_null();

	buffer_fini(&user);
	return name;
}

static json_t *list_moves(struct api_call *call)
{
	json_t *jobs = take_member(api_run(call, "user jobs", NULL), "jobs");

	for (size_t i = 0; i < json_array_size(jobs); i++) {
		json_t *job = json_array_get(jobs, i);

		(void)json_object_set_new(job, "user", owner_of(call, json_get_text(job, "mailbox")));
		split_words(job, "waits_for");
		split_words(job, "down");
	}
	return as_items(jobs);
}

static const char *known_shared_folder(struct api_call *call, const char *text)
{
	const char *server = folder_server(call, text);

	if (server == NULL)
		return NULL;
	return server[0] != '\0' ? text : api_fail(call, 404, "there is no folder %s", text);
}

/* Where the mailboxes of a user or shared folder are, compared with the target of a move. */
struct move_origin {
	struct bytes root, target;
	bool is_on_server, has_other_partition;
};

static void note_origin(void *arg, struct bytes name, struct bytes location, bool is_active, struct bytes acl)
{
	struct move_origin *o = arg;

	if (!names_is_in_tree(name, o->root) ||
	    !location_same_server(location_of(location).server, location_of(o->target).server))
		return;
	o->is_on_server = o->is_on_server || bytes_equal(name, o->root);
	o->has_other_partition = o->has_other_partition || !location_equal(location, o->target);
}

static bool check_origin(struct api_call *call, const char *server, const char *partition)
{
	const bool is_shared = route_has(call, "folder");
	const char *name = api_text(call, is_shared ? "folder" : "user");
	const char *target = partition != NULL ? route_format(call, "%s!%s", server, partition) : server;
	struct move_origin o = { .target = bytes_of(target) };
	struct buffer root = { 0 };
	struct fault why;
	bool ok = tree_home_root(call->config, name, is_shared, &root, &why);

	o.root = buffer_bytes(&root);
	ok = ok && cluster_list_tree(call->config, o.root, LIST_MS, note_origin, &o, &why);
	buffer_fini(&root);
	if (!ok)
		return api_fail_with(call, &why);
	if (!o.is_on_server)
		return check_target_not_drained(call, server);
	return o.has_other_partition || api_fail(call, 409, "%s is on %s already", name, target);
}

static const char *move_target(struct api_call *call, const char *text)
{
	const char *server = known_server(call, text), *partition = api_text(call, "partition");

	return server != NULL && check_target_partition(call, server, partition) &&
	                       check_origin(call, server, partition)
	               ? server
	               : NULL;
}

static json_t *check_move(struct api_call *call)
{
	json_t *result = api_run_route(call);
	const json_t *findings = json_object_get(result != NULL ? result : api_failed_output(call), "findings");
	json_t *obstacles = json_array(), *omitted = json_array();
	const bool is_possible = result != NULL;

	for (size_t i = 0; i < json_array_size(findings); i++) {
		const json_t *f = json_array_get(findings, i);

		(void)json_array_append(json_get_flag(f, "prevents_move") ? obstacles : omitted,
		                        json_object_get(f, "text"));
	}
	json_decref(result);
	if (is_possible || json_array_size(obstacles) > 0) {
		call->error_status = 0;
		return json_pack("{s:b, s:o, s:o}", "possible", is_possible, "obstacles", obstacles, "omitted",
		                 omitted);
	}
	json_decref(obstacles);
	json_decref(omitted);
	return refusal_as(call, 409, NULL);
}

static json_t *gather(struct api_call *call)
{
	json_t *moves = take_member(run_or_conflict(call), "moves");
	json_t *result = moves != NULL ? json_pack("{s:I}", "moved", (json_int_t)json_array_size(moves)) : NULL;

	json_decref(moves);
	return result;
}

#define MOVE_TYPE "{mailbox:string target:string}"
#define CHECK_TYPE "{possible:boolean obstacles:[string] omitted:[string]}"
#define MOVE_DESCRIPTION \
	"Clients can keep working meanwhile. If the job is interrupted, the move continues, and `GET /moves` shows it."
#define CHECK_DESCRIPTION "Only a move to Cyrus can omit anything, or be prevented by the mail itself."

/* clang-format off */
#define USER_INPUT \
	{ .name = "user", .help = "The name of the user.", .flags = API_REQUIRED, .resolve = api_user, .as = API_OPERAND }
#define FOLDER_INPUT \
	{ .name = "folder", .help = "The name of a top-level shared folder.", .flags = API_REQUIRED, \
	  .resolve = known_shared_folder, .as = API_OPERAND }
#define TARGET_INPUTS \
	{ .name = "server", .help = "The target server.", .flags = API_REQUIRED, .resolve = move_target, .as = API_OPERAND }, \
	{ .name = "partition", .help = "The partition on that server. By default the server chooses one.", .as = "--partition" }

const struct api_route moves_routes[] = {
	{ "GET", "/moves", "listMoves", "List the moves, renames and deletions in progress",
	  .description = "This includes those that commands have started. `total_bytes` is 0 until it is known.",
	  .scope = "cluster",
	  .result = "{items:[{mailbox:string user:string|null action:'move'|'rename'|'delete' new_name:string|null "
	            "source:string|null target:string|null copied_bytes:integer total_bytes:integer moved:boolean "
	            "note:string|null waits_for:[string] down:[string]}]}",
	  .command = "user jobs", .handle = list_moves },
	{ "POST", "/users/{user}/move", "moveUser", "Move a user's mail to another server or partition",
	  .description = MOVE_DESCRIPTION,
	  .scope = "cluster", .inputs = API_INPUTS(USER_INPUT, TARGET_INPUTS),
	  .result = MOVE_TYPE, .is_job = true, .command = "user move", .handle = run_or_conflict },
	{ "DELETE", "/users/{user}/move", "cancelUserMove", "Cancel a user's move",
	  .scope = "cluster", .inputs = API_INPUTS(USER_INPUT),
	  .command = "user move --cancel", .handle = run_or_conflict },
	{ "GET", "/users/{user}/move-check", "checkUserMove", "Check whether a user can move to a server",
	  .description = CHECK_DESCRIPTION,
	  .scope = "cluster", .inputs = API_INPUTS(USER_INPUT, SERVER_INPUT(API_OPERAND)),
	  .result = CHECK_TYPE, .command = "user move --check", .handle = check_move },
	{ "POST", "/folders/{folder}/move", "moveFolder", "Move a shared folder to another server or partition",
	  .description = MOVE_DESCRIPTION,
	  .scope = "cluster", .inputs = API_INPUTS(FOLDER_INPUT, TARGET_INPUTS),
	  .result = MOVE_TYPE, .is_job = true, .command = "user move --shared", .handle = run_or_conflict },
	{ "DELETE", "/folders/{folder}/move", "cancelFolderMove", "Cancel a shared folder's move",
	  .scope = "cluster", .inputs = API_INPUTS(FOLDER_INPUT),
	  .command = "user move --shared --cancel", .handle = run_or_conflict },
	{ "GET", "/folders/{folder}/move-check", "checkFolderMove", "Check whether a shared folder can move to a server",
	  .description = CHECK_DESCRIPTION,
	  .scope = "cluster", .inputs = API_INPUTS(FOLDER_INPUT, SERVER_INPUT(API_OPERAND)),
	  .result = CHECK_TYPE, .command = "user move --shared --check", .handle = check_move },
	{ "POST", "/users/{user}/gather", "gatherUser", "Bring a user's folders to the location of the INBOX",
	  .scope = "cluster", .inputs = API_INPUTS(USER_INPUT),
	  .result = "{moved:integer}", .is_job = true, .command = "user gather", .handle = gather },
	{ "POST", "/gather", "gatherAllUsers", "Bring all users' folders to the locations of their INBOXes",
	  .scope = "cluster", .inputs = API_INPUTS(AT_ONCE_INPUT),
	  .result = "{moved:integer}", .is_job = true, .command = "user gather --all", .handle = gather },
	{ 0 },
};
/* clang-format on */
