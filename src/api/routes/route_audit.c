/* route_audit.c - the routes for jobs and the audit log. A domain's administrator sees the changes that were made with
 * that domain's rights. */
#include <string.h>

#include "api_private.h"
#include "audit_log.h"
#include "registry_remote.h"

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
