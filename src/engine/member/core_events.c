/* core_events.c - events into the replica core, and its actions out.
 *
 * Every input (a tick, a frame of a member, a word of the directory, the end of a sync) becomes an event; the core's
 * actions are done in their order. An action may bring about another event: it is queued and taken when the actions of
 * the present one are done, so that the core is never re-entered. */
#include "core_events.h"

#include <assert.h>
#include <stdlib.h>

#include "alloc.h"
#include "clock.h"
#include "entry_stream.h"
#include "follower.h"
#include "format_level.h"
#include "links.h"
#include "log.h"
#include "member_private.h"
#include "member_status.h"
#include "member_term.h"
#include "salvager.h"
#include "snapshot_receive.h"
#include "snapshot_send.h"
#include "store_copy.h"
#include "store_gap.h"
#include "store_term.h"
#include "ticker.h"
#include "turn.h"

enum { EVENTS_MAX = 4096 };

struct core_events {
	struct replica_actions actions;
	bool is_acting;
	struct replica_event *queue; /* that came up meanwhile */
	size_t queue_count;
};

void core_events_open(struct writer *w)
{
	w->events = must_calloc(1, sizeof(*w->events));
	w->events->queue = must_calloc(EVENTS_MAX, sizeof(*w->events->queue));
}

void core_events_free(struct writer *w)
{
	free(w->events->queue);
	free(w->events);
	w->events = NULL;
}

bool core_is_acting(const struct writer *w)
{
	return w->events->is_acting;
}

bool core_is_crowded(const struct writer *w)
{
	return w->events->queue_count >= EVENTS_MAX / 2;
}

static void role_changed(struct writer *w, uint64_t epoch)
{
	struct member_partition *p = w->partition;
	bool is_master = replica_role(w->core) == REPLICA_MASTER;
	int master = replica_master(w->core);

	log_event(LOG_INFO, "driver.role.changed", LOG_STR("role", is_master ? "master" : "replica"),
	          LOG_U64("epoch", epoch), LOG_STR("master", master < 0 ? "" : w->peers[master].name));
	if (is_master) {
		links_dial(w, -1); /* the others dial us now */
		salvager_forget_sent(p);
		return;
	}
	turn_abort(p);
	turn_fail_waiting(p);
	salvager_forget_sent(p);
	for (size_t i = 0; i < w->count; i++)
		snapshot_send_forget_kept(p, i);
	turn_forget_term(p);
}

/* Do A, which came of EV. */
static void do_action(struct writer *w, const struct replica_event *ev, const struct replica_action *a)
{
	struct member_partition *p = w->partition;

	switch (a->type) {
	case ACTION_TRUNCATE:
		follower_truncate(p, a->lsn);
		break;
	case ACTION_SAVE:
		follower_quarantine(p, a->lsn);
		break;
	case ACTION_GIVE:
		snapshot_send_offer(p, a->peer, a->lsn);
		break;
	case ACTION_TAKE:
		if (!full_replica_offer(w, a->peer, &a->message))
			snapshot_receive_begin(p, a->peer, &a->message);
		break;
	case ACTION_CONNECT:
		links_dial(w, (int)a->peer);
		break;
	case ACTION_DISCONNECT:
		links_disconnect(w, a->peer);
		break;
	case ACTION_SEND:
		links_send(w, a->peer, &a->message);
		break;
	case ACTION_STREAM:
		entry_stream_begin(w, a->peer, a->lsn);
		break;
	case ACTION_STOP_STREAMS:
		entry_stream_stop_all(w);
		break;
	case ACTION_FOLLOW:
		follower_append(p, ev->peer, ev->message);
		break;
	case ACTION_APPEND_EPOCH:
		turn_want_term(p, a);
		break;
	case ACTION_APPEND_MARK:
		turn_want_mark(p);
		break;
	case ACTION_COMMIT:
		if (replica_role(w->core) == REPLICA_MASTER)
			turn_commit(p, a->lsn);
		else
			follower_apply(p, a->lsn);
		break;
	case ACTION_ASK:
		member_term_ask(w, a);
		break;
	case ACTION_ROLE:
		role_changed(w, a->epoch);
		break;
	case ACTION_GATE:
		w->is_gate_open = a->is_open;
		break;
	case ACTION_REPORT:
		log_event(LOG_WARNING, "driver.core.reported", LOG_STR("what", a->text));
		break;
	}
}

void core_publish_role(struct writer *w)
{
	uint64_t now = clock_mono_ms();
	bool serves = replica_may_act(w->core, now) && !w->is_closed && !format_level_is_too_low(w);

	if (serves != w->is_serving)
		atomic_fetch_add(&w->member->tenure, 1);
	if (serves && !w->is_serving && w->number == 0 && w->o->events->prepare_serving != NULL)
		w->o->events->prepare_serving(w->o->arg);
	writer_note_claim(w);
	member_status_follow_term(w, serves && !w->is_serving);
	atomic_store(&w->able_in, replica_is_able(w->core) ? replica_epoch(w->core) : 0);
	atomic_store(&w->is_whole_alone, replica_is_whole_alone(w->core));
	atomic_store(&w->act_until, serves ? replica_act_until(w->core) : 0);
	atomic_store(&w->is_ready,
	             serves || (replica_role(w->core) == REPLICA_FOLLOWER && replica_master(w->core) >= 0 &&
	                        (size_t)replica_master(w->core) != w->self &&
	                        replica_is_connected(w->core, (size_t)replica_master(w->core))));
	atomic_store(&w->is_used, replica_committed(w->core) > 0);
	atomic_store(&w->has_successor, serves && writer_sees_successor(w));
	atomic_store(&w->successors, replica_successors(w->core));
	atomic_store(&w->follows_begun_term, replica_follows_begun_term(w->core));
	if (serves == w->is_serving)
		return;
	w->is_serving = serves;
	ticker_stay_awake(w);
	log_event(LOG_INFO, serves ? "driver.serving.began" : "driver.serving.ended",
	          LOG_U64("epoch", replica_epoch(w->core)), LOG_U64("lsn", store_applied_lsn(w->partition->store)));
	writer_report(w, member_note_serving, &serves, sizeof(serves));
}

/* Whether commits, beacons and periodic checks cause such events. Messages are judged where they arrive. */
static bool is_routine_event(enum replica_event_type type)
{
	return type == EVENT_TICK || type == EVENT_ARRIVING || type == EVENT_MESSAGE || type == EVENT_FOLLOWED ||
	       type == EVENT_LOCAL_APPENDED || type == EVENT_LOCAL_DURABLE || type == EVENT_APPLIED ||
	       type == EVENT_PACKS_COMPLETE;
}

static void step(struct writer *w, const struct replica_event *ev)
{
	struct replica_event now = *ev;

	if (!is_routine_event(ev->type))
		ticker_stay_awake(w);
	now.now_ms = clock_mono_ms();
	replica_step(w->core, &now, &w->events->actions);
	for (size_t i = 0; i < w->events->actions.count; i++) {
		const struct replica_action a = w->events->actions.at[i];

		do_action(w, ev, &a);
	}
	if (ev->type == EVENT_PEER_DOWN)
		salvager_forget_sent(w->partition);
}

void core_event(struct writer *w, const struct replica_event *ev)
{
	struct core_events *e = w->events;
	size_t taken = 0;

	if (e->is_acting) {
		assert(ev->type != EVENT_MESSAGE && ev->type != EVENT_CONFIG && e->queue_count < EVENTS_MAX);
		e->queue[e->queue_count++] = *ev;
		return;
	}
	e->is_acting = true;
	step(w, ev);
	while (taken < e->queue_count) {
		const struct replica_event next = e->queue[taken++];

		step(w, &next);
	}
	e->queue_count = 0;
	e->is_acting = false;
	ticker_follow_core(w);
	core_publish_role(w);
	turn_run(w->partition);
}

void core_event_lsn(struct writer *w, enum replica_event_type type, uint64_t lsn, uint64_t epoch)
{
	const struct replica_event ev = { .type = type, .lsn = lsn, .epoch = epoch };

	core_event(w, &ev);
}

void core_event_journal(struct writer *w, enum replica_event_type type)
{
	const struct store *s = w->partition->store;
	size_t count;
	const struct store_epoch *epochs = store_epochs(s, &count);
	struct history *history = must_calloc(1, sizeof(*history));
	struct replica_event ev = { .type = type };

	for (size_t i = count > HISTORY_MAX ? count - HISTORY_MAX : 0; i < count; i++)
		history_append(history, epochs[i].epoch, store_term_id(s, epochs[i].epoch), epochs[i].first);
	ev.start.last = store_last_lsn(s);
	ev.start.durable = store_durable_lsn(s);
	ev.start.applied = store_applied_lsn(s);
	/* Where a file is missing it may be of what was acknowledged: no term until it is there again. */
	ev.start.first_complete_lsn = w->count > 1 && store_has_gap(s) ? UINT64_MAX : store_first_complete_lsn(s);
	ev.start.history = history;
	core_event(w, &ev);
	free(history);
}
