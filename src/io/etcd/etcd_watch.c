/* etcd_watch.c - the stream of changes: one long answer, a JSON object a line. */
#include <string.h>

#include "etcd_private.h"

struct stream {
	struct etcd *e;
	const struct etcd_watch *w;
	struct buffer line;
	enum etcd_result result; /* ETCD_OK while it goes on */
	struct fault *why;
};

static bool give_event(const struct etcd_watch *w, const json_t *event)
{
	const json_t *kv = json_object_get(event, "kv");
	const char *type = json_string_value(json_object_get(event, "type"));
	struct buffer key = { 0 }, value = { 0 };
	bool ok = etcd_bytes(kv, "key", &key) && etcd_bytes(kv, "value", &value);

	if (ok) {
		struct bytes v = buffer_bytes(&value);
		bool is_delete = type != NULL && strcmp(type, "DELETE") == 0;

		w->on_event(w->arg, etcd_int(kv, "mod_revision"), buffer_bytes(&key), is_delete ? NULL : &v);
	}
	buffer_fini(&key);
	buffer_fini(&value);
	return ok;
}

static enum etcd_result take_answer(struct etcd *e, const struct etcd_watch *w, const json_t *answer, struct fault *why)
{
	const json_t *result = json_object_get(answer, "result"), *event;
	const json_t *events = json_object_get(result, "events");
	int64_t revision = 0;
	size_t i;

	if (result == NULL)
		return etcd_error(e, 200, json_object_get(answer, "error"), why);
	if (json_is_true(json_object_get(result, "canceled"))) {
		const char *reason = json_string_value(json_object_get(result, "cancel_reason"));

		(void)fault_set(why, FAULT_TRANSIENT, "etcd at %s ended the watch: %s", etcd_endpoint(e),
		                reason != NULL ? reason : "no reason given");
		if (etcd_int(result, "compact_revision") > 0)
			return ETCD_GONE;
		/* Also what is wrong with the token is said so, and in etcd 3.4 as "permission denied". */
		etcd_forget_token(e);
		return ETCD_REFUSED;
	}
	json_array_foreach (events, i, event) {
		if (etcd_int(json_object_get(event, "kv"), "mod_revision") < w->start)
			continue; /* asked for only to see whether it is still there */
		if (!give_event(w, event)) {
			(void)fault_set(why, FAULT_TRANSIENT, "etcd at %s: an event that is not as documented",
			                etcd_endpoint(e));
			return ETCD_UNKNOWN;
		}
		/* The header's revision may be ahead of what has been sent. */
		revision = etcd_int(json_object_get(event, "kv"), "mod_revision");
	}
	if (revision > 0)
		w->on_events_end(w->arg, revision);
	return ETCD_OK;
}

enum etcd_result etcd_take_line(struct etcd *e, const struct etcd_watch *w, struct bytes line, struct fault *why)
{
	json_error_t bad;
	json_t *answer = json_loadb((const char *)line.p, line.n, 0, &bad);
	enum etcd_result result;

	if (answer == NULL) {
		(void)fault_set(why, FAULT_TRANSIENT, "etcd at %s: a line that is not JSON", etcd_endpoint(e));
		return ETCD_UNKNOWN;
	}
	result = take_answer(e, w, answer, why);
	json_decref(answer);
	return result;
}

static bool on_body(void *arg, struct bytes data)
{
	struct stream *s = arg;
	size_t at;

	if (s->line.n + data.n > ETCD_ANSWER_MAX) {
		(void)fault_set(s->why, FAULT_TRANSIENT, "etcd at %s: an event too large", etcd_endpoint(s->e));
		s->result = ETCD_UNKNOWN;
		return false;
	}
	buffer_add(&s->line, data);
	while (s->result == ETCD_OK && (at = bytes_find(buffer_bytes(&s->line), '\n')) < s->line.n) {
		s->result = etcd_take_line(s->e, s->w, bytes_sub(buffer_bytes(&s->line), 0, at), s->why);
		buffer_drop_front(&s->line, at + 1);
	}
	return s->result == ETCD_OK;
}

static bool is_watch_stopped(void *arg)
{
	const struct stream *s = arg;

	return !s->w->go_on(s->w->arg);
}

enum etcd_result etcd_watch(struct etcd *e, const struct etcd_watch *w, struct fault *why)
{
	struct stream s = { .e = e, .w = w, .result = etcd_login(e, why), .why = why };
	struct buffer body = { 0 };
	struct http_request request = { .on_body = on_body, .is_cancelled = is_watch_stopped, .arg = &s };
	struct http_response r;

	if (s.result != ETCD_OK)
		return s.result;
	buffer_add_str(&body, "{\"createRequest\":{");
	etcd_add_bytes(&body, "key", w->from);
	etcd_add_bytes(&body, "rangeEnd", w->to);
	/* One earlier than wanted: at the very revision that was compacted last some versions of etcd (3.4.23 is one)
	 * begin without a word, though they have lost its deletions. So that beginning is refused as compacted. */
	etcd_add_int(&body, "startRevision", w->start > 1 ? w->start - 1 : w->start);
	buffer_add_str(&body, "}}");
	request.body = buffer_bytes(&body);
	(void)etcd_post(e, "/v3/watch", request, &r);
	http_response_fini(&r);
	buffer_fini(&body);
	buffer_fini(&s.line);
	if (s.result != ETCD_OK || r.result == HTTP_CANCELLED)
		return s.result;
	(void)fault_set(why, FAULT_TRANSIENT, "etcd at %s: %s", etcd_endpoint(e),
	                r.result == HTTP_ANSWERED ? "the stream ended" : r.detail);
	return ETCD_UNKNOWN;
}
