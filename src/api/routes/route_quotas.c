/* route_quotas.c - the quotas of users and folders. Those of domains are set in route_domains.c. */
#include "api_names.h"
#include "cluster_common.h"
#include "folder_names.h"
#include "route_values.h"
#include "user_checks.h"

static json_t *with_sizes_in_bytes(json_t *quota)
{
	(void)json_object_set_new(quota, "quota", route_bytes_of_kb(json_object_get(quota, "quota_kb")));
	(void)json_object_set_new(quota, "used", route_bytes_of_kb(json_object_get(quota, "used_kb")));
	return quota;
}

/* Releases RESULT, which is a command's. */
static json_t *only_quota_of(json_t *result)
{
	json_t *quota = json_incref(json_array_get(json_object_get(result, "quotas"), 0));

	json_decref(result);
	return quota != NULL ? with_sizes_in_bytes(quota) : NULL;
}

static json_t *get_quotas(struct api_call *call)
{
	json_t *options = json_pack("[s*]", route_is_true(call, "all") ? "--all" : NULL), *result, *quotas;

	route_add_option(options, "--domain", route_listed_domain(call));
	result = api_can_run_page(call) ? api_run_page(call, options)
	                                : take_member(api_run_with(call, "quota list", options, NULL, NULL), "quotas");
	quotas = json_is_array(result) ? result : json_object_get(result, "items");
	for (size_t i = 0; i < json_array_size(quotas); i++)
		(void)with_sizes_in_bytes(json_array_get(quotas, i));
	return result;
}

static json_t *get_quota(struct api_call *call)
{
	return only_quota_of(api_run_route(call));
}

static const char *count_limit(struct api_call *call, const char *input)
{
	const json_t *value = json_object_get(call->input, input);

	if (json_is_integer(value))
		return route_format(call, "%lld", json_integer_value(value));
	return value != NULL ? "none" : NULL;
}

static json_t *patch_quota(struct api_call *call)
{
	const char *name = api_text(call, route_has(call, "folder") ? "folder" : "user"), *size;
	json_t *options;

	if (json_object_size(call->input) == 1)
		return api_fail(call, 422, "give quota, max_messages or max_folders");
	if (!route_size(call, json_object_get(call->input, "quota"), &size))
		return NULL;
	options = json_array();
	route_add_option(options, "--messages", count_limit(call, "max_messages"));
	route_add_option(options, "--folders", count_limit(call, "max_folders"));
	return only_quota_of(api_run_with(call, call->route->command, options, json_pack("[s s*]", name, size), NULL));
}

/* clang-format off */
#define QUOTA_TYPE \
	"{name:string kind:'user'|'folder'|'domain' quota:integer|null used:integer|null max_messages:integer|null " \
	"messages:integer|null max_folders:integer|null folders:integer|null}"
#define QUOTA_UNITS "`quota` and `used` are in bytes. A resource without a limit has null for both of its members."
#define INPUTS_OF_QUOTA \
	{ "quota", SIZE_TYPE, .help = "The limit for the mail. " SIZE_HELP ". Null removes it." }, \
	{ "max_messages", "integer|null", .help = "The limit for the number of messages. Null removes it." }, \
	{ "max_folders", "integer|null", .help = "The limit for the number of folders. Null removes it." }

const struct api_route quotas_routes[] = {
	{ "GET", "/quotas", "listQuotas", "List the domains, users and shared folders that have limits",
	  .description = "`q` reads all quotas, so combine it with `domain` at a large site.",
	  .scope = "quotas", .role = API_DOMAIN_ADMIN,
	  .inputs = API_INPUTS(INPUT_DOMAIN_FILTER, { "all", "boolean", .help = "Include users' single folders." }),
	  .result = QUOTA_TYPE, .page_key = "name kind",
	  .command = "quota list", .list = "quotas", .handle = get_quotas },
	{ "GET", "/users/{user}/quota", "getUserQuota", "Show a user's quota", .description = QUOTA_UNITS,
	  .scope = "quotas", .role = API_DOMAIN_ADMIN,
	  .inputs = API_INPUTS(INPUT_USER(user_with_inbox)),
	  .result = QUOTA_TYPE, .command = "quota show", .handle = get_quota },
	{ "PATCH", "/users/{user}/quota", "updateUserQuota", "Change a user's limits",
	  .scope = "quotas", .role = API_DOMAIN_ADMIN,
	  .inputs = API_INPUTS(INPUT_USER(user_with_inbox), INPUTS_OF_QUOTA),
	  .result = QUOTA_TYPE, .command = "quota set", .handle = patch_quota },
	{ "DELETE", "/users/{user}/quota", "deleteUserQuota", "Remove all limits of a user",
	  .scope = "quotas", .role = API_DOMAIN_ADMIN,
	  .inputs = API_INPUTS(INPUT_USER(user_with_inbox)),
	  .command = "quota remove" },
	{ "GET", "/folders/{folder}/quota", "getFolderQuota", "Show a folder's quota", .description = QUOTA_UNITS,
	  .scope = "quotas", .role = API_DOMAIN_ADMIN,
	  .inputs = API_INPUTS(INPUT_FOLDER),
	  .result = QUOTA_TYPE, .command = "quota show --folder", .handle = get_quota },
	{ "PATCH", "/folders/{folder}/quota", "updateFolderQuota", "Change a folder's limits",
	  .scope = "quotas", .role = API_DOMAIN_ADMIN,
	  .inputs = API_INPUTS(INPUT_FOLDER, INPUTS_OF_QUOTA),
	  .result = QUOTA_TYPE, .command = "quota set --folder", .handle = patch_quota },
	{ "DELETE", "/folders/{folder}/quota", "deleteFolderQuota", "Remove all limits of a folder",
	  .scope = "quotas", .role = API_DOMAIN_ADMIN,
	  .inputs = API_INPUTS(INPUT_FOLDER),
	  .command = "quota remove --folder" },
	{ 0 },
};
/* clang-format on */
