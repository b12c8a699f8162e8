/* etcd_cluster.c - the members of an etcd cluster, and the size, quota and alarms of a member's database. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "etcd_private.h"
#include "json.h"

static const char *member_text(struct arena *a, const json_t *value)
{
	return arena_str(a, bytes_of(json_is_string(value) ? json_string_value(value) : ""));
}

static enum etcd_result read_members(struct etcd *e, const json_t *array, struct arena *a, struct etcd_members *all_r,
                                     struct fault *why)
{
	const json_t *one;
	size_t i;

	all_r->count = json_array_size(array);
	if (all_r->count == 0 || all_r->count > ETCD_ENDPOINTS_MAX) {
		(void)fault_set(why, FAULT_TRANSIENT, "etcd at %s lists %zu members", etcd_endpoint(e), all_r->count);
		return ETCD_UNKNOWN;
	}
	all_r->at = arena_array(a, all_r->count, sizeof(*all_r->at));
	json_array_foreach (array, i, one) {
		all_r->at[i] = (struct etcd_member){
			.id = member_text(a, json_object_get(one, "ID")),
			.name = member_text(a, json_object_get(one, "name")),
			.peer_url = member_text(a, json_array_get(json_object_get(one, "peerURLs"), 0)),
			.client_url = member_text(a, json_array_get(json_object_get(one, "clientURLs"), 0)),
		};
	}
	return ETCD_OK;
}

enum etcd_result etcd_members_list(struct etcd *e, struct arena *a, struct etcd_members *all_r, struct fault *why)
{
	json_t *answer;
	enum etcd_result result = etcd_call(e, "/v3/cluster/member/list", BYTES_LIT("{}"), false, &answer, why);

	if (result == ETCD_OK)
		result = read_members(e, json_object_get(answer, "members"), a, all_r, why);
	json_decref(answer);
	return result;
}

enum etcd_result etcd_members_of_peer(struct etcd *e, struct arena *a, struct etcd_members *all_r, struct fault *why)
{
	json_t *answer = NULL;
	enum etcd_result result = ETCD_UNKNOWN;
	struct http_response r;

	if (etcd_post(e, "/members", (struct http_request){ 0 }, &r)) {
		/* Its ids are numbers of 64 bits without a sign. */
		answer = json_loadb((const char *)r.body.p, r.body.n, JSON_DECODE_INT_AS_REAL, NULL);
		result = read_members(e, answer, a, all_r, why);
	} else {
		(void)fault_set(why, FAULT_TRANSIENT, "etcd at %s: %s", etcd_endpoint(e), r.detail);
	}
	json_decref(answer);
	http_response_fini(&r);
	return result;
}

/* Frees BODY. */
static enum etcd_result change_members(struct etcd *e, const char *path, struct buffer *body, struct fault *why)
{
	json_t *answer;
	const enum etcd_result result = etcd_call(e, path, buffer_bytes(body), true, &answer, why);

	json_decref(answer);
	buffer_fini(body);
	return result;
}

enum etcd_result etcd_member_add(struct etcd *e, const char *peer_url, struct fault *why)
{
	struct buffer body = { 0 };

	buffer_add_str(&body, "{\"peerURLs\":[");
	json_add_text(&body, bytes_of(peer_url));
	buffer_add_str(&body, "]}");
	return change_members(e, "/v3/cluster/member/add", &body, why);
}

enum etcd_result etcd_member_remove(struct etcd *e, const struct etcd_member *m, struct fault *why)
{
	struct buffer body = { 0 };

	buffer_add_u8(&body, '{');
	json_key_string(&body, "ID", bytes_of(m->id));
	buffer_add_u8(&body, '}');
	return change_members(e, "/v3/cluster/member/remove", &body, why);
}

enum etcd_result etcd_status(struct etcd *e, struct etcd_status *status_r, struct fault *why)
{
	json_t *answer, *error;
	const enum etcd_result result = etcd_call(e, "/v3/maintenance/status", BYTES_LIT("{}"), false, &answer, why);
	size_t i;

	*status_r = (struct etcd_status){ .bytes = (uint64_t)etcd_int(answer, "dbSize"),
		                          .quota = (uint64_t)etcd_int(answer, "dbSizeQuota") };
	json_array_foreach (json_object_get(answer, "errors"), i, error) {
		const struct bytes text = bytes_trim(bytes_of(json_is_string(error) ? json_string_value(error) : ""));
		const size_t used = strlen(status_r->alarms);

		/* The list also reports a missing leader. */
		if (bytes_search(text, BYTES_LIT("alarm:")) < text.n)
			(void)snprintf(status_r->alarms + used, sizeof(status_r->alarms) - used, "%s%.*s",
			               used > 0 ? ", " : "", BYTES_FMT(text));
	}
	json_decref(answer);
	return result;
}

uint64_t etcd_quota(struct etcd *e)
{
	const struct bytes name = BYTES_LIT("\netcd_server_quota_backend_bytes ");
	struct http_response r;
	double quota = 0;

	if (etcd_post(e, "/metrics", (struct http_request){ 0 }, &r) && r.status == 200) {
		const struct bytes page = buffer_bytes(&r.body);
		const struct bytes rest = bytes_from(page, bytes_search(page, name) + name.n);
		char *number = bytes_to_str(bytes_sub(rest, 0, bytes_find(rest, '\n')));

		quota = strtod(number, NULL);
		free(number);
	}
	http_response_fini(&r);
	return quota > 0 && quota < 1e18 ? (uint64_t)quota : 0;
}
