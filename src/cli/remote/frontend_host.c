/* frontend_host.c - reads site/hosts and host/ID (docs/internals/hosts.md). */
#include "frontend_host.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "json.h"

struct frontend_host_search {
	struct bytes frontend;
	struct frontend_host found;
};

/* A report with another key is that of the machine which HOST replaces. */
static enum frontend_host_state state_of_planned_host(struct registry_txn *t, const json_t *host)
{
	const json_t *report;
	char id[24];

	if (json_get_flag(host, "maintenance"))
		return FRONTEND_HOST_IN_MAINTENANCE;
	(void)snprintf(id, sizeof(id), "%" PRIu64, json_get_number(host, "id"));
	report = registry_get(t, HOST_RECORDS, bytes_of(id));
	if (report != NULL && strcmp(json_get_text(report, "key"), json_get_text(host, "key")) != 0)
		return FRONTEND_HOST_REPLACED;
	return FRONTEND_HOST_SERVES;
}

static bool search_frontend_host(void *arg, struct registry_txn *t, struct fault *why)
{
	struct frontend_host_search *s = arg;
	const json_t *plan = registry_get(t, SITE_RECORDS, BYTES_LIT(SITE_HOSTS_RECORD)), *host;
	size_t i;

	json_array_foreach (json_object_get(plan, "hosts"), i, host) {
		if (!bytes_equal(json_get_bytes(host, "frontend"), s->frontend))
			continue;
		(void)snprintf(s->found.name, sizeof(s->found.name), "%s", json_get_text(host, "name"));
		s->found.state = state_of_planned_host(t, host);
	}
	return !registry_has_failed(t, why);
}

struct frontend_host frontend_host_find(struct registry_remote *r, struct bytes frontend)
{
	struct frontend_host_search s = { .frontend = frontend };
	struct fault ignored;

	if (!registry_remote_run(r, search_frontend_host, &s, &ignored))
		s.found.state = FRONTEND_HOST_UNKNOWN;
	return s.found;
}
