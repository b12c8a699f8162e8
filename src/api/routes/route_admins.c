/* route_admins.c - the routes that list, appoint and dismiss the cluster's administrators. */
#include "api_names.h"
#include "cmd_admin.h"
#include "user_checks.h"

#define ADMIN_TYPE "{name:string source:'appointed'|'configuration'}"

static json_t *list_cluster_admins(struct api_call *call)
{
	return cluster_admins_list(call->registry, call->config);
}

static json_t *put_cluster_admin(struct api_call *call)
{
	return user_check_full_rights(call, "appointing an administrator") ? api_run_route(call) : NULL;
}

static json_t *delete_cluster_admin(struct api_call *call)
{
	return user_check_full_rights(call, "dismissing an administrator") ? api_run_route(call) : NULL;
}

/* clang-format off */
const struct api_route admins_routes[] = {
	{ "GET", "/admins", "listAdmins", "List the administrators of the cluster",
	  .scope = "users",
	  .result = ADMIN_TYPE, .page_key = "name source",
	  .command = "admin list", .handle = list_cluster_admins },
	{ "PUT", "/admins/{user}", "appointAdmin", "Appoint a user as an administrator of the cluster",
	  .description = "A token needs write access in every scope.",
	  .scope = "users",
	  .inputs = API_INPUTS(INPUT_CONFIRMED_USER),
	  .command = "admin appoint", .handle = put_cluster_admin },
	{ "DELETE", "/admins/{user}", "dismissAdmin", "Dismiss an appointed administrator",
	  .description = "Their tokens and sessions end. A token needs write access in every scope.",
	  .scope = "users",
	  .inputs = API_INPUTS(INPUT_USER(api_user)),
	  .command = "admin dismiss", .handle = delete_cluster_admin },
	{ 0 },
};
/* clang-format on */
