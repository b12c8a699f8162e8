/* route_status.c - the routes for the cluster's state, its history and its backups. They also answer while the
 * directory is down. */
#include <string.h>
#include <strings.h>

#include "backup_record.h"
#include "clock.h"
#include "cluster.h"
#include "cluster_common.h"
#include "drained.h"
#include "event_history.h"
#include "graphs.h"
#include "health_figures.h"
#include "utc.h"

/* A new reference to the member KEY of OBJECT if it has the TYPE, and otherwise null. Another daemon may have sent it.
 */
static json_t *member_or_null(const json_t *object, const char *key, json_type type)
{
	json_t *value = json_object_get(object, key);

	return value != NULL && json_typeof(value) == type ? json_incref(value) : json_null();
}

static json_t *text_or_null(const json_t *object, const char *key)
{
	return json_get_text(object, key)[0] != '\0' ? json_incref(json_object_get(object, key)) : json_null();
}

static double free_share(const json_t *disk)
{
	return (double)json_get_number(disk, "free") / (double)(json_get_number(disk, "size") + 1);
}

static const json_t *fullest_disk(const json_t *page)
{
	const json_t *disks = json_object_get(page, "disks"), *fullest = json_array_get(disks, 0);

	for (size_t i = 1; i < json_array_size(disks); i++) {
		if (free_share(json_array_get(disks, i)) < free_share(fullest))
			fullest = json_array_get(disks, i);
	}
	return fullest;
}

/* Adds to the command's object for a member or frontend. */
static void describe_daemon(json_t *daemon)
{
	const json_t *page = json_object_get(daemon, "status"), *disk = fullest_disk(page);

	(void)json_object_set_new(daemon, "version", text_or_null(page, "version"));
	(void)json_object_set_new(daemon, "uptime_seconds", member_or_null(page, "uptime_s", JSON_INTEGER));
	(void)json_object_set_new(daemon, "disk_free_bytes", member_or_null(disk, "free", JSON_INTEGER));
	(void)json_object_set_new(daemon, "disk_bytes", member_or_null(disk, "size", JSON_INTEGER));
	(void)json_object_set_new(daemon, "address", text_or_null(daemon, "imap"));
}

static void describe_server(struct api_call *call, json_t *server)
{
	json_t *members = json_object_get(server, "members");

	rename_member(server, "served", "serving");
	(void)json_object_set_new(server, "master", text_or_null(server, "master"));
	(void)json_object_set_new(server, "mailboxes", json_null());
	(void)json_object_set_new(server, "archived_bytes", member_or_null(server, "archived_bytes", JSON_INTEGER));
	(void)json_object_set_new(server, "drained",
	                          json_boolean(
					  server_is_drained(call->registry, bytes_of(json_get_text(server, "name")))));
	for (size_t i = 0; i < json_array_size(members); i++) {
		json_t *m = json_array_get(members, i);
		const char *role = json_get_text(m, "role");

		describe_daemon(m);
		if (strcmp(role, "master") == 0 && json_get_flag(m, "joins"))
			(void)json_object_set(server, "mailboxes", json_object_get(m, "mailboxes"));
		if (strcmp(role, "master") != 0 && strcmp(role, "replica") != 0)
			(void)json_object_set_new(m, "role", json_string("unknown"));
	}
}

static const char *path_state_of(const json_t *object)
{
	const char *state = json_get_text(object, "state");

	return strcmp(state, "passed") == 0 || strcmp(state, "failed") == 0 ? state : "unknown";
}

static json_t *describe_mail_path(const json_t *path)
{
	const json_t *reported = json_object_get(path, "parts");
	json_t *parts = json_array();

	for (size_t i = 0; i < json_array_size(reported); i++) {
		const json_t *p = json_array_get(reported, i);

		(void)json_array_append_new(parts, json_pack("{s:s, s:s, s:s, s:o, s:o, s:o}", "name",
		                                             json_get_text(p, "name"), "title",
		                                             json_get_text(p, "title"), "state", path_state_of(p),
		                                             "address", text_or_null(p, "address"), "server",
		                                             text_or_null(p, "server"), "why", text_or_null(p, "why")));
	}
	return json_pack("{s:s, s:I, s:o}", "state", path_state_of(path), "age_seconds",
	                 (json_int_t)json_get_number(path, "age_s"), "parts", parts);
}

static void describe_frontend(json_t *frontend)
{
	const json_t *page = json_object_get(frontend, "status");
	const uint64_t sessions = json_get_number(page, "imap_sessions") + json_get_number(page, "pop3_sessions") +
	                          json_get_number(page, "managesieve_sessions");

	describe_daemon(frontend);
	if (json_object_get(page, "mail_path") != NULL)
		(void)json_object_set_new(frontend, "mail_path",
		                          describe_mail_path(json_object_get(page, "mail_path")));
	(void)json_object_set_new(frontend, "deliveries", member_or_null(page, "accepted", JSON_INTEGER));
	(void)json_object_set_new(frontend, "sessions",
	                          json_object_size(page) > 0 ? json_integer((json_int_t)sessions) : json_null());
}

/* Like the result of `roost status`, for a frontend that reaches no other daemon. */
static json_t *status_of_isolation(const char *reason)
{
	const char *headline = "This frontend reaches neither the directory nor a daemon's admin_listen";
	const struct problem_kind *kind = problem_kind(PROBLEM_cut_off);
	const struct problem_text title = problem_title(kind->name, "This frontend");
	json_t *problem = json_pack("{s:s, s:s, s:s, s:s, s:o, s:s, s:s, s:s}", "kind", kind->name, "severity",
	                            "critical", "subject", "", "title", title.text, "text",
	                            json_sprintf("%s: %s", headline, reason), "advice",
	                            "Run `roost status` on another host", "end_title",
	                            problem_end_title(kind->name, "This frontend").text, "page",
	                            problem_page(kind->name).text);

	return json_pack("{s:{s:s, s:b}, s:[], s:[], s:{s:s, s:s, s:s, s:s, s:[o]}}", "directory", "server", "", "up",
	                 false, "servers", "frontends", "health", "severity", "critical", "title", title.text, "effect",
	                 problem_effect_sentence(kind->effects).text, "headline", headline, "problems", problem);
}

/* The command fails while the directory is down, but still prints what the other daemons know. */
static json_t *run_status(struct api_call *call)
{
	json_t *status = result_or_partial(call, api_run(call, "status --no-retry", NULL), "health");

	call->error_status = 0;
	return status != NULL ? status : status_of_isolation(call->error.what);
}

static json_t *read_status(struct api_call *call)
{
	json_t *status = run_status(call), *directory = json_object_get(status, "directory");
	json_t *servers = json_object_get(status, "servers"), *frontends = json_object_get(status, "frontends");
	char now[UTC_TEXT];

	utc_text(clock_wall_s(), UTC_READABLE, now);
	(void)json_object_set_new(status, "time", json_string(now));
	(void)json_object_update(status, json_object_get(status, "health"));
	rename_member(directory, "server", "address");
	for (size_t i = 0; i < json_array_size(servers); i++)
		describe_server(call, json_array_get(servers, i));
	for (size_t i = 0; i < json_array_size(frontends); i++)
		describe_frontend(json_array_get(frontends, i));
	return status;
}

/* An empty list from an isolated frontend would look like the truth. */
static json_t *read_daemons(struct api_call *call, const char *key)
{
	json_t *status = read_status(call);

	if (json_get_flag(json_object_get(status, "directory"), "up") ||
	    json_array_size(json_object_get(status, key)) > 0)
		return take_member(status, key);
	json_decref(status);
	return api_fail(call, 503, "the directory is down");
}

static json_t *list_servers(struct api_call *call)
{
	return as_items(read_daemons(call, "servers"));
}

static json_t *list_frontends(struct api_call *call)
{
	return as_items(read_daemons(call, "frontends"));
}

static json_t *show_server(struct api_call *call)
{
	const char *name = api_text(call, "server");
	json_t *servers = read_daemons(call, "servers"), *found = NULL;

	for (size_t i = 0; found == NULL && i < json_array_size(servers); i++) {
		if (strcasecmp(json_get_text(json_array_get(servers, i), "name"), name) == 0)
			found = json_incref(json_array_get(servers, i));
	}
	json_decref(servers);
	return found != NULL || call->error_status != 0 ? found : api_fail(call, 404, "there is no server %s", name);
}

static const char *known_frontend(struct api_call *call, const char *text)
{
	bool is_known;
	struct cluster c;
	struct fault why;

	if (!cluster_read(call->config, &c, &why))
		return api_fail_with(call, &why);
	is_known = cluster_node(&c, BYTES_NONE, bytes_of(text)) != NULL;
	cluster_fini(&c);
	return is_known ? text : api_fail(call, 404, "there is no frontend %s", text);
}

static json_t *list_events(struct api_call *call)
{
	return newest_first_page(call, event_history_read(call->registry), "id", "kind", "text");
}

static json_t *list_backups(struct api_call *call)
{
	json_t *servers = read_daemons(call, "servers");

	for (size_t i = 0; i < json_array_size(servers); i++) {
		const json_t *server = json_array_get(servers, i);
		const char *name = json_get_text(server, "name");
		json_t *backup = backup_record_read(call->registry, name);

		if (json_get_flag(server, "backups_out_of_reach"))
			(void)json_object_set_new(backup, "out_of_reach", json_true());
		(void)json_object_set_new(backup, "server", json_string(name));
		(void)json_array_set_new(servers, i, backup);
	}
	return as_items(servers);
}

/* The state follows the daemon's own clock. */
static void add_certificate(json_t *items, const json_t *daemon, const char *kind, const char *name, int64_t from_s,
                            int64_t to_s, bool ends_soon)
{
	const int64_t now_s = (int64_t)json_get_number(json_object_get(daemon, "status"), "time");
	char end[UTC_TEXT];

	if (to_s == 0)
		return;
	utc_text(to_s, UTC_READABLE, end);
	(void)json_array_append_new(items, json_pack("{s:s s:s s:s? s:s s:s}", "daemon", json_get_text(daemon, "name"),
	                                             "kind", kind, "name", name, "expires", end, "state",
	                                             !health_certificate_is_valid(from_s, to_s, now_s) ? "invalid"
	                                             : ends_soon                                       ? "expiring"
	                                                                                               : "valid"));
}

static void add_certificates_of(json_t *items, const json_t *daemon)
{
	const json_t *page = json_object_get(daemon, "status"), *own = json_object_get(page, "certificate");
	const json_t *public = json_object_get(page, "public_certificates");
	const int64_t now_s = health_number(page, "time"), own_s = health_number(own, "not_after"),
		      authority_s = health_number(own, "authority_not_after");

	if (json_object_size(page) == 0)
		(void)json_array_append_new(items,
		                            json_pack("{s:s s:s s:n s:n s:s}", "daemon", json_get_text(daemon, "name"),
		                                      "kind", "cluster", "name", "expires", "state", "unknown"));
	for (size_t i = 0; i < json_array_size(public); i++) {
		const json_t *c = json_array_get(public, i);

		add_certificate(items, daemon, "public", json_get_text(c, "name"), health_number(c, "not_before"),
		                health_number(c, "not_after"), json_get_flag(c, "expires_soon"));
	}
	add_certificate(items, daemon, "cluster", NULL, health_number(own, "not_before"), own_s,
	                own_s - now_s < HEALTH_CERTIFICATE_SOON_S);
	add_certificate(items, daemon, "authority", NULL, 0, authority_s,
	                authority_s - now_s < HEALTH_AUTHORITY_SOON_S);
}

static json_t *list_certificates(struct api_call *call)
{
	json_t *status = run_status(call), *items = json_array(), *daemon, *server;
	size_t i, j;

	json_array_foreach (json_object_get(status, "frontends"), i, daemon)
		add_certificates_of(items, daemon);
	json_array_foreach (json_object_get(status, "servers"), i, server) {
		json_array_foreach (json_object_get(server, "members"), j, daemon)
			add_certificates_of(items, daemon);
	}
	if (json_array_size(items) == 0 && !json_get_flag(json_object_get(status, "directory"), "up")) {
		json_decref(items);
		items = api_fail(call, 503, "the directory is down");
	}
	json_decref(status);
	return as_items(items);
}

#define DAEMON_MEMBERS "name:string version:string|null uptime_seconds:integer|null address:string|null "
#define MEMBER_TYPE \
	"{" DAEMON_MEMBERS "role:'master'|'replica'|'unknown' state:'in-sync'|'behind'|'down'|'unknown' " \
	"lag:integer|null disk_free_bytes:integer|null disk_bytes:integer|null}"
#define REQUESTS_TYPE "{total:integer served:integer late:integer failed:integer unanswered:integer}"
#define SERVER_TYPE \
	"{name:string epoch:integer master:string|null serving:boolean|null drained:boolean awaited:boolean " \
	"mailboxes:integer|null archived_bytes:integer|null requests?:" REQUESTS_TYPE " members:[" MEMBER_TYPE "]}"
#define PATH_STATE_TYPE "'passed'|'failed'|'unknown'"
#define MAIL_PATH_TYPE \
	"{state:" PATH_STATE_TYPE " age_seconds:integer parts:[{name:string title:string state:" PATH_STATE_TYPE \
	" address:string|null server:string|null why:string|null}]}"
#define FRONTEND_TYPE \
	"{" DAEMON_MEMBERS "up:boolean sessions:integer|null deliveries:integer|null mail_path?:" MAIL_PATH_TYPE "}"
#define SEVERITY_TYPE "'ok'|'notice'|'warning'|'critical'"
#define HOST_TYPE \
	"{id:integer name:string state:'up'|'down'|'maintenance'|'invited'|'behind'|'unknown' severity:" SEVERITY_TYPE \
	" running:boolean|null frontend:string|null members:[{server:string name:string}] mupdate:boolean " \
	"backups:boolean addresses:[string] error:string|null}"

static json_t *show_problem_kind(struct api_call *call)
{
	const struct problem_kind *kind = problem_kind_named(json_get_text(call->input, "kind"));
	json_t *severities;

	if (kind->name[0] == '\0')
		return api_fail(call, 404, "this release has no such kind of problem");
	severities = json_array();
	if ((kind->severities & AS_CRITICAL) != 0)
		(void)json_array_append_new(severities, json_string("critical"));
	if ((kind->severities & AS_WARNING) != 0)
		(void)json_array_append_new(severities, json_string("warning"));
	if ((kind->severities & AS_NOTICE) != 0)
		(void)json_array_append_new(severities, json_string("notice"));
	return json_pack("{s:s, s:s, s:o, s:s, s:s}", "kind", kind->name, "title",
	                 problem_title(kind->name, strstr(kind->title, "{2}") != NULL ? "NAME/PART" : "NAME").text,
	                 "severities", severities, "meaning", kind->meaning, "page", problem_page(kind->name).text);
}

/* clang-format off */
const struct api_route status_routes[] = {
	{ "GET", "/status", "getStatus", "Show the cluster's problems, servers and frontends",
	  .description = "It also answers while the directory is down. `complete` is true if every check could be made. "
	                 "`requests` counts the last minute, and its `served` only those that were served in time. "
	                 "`hosts` is empty unless `roost setup --domain` manages several.",
	  .scope = "cluster",
	  .result = "{severity:" SEVERITY_TYPE " title:string effect:string headline:string complete?:boolean "
	            "time:time requests?:" REQUESTS_TYPE " "
	            "problems:[{kind:string severity:" SEVERITY_TYPE " subject:string title:string text:string "
	            "advice:string end_title:string page:string repeats?:boolean}] "
	            "directory:{address:string up:boolean} hosts?:[" HOST_TYPE "] "
	            "servers:[" SERVER_TYPE "] frontends:[" FRONTEND_TYPE "]}",
	  .command = "status", .handle = read_status },
	{ "GET", "/problems/{kind}", "getProblemKind", "Explain a kind of problem",
	  .description = "`meaning` is in Markdown. Its links are relative to `page`, which is the place in the manual.",
	  .scope = "cluster",
	  .inputs = API_INPUTS({ .name = "kind", .help = "The `kind` of a problem in the status.", .flags = API_REQUIRED }),
	  .result = "{kind:string title:string severities:['critical'|'warning'|'notice'] meaning:string page:string}",
	  .handle = show_problem_kind },
	{ "GET", "/servers", "listServers", "List the servers and their members",
	  .scope = "cluster", .result = "{items:[" SERVER_TYPE "]}", .command = "status", .handle = list_servers },
	{ "GET", "/servers/{server}", "getServer", "Show a server and its members",
	  .scope = "cluster",
	  .inputs = API_INPUTS({ .name = "server", .help = "The name of the server.", .flags = API_REQUIRED }),
	  .result = SERVER_TYPE, .command = "status", .handle = show_server },
	{ "GET", "/frontends", "listFrontends", "List the frontends",
	  .scope = "cluster", .result = "{items:[" FRONTEND_TYPE "]}", .command = "status", .handle = list_frontends },
	{ "DELETE", "/frontends/{frontend}", "forgetFrontend", "Remove a stopped frontend from the status",
	  .scope = "cluster",
	  .inputs = API_INPUTS({ .name = "frontend", .help = "The name of the frontend.", .flags = API_REQUIRED,
	                         .resolve = known_frontend, .as = API_OPERAND }),
	  .command = "frontend forget", .handle = run_or_conflict },
	{ "GET", "/certificates", "listCertificates", "List the certificates of the frontends and members",
	  .description = "`cluster` is a daemon's own certificate, and `authority` the CA that has issued it. A daemon "
	                 "that does not answer has one item with the state `unknown`. Of more than 20 public "
	                 "certificates, only the default one and up to 20 that need renewal are listed.",
	  .scope = "cluster",
	  .result = "{items:[{daemon:string kind:'public'|'cluster'|'authority' name:string|null expires:time|null "
	            "state:'valid'|'expiring'|'invalid'|'unknown'}]}",
	  .command = "status", .handle = list_certificates },
	{ "GET", "/graphs", "getGraphs", "Show deliveries, sessions, refused logins and queued mail for each minute",
	  .description = "`values` has the sums over the frontends, the oldest minute first, and null for a minute that "
	                 "no frontend knows. `notes` names the frontends whose figures are incomplete.",
	  .scope = "cluster",
	  .inputs = API_INPUTS({ .name = "minutes", .type = "integer", .as = "--minutes", .max = GRAPHS_MINUTES,
	                         .help = "The number of minutes, from 1 to 1440. The default is 60." }),
	  .result = "{figures:[{name:string latest:integer|null peak:integer|null total:integer|null "
	            "values:[integer|null]}] notes:[{frontend:string text:string}]}",
	  .command = "graphs" },
	{ "GET", "/events", "listEvents", "List the cluster's failovers, outages and moves",
	  .description = "The newest event comes first.",
	  .scope = "cluster",
	  .result = "{id:string time:time kind:string severity:'info'|'warning' server:string|null subject:string "
	            "text:string}",
	  .page_key = "id", .command = "history", .handle = list_events },
	{ "GET", "/backups", "listBackups", "Show the last backup of each server",
	  .description = "The state is `failed` if the last run of `roost backup` has failed. The age is that of the "
	                 "last success. `restore_test` is missing until the backup has been tested. `out_of_reach` is "
	                 "true while no running member has the server's local backups.",
	  .scope = "cluster",
	  .result = "{items:[{server:string state:'never'|'ok'|'failed' age_seconds:integer|null "
	            "last_success:{time:time member:string directory:string}|null "
	            "last_failure:{time:time member:string directory:string error:string}|null "
	            "out_of_reach?:boolean restore_test?:{state:'passed'|'failed' last_passed:time|null age_seconds:integer|null "
	            "error:string|null}}]}",
	  .command = "status", .handle = list_backups },
	{ 0 },
};
/* clang-format on */
