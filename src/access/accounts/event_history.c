/* event_history.c - stores the events of the cluster's history, and merges those of all subjects. */
#include "event_history.h"

#include <inttypes.h>
#include <string.h>

#include "arena_grow.h"
#include "order.h"
#include "utc.h"

#define US_PER_S 1000000
#define QUEUE_HISTORY "queue/" /* and a frontend */

/* A mailbox's name need not be valid UTF-8, and an event must never make its update fail. */
static json_t *storable_text(const char *text)
{
	json_t *value = json_string(text);

	return value != NULL ? value : json_string("(a name that is not valid UTF-8)");
}

void event_history_add(struct registry_txn *t, const char *name, const struct cluster_event *e)
{
	json_t *record = registry_edit(t, HISTORY_RECORDS, bytes_of(name)), *events;
	uint64_t next_us;

	if (!json_is_array(json_object_get(record, "events")))
		(void)json_object_set_new(record, "events", json_array());
	events = json_object_get(record, "events");
	/* The times of one record rise, so that they identify its events. */
	next_us = json_get_number(json_array_get(events, json_array_size(events) - 1), "time_us") + 1;
	(void)json_array_append_new(events,
	                            json_pack("{s:I, s:s, s:b, s:o, s:o, s:o}", "time_us",
	                                      (json_int_t)(e->time_us > next_us ? e->time_us : next_us), "kind",
	                                      e->kind, "warning", e->is_warning, "server", storable_text(e->server),
	                                      "subject", storable_text(e->subject), "text", storable_text(e->text)));
	while (json_array_size(events) > HISTORY_MAX_EVENTS)
		(void)json_array_remove(events, 0);
}

void event_history_add_takeover(struct registry_txn *t, const char *taker, const char *frontend, uint64_t count,
                                uint64_t time_us)
{
	struct arena a = { 0 };
	const char *name = arena_printf(&a, QUEUE_HISTORY "%s", frontend);
	const char *text = arena_printf(&a, "%s has taken over %" PRIu64 " queued message%s from %s", taker, count,
	                                count == 1 ? "" : "s",
	                                strcmp(taker, frontend) == 0 ? "its former disk" : frontend);
	const json_t *events;

	event_history_add(t, name, &(struct cluster_event){ time_us, "queue_taken_over", false, "", frontend, text });
	events = json_object_get(registry_edit(t, HISTORY_RECORDS, bytes_of(name)), "events");
	registry_set_number(json_array_get(events, json_array_size(events) - 1), "count", count);
	arena_fini(&a);
}

struct takeover_sums {
	uint64_t after_us;
	json_t *by_frontend;
};

static bool sum_takeovers(void *arg, struct bytes name, const json_t *record)
{
	const struct takeover_sums *sums = arg;
	const struct bytes frontend = bytes_from(name, strlen(QUEUE_HISTORY));
	const json_t *events = json_object_get(record, "events");
	uint64_t sum = 0;

	for (size_t i = 0; i < json_array_size(events); i++) {
		if (json_get_number(json_array_get(events, i), "time_us") > sums->after_us)
			sum += json_get_number(json_array_get(events, i), "count");
	}
	if (sum > 0)
		(void)json_object_setn_new(sums->by_frontend, (const char *)frontend.p, frontend.n,
		                           json_integer((json_int_t)sum));
	return true;
}

json_t *event_history_takeovers(struct registry_txn *t, uint64_t after_us)
{
	struct takeover_sums sums = { after_us, json_object() };

	registry_list(t, HISTORY_RECORDS, BYTES_LIT(QUEUE_HISTORY), BYTES_NONE, sum_takeovers, &sums);
	return sums.by_frontend;
}

size_t event_history_count(const json_t *record, uint64_t after_us)
{
	const json_t *events = json_object_get(record, "events");
	size_t count = 0;

	for (size_t i = 0; i < json_array_size(events); i++)
		count += json_get_number(json_array_get(events, i), "time_us") > after_us;
	return count;
}

struct merged_events {
	struct arena arena;
	json_t **at;
	size_t count, cap;
};

static bool collect_events(void *arg, struct bytes name, const json_t *record)
{
	struct merged_events *m = arg;
	const json_t *events = json_object_get(record, "events");

	for (size_t i = 0; i < json_array_size(events); i++) {
		const json_t *e = json_array_get(events, i);
		const uint64_t time_us = json_get_number(e, "time_us");
		const char *server = json_get_text(e, "server");
		char time[UTC_TEXT];

		utc_text((int64_t)(time_us / US_PER_S), UTC_READABLE, time);
		m->at = arena_grow(&m->arena, m->at, m->count, &m->cap, sizeof(json_t *));
		m->at[m->count++] = json_pack("{s:o, s:s, s:s, s:s, s:s?, s:s, s:s}", "id",
		                              storable_text(arena_printf(&m->arena, "%020" PRIu64 "-%.*s", time_us,
		                                                         BYTES_FMT(name))),
		                              "time", time, "kind", json_get_text(e, "kind"), "severity",
		                              json_get_flag(e, "warning") ? "warning" : "info", "server",
		                              server[0] != '\0' ? server : NULL, "subject", json_get_text(e, "subject"),
		                              "text", json_get_text(e, "text"));
	}
	return true;
}

static int compare_newest_event_first(const void *a, const void *b)
{
	return strcmp(json_get_text(*(json_t *const *)b, "id"), json_get_text(*(json_t *const *)a, "id"));
}

json_t *event_history_read(struct registry_txn *t)
{
	struct merged_events m = { 0 };
	json_t *all = json_array();

	registry_list(t, HISTORY_RECORDS, BYTES_NONE, BYTES_NONE, collect_events, &m);
	order_sort(m.at, m.count, sizeof(json_t *), compare_newest_event_first);
	for (size_t i = 0; i < m.count; i++)
		(void)json_array_append_new(all, m.at[i]);
	arena_fini(&m.arena);
	return all;
}
