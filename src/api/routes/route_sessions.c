/* route_sessions.c - the sessions of mail clients at all frontends, and the addresses whose logins are slowed. */
#include "api_names.h"
#include "cluster_common.h"
#include "route_values.h"
#include "user_checks.h"

static void copy_session_text(json_t *session, const char *from, const char *to)
{
	(void)json_object_set_new(session, to, route_text_or_null(bytes_of(json_get_text(session, from))));
}

static json_t *get_sessions(struct api_call *call)
{
	json_t *visible = items_in_domain(call, api_run_route(call), "user", call->caller.domain), *session;

	for (size_t i = 0; (session = json_array_get(visible, i)) != NULL; i++) {
		(void)json_object_set(session, "address", json_object_get(session, "from"));
		copy_session_text(session, "server", "server");
		copy_session_text(session, "mailbox", "folder");
	}
	return visible;
}

static json_t *delete_sessions(struct api_call *call)
{
	json_t *ended = get_sessions(call);

	return ended != NULL ? json_pack("{s:o}", "ended", ended) : NULL;
}

/* clang-format off */
#define SESSION_TYPE \
	"{user:string protocol:string address:string since:time frontend:string server:string|null folder:string|null " \
	"client?:string|null}"
#define SLOWED_TYPE "[{address:string frontend:string failures:integer pause_s:integer}]"

const struct api_route sessions_routes[] = {
	{ "GET", "/sessions", "listSessions", "List the connected mail clients",
	  .scope = "sessions", .role = API_DOMAIN_ADMIN,
	  .inputs = API_INPUTS(
		{ "user", .help = "List only the sessions of this user.", .resolve = api_any_user, .as = API_OPERAND }),
	  .result = SESSION_TYPE, .page_key = "user since frontend address",
	  .command = "session list", .list = "sessions", .handle = get_sessions },
	{ "DELETE", "/users/{user}/sessions", "endSessions", "Disconnect a user's mail clients",
	  .scope = "sessions", .role = API_DOMAIN_ADMIN,
	  .inputs = API_INPUTS(INPUT_USER(user_of_settings)),
	  .result = "{ended:[" SESSION_TYPE "]}",
	  .command = "session end", .list = "sessions", .handle = delete_sessions },
	{ "GET", "/slowed-addresses", "listSlowedAddresses", "List the addresses whose logins are slowed",
	  .description = "Each frontend reports the 100 with the most failures. `problem` names those that did not answer.",
	  .scope = "sessions",
	  .result = "{addresses:" SLOWED_TYPE " problem:string|null}", .command = "login slowed" },
	{ "DELETE", "/slowed-addresses/{address}", "unblockAddress", "Forget the wrong passwords from an address",
	  .description = "The result has the former state. The status is 503 unless all frontends have forgotten them.",
	  .scope = "sessions",
	  .inputs = API_INPUTS({ "address", .help = "An IP address, or an IPv6 /64.", .as = API_OPERAND }),
	  .result = "{addresses:" SLOWED_TYPE "}", .command = "login unblock" },
	{ 0 },
};
/* clang-format on */
