/* api_routes.c - lists the tables of routes, and finds the route of a request. */
#include <string.h>

#include "api_private.h"

/* clang-format off */
extern const struct api_route users_routes[], user_imports_routes[], logins_routes[], domains_routes[], aliases_routes[],
	groups_routes[], quotas_routes[], folders_routes[], sessions_routes[], scripts_routes[], shares_routes[];
extern const struct api_route access_routes[];
extern const struct api_route account_routes[];
extern const struct api_route admins_routes[];
extern const struct api_route archive_routes[], settings_routes[];
extern const struct api_route audit_routes[];
extern const struct api_route collections_routes[], bin_routes[];
extern const struct api_route devices_routes[];
extern const struct api_route dns_routes[];
extern const struct api_route factors_routes[];
extern const struct api_route deleted_routes[], mailboxes_routes[], moves_routes[], servers_routes[], status_routes[],
	trace_routes[];
extern const struct api_route leave_routes[];
extern const struct api_route mail_rule_routes[];
extern const struct api_route queue_routes[];
extern const struct api_route reset_link_routes[];
extern const struct api_route rules_routes[];
extern const struct api_route send_as_routes[];
extern const struct api_route sender_routes[];
extern const struct api_route sending_routes[];
extern const struct api_route sign_on_routes[];

static const struct {
	const char *tag; /* groups the routes in openapi.json */
	const struct api_route *routes;
} route_tables[] = {
	{ "Users", users_routes },
	{ "Users", leave_routes },
	{ "Users", user_imports_routes },
	{ "Users' logins", logins_routes },
	{ "Administrators", admins_routes },
	{ "Second factors", factors_routes },
	{ "Users' logins", reset_link_routes },
	{ "Domains", domains_routes },
	{ "Domains", dns_routes },
	{ "Aliases", aliases_routes },
	{ "Rules for mail", mail_rule_routes },
	{ "Devices", devices_routes },
	{ "Groups", groups_routes },
	{ "Quotas", quotas_routes },
	{ "Folders and rights", folders_routes },
	{ "Folders and rights", shares_routes },
	{ "Sessions", sessions_routes },
	{ "Locks and limits on sending", sending_routes },
	{ "Scripts", scripts_routes },
	{ "Logins and tokens", access_routes },
	{ "Logins and tokens", sign_on_routes },
	{ "Status", status_routes },
	{ "Mail queue", queue_routes },
	{ "Servers", servers_routes },
	{ "Archive", archive_routes },
	{ "Settings", settings_routes },
	{ "Moves", moves_routes },
	{ "Mailboxes and recovery", mailboxes_routes },
	{ "Deleted mail", deleted_routes },
	{ "Trace", trace_routes },
	{ "Jobs and the audit log", audit_routes },
	{ "Replies and forwarding", rules_routes },
	{ "Allowed and blocked senders", sender_routes },
	{ "Sending as another user", send_as_routes },
	{ "Calendars and contacts", collections_routes },
	{ "Deleted events and contacts", bin_routes },
	{ "Your own account", account_routes },
};
/* clang-format on */

const struct api_route *api_routes_next(struct api_route_iter *it)
{
	for (; it->table < sizeof(route_tables) / sizeof(route_tables[0]); it->table++, it->row = 0) {
		it->tag = route_tables[it->table].tag;
		if (route_tables[it->table].routes[it->row].method != NULL)
			return &route_tables[it->table].routes[it->row++];
	}
	return NULL;
}

bool api_route_is_at_port(const struct api_route *route, bool is_user_port)
{
	return route->role >= API_AUTHENTICATED || is_user_port == (route->role == API_USER);
}

bool api_route_is_change(const struct api_route *route)
{
	return strcmp(route->method, "GET") != 0 && !route->is_unaudited;
}

/* Take "/SEGMENT" off *PATH. */
static struct bytes take_segment(struct bytes *path)
{
	const struct bytes rest = bytes_from(*path, 1), segment = bytes_sub(rest, 0, bytes_find(rest, '/'));

	*path = bytes_from(rest, segment.n);
	return segment;
}

static bool is_placeholder(struct bytes segment)
{
	return bytes_starts(segment, BYTES_LIT("{"));
}

/* The number of PATTERN's placeholders if it matches PATH, and otherwise SIZE_MAX. */
static size_t match_path(struct bytes pattern, struct bytes path)
{
	size_t placeholders = 0;

	while (pattern.n > 0 && path.n > 0) {
		const struct bytes expected = take_segment(&pattern), given = take_segment(&path);

		if (is_placeholder(expected) ? given.n == 0 : !bytes_equal(expected, given))
			return SIZE_MAX;
		placeholders += is_placeholder(expected);
	}
	return pattern.n == 0 && path.n == 0 ? placeholders : SIZE_MAX;
}

static bool add_path_inputs(struct api_call *call, struct bytes path)
{
	for (struct bytes pattern = bytes_of(call->route->path); pattern.n > 0;) {
		const struct bytes expected = take_segment(&pattern), given = take_segment(&path);

		if (is_placeholder(expected) &&
		    !api_input_add_text(call, bytes_sub(expected, 1, expected.n - 2), given, API_IN_PATH))
			return false;
	}
	return true;
}

bool api_route_find(struct api_request *r)
{
	const bool is_user_port = bytes_equal_str(r->in.at[API_FIELD_PORT], API_USER_PORT);
	const struct bytes path = r->in.at[API_FIELD_PATH], method = r->in.at[API_FIELD_METHOD];
	struct api_route_iter it = { 0 };
	size_t fewest = SIZE_MAX;
	const char *allowed = NULL;

	for (const struct api_route *route; (route = api_routes_next(&it)) != NULL;) {
		const size_t placeholders = match_path(bytes_of(route->path), path);

		if (placeholders == SIZE_MAX || !api_route_is_at_port(route, is_user_port))
			continue;
		allowed = allowed != NULL ? arena_printf(&r->arena, "%s, %s", allowed, route->method) : route->method;
		if (placeholders < fewest &&
		    bytes_equal_str(bytes_equal_str(method, "HEAD") ? BYTES_LIT("GET") : method, route->method)) {
			fewest = placeholders;
			r->call.route = route;
		}
	}
	if (r->call.route != NULL)
		return add_path_inputs(&r->call, path);
	if (allowed == NULL)
		return api_fail(&r->call, 404, "there is no such path at this port; see " API_PREFIX "/openapi.json");
	r->out.at[API_FIELD_ALLOW] = bytes_of(allowed);
	return api_fail(&r->call, 405, "this path allows only %s", allowed);
}
