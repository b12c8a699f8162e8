/* turn.c - a master's turn: intents to entries, one write and one sync for all, and, once committed, the answers.
 *
 * Requests that arrive while a turn is synced make up the next one, so turns grow with the load. If the replicas are
 * far away, the next turn does not wait for their acknowledgement (pipeline.h). */
#include "turn.h"

#include <stdio.h>
#include <stdlib.h>

#include "ahead.h"
#include "alloc.h"
#include "archiver.h"
#include "clock.h"
#include "copy_rate.h"
#include "core_events.h"
#include "entry_stream.h"
#include "flusher.h"
#include "format_level.h"
#include "intent_subject.h"
#include "log.h"
#include "maintenance.h"
#include "pipeline.h"
#include "store_term.h"
#include "turn_trace.h"
#include "writer.h"
#include "writer_loads.h"

struct turn {
	struct list waiting; /* struct member_request, for the next one */

	/* The entry that begins a term. */
	bool wants_epoch;
	struct intent epoch_intent;
	char epoch_master[REPLICA_NAME_MAX + 1], epoch_in_sync[REPLICA_MEMBERS_MAX * (REPLICA_NAME_MAX + 1)];

	struct intent digest_intent;
	uint64_t digest_due_ms; /* 0: never */

	struct list requests; /* of the turn that is being decided, or of those that are being answered */
	struct pipeline pipeline;
	struct timer *timer; /* begins the next turn; NULL while the pipeline is empty */

	/* The newest turn. */
	bool is_open; /* the store has its transaction and its entries */
	struct arena arena;
	lsn_t first, last;

	struct ahead ahead;   /* asynchronous mode */
	struct fault no_room; /* why the newest one that brought mail or the like was refused; no kind: it was not */
	bool waits_for_reader;
	struct turn_counts counts;
};

/* What a turn has beside the requests of clients: the entry of a term, a digest, a higher format level. */
struct extras {
	bool epoch, digest, level;
};

void turn_open(struct member_partition *p)
{
	const struct config *c = p->writer->o->config;
	struct turn *t = p->turn = must_calloc(1, sizeof(*t));

	list_init(&t->waiting);
	list_init(&t->requests);
	t->digest_intent.op = INTENT_DIGEST;
	if (config_number(c, "digest_interval_s") > 0)
		t->digest_due_ms = clock_mono_ms() + config_number(c, "digest_interval_s") * 1000;
}

void turn_free(struct member_partition *p)
{
	arena_fini(&p->turn->arena);
	free(p->turn);
	p->turn = NULL;
}

void turn_want_term(struct member_partition *p, const struct replica_action *a)
{
	struct turn *t = p->turn;
	struct writer *w = p->writer;

	(void)snprintf(t->epoch_master, sizeof(t->epoch_master), "%s", w->peers[a->master].name);
	member_names(w, a->in_sync, t->epoch_in_sync, sizeof(t->epoch_in_sync));
	t->epoch_intent = (struct intent){ .op = INTENT_EPOCH,
		                           .epoch = { a->epoch, bytes_of(t->epoch_master), bytes_of(t->epoch_in_sync),
		                                      a->skips ? AHEAD_SKIP : 0 } };
	t->wants_epoch = true;
}

/* A digest is the one entry that changes nothing, and that every release reads. */
void turn_want_mark(struct member_partition *p)
{
	p->turn->epoch_intent = (struct intent){ .op = INTENT_DIGEST };
	p->turn->wants_epoch = true;
}

void turn_forget_term(struct member_partition *p)
{
	p->turn->wants_epoch = false;
}

bool turn_is_open(const struct member_partition *p)
{
	return p->turn->pipeline.count > 0;
}

bool turn_is_pipelined(const struct member_partition *p)
{
	return !p->writer->is_async && pipeline_is_active(&p->turn->pipeline, clock_mono_ns());
}

lsn_t turn_first_lsn(const struct member_partition *p)
{
	return p->turn->is_open ? p->turn->first : 0;
}

lsn_t turn_last_lsn(const struct member_partition *p)
{
	return p->turn->last;
}

const struct fault *turn_no_room(const struct member_partition *p)
{
	return p->turn->no_room.kind == FAULT_NONE ? NULL : &p->turn->no_room;
}

struct turn_counts turn_counts(const struct member_partition *p)
{
	return p->turn->counts;
}

static void refuse_request(struct member_request *r, enum store_result result, bool had_no_effect)
{
	r->answer = (struct intent_answer){ .result = result };
	r->had_no_effect = had_no_effect;
	member_request_done(r);
}

void turn_submit(struct member_partition *p, struct list *requests)
{
	struct list *at;

	while ((at = list_shift(requests)) != NULL)
		list_push(&p->turn->waiting, at);
	turn_run(p);
}

void turn_fail_waiting(struct member_partition *p)
{
	struct turn *t = p->turn;
	struct list *at;

	writer_loads_withdraw(p, &t->waiting);
	while ((at = list_shift(&t->waiting)) != NULL)
		refuse_request(LIST_OBJECT(at, struct member_request, waiting), STORE_NOT_MASTER, true);
}

/* Refuse the waiting requests that need more copies than the in-sync set can provide. */
static void refuse_lacking_copies(struct member_partition *p)
{
	const struct writer *w = p->writer;

	if (!w->is_gate_open || !writer_lacks_copies(w))
		return;
	LIST_EACH(at, &p->turn->waiting)
	{
		struct member_request *r = LIST_OBJECT(at, struct member_request, waiting);

		if (r->intent->min_copies > writer_count_copies(w, 0)) {
			list_remove(&r->waiting);
			refuse_request(r, STORE_FEW_COPIES, true);
		}
	}
}

/* A replica may have left the in-sync set while the committed requests were waiting for it. */
static void check_committed_copies(struct member_partition *p)
{
	LIST_EACH(at, &p->turn->requests)
	{
		struct member_request *r = LIST_OBJECT(at, struct member_request, waiting);

		if (r->intent->min_copies > 1 && r->intent->min_copies > writer_count_copies(p->writer, r->last))
			r->answer = (struct intent_answer){ .result = STORE_FEW_COPIES };
	}
}

/* Move waiting requests to the turn, as many as one turn takes. Returns what they cost. */
static uint64_t gather_requests(struct member_partition *p)
{
	struct turn *t = p->turn;
	struct writer *w = p->writer;
	uint64_t cost = t->wants_epoch ? intent_cost(&t->epoch_intent) : 0;
	size_t count = t->pipeline.size.intents;

	while (w->is_gate_open && !list_is_empty(&t->waiting) && count < TURN_INTENTS) {
		struct member_request *r = LIST_OBJECT(t->waiting.next, struct member_request, waiting);

		if (count > 0 && t->pipeline.size.bytes + cost + r->cost > TURN_BYTES)
			break;
		list_remove(&r->waiting);
		list_push(&t->requests, &r->waiting);
		cost += r->cost;
		count++;
	}
	return cost;
}

static bool has_partial(const struct list *requests)
{
	LIST_EACH(at, requests)
	{
		if (LIST_OBJECT(at, struct member_request, waiting)->answer.is_partial)
			return true;
	}
	return false;
}

static void answer_requests(struct member_partition *p)
{
	struct turn *t = p->turn;
	struct list *at;

	while ((at = list_shift(&t->requests)) != NULL) {
		struct member_request *r = LIST_OBJECT(at, struct member_request, waiting);

		/* The rest is the next turn's. It has had an effect, but may be sent to another master all the same. */
		if ((r->answer.result == STORE_OK && r->answer.is_partial) ||
		    (r->intent->op == INTENT_BARRIER && (has_partial(&t->requests) || has_partial(&t->waiting))))
			list_push(&t->waiting, &r->waiting);
		else
			member_request_done(r);
	}
}

static void refuse_requests(struct member_partition *p, enum store_result result, bool had_no_effect)
{
	struct turn *t = p->turn;
	struct list *at;

	while ((at = list_shift(&t->requests)) != NULL)
		refuse_request(LIST_OBJECT(at, struct member_request, waiting), result, had_no_effect);
}

/* Refuse what needs more than MOST. Returns what the rest costs. */
static uint64_t refuse_needing_more(struct member_partition *p, enum intent_need most)
{
	struct turn *t = p->turn;
	uint64_t cost = t->wants_epoch ? intent_cost(&t->epoch_intent) : 0;

	LIST_EACH(at, &t->requests)
	{
		struct member_request *r = LIST_OBJECT(at, struct member_request, waiting);

		if (intent_need(r->intent) > most) {
			list_remove(&r->waiting);
			refuse_request(r, STORE_NO_SPACE, true);
		} else {
			cost += r->cost;
		}
	}
	return cost;
}

/* Have room for the turn, of COST. On a full disk what makes room, and what leads to it, goes on without the rest,
 * whose refusal is logged; *IS_PART_R then. */
static enum store_result reserve_room(struct member_partition *p, uint64_t cost, bool with_more, bool *is_part_r,
                                      struct fault *why)
{
	struct turn *t = p->turn;
	enum intent_need need = with_more ? INTENT_GROWS : INTENT_FREES;
	enum store_result result;

	LIST_EACH(at, &t->requests)
	{
		enum intent_need n = intent_need(LIST_OBJECT(at, struct member_request, waiting)->intent);

		need = n > need ? n : need;
	}
	*is_part_r = false;
	while ((result = store_reserve_space(p->store, cost, need, why)) == STORE_NO_SPACE && need > INTENT_FREES) {
		if (need == INTENT_GROWS)
			t->no_room = *why;
		need = need == INTENT_GROWS ? INTENT_CHANGES : INTENT_FREES;
		cost = refuse_needing_more(p, need);
		if (list_is_empty(&t->requests) && !t->wants_epoch)
			break;
		log_event(LOG_ERROR, "driver.turn.refused", LOG_FAULT(why));
		*is_part_r = true;
	}
	if (result == STORE_OK && need == INTENT_GROWS)
		t->no_room.kind = FAULT_NONE;
	return result;
}

static void close_turn(struct member_partition *p)
{
	struct turn *t = p->turn;

	t->is_open = false;
	if (t->pipeline.count > 0)
		return;
	arena_fini(&t->arena);
	timer_free(&t->timer);
}

/* End the transaction of the newest turn, which stays in the journal and in the pipeline. */
static void suspend_turn(struct member_partition *p)
{
	if (p->turn->is_open)
		store_turn_suspend(p->store);
	p->turn->is_open = false;
}

/* There were changes since the last one, and some time has passed. */
static bool digest_is_due(const struct member_partition *p)
{
	struct turn *t = p->turn;
	struct writer *w = p->writer;

	return w->is_gate_open && t->digest_due_ms != 0 && clock_mono_ms() >= t->digest_due_ms &&
	       store_last_lsn(p->store) > store_digest_lsn(p->store);
}

static void put_off_digest(struct member_partition *p)
{
	struct turn *t = p->turn;
	struct writer *w = p->writer;

	if (t->digest_due_ms != 0)
		t->digest_due_ms = clock_mono_ms() + config_number(w->o->config, "digest_interval_s") * 1000;
}

static enum store_result add_digest(struct member_partition *p)
{
	struct turn *t = p->turn;
	struct intent_answer answer;

	store_turn_add(p->store, &t->digest_intent, &t->arena, &answer);
	put_off_digest(p);
	return answer.result;
}

/* Nothing of it was done. An entry that begins a term is still wanted. */
static void fail_turn(struct member_partition *p, bool had_epoch)
{
	struct turn *t = p->turn;
	enum store_result result = store_turn_is_full(p->store) ? STORE_NO_SPACE : STORE_FAILED;

	store_turn_abort(p->store);
	refuse_requests(p, result, true);
	close_turn(p);
	t->wants_epoch = had_epoch;
}

/* The store has failed, and the turn is over. */
static void fail_commit(struct member_partition *p, const struct fault *why, bool had_no_effect)
{
	struct writer *w = p->writer;

	log_event(LOG_ERROR, "driver.commit.failed", LOG_FAULT(why));
	refuse_requests(p, STORE_FAILED, had_no_effect);
	close_turn(p);
	core_event_lsn(w, EVENT_LOCAL_FAILED, 0, 0);
	writer_end_process(w);
}

/* Nothing was changed, so there is nothing to be made durable. */
static void end_empty_turn(struct member_partition *p)
{
	struct store_changes changes = { 0 };
	struct fault why;

	if (!turn_trace_commit(p->store, &p->turn->requests, store_last_lsn(p->store), &changes, &why)) {
		fail_commit(p, &why, true);
		return;
	}
	store_changes_fini(&changes);
	answer_requests(p);
	close_turn(p);
}

/* Whether one of T's requests may be answered only after the in-sync set has it. */
static bool awaits_in_sync(const struct turn *t)
{
	LIST_EACH(at, &t->requests)
	{
		const struct intent *in = LIST_OBJECT(at, struct member_request, waiting)->intent;

		if (in->needs_in_sync || in->min_copies > 1 || intent_moves_mailboxes(in))
			return true;
	}
	return false;
}

/* Asynchronous mode: what the in-sync set must have before this turn is committed. */
static uint64_t needed_by_in_sync(struct member_partition *p, const struct extras *with)
{
	struct turn *t = p->turn;
	struct writer *w = p->writer;
	uint64_t needs;

	if (!w->is_async || (store_format_level(p->store) < STORE_LEVEL_SKIPS && !with->level))
		return 0;
	if (with->level || (with->epoch && !w->is_gate_open)) {
		ahead_begin(&t->ahead, AHEAD_MOST, t->last);
		return t->last;
	}
	needs = ahead_note(&t->ahead, t->last, store_turn_numbers(p->store));
	return awaits_in_sync(t) ? t->last : needs;
}

/* Whether there is something to do, and it can be committed now. */
static bool has_work(const struct member_partition *p, const struct extras *with)
{
	const struct turn *t = p->turn;
	const struct writer *w = p->writer;

	if (!with->epoch && !with->digest && !with->level && (!w->is_gate_open || list_is_empty(&t->waiting)))
		return false;
	/* What changes nothing is answered without a commit: not from what may be out of date. And what cannot be
	 * committed now had better wait here, where it has had no effect yet. */
	if (!with->epoch && !replica_may_act(w->core, clock_mono_ms()))
		return false;
	return !store_is_failed(p->store);
}

/* A commit that does not fit ends the process. While a reader keeps the index from reusing its pages on a full disk,
 * new mail is refused, and other requests wait. Each tick checks again. */
static bool waits_for_reader(struct member_partition *p)
{
	struct turn *t = p->turn;
	const bool has_waited = t->waits_for_reader;
	struct fault why;

	t->waits_for_reader = store_must_wait_for_reader(p->store, &why);
	if (!t->waits_for_reader)
		return false;
	if (!has_waited)
		log_event(LOG_WARNING, "driver.turn.delayed", LOG_FAULT(&why));
	LIST_EACH(at, &t->waiting)
	{
		struct member_request *r = LIST_OBJECT(at, struct member_request, waiting);

		if (intent_need(r->intent) == INTENT_GROWS) {
			t->no_room = why;
			list_remove(&r->waiting);
			refuse_request(r, STORE_NO_SPACE, true);
		}
	}
	return true;
}

static void put_off_extras(struct member_partition *p)
{
	put_off_digest(p);
	format_level_put_off(p->writer);
}

/* Gather requests, reserve the room for them, and open the turn. False: they were refused. */
static bool begin_turn(struct member_partition *p, struct extras *with)
{
	struct turn *t = p->turn;
	struct writer *w = p->writer;
	uint64_t cost = gather_requests(p) + (with->digest ? intent_cost(&t->digest_intent) : 0);
	enum store_result result;
	struct fault why;
	bool is_part;

	result = reserve_room(p, cost, with->digest || with->level, &is_part, &why);
	if (is_part) {
		put_off_extras(p);
		with->digest = with->level = false;
	}
	if (result == STORE_OK)
		result = store_turn_begin(p->store, replica_epoch(w->core), &why);
	if (result == STORE_OK) {
		t->is_open = true;
		t->wants_epoch = false;
		return true;
	}
	put_off_extras(p);
	log_event(LOG_ERROR, "driver.turn.refused", LOG_FAULT(&why));
	refuse_requests(p, result, true);
	/* A store that has failed stays so: whoever starts us again recovers, and an in-sync member takes over
	 * meanwhile. */
	if (result == STORE_FAILED) {
		core_event_lsn(w, EVENT_LOCAL_FAILED, 0, 0);
		writer_end_process(w);
	}
	return false;
}

/* Return the request at FIRST and all later ones of the turn to the front of the waiting ones, in their order. */
static void postpone_requests(struct turn *t, struct list *first)
{
	struct list *at;

	do {
		at = t->requests.prev;
		list_remove(at);
		list_push(t->waiting.next, at);
	} while (at != first);
}

/* Have the store make entries of all that is wanted. False: it could not, and the turn has to be given up. */
static bool add_intents(struct member_partition *p, const struct extras *with)
{
	struct turn *t = p->turn;
	struct intent_answer begun = { .result = STORE_OK };

	if (with->epoch)
		store_turn_add(p->store, &t->epoch_intent, &t->arena, &begun);
	if (begun.result != STORE_OK && begun.result != STORE_BAD)
		return false;
	LIST_EACH(at, &t->requests)
	{
		struct member_request *r = LIST_OBJECT(at, struct member_request, waiting);
		const bool has_room = store_turn_has_room(p->store, r->cost);
		struct suspect_scope scope;

		suspect_enter(&scope, &r->suspect, WAITS_FOR_ANYTHING);
		if (has_room)
			store_turn_add(p->store, r->intent, r->arena, &r->answer);
		suspect_leave(&scope);
		/* A turn stays within one segment, so only the next one can continue in another. */
		if (!has_room || r->answer.needs_next_turn) {
			postpone_requests(t, at);
			break;
		}
		if (r->answer.result == STORE_FAILED)
			return false;
		r->last = store_last_lsn(p->store);
		t->counts.intents++;
	}
	return (!with->digest || add_digest(p) != STORE_FAILED) &&
	       (!with->level || format_level_add(p->writer, &t->arena) != STORE_FAILED);
}

static void run_when_due(void *arg)
{
	turn_run(arg);
}

/* Whether the next turn may begin although others await their commit. A new term or format level waits for them. */
static bool may_follow(struct member_partition *p, uint64_t now_ns)
{
	struct turn *t = p->turn;
	struct writer *w = p->writer;
	uint64_t next_ns;

	if (store_durable_lsn(p->store) < t->last)
		return false;
	pipeline_note_synced(&t->pipeline, now_ns);
	if (t->wants_epoch || !has_work(p, &(struct extras){ 0 }))
		return false;
	next_ns = pipeline_next_ns(&t->pipeline, LIST_OBJECT(t->waiting.next, struct member_request, waiting)->cost);
	if (next_ns == UINT64_MAX || format_level_is_due(w))
		return false;
	if (next_ns <= now_ns)
		return true;
	if (t->timer == NULL)
		t->timer = timer_new(w->loop, run_when_due, p);
	timer_start(t->timer, (next_ns - now_ns + 999999) / 1000000, 0);
	return false;
}

/* Whether the turn that was just decided must be committed in one step, and before the next begins. An asynchronous
 * master does not wait for replicas, and a barrier must not overtake the rest of a partial request. */
static bool is_exclusive(const struct member_partition *p, const struct extras *with)
{
	LIST_EACH(at, &p->turn->requests)
	{
		const struct member_request *r = LIST_OBJECT(at, struct member_request, waiting);

		if (r->answer.is_partial || r->intent->op == INTENT_BARRIER)
			return true;
	}
	return p->writer->is_async || with->epoch || with->level || !store_turn_may_be_followed(p->store);
}

/* The followers get the entries while they are being written here: the two syncs run side by side. */
static void replicate_turn(struct member_partition *p, const struct extras *with, size_t count, uint64_t began_ns)
{
	struct turn *t = p->turn;
	struct writer *w = p->writer;
	struct replica_event appended = { .type = EVENT_LOCAL_APPENDED, .epoch = replica_epoch(w->core) };

	t->last = appended.lsn = store_last_lsn(p->store);
	t->first = t->last - count + 1;
	appended.term_id = store_term_id(p->store, appended.epoch);
	appended.needs = count > 0 ? needed_by_in_sync(p, with) : 0;
	pipeline_add(&t->pipeline, &t->requests, t->last, began_ns, clock_mono_ns(), is_exclusive(p, with));
	/* Its answers rest on the earlier turns, as that to a repeated delivery does, so they wait for their commit. */
	if (count == 0) {
		suspend_turn(p);
		return;
	}
	core_event(w, &appended);
	entry_stream_pump_all(w);
	flusher_begin(p);
}

void turn_run(struct member_partition *p)
{
	struct turn *t = p->turn;
	struct writer *w = p->writer;
	struct extras with = { .epoch = t->wants_epoch };
	uint64_t began_ns;
	size_t count;

	if (flusher_is_busy(p) || core_is_acting(w) || w->is_closed || replica_role(w->core) != REPLICA_MASTER)
		return;
	began_ns = clock_mono_ns();
	if (turn_is_open(p) && !may_follow(p, began_ns))
		return;
	suspend_turn(p);
	maintenance_between_turns(p);
	refuse_lacking_copies(p);
	with.digest = digest_is_due(p) && writer_loads_digest(p);
	with.level = !turn_is_open(p) && format_level_is_due(w);
	if (!has_work(p, &with) || (!with.epoch && waits_for_reader(p)))
		return;
	/* What was followed until now, and is not on the disk yet, becomes part of the turn, which reads it from there.
	 */
	if (store_last_lsn(p->store) > store_durable_lsn(p->store)) {
		flusher_begin(p);
		return;
	}
	if (!begin_turn(p, &with))
		return;
	if (!add_intents(p, &with)) {
		fail_turn(p, with.epoch);
		return;
	}
	t->counts.turns++;
	(void)store_turn_entries(p->store, &count);
	if (count == 0 && !turn_is_open(p))
		end_empty_turn(p);
	else
		replicate_turn(p, &with, count, began_ns);
}

void turn_commit(struct member_partition *p, lsn_t lsn)
{
	struct turn *t = p->turn;
	struct writer *w = p->writer;
	struct store_changes changes = { 0 };
	const uint64_t began_ns = t->pipeline.turns[t->pipeline.first].began_ns;
	const lsn_t last = pipeline_commit(&t->pipeline, lsn, clock_mono_ns(), &t->requests);
	struct fault why;

	if (last == 0)
		return;
	if (!turn_trace_commit(p->store, &t->requests, last, &changes, &why)) {
		fail_commit(p, &why, false);
		return;
	}
	/* Watchers hear before the answers leave: who was told OK finds others told, too. */
	w->o->events->on_changes(w->o->arg, w->number, &changes);
	archiver_note_commit(p);
	store_changes_fini(&changes);
	copy_rate_note_commit(w, began_ns);
	check_committed_copies(p);
	answer_requests(p);
	close_turn(p);
	copy_rate_resume(w);
	core_event_lsn(w, EVENT_APPLIED, store_applied_lsn(p->store), 0);
}

void turn_abort(struct member_partition *p)
{
	struct turn *t = p->turn;

	if (!turn_is_open(p))
		return;
	flusher_wait(p);
	if (t->is_open)
		store_turn_abort(p->store);
	pipeline_clear(&t->pipeline, &t->requests);
	refuse_requests(p, STORE_NOT_MASTER, false);
	close_turn(p);
}
