/* dir_events.c - writes the cluster's history (event_history.h). It compares the state of each server, member and
 * frontend with the state in its record, and adds an event for each difference. Several mupdate servers therefore
 * record an event once, and a change during the directory's outage is recorded afterwards. */
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "alloc.h"
#include "clock.h"
#include "dir_accounts_private.h"
#include "event_history.h"

#define US_PER_S UINT64_C(1000000)
#define RECONNECT_US (10 * US_PER_S)  /* for daemons to connect to a mupdate server that has started */
#define SWITCH_US (3 * US_PER_S)      /* for a daemon to change to another mupdate server */
#define STALE_VIEW_US (30 * US_PER_S) /* by which this mupdate server may lag behind another */
#define FLAPPING_US (600 * US_PER_S)
#define FLAPPING_EVENTS 20
#define FORGOTTEN_US (US_PER_S * 30 * 86400) /* after which the record of a forgotten frontend is removed */
#define MAX_FINDINGS 16                      /* in one update, whose size is limited */
#define UNKNOWN_STATE "unknown"

/* One field of a subject's state, and the event that a change to VALUE is. */
struct finding {
	const char *record, *field, *value;
	uint64_t order; /* an epoch or a time. A lower one than the record's may come from a stale view */
	struct cluster_event event;
};

struct event_round {
	struct dir_accounts *accounts;
	struct registry_txn *t; /* while the findings are collected */
	struct arena arena;
	uint64_t now_us;
	struct finding findings[MAX_FINDINGS];
	size_t count;
	const char *obsolete; /* a record to remove, or NULL */
	bool has_deferred;    /* something must be looked at again later */
};

static const char *order_field(struct event_round *r, const struct finding *f)
{
	return arena_printf(&r->arena, "%s_order", f->field);
}

static bool must_wait(struct event_round *r, const json_t *record, const struct finding *f)
{
	return json_get_number(record, "quiet_until_us") > r->now_us ||
	       (f->order < json_get_number(record, order_field(r, f)) &&
	        event_history_count(record, r->now_us - STALE_VIEW_US) > 0);
}

/* ---- on the registry's thread ---- */

static void write_finding(struct event_round *r, struct registry_txn *t, const struct finding *f)
{
	json_t *record = registry_edit(t, HISTORY_RECORDS, bytes_of(f->record));
	struct cluster_event event = f->event;
	const char *value = f->value;

	if (strcmp(json_get_text(record, f->field), f->value) == 0 || must_wait(r, record, f))
		return;
	if (event_history_count(record, r->now_us - FLAPPING_US) >= FLAPPING_EVENTS) {
		event.kind = "flapping";
		event.is_warning = true;
		event.text = arena_printf(&r->arena,
		                          "%s keeps changing its state; its events are left out for 10 minutes",
		                          event.subject);
		registry_set_number(record, "quiet_until_us", r->now_us + FLAPPING_US);
		value = UNKNOWN_STATE; /* so that its state is reported afterwards */
	}
	registry_set_text(record, f->field, bytes_of(value));
	registry_set_number(record, order_field(r, f), f->order);
	event_history_add(t, f->record, &event);
}

static bool write_round(void *arg, struct registry_txn *t, struct fault *why)
{
	struct event_round *r = arg;

	(void)why;
	for (size_t i = 0; i < r->count; i++)
		write_finding(r, t, &r->findings[i]);
	if (r->obsolete != NULL)
		registry_remove(t, HISTORY_RECORDS, bytes_of(r->obsolete));
	return true;
}

/* ---- on the loop ---- */

struct field_query {
	struct arena *arena;
	const char *record, *field, *value;
};

static bool read_raw_field(void *arg, struct bytes name, struct bytes record)
{
	struct field_query *q = arg;
	const struct bytes opening = bytes_of(arena_printf(q->arena, "\"%s\":\"", q->field));
	struct buffer scratch = { 0 };

	if (bytes_equal_str(name, q->record))
		q->value = arena_str(q->arena, registry_raw_text(record, opening, &scratch));
	buffer_fini(&scratch);
	return false;
}

/* Every round reads all records. Parsing their events would keep the loop from granting terms during a failover. */
static const char *recorded_value(struct event_round *r, const char *record, const char *field)
{
	struct field_query q = { &r->arena, record, field, "" };

	registry_list_raw(r->t, HISTORY_RECORDS, bytes_of(record), BYTES_NONE, read_raw_field, &q);
	return q.value;
}

static void add_finding(struct event_round *r, struct finding f)
{
	struct arena *a = &r->arena;

	if (r->count == MAX_FINDINGS || strcmp(recorded_value(r, f.record, f.field), f.value) == 0)
		return;
	if (must_wait(r, registry_peek(r->t, HISTORY_RECORDS, bytes_of(f.record)), &f)) {
		r->has_deferred = true;
		return;
	}
	f.value = arena_str(a, bytes_of(f.value));
	f.event.server = arena_str(a, bytes_of(f.event.server));
	f.event.subject = arena_str(a, bytes_of(f.event.subject));
	f.event.time_us = f.event.time_us != 0 ? f.event.time_us : r->now_us + r->count;
	r->findings[r->count++] = f;
}

static const char *record_of_node(struct event_round *r, const struct node *n)
{
	return node_is_member(n) ? arena_printf(&r->arena, "member/%s/%s", n->server, n->name)
	                         : arena_printf(&r->arena, "frontend/%s", n->name);
}

static void examine_connection(void *arg, struct node *n)
{
	struct event_round *r = arg;
	struct directory *d = r->accounts->dir;
	const bool is_up = n->session != 0, is_member = node_is_member(n);
	const uint64_t patience_us = n->was_seen_up ? (d->etcd != NULL ? SWITCH_US : 0) : RECONNECT_US;
	const char *kind = arena_printf(&r->arena, "%s_%s", is_member ? "member" : "frontend", is_up ? "up" : "down");

	if (is_member && node_table_server(&d->nodes, bytes_of(n->server), false)->is_foreign)
		return;
	n->was_seen_up = n->was_seen_up || is_up;
	n->down_since_us = is_up ? 0 : n->down_since_us != 0 ? n->down_since_us : r->now_us;
	if (!is_up && r->now_us < n->down_since_us + patience_us) {
		r->has_deferred = true;
		return;
	}
	add_finding(r, (struct finding){ record_of_node(r, n),
	                                 "connection",
	                                 is_up ? "up" : "down",
	                                 is_up ? r->now_us : n->down_since_us,
	                                 { n->down_since_us, kind, !is_up, n->server, n->name,
	                                   arena_printf(&r->arena, "The %s %s is %s", is_member ? "member" : "frontend",
	                                                n->name, is_up ? "up" : "down") } });
}

static void examine_sync(struct event_round *r, const struct server *s, const struct node *n)
{
	const bool is_in_sync = bytes_has_word(bytes_of(s->in_sync), bytes_of(n->name));
	const char *record = record_of_node(r, n);

	/* A new member begins out of sync, and a remote one stays so. */
	if (!is_in_sync && recorded_value(r, record, "sync")[0] == '\0')
		return;
	add_finding(r, (struct finding){ record,
	                                 "sync",
	                                 is_in_sync ? "in" : "out",
	                                 s->epoch,
	                                 { 0, is_in_sync ? "member_in_sync" : "member_out_of_sync", !is_in_sync,
	                                   s->name, n->name,
	                                   arena_printf(&r->arena, "The member %s is %s sync", n->name,
	                                                is_in_sync ? "in" : "no longer in") } });
}

/* Only the mupdate server to which the new master is connected knows the reason. */
static void examine_relief(struct event_round *r, const struct server *s, const char *record)
{
	if (s->relief == NULL || strtoull(recorded_value(r, record, "relief"), NULL, 10) >= s->relief_epoch)
		return;
	add_finding(r, (struct finding){ record,
	                                 "relief",
	                                 arena_printf(&r->arena, "%" PRIu64, s->relief_epoch),
	                                 s->relief_epoch,
	                                 { 0, "master_relieved", true, s->name, s->name,
	                                   arena_str(&r->arena, bytes_of(s->relief)) } });
}

static void examine_server(struct event_round *r, const struct server *s)
{
	const char *record = arena_printf(&r->arena, "server/%s", s->name);
	const char *before = recorded_value(r, record, "master");
	const char *text = before[0] == '\0' || strcmp(before, UNKNOWN_STATE) == 0
	                           ? arena_printf(&r->arena, "%s is the master of %s", s->master, s->name)
	                           : arena_printf(&r->arena, "%s has replaced %s as the master of %s", s->master,
	                                          before, s->name);

	if (s->master[0] == '\0')
		return;
	add_finding(r, (struct finding){ record,
	                                 "master",
	                                 s->master,
	                                 s->epoch,
	                                 { 0, "master_changed", false, s->name, s->name, text } });
	examine_relief(r, s, record);
	LIST_EACH(at, &s->members)
	{
		if (!s->is_foreign)
			examine_sync(r, s, &LIST_OBJECT(at, struct member, in_server)->node);
	}
}

static void examine_start(struct event_round *r)
{
	const uint64_t started_us = r->accounts->events.started_us;

	if (!r->accounts->events.has_recorded_start)
		add_finding(r, (struct finding){ "directory",
		                                 "started",
		                                 arena_printf(&r->arena, "%" PRIu64, started_us),
		                                 0,
		                                 { started_us, "directory_started", false, "", "The directory",
		                                   "A mupdate server has started" } });
}

static bool find_obsolete_frontend(void *arg, struct bytes name, struct bytes record)
{
	struct event_round *r = arg;

	if (node_table_front(&r->accounts->dir->nodes, bytes_from(name, bytes_find(name, '/') + 1), false) == NULL &&
	    event_history_count(registry_peek(r->t, HISTORY_RECORDS, name), r->now_us - FORGOTTEN_US) == 0)
		r->obsolete = arena_str(&r->arena, name);
	return r->obsolete == NULL;
}

static void free_round(struct event_round *r)
{
	arena_fini(&r->arena);
	free(r);
}

static void round_written(void *arg, const struct fault *why)
{
	struct event_round *r = arg;
	struct dir_accounts *a = r->accounts;

	a->events.is_writing = false;
	a->events.is_due = why == NULL;
	a->events.has_recorded_start = a->events.has_recorded_start || why == NULL;
	a->events.retry_ms = why != NULL ? loop_now_ms(a->dir->loop) + ACCOUNTS_RETRY_MS : 0;
	free_round(r);
}

static struct event_round *collect_findings(struct dir_accounts *a)
{
	struct event_round *r = must_calloc(1, sizeof(*r));

	r->accounts = a;
	r->t = registry_read();
	r->now_us = (uint64_t)clock_wall_us();
	examine_start(r);
	node_table_each(&a->dir->nodes, examine_connection, r);
	MAP_EACH (entry, &a->dir->nodes.servers)
		examine_server(r, entry.value);
	if (r->count > 0)
		registry_list_raw(r->t, HISTORY_RECORDS, BYTES_LIT("frontend/"), BYTES_NONE, find_obsolete_frontend, r);
	registry_end(&r->t);
	return r;
}

void events_work(struct dir_accounts *a)
{
	const uint64_t now = loop_now_ms(a->dir->loop);
	struct event_round *r;

	if (a->events.is_writing || (!a->events.is_due && a->events.retry_ms == 0))
		return;
	if (!a->events.is_due && now < a->events.retry_ms) {
		accounts_wake(a, a->events.retry_ms - now);
		return;
	}
	r = collect_findings(a);
	a->events.is_due = false;
	a->events.retry_ms = r->has_deferred ? now + ACCOUNTS_RETRY_MS : 0;
	if (r->has_deferred)
		accounts_wake(a, ACCOUNTS_RETRY_MS);
	a->events.is_writing = r->count > 0;
	if (a->events.is_writing)
		accounts_update(a, write_round, round_written, r);
	else
		free_round(r);
}
