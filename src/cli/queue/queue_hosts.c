/* queue_hosts.c - the client of POST /queue (docs/internals/formats.md "Queue requests"), with a thread for each host.
 */
#include "queue_hosts.h"

#include <stdlib.h>
#include <string.h>

#include "admin_link.h"
#include "alloc.h"
#include "health.h"
#include "map.h"
#include "thread.h"

#define MAX_ASKED_FOR_COPIES 3

static bool read_queue_response(struct queue_host *h, const struct admin_link *link, const struct http_response *r,
                                json_t **result_r)
{
	if (r->result == HTTP_TIMED_OUT)
		return fault_set(&h->why, FAULT_TRANSIENT, "it did not answer in time, so the result is unknown");
	if (r->status == 400 || r->status == 405)
		return fault_set(&h->why, FAULT_OPERATOR, "its version does not support this request");
	if (r->result == HTTP_ANSWERED && r->status == 200)
		*result_r = json_loadb((const char *)r->body.p, r->body.n, JSON_ALLOW_NUL, NULL);
	if (json_object_get(*result_r, "error") != NULL)
		return fault_set(&h->why, FAULT_OPERATOR, "%s", json_get_text(*result_r, "error"));
	if (json_object_get(*result_r, "lost") != NULL)
		return true;
	return json_object_get(*result_r, "matched") != NULL || admin_link_explain(link, r, &h->why);
}

/* Returns whether another request can continue the work. */
static bool note_queue_result(struct queue_host *h, json_t *result)
{
	const long long changed = health_number(result, "changed"), unchanged = health_number(result, "unchanged");
	const enum queue_action action = h->all->request->action;

	if (action == QUEUE_COPIES) {
		h->messages = json_incref(json_object_get(result, "lost"));
		h->state = QUEUE_HOST_ANSWERED;
		return false;
	}
	h->count += (uint64_t)(action == QUEUE_LIST ? health_number(result, "matched") : changed);
	h->messages = json_incref(json_object_get(result, "messages"));
	h->state = QUEUE_HOST_INCOMPLETE;
	if (unchanged > 0)
		return fault_set(&h->why, FAULT_TRANSIENT, "Postfix has left %lld of the messages unchanged",
		                 unchanged);
	if (json_get_flag(result, "complete")) {
		h->state = QUEUE_HOST_ANSWERED;
		return false;
	}
	(void)fault_set(&h->why, FAULT_LIMIT, "its queue is so large that only a part was examined");
	return changed > 0 && action != QUEUE_RETRY;
}

static void *ask_queue_host(void *arg)
{
	struct queue_host *h = arg;
	struct buffer body = { 0 };
	struct admin_link link;
	const enum admin_link_state state = admin_link_open(&link, h->all->config, h->node, 0, &h->why);

	h->state = QUEUE_HOST_FAILED;
	if (state == ADMIN_LINK_LEGACY)
		(void)fault_set(&h->why, FAULT_OPERATOR, "its version is too old, or its sasl_mech_list lacks PLAIN");
	queue_request_write(&body, h->all->request);
	for (bool has_more = state == ADMIN_LINK_READY; has_more;) {
		struct http_response r;
		json_t *result = NULL;

		admin_link_post(&link, "/queue", buffer_bytes(&body), (QUEUE_TIMEOUT_S + 10) * 1000, &r);
		h->state = r.status == 404 ? QUEUE_HOST_ABSENT : QUEUE_HOST_FAILED;
		has_more = r.status != 404 && read_queue_response(h, &link, &r, &result) &&
		           note_queue_result(h, result);
		json_decref(result);
		http_response_fini(&r);
	}
	buffer_fini(&body);
	return NULL;
}

static void ask_concurrently(struct queue_hosts *all, bool skips_failed)
{
	for (struct queue_host *h = all->at; h < all->at + all->count; h++) {
		if (skips_failed && h->state == QUEUE_HOST_FAILED)
			continue;
		json_decref(h->messages);
		*h = (struct queue_host){ .name = h->name, .node = h->node, .all = all };
		if (thread_start(&h->thread, "queue", ask_queue_host, h, NULL))
			h->has_thread = true;
		else
			(void)ask_queue_host(h);
	}
	for (struct queue_host *h = all->at; h < all->at + all->count; h++) {
		if (h->has_thread)
			(void)pthread_join(h->thread, NULL);
		h->has_thread = false;
	}
}

/* ---- the copies of lost hosts ---- */

static struct queue_host *queue_host_named(const struct queue_hosts *all, const char *name)
{
	for (struct queue_host *h = all->at; h < all->at + all->count; h++) {
		if (strcmp(h->name, name) == 0)
			return h;
	}
	return NULL;
}

static bool has_failed_host(const struct queue_hosts *all)
{
	for (const struct queue_host *h = all->at; h < all->at + all->count; h++) {
		if (h->state == QUEUE_HOST_FAILED)
			return true;
	}
	return false;
}

/* Any host can list all copies. While all hosts answer, only a forgotten one can have some, which is worth one request.
 * Returns NULL if no host has listed them. */
static json_t *fetch_lost_queues(const struct queue_hosts *all)
{
	struct queue_request r = *all->request;
	const struct queue_hosts asker = { .config = all->config, .request = &r };
	size_t attempts = has_failed_host(all) ? MAX_ASKED_FOR_COPIES : 1;

	if (r.action == QUEUE_RELEASE && r.state.n == 0)
		r.state = BYTES_LIT("held");
	r.action = QUEUE_COPIES;
	for (size_t i = 0; i < all->cluster.front_count && attempts > 0; i++) {
		struct queue_host h = { .node = &all->cluster.fronts[i], .all = &asker };
		const struct queue_host *asked = queue_host_named(all, h.node->name);

		if (!h.node->is_up)
			continue;
		if (asked != NULL && (asked->state == QUEUE_HOST_FAILED || asked->state == QUEUE_HOST_ABSENT))
			continue;
		(void)ask_queue_host(&h);
		if (h.messages != NULL)
			return h.messages;
		attempts--;
	}
	return NULL;
}

static void collect_listed_messages(const struct queue_hosts *all, struct map *ids)
{
	for (struct queue_host *h = all->at; h < all->at + all->count; h++) {
		for (size_t i = 0; i < json_array_size(h->messages); i++)
			(void)map_put(ids, json_get_bytes(json_array_get(h->messages, i), "id"), h);
	}
}

/* A copy that was taken over a moment ago is listed at its new host. */
static void adopt_listed_copies(struct queue_host *h, const json_t *copies)
{
	struct map listed = { 0 };

	collect_listed_messages(h->all, &listed);
	json_decref(h->messages);
	h->messages = json_array();
	for (size_t i = 0; i < json_array_size(copies); i++) {
		json_t *copy = json_array_get(copies, i);

		if (map_get(&listed, json_get_bytes(copy, "id")) == NULL)
			(void)json_array_append(h->messages, copy);
		else if (h->copies > 0)
			h->copies--;
	}
	h->count = h->copies;
	map_fini(&listed);
}

static void explain_lost_host(struct queue_host *h, const json_t *lost)
{
	const unsigned long long copies = h->copies, damaged = json_get_number(lost, "damaged");
	const bool is_complete = json_get_flag(lost, "complete");
	struct buffer text = { 0 };

	buffer_add_str(&text, "it is down, and ");
	if (copies == 0 && is_complete)
		buffer_add_str(&text, "no matching copy of its mail is waiting");
	else
		buffer_addf(&text, "%s%llu %s for another host", is_complete ? "" : "at least ", copies,
		            copies == 1 ? "copy of its mail waits" : "copies of its mail wait");
	if (copies > 0 && h->all->request->action != QUEUE_LIST)
		buffer_add_str(&text, ". A copy cannot be changed, so repeat this after the takeover");
	if (damaged > 0)
		buffer_addf(&text, ". Damaged copies are not listed: %llu", damaged);
	(void)fault_set(&h->why, FAULT_TRANSIENT, "%.*s", BYTES_FMT(buffer_bytes(&text)));
	buffer_fini(&text);
}

static void add_lost_queue(struct queue_hosts *all, const json_t *lost, bool adds_hosts)
{
	const char *name = json_get_text(lost, "frontend");
	const uint64_t matched = (uint64_t)health_number(lost, "matched");
	struct queue_host *h = queue_host_named(all, name);

	if (h == NULL && adds_hosts && matched > 0) {
		all->at = must_realloc(all->at, all->count + 1, sizeof(*all->at));
		h = &all->at[all->count++];
		*h = (struct queue_host){ .name = name, .state = QUEUE_HOST_FAILED, .all = all };
	}
	if (h == NULL || h->state != QUEUE_HOST_FAILED)
		return;
	h->is_lost = true;
	h->copies = matched;
	h->takeover_in_s = json_get_number(lost, "takeover_in_s");
	if (all->request->action == QUEUE_LIST)
		adopt_listed_copies(h, json_object_get(lost, "messages"));
	explain_lost_host(h, lost);
}

/* A lost host has made the others' answers wait, and they may have taken over its mail meanwhile. They are asked again,
 * after the copies were read, so that no message is in neither list. */
static void add_lost_queues(struct queue_hosts *all, bool adds_hosts)
{
	if (!adds_hosts && !has_failed_host(all))
		return;
	all->copies = fetch_lost_queues(all);
	if (json_array_size(all->copies) > 0 && has_failed_host(all) && all->request->action == QUEUE_LIST)
		ask_concurrently(all, true);
	for (size_t i = 0; i < json_array_size(all->copies) && i < QUEUE_MAX_LOST; i++)
		add_lost_queue(all, json_array_get(all->copies, i), adds_hosts);
}

/* ---- all hosts ---- */

bool queue_hosts_ask(struct queue_hosts *hosts_r, const struct config *config, const struct queue_request *r,
                     const char *host, struct fault *why)
{
	struct queue_hosts *all = hosts_r;

	*all = (struct queue_hosts){ .config = config, .request = r };
	if (!cluster_read(config, &all->cluster, why))
		return false;
	all->at = must_calloc(all->cluster.front_count + 1, sizeof(*all->at));
	for (size_t i = 0; i < all->cluster.front_count; i++) {
		if (host == NULL || strcmp(host, all->cluster.fronts[i].name) == 0)
			all->at[all->count++] = (struct queue_host){ .name = all->cluster.fronts[i].name,
				                                     .node = &all->cluster.fronts[i] };
	}
	if (host != NULL && all->count == 0) {
		queue_hosts_fini(all);
		return fault_set(why, FAULT_CLIENT, "no frontend has that name; see `roost status`");
	}
	ask_concurrently(all, false);
	add_lost_queues(all, host == NULL);
	return true;
}

void queue_hosts_fini(struct queue_hosts *hosts)
{
	for (size_t i = 0; i < hosts->count; i++)
		json_decref(hosts->at[i].messages);
	free(hosts->at);
	json_decref(hosts->copies);
	cluster_fini(&hosts->cluster);
}

bool queue_hosts_are_complete(const struct queue_hosts *hosts, struct fault *why)
{
	struct buffer text = { 0 };
	bool is_complete;

	for (const struct queue_host *h = hosts->at; h < hosts->at + hosts->count; h++) {
		if (h->state == QUEUE_HOST_INCOMPLETE || h->state == QUEUE_HOST_FAILED)
			buffer_addf(&text, "%s%s: %s", text.n > 0 ? "; " : "", h->name, h->why.what);
	}
	is_complete = text.n == 0 || fault_set(why, FAULT_TRANSIENT, "%.*s", BYTES_FMT(buffer_bytes(&text)));
	buffer_fini(&text);
	return is_complete;
}

bool queue_hold_user(const struct config *config, struct bytes user, uint64_t *held, struct buffer *unasked,
                     struct fault *why)
{
	const struct queue_request r = { .action = QUEUE_HOLD, .user = user };
	struct queue_hosts hosts;
	bool ok;

	buffer_clear(unasked);
	if (r.user.n == 0) /* that would select all mail */
		return fault_set(why, FAULT_CLIENT, "the user's name is empty");
	if (!queue_request_check(&r, why) || !queue_hosts_ask(&hosts, config, &r, NULL, why))
		return false;
	for (const struct queue_host *h = hosts.at; h < hosts.at + hosts.count; h++) {
		*held += h->count;
		if (h->state == QUEUE_HOST_ABSENT)
			buffer_addf(unasked, "%s%s", unasked->n > 0 ? ", " : "", h->name);
	}
	ok = queue_hosts_are_complete(&hosts, why);
	queue_hosts_fini(&hosts);
	return ok;
}
