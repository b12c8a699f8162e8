/* copy_listing.c - lists the copies that wait for a takeover, for `roost queue` and the status.
 *
 * Only this service can decrypt them. The store has each copy once, so every host gives the same list. */
#include <sys/param.h>

#include "clock.h"
#include "copy_service.h"
#include "json.h"

#define COPY_LISTING_MS 10000
#define LISTING_PATIENCE_MS 2000 /* for a new master */
#define MAX_LOST_NAME 64

struct copy_listing {
	const struct copy_service *service;
	const struct queue_request *request;
	struct master_call call;
	uint64_t end_ms;

	/* Of the current frontend. */
	struct queue_selection *selection;
	uint64_t damaged;
	bool is_cut;
};

json_t *copy_lost_queues(const json_t *beat)
{
	const json_t *silent = json_object_get(beat, "silent");
	json_t *lost;

	if (silent == NULL)
		return NULL;
	lost = json_object();
	for (size_t i = 0; i < json_array_size(silent) && json_object_size(lost) < QUEUE_MAX_LOST; i++) {
		const json_t *queue = json_array_get(silent, i);
		const struct bytes name = bytes_sub(copy_frontend_of(json_get_text(queue, "owner")), 0, MAX_LOST_NAME);
		const json_t *earlier = json_object_getn(lost, (const char *)name.p, name.n);
		const uint64_t count = json_get_number(earlier, "count") + json_get_number(queue, "count");
		const uint64_t wait_s = MAX(json_get_number(earlier, "takeover_in_s"),
		                            json_get_number(queue, "takeover_in_s"));

		(void)json_object_setn_new(lost, (const char *)name.p, name.n,
		                           json_pack("{s:I s:I}", "count", (json_int_t)count, "takeover_in_s",
		                                     (json_int_t)wait_s));
	}
	return lost;
}

/* A pointer at the end of the file may change the envelope, so all pieces are needed. */
static bool list_one_copy(struct copy_listing *l, const char *of, const char *id, enum queued_state state,
                          struct fault *why)
{
	struct postfix_envelope envelope;
	struct buffer file = { 0 };
	struct arena a = { 0 };
	struct copy_mark mark;
	const enum fetch_result result = copy_fetch(l->service, &l->call, of, id, &file, &mark, why);

	if (result == FETCH_DONE) {
		(void)postfix_file_read(buffer_bytes(&file), &a, &envelope);
		queue_listing_add(l->selection, id, state, &envelope);
	}
	l->damaged += result == FETCH_DAMAGED;
	arena_fini(&a);
	buffer_fini(&file);
	return result != FETCH_FAILED;
}

/* Long queue ids begin with the time, so a list that is cut has the oldest copies. */
static bool list_silent_queue(struct copy_listing *l, const json_t *queue, struct fault *why)
{
	const char *of = json_get_text(queue, "owner");
	struct arena a = { 0 };
	struct copy_list list;
	bool ok;

	if (!copy_call(l->service, &l->call, COPIES_LIST_CALL, json_pack("{s:s}", "of", of), BYTES_NONE, NULL, why))
		return false;
	ok = copy_list_parse(buffer_bytes(&l->call.reply), &a, &list, why);
	for (size_t i = 0; ok && i < list.count && !l->is_cut; i++) {
		const struct listed_copy *copy = &list.at[i];
		const bool is_held = copy->mark.is_held || json_get_flag(queue, "restored");
		const enum queued_state state = is_held ? QUEUED_HELD : QUEUED_WAITING;

		if (copy->mark.size == 0 || !queue_listing_wants(l->selection, copy->id, state))
			continue;
		l->is_cut = clock_mono_ms() >= l->end_ms;
		if (!l->is_cut)
			ok = list_one_copy(l, of, copy->id, state, why);
	}
	arena_fini(&a);
	return ok;
}

/* A frontend has several silent queues if its disk was replaced. */
static bool list_lost_frontend(struct copy_listing *l, const json_t *silent, const char *frontend,
                               const json_t *figures, struct buffer *to, struct fault *why)
{
	bool ok = true;

	l->selection = queue_listing_begin(l->request);
	l->damaged = 0;
	l->is_cut = false;
	for (size_t i = 0; ok && i < json_array_size(silent); i++) {
		const json_t *queue = json_array_get(silent, i);

		if (json_get_number(queue, "count") == 0)
			continue;
		if (bytes_equal_str(copy_frontend_of(json_get_text(queue, "owner")), frontend))
			ok = list_silent_queue(l, queue, why);
	}
	json_sep(to);
	buffer_add_u8(to, '{');
	json_key_string(to, "frontend", bytes_of(frontend));
	json_key_u64(to, "takeover_in_s", json_get_number(figures, "takeover_in_s"));
	json_key_u64(to, "damaged", l->damaged);
	queue_listing_end(l->selection, !l->is_cut, to);
	buffer_add_u8(to, '}');
	return ok;
}

/* A host whose frontend is connected keeps its mail (copy_takeover.c). */
static bool list_lost_frontends(struct copy_listing *l, const json_t *silent, json_t *lost, struct buffer *to,
                                struct fault *why)
{
	struct cluster cluster;
	const char *frontend;
	json_t *figures;
	bool ok = true;

	if (json_object_size(lost) == 0)
		return true;
	if (!cluster_read(l->service->config, &cluster, why))
		return false;
	json_object_foreach (lost, frontend, figures) {
		const struct cluster_node *node = cluster_node(&cluster, BYTES_NONE, bytes_of(frontend));

		if (ok && (node == NULL || !node->is_up))
			ok = list_lost_frontend(l, silent, frontend, figures, to, why);
	}
	cluster_fini(&cluster);
	return ok;
}

static bool list_waiting_copies(struct copy_listing *l, struct buffer *to, struct fault *why)
{
	json_t *beat, *lost;
	bool ok;

	if (!copy_call(l->service, &l->call, COPIES_BEAT_CALL, json_object(), BYTES_NONE, &beat, why))
		return false;
	lost = copy_lost_queues(beat);
	buffer_add_str(to, "{\"lost\":[");
	if (lost != NULL)
		ok = list_lost_frontends(l, json_object_get(beat, "silent"), lost, to, why);
	else
		ok = fault_set(why, FAULT_OPERATOR, "the master that has the copies is of an earlier release");
	buffer_add_str(to, "]}\n");
	json_decref(lost);
	json_decref(beat);
	return ok;
}

void copy_listing_write(const struct copy_service *s, const struct queue_request *r, struct buffer *to)
{
	struct copy_listing l = { .service = s, .request = r, .end_ms = clock_mono_ms() + COPY_LISTING_MS };
	struct fault why;

	master_call_open_server(&l.call, s->config, config_string(s->config, "queue_copy_server"));
	l.call.patience_ms = LISTING_PATIENCE_MS;
	if (!list_waiting_copies(&l, to, &why)) {
		buffer_clear(to);
		buffer_add_u8(to, '{');
		json_key_string(to, "error", bytes_of(why.what));
		buffer_add_str(to, "}\n");
	}
	master_call_close(&l.call);
}
