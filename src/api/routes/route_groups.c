/* route_groups.c - groups and their members. A group belongs to the domain in which its name ends. */
#include <string.h>

#include "api_names.h"
#include "group.h"
#include "route_values.h"

static const json_t *group_record(struct api_call *call, const char *name)
{
	return registry_peek(call->registry, GROUP_RECORDS, bytes_of(name));
}

static const char *any_group(struct api_call *call, const char *text)
{
	if (strchr(text, ':') != NULL || strchr(text, '@') != strrchr(text, '@'))
		return api_fail(call, 422, "a group's name is NAME or NAME@DOMAIN, without \"group:\"");
	if (!route_check_domain(call, text))
		return NULL;
	return registry_copy(call->registry, group_name(call->registry, call->config, bytes_of(text)));
}

static const char *existing_group(struct api_call *call, const char *text)
{
	const char *name = any_group(call, text);

	return name == NULL || group_record(call, name) != NULL ? name
	                                                        : api_fail(call, 404, "there is no group %s", name);
}

/* A missing user in a body is a bad value, not a missing resource. */
static const char *new_group_member(struct api_call *call, const char *text)
{
	const char *name = api_user(call, text);

	if (name == NULL && call->error_status == 404)
		call->error_status = 422;
	return name;
}

static json_t *describe_group(struct api_call *call, const char *name)
{
	const json_t *record = group_record(call, name);

	if (record == NULL)
		return route_fail_stale(call);
	return json_pack("{s:s s:I}", "name", name, "members", (json_int_t)json_get_number(record, "members"));
}

static json_t *get_groups(struct api_call *call)
{
	return route_page_of_records(call, GROUP_RECORDS, describe_group);
}

static json_t *post_group(struct api_call *call)
{
	const char *name = api_text(call, "name");
	json_t *operands, *result;

	if (route_is_true(call, "keep_rights") && !route_check_scopes(call, "rights", "keep_rights"))
		return NULL;
	if (group_record(call, name) == NULL) {
		result = api_run_route(call);
		/* The command's message may name a folder of another domain. */
		if (result == NULL && call->error_status == 409 && call->caller.domain != NULL)
			return api_fail(call, 409, "group:%s is still in the rights of a folder", name);
	} else if (!call->is_retry) {
		return api_fail(call, 409, "the group %s exists already", name);
	} else {
		operands = json_pack("[s]", name);
		(void)json_array_extend(operands, json_object_get(call->input, "members"));
		result = json_array_size(operands) > 1 ? api_run_with(call, "group add", NULL, operands, NULL)
		                                       : operands;
	}
	return route_succeeded(result) ? describe_group(call, name) : NULL;
}

static json_t *get_group(struct api_call *call)
{
	json_t *shown = api_run_route(call), *folders, *folder, *group;

	if (shown == NULL)
		return route_refused_as(call, 404);
	folders = json_array();
	for (size_t i = 0; (folder = json_array_get(json_object_get(shown, "folders"), i)) != NULL; i++) {
		if (route_is_in_domain(call, bytes_of(json_get_text(folder, "name")), call->caller.domain))
			(void)json_array_append(folders, json_object_get(folder, "name"));
	}
	group = json_pack("{s:s s:I s:o}", "name", api_text(call, "group"), "members",
	                  (json_int_t)json_array_size(json_object_get(shown, "members")), "folders", folders);
	json_decref(shown);
	return group;
}

struct member_collection {
	struct api_call *call;
	json_t *members;
};

static bool collect_member(void *arg, struct bytes key, struct bytes record)
{
	const struct member_collection *c = arg;
	struct account a;

	if (account_by_id(c->call->registry, bytes_from(key, bytes_find(key, '/') + 1), &a) &&
	    route_is_in_domain(c->call, bytes_of(a.name), c->call->caller.domain))
		(void)json_array_append_new(c->members, json_pack("{s:s s:s s:b}", "name", a.name, "id", a.id,
		                                                  "deleted", a.state == ACCOUNT_DELETED));
	return true;
}

static json_t *get_group_members(struct api_call *call)
{
	const struct bytes prefix = group_member_name(call->registry, group_record(call, api_text(call, "group")), "");
	struct member_collection c = { call, json_array() };

	registry_list_raw(call->registry, MEMBER_RECORDS, prefix, BYTES_NONE, collect_member, &c);
	return c.members;
}

static json_t *post_group_members(struct api_call *call)
{
	return route_succeeded(api_run_route(call)) ? describe_group(call, api_text(call, "group")) : NULL;
}

static const char *member_name_or_id(struct api_call *call, const char *text)
{
	struct account a;

	if (account_by_id(call->registry, bytes_of(text), &a))
		return route_check_domain(call, a.name) ? a.id : NULL;
	return api_user(call, text);
}

static json_t *delete_group_member(struct api_call *call)
{
	json_t *result = api_run_route(call);

	if (result == NULL || json_get_number(result, "removed") > 0)
		return result;
	json_decref(result);
	return api_fail(call, 404, "%s is not a member of %s", api_text(call, "member"), api_text(call, "group"));
}

/* clang-format off */
#define GROUP_TYPE "{name:string members:integer}"
#define INPUT_GROUP { "group", .help = "The group's name.", .resolve = existing_group, .as = API_OPERAND }
#define INPUT_MEMBERS(required) \
	{ "members", "[string]", .help = "The users to add.", .flags = (required), .resolve = new_group_member, \
	  .as = API_OPERAND }

const struct api_route groups_routes[] = {
	{ "GET", "/groups", "listGroups", "List or search the groups",
	  .scope = "groups", .role = API_DOMAIN_ADMIN,
	  .inputs = API_INPUTS(INPUT_DOMAIN_FILTER),
	  .result = GROUP_TYPE, .page_key = "name",
	  .command = "group list", .handle = get_groups },
	{ "POST", "/groups", "createGroup", "Create a group",
	  .description = "The groups of a domain's administrator have names such as `staff@example.com`.",
	  .scope = "groups", .role = API_DOMAIN_ADMIN,
	  .inputs = API_INPUTS(
		{ "name", .help = "The group's name.", .flags = API_REQUIRED, .resolve = any_group, .as = API_OPERAND },
		INPUT_MEMBERS(0),
		{ "keep_rights", "boolean", .help = "Give the group the rights that its name has already.",
		  .flags = API_CLUSTER_ONLY, .as = "--keep-rights" }),
	  .result = GROUP_TYPE, .status = 201,
	  .command = "group create", .handle = post_group },
	{ "GET", "/groups/{group}", "getGroup", "Show a group, and the folders whose rights name it",
	  .scope = "groups", .role = API_DOMAIN_ADMIN,
	  .inputs = API_INPUTS(INPUT_GROUP),
	  .result = "{name:string members:integer folders:[string]}",
	  .command = "group show", .handle = get_group },
	{ "DELETE", "/groups/{group}", "deleteGroup", "Delete a group",
	  .scope = "groups", .role = API_DOMAIN_ADMIN,
	  .inputs = API_INPUTS(INPUT_GROUP),
	  .command = "group delete" },
	{ "GET", "/groups/{group}/members", "listGroupMembers", "List a group's members",
	  .scope = "groups", .role = API_DOMAIN_ADMIN,
	  .inputs = API_INPUTS(INPUT_GROUP),
	  .result = "{name:string id:string deleted:boolean}", .page_key = "name id",
	  .handle = get_group_members },
	{ "POST", "/groups/{group}/members", "addGroupMembers", "Add users to a group",
	  .description = "The users get the group's rights in folders.",
	  .scope = "groups", .role = API_DOMAIN_ADMIN,
	  .inputs = API_INPUTS(INPUT_GROUP, INPUT_MEMBERS(API_REQUIRED)),
	  .result = GROUP_TYPE,
	  .command = "group add", .handle = post_group_members },
	{ "DELETE", "/groups/{group}/members/{member}", "removeGroupMember", "Remove a user from a group",
	  .scope = "groups", .role = API_DOMAIN_ADMIN,
	  .inputs = API_INPUTS(INPUT_GROUP,
		{ "member", .help = "The user's name or id.", .resolve = member_name_or_id, .as = API_OPERAND }),
	  .command = "group remove", .handle = delete_group_member },
	{ 0 },
};
/* clang-format on */
