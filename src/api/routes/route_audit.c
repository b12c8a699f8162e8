/* route_audit.c - the routes for jobs and the audit log. A domain's administrator sees the changes that were made with
 * that domain's rights. */
#include <string.h>

#include "account_login.h"
#include "api_names.h"
#include "api_private.h"
#include "audit_log.h"
#include "chars.h"
#include "registry_remote.h"
#include "route_values.h"
#include "user_checks.h"

#define MAX_LISTED_REFUSALS 20

/* A token without the scope "audit" sees only the jobs that it has started. */
static const char *token_filter(const struct api_call *call, bool is_change)
{
	return call->caller.token != NULL && !api_scopes_allow(call->caller.scopes, "audit", is_change)
	               ? call->caller.token
	               : NULL;
}

static enum audit_ring requested_ring(struct api_call *call)
{
	const char *events = api_text(call, "events");

	if (events != NULL)
		return strcmp(events, "access") == 0 ? AUDIT_OF_ACCESS : AUDIT_OF_FAILED_LOGINS;
	return json_get_flag(call->input, "users") ? AUDIT_OF_USERS : AUDIT_OF_ADMINS;
}

static json_t *list_audit_entries(struct api_call *call, bool only_jobs)
{
	const struct audit_query query = {
		.ring = requested_ring(call),
		.only_jobs = only_jobs,
		.after = api_text(call, "after"),
		.text = api_text(call, "q"),
		.domain = call->caller.domain,
		.token = token_filter(call, false),
		.limit = api_page_limit(call),
	};
	json_t *page = audit_list(call->registry, &query);

	return page != NULL ? page : api_fail(call, 400, "after is not an id in this list");
}

static json_t *list_changes(struct api_call *call)
{
	if (json_get_flag(call->input, "users") && api_text(call, "events") != NULL)
		return api_fail(call, 400, "give either users or events");
	return list_audit_entries(call, false);
}

static json_t *list_api_jobs(struct api_call *call)
{
	return list_audit_entries(call, true);
}

struct refusal_search {
	struct api_call *call;
	struct account account;
	const char *operation; /* NULL: any */
};

/* An entry has the name as the client has spelled it. An older entry is about an earlier user of that name. */
static bool is_refusal_of_account(void *arg, const json_t *entry)
{
	const struct refusal_search *s = arg;
	struct account caller;

	return (s->operation == NULL || strcmp(json_get_text(entry, "operation"), s->operation) == 0) &&
	       json_get_number(entry, "finished") >= s->account.created_us / 1000000 &&
	       login_account_find(s->call->registry, s->call->config, json_get_bytes(entry, "caller"), &caller) &&
	       strcmp(caller.id, s->account.id) == 0;
}

/* REFUSALS is sorted, newest first. */
static void insert_refusal(json_t *refusals, const json_t *entry)
{
	const json_t *input = json_object_get(entry, "input");
	const char *last = json_get_text(entry, "finished");
	size_t at = json_array_size(refusals);

	while (at > 0 && strcmp(json_get_text(json_array_get(refusals, at - 1), "time"), last) < 0)
		at--;
	(void)json_array_insert_new(refusals, at,
	                            json_pack("{s:s s:O? s:O? s:s s:I}", "time", last, "address",
	                                      json_object_get(entry, "address"), "protocol",
	                                      json_object_get(input, "protocol"), "reason",
	                                      json_get_text(entry, "error"), "count",
	                                      (json_int_t)json_get_number(input, "count")));
	(void)json_array_remove(refusals, MAX_LISTED_REFUSALS);
}

static void collect_refusals(struct refusal_search *s, enum audit_ring ring, const char *text, json_t *refusals)
{
	const struct audit_query query = { .ring = ring,
		                           .skips_reserves = s->call->caller.domain == NULL,
		                           .text = text,
		                           .domain = s->call->caller.domain,
		                           .matches = is_refusal_of_account,
		                           .arg = s,
		                           .limit = MAX_LISTED_REFUSALS };
	json_t *page = audit_list(s->call->registry, &query), *entry;
	size_t i;

	json_array_foreach (json_object_get(page, "items"), i, entry)
		insert_refusal(refusals, entry);
	json_decref(page);
}

/* The start that all spellings of NAME have in common, or NULL. A search for it saves parsing most entries. */
static const char *common_start_of_name(struct api_call *call, const char *name)
{
	int length = 0;

	while (ascii_is_alnum((uint8_t)name[length]))
		length++;
	return length > 0 ? route_format(call, "%.*s", length, name) : NULL;
}

/* A wrong second factor follows a right password, so it is among the events of access. */
static json_t *list_refused_logins(struct api_call *call)
{
	struct refusal_search s = { .call = call };
	json_t *refusals;

	if (!login_account_find(call->registry, call->config, bytes_of(route_user(call)), &s.account))
		return api_fail(call, 404, "there is no user %s", route_user(call));
	refusals = json_array();
	collect_refusals(&s, AUDIT_OF_FAILED_LOGINS, common_start_of_name(call, s.account.name), refusals);
	s.operation = "checkFactor";
	collect_refusals(&s, AUDIT_OF_ACCESS, s.operation, refusals);
	return json_pack("{s:o}", "items", refusals);
}

static const char *resolve_job(struct api_call *call, const char *id)
{
	const json_t *entry = audit_find(call->registry, id);
	const char *token = token_filter(call, api_route_is_change(call->route));

	if (!json_get_flag(entry, "job") || (token != NULL && strcmp(json_get_text(entry, "token"), token) != 0) ||
	    !audit_is_of_domain(call->registry, entry, call->caller.domain))
		return api_fail(call, 404, "there is no such job");
	return id;
}

static json_t *get_api_job(struct api_call *call)
{
	return audit_describe(audit_find(call->registry, api_text(call, "id")));
}

static bool mark_job_cancelled(void *call, struct registry_txn *t, struct fault *why)
{
	json_t *entry = audit_edit(t, api_text(call, "id"));

	if (entry == NULL || strcmp(audit_state(entry), "running") != 0)
		return fault_set(why, FAULT_LIMIT, "the job is not running");
	registry_set_flag(entry, "cancel", true);
	return true;
}

static json_t *cancel_api_job(struct api_call *call)
{
	struct fault why;

	return registry_remote_once(call->config, mark_job_cancelled, call, &why) ? get_api_job(call)
	                                                                          : api_fail_with(call, &why);
}

/* clang-format off */
#define JOB_ID_INPUT API_INPUTS({ "id", .help = "The job's id.", .resolve = resolve_job })

const struct api_route audit_routes[] = {
	{ "GET", "/audit", "listChanges", "List the audit log, newest first", .scope = "audit", .role = API_DOMAIN_ADMIN,
	  .inputs = API_INPUTS({ "users", "boolean", .flags = API_CLUSTER_ONLY,
	                         .help = "List the changes that users have made to their own accounts instead." },
	                       { "events", "'access'|'failed_logins'",
	                         .help = "List these events instead. Those of access are ended sessions, refused requests, "
	                                 "and what administrators have done by IMAP or ManageSieve." }),
	  .result = "{" API_ENTRY_MEMBERS "}", .page_key = "id", .command = "audit", .handle = list_changes },
	{ "GET", "/users/{user}/refused-logins", "listRefusedLogins", "List a user's last refused logins, newest first",
	  .description = "These are up to 20 entries of the audit log. Each stands for `count` equal attempts.",
	  .scope = "audit", .role = API_DOMAIN_ADMIN, .inputs = API_INPUTS(INPUT_USER(api_user)),
	  .result = "{items:[{time:time address:string|null protocol:string|null reason:string count:integer}]}",
	  .handle = list_refused_logins },
	{ "GET", "/jobs", "listJobs", "List the recent jobs, newest first", .scope = "", .role = API_DOMAIN_ADMIN,
	  .description = "A token without the scope audit:read sees only its own jobs.",
	  .result = API_JOB_TYPE, .page_key = "id", .handle = list_api_jobs },
	{ "GET", "/jobs/{id}", "getJob", "Show a job", .scope = "", .role = API_DOMAIN_ADMIN, .inputs = JOB_ID_INPUT,
	  .result = API_JOB_TYPE, .handle = get_api_job },
	{ "POST", "/jobs/{id}/cancel", "cancelJob", "Ask a job to stop", .scope = "", .role = API_DOMAIN_ADMIN,
	  .description = "The job stops within a second, like a command after Ctrl-C. What it has done stays done, and "
	                 "moves that have begun continue. A token without the scope audit:write can stop only its own jobs.",
	  .inputs = JOB_ID_INPUT, .result = API_JOB_TYPE, .handle = cancel_api_job },
	{ 0 },
};
/* clang-format on */
