/* folder_names.c - a folder's domain is taken from its internal name, as the commands compute it. */
#include "folder_names.h"

#include "api_names.h"
#include "cluster.h"
#include "domain_usage.h"
#include "location.h"
#include "names.h"
#include "route_values.h"
#include "tree_home.h"
#include "user_checks.h"

static bool check_folder_domain(struct api_call *call, struct bytes internal)
{
	struct buffer domain = { 0 };
	const bool is_own = call->caller.domain == NULL ||
	                    (domain_of_mailbox(call->config, internal, &domain) &&
	                     bytes_equal_str(buffer_bytes(&domain), call->caller.domain));

	buffer_fini(&domain);
	return is_own || api_fail(call, 403, "you administer only folders that end in @%s", call->caller.domain);
}

static bool check_folder_owner(struct api_call *call, struct bytes internal)
{
	const struct names names = names_of(call->config, BYTES_NONE, true);
	struct buffer owner = { 0 };
	const char *name;

	if (call->caller.domain == NULL || !names_owner(&names, internal, &owner))
		return true;
	name = api_any_user(call, registry_adopt(call->registry, &owner));
	return name != NULL && user_check_data_change(call, name);
}

const char *folder_any(struct api_call *call, const char *text)
{
	struct buffer internal = { 0 };
	struct fault why;
	const bool ok = tree_home_root(call->config, text, true, &internal, &why)
	                        ? check_folder_domain(call, buffer_bytes(&internal)) &&
	                                  check_folder_owner(call, buffer_bytes(&internal))
	                        : route_refuse(call, 422, &why) != NULL;

	buffer_fini(&internal);
	return ok ? registry_copy(call->registry, bytes_of(text)) : NULL;
}

const char *folder_server(struct api_call *call, const char *name)
{
	struct buffer internal = { 0 }, location = { 0 };
	struct fault why;
	const char *server = tree_home_root(call->config, name, true, &internal, &why) &&
	                                     cluster_locate(call->config, buffer_bytes(&internal), &location, &why)
	                             ? registry_copy(call->registry, location_of(buffer_bytes(&location)).server)
	                             : api_fail_with(call, &why);

	buffer_fini(&internal);
	buffer_fini(&location);
	return server;
}

const char *folder_existing(struct api_call *call, const char *text)
{
	const char *name = folder_any(call, text), *server = name != NULL ? folder_server(call, name) : NULL;

	if (server == NULL)
		return NULL;
	return server[0] != '\0' ? name : api_fail(call, 404, "there is no folder %s", name);
}
