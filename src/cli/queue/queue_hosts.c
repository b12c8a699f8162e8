/* queue_hosts.c - the client of POST /queue (docs/internals/formats.md "Queue requests"), with a thread for each host.
 */
#include "queue_hosts.h"

#include <stdlib.h>
#include <string.h>

#include "admin_link.h"
#include "alloc.h"
#include "health.h"
#include "thread.h"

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
	return json_object_get(*result_r, "matched") != NULL || admin_link_explain(link, r, &h->why);
}

/* Returns whether another request can continue the work. */
static bool note_queue_result(struct queue_host *h, json_t *result)
{
	const long long changed = health_number(result, "changed"), unchanged = health_number(result, "unchanged");
	const enum queue_action action = h->all->request->action;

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
	const enum admin_link_state state = admin_link_open(&link, h->all->config, h->node, &h->why);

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
			all->at[all->count++] = (struct queue_host){ .node = &all->cluster.fronts[i], .all = all };
	}
	if (host != NULL && all->count == 0) {
		queue_hosts_fini(all);
		return fault_set(why, FAULT_CLIENT, "no frontend has that name; see `roost status`");
	}
	for (struct queue_host *h = all->at; h < all->at + all->count; h++)
		h->has_thread = thread_start(&h->thread, "queue", ask_queue_host, h, NULL);
	for (struct queue_host *h = all->at; h < all->at + all->count; h++) {
		if (h->has_thread)
			(void)pthread_join(h->thread, NULL);
		else
			(void)ask_queue_host(h);
	}
	return true;
}

void queue_hosts_fini(struct queue_hosts *hosts)
{
	for (size_t i = 0; i < hosts->count; i++)
		json_decref(hosts->at[i].messages);
	free(hosts->at);
	cluster_fini(&hosts->cluster);
}

bool queue_hosts_are_complete(const struct queue_hosts *hosts, struct fault *why)
{
	struct buffer text = { 0 };
	bool is_complete;

	for (const struct queue_host *h = hosts->at; h < hosts->at + hosts->count; h++) {
		if (h->state == QUEUE_HOST_INCOMPLETE || h->state == QUEUE_HOST_FAILED)
			buffer_addf(&text, "%s%s: %s", text.n > 0 ? "; " : "", h->node->name, h->why.what);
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
			buffer_addf(unasked, "%s%s", unasked->n > 0 ? ", " : "", h->node->name);
	}
	ok = queue_hosts_are_complete(&hosts, why);
	queue_hosts_fini(&hosts);
	return ok;
}
