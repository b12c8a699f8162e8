/* store_turn.c - a master's turn and the flush. */
#include "store_turn.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

#include "alloc.h"
#include "apply.h"
#include "clock.h"
#include "entry_event.h"
#include "index_operation.h"
#include "intent_answer.h"
#include "intent_row.h"
#include "keywords.h"
#include "log.h"
#include "ops_limit.h"
#include "store_core.h"
#include "store_entry.h"
#include "store_level.h"
#include "store_room.h"
#include "store_term.h"
#include "turn_private.h"

void store_turns_init(struct store *s, const struct store_options *o)
{
	s->turn = must_calloc(1, sizeof(*s->turn));
	s->turn->store = s;
	s->turn->keywords_max = o->keywords_max == 0 ? KEYWORDS_DEFAULT_LIMIT : o->keywords_max;
	s->turn->expunge_delay = o->expunge_delay;
}

void store_turns_fini(struct store *s)
{
	free(s->turn);
	s->turn = NULL;
}

bool store_turn_has_room(const struct store *s, uint64_t bytes)
{
	return !journal_must_flush(&s->journal, bytes);
}

enum store_result turn_reserve(struct store_turn *turn, uint64_t bytes)
{
	struct fault why;
	const enum store_result result = journal_reserve(&turn->store->journal, bytes, false, &why);

	turn->needs_segment = result == STORE_NO_SPACE && !store_turn_has_room(turn->store, bytes);
	if (result != STORE_OK && (turn->has_effect || !turn->needs_segment))
		log_event(LOG_ERROR, "store.index.no_room", LOG_FAULT(&why));
	return result;
}

enum store_result store_reserve_space(struct store *s, uint64_t bytes, enum intent_need need, struct fault *why)
{
	const size_t segments = s->journal.count;
	enum store_result result = STORE_OK;

	if (s->is_failed) {
		*why = s->failure;
		return STORE_FAILED;
	}
	/* Sets may cost less than their numbers say, never more than what a mailbox holds. */
	if (bytes > (64u << 20) + ENTRY_BODY_MAX)
		bytes = (64u << 20) + ENTRY_BODY_MAX;
	if (need == INTENT_GROWS && !store_keeps_room(s, why))
		result = STORE_NO_SPACE;
	if (need == INTENT_CHANGES && (journal_is_short(&s->journal) || !store_has_map_left(s))) {
		(void)fault_set(why, FAULT_OPERATOR, "%s: what is left of the disk is kept for deleting", s->dir);
		result = STORE_NO_SPACE;
	}
	if (result == STORE_OK)
		result = journal_reserve(&s->journal, bytes, need != INTENT_GROWS, why);
	/* The disk may be full before the first compaction, which could then free nothing. */
	if (result == STORE_OK && need == INTENT_GROWS &&
	    (s->has_released_reserve || (segments == 1 && s->journal.count == 2)))
		store_take_compaction_reserve(s);
	if (result == STORE_FAILED)
		store_fail(s, why);
	if (need == INTENT_GROWS)
		s->is_full = result == STORE_NO_SPACE;
	return result;
}

bool store_turn_is_full(const struct store *s)
{
	return s->turn->txn != NULL && kv_is_full(s->turn->txn);
}

/* Begin the write transaction, and apply to it the entries up to LAST that the index lacks. */
static bool begin_transaction(struct store *s, lsn_t last, struct fault *why)
{
	if (s->is_failed) {
		*why = s->failure;
		return false;
	}
	s->turn->changes = (struct store_changes){ 0 };
	s->level.next = 0;
	s->turn->txn = kv_write(s->kv, why);
	if (s->turn->txn == NULL) {
		store_fail(s, why);
		return false;
	}
	for (lsn_t lsn = store_applied_lsn(s) + 1; lsn <= last; lsn++) {
		struct arena a = { 0 };
		struct entry e;
		bool ok = store_read_entry(s, lsn, false, &a, &e, why) &&
		          (apply_entry(s->turn->txn, &e, &s->turn->changes, why) || fault_context(why, "%s", s->dir));

		if (ok)
			store_level_note(s, &e);
		arena_fini(&a);
		if (!ok) {
			kv_end(&s->turn->txn);
			store_changes_fini(&s->turn->changes);
			store_fail(s, why);
			return false;
		}
	}
	return true;
}

enum store_result store_turn_begin(struct store *s, epoch_t epoch, struct fault *why)
{
	assert(!s->has_open_turn);
	if (!begin_transaction(s, s->journal.last, why))
		return STORE_FAILED;
	s->has_open_turn = true;
	s->turn->epoch = epoch;
	s->turn->first = s->journal.last + 1;
	s->turn->count = 0;
	s->turn->numbers = 0;
	s->room = (struct store_room){ 0 };
	s->turn->is_flushed = false;
	return STORE_OK;
}

/* The first entry of an intent that has an effect by itself carries the id: keywords, bytes that wait for their PLACE,
 * and what a reader begins with, are none. What has to be done again for the rest is not done. On a full disk an
 * EXPUNGE goes without: it may as well be done twice. */
static void carry_operation(struct store *s, struct entry *e, struct buffer *answer)
{
	const struct intent *in = s->turn->operation;

	if (in == NULL || (entry_parts(e->type) & ENTRY_PART_OPERATION) == 0 ||
	    (e->type == ENTRY_APPEND && e->count == 0) || (e->type == ENTRY_SEEN && e->modseq == 0) ||
	    s->turn->answer->is_partial)
		return;
	s->turn->operation = NULL;
	if ((in->op == INTENT_EXPUNGE && (s->is_full || journal_is_short(&s->journal))) ||
	    !intent_answer_write(answer, in, s->turn->answer))
		return;
	e->operation = (struct entry_operation){ in->operation, clock_wall_s(), buffer_bytes(answer) };
}

enum store_result turn_entry(struct store_turn *turn, struct entry *e)
{
	struct store *s = turn->store;
	struct buffer head = { 0 }, answer = { 0 }, event = { 0 };
	enum store_result result = STORE_OK;
	struct fault why;

	if (!index_has_room_for(s, s->turn->txn, e, &why)) {
		log_event(LOG_ERROR, "store.index.no_room", LOG_FAULT(&why));
		return STORE_NO_SPACE;
	}
	e->lsn = s->journal.last + 1;
	e->epoch = s->turn->epoch;
	e->committed = store_applied_lsn(s);
	carry_operation(s, e, &answer);
	if (s->turn->event != NULL)
		imap_event_write(s->turn->txn, e, s->turn->event->cause, s->turn->event->user, &event);
	e->event = buffer_bytes(&event);
	entry_write(&head, e);
	if (head.n > ENTRY_HEAD_MAX)
		result = limit_reached(turn, "the change has too many bytes for one journal entry", NULL,
		                       ENTRY_HEAD_MAX);
	else if (!journal_append(&s->journal, e->epoch, buffer_bytes(&head), e->body, false))
		result = STORE_NO_SPACE;
	buffer_fini(&head);
	if (result == STORE_OK) {
		s->turn->count++;
		s->turn->has_effect |= e->type != ENTRY_KEYWORDS && e->type != ENTRY_KEYWORD_ROWS;
		/* A message each; and two modseqs, where a message comes and one goes. */
		s->turn->numbers += e->count + 2;
		if (!apply_entry(s->turn->txn, e, &s->turn->changes, NULL))
			result = STORE_FAILED;
	}
	buffer_fini(&answer);
	buffer_fini(&event);
	if (result != STORE_OK)
		return result;
	store_level_note(s, e);
	if (e->type == ENTRY_EPOCH)
		store_note_term(s, e);
	return STORE_OK;
}

/* Whether there is an answer to IN already, or it must not be done. */
static bool was_decided(struct store *s, struct intent *in, struct arena *a, struct intent_answer *answer_r)
{
	enum operation_state state;
	struct bytes answer;

	if (index_operation(s->turn->txn, &in->operation, &state, &answer) != KV_OK) {
		answer_r->result = STORE_FAILED;
		return true;
	}
	if (state == OPERATION_DONE && intent_answer_read(answer, a, in, answer_r))
		return true;
	answer_r->result = STORE_CONFLICT;
	return in->only_repeats || state == OPERATION_OTHER || state == OPERATION_PASSED;
}

void store_turn_add(struct store *s, struct intent *in, struct arena *a, struct intent_answer *answer_r)
{
	size_t before = s->turn->count;

	*answer_r = (struct intent_answer){ 0 };
	if (in->operation.number != 0 && was_decided(s, in, a, answer_r))
		return;
	s->turn->operation = in->operation.number != 0 && store_format_level(s) >= STORE_LEVEL_OPERATIONS ? in : NULL;
	s->turn->intent = in;
	s->turn->answer = answer_r;
	s->turn->event = in->event.cause != EVENT_NONE && store_format_level(s) >= STORE_LEVEL_EVENTS ? &in->event
	                                                                                              : NULL;
	s->turn->limits = in->limits;
	s->turn->limit_hit = (struct limit_hit){ 0 };
	s->turn->has_effect = s->turn->needs_segment = false;
	answer_r->result = intent_run(s->turn, in, a, answer_r);
	answer_r->needs_next_turn = answer_r->result == STORE_NO_SPACE && s->turn->needs_segment &&
	                            !s->turn->has_effect;
	answer_r->limit = s->turn->limit_hit;
	s->turn->operation = NULL;
	s->turn->event = NULL;
	answer_r->lsn = s->turn->count > before ? s->journal.last : 0;
}

uint64_t store_turn_numbers(const struct store *s)
{
	return s->turn->numbers;
}

const struct store_entry *store_turn_entries(const struct store *s, size_t *count_r)
{
	const struct journal *j = &s->journal;

	*count_r = s->turn->count;
	/* The turn's entries are the pending batch until their flush begins, then the flushing one; and between the
	 * flush's end and the turn's a copy of the rows, whose bytes the batch's arena handed over. */
	if (s->turn->entries != NULL)
		return s->turn->entries;
	return s->turn->is_flushed ? j->flushing.entries : j->pending.entries;
}

bool store_flush_begin(struct store *s)
{
	if (s->is_failed || !journal_flush_begin(&s->journal))
		return false;
	s->turn->is_flushed = s->has_open_turn;
	return true;
}

void store_flush_run(struct store *s)
{
	journal_flush_run(&s->journal);
}

bool store_is_in_place(struct store *s, struct fault *why)
{
	return journal_is_in_place(&s->journal, why);
}

uint64_t store_flushing_bytes(const struct store *s)
{
	return s->journal.is_flushing ? s->journal.flushing.bytes : 0;
}

uint64_t store_flush_step_ms(const struct store *s)
{
	return s->journal.step_ms;
}

uint64_t store_flushed_bytes(const struct store *s)
{
	return s->journal.flushed_bytes;
}

bool store_flush_done(struct store *s, struct fault *why)
{
	struct journal *j = &s->journal;

	if (s->has_open_turn && s->turn->is_flushed && !j->is_failed) {
		s->turn->entries = must_calloc(s->turn->count, sizeof(*s->turn->entries));
		memcpy(s->turn->entries, j->flushing.entries, s->turn->count * sizeof(*s->turn->entries));
		s->turn->arena = j->flushing.arena;
		j->flushing.arena = (struct arena){ 0 };
	}
	if (!journal_flush_done(j, why)) {
		store_fail(s, why);
		return false;
	}
	return true;
}

static void turn_over(struct store *s)
{
	s->has_open_turn = false;
	if (s->turn->crowded_mailbox != 0 && s->turn->crowded_mailbox != s->turn->crowded_before) {
		s->turn->crowded_before = s->turn->crowded_mailbox;
		s->turn->crowded_lsn = s->journal.last;
	}
	s->turn->crowded_mailbox = 0;
	free(s->turn->entries);
	s->turn->entries = NULL;
	arena_fini(&s->turn->arena);
	store_changes_fini(&s->turn->changes);
}

/* The room for a large change is checked once, so the next one must find it committed. */
bool store_turn_may_be_followed(const struct store *s)
{
	return s->room.changed == 0 && !s->is_full;
}

void store_turn_suspend(struct store *s)
{
	assert(s->has_open_turn);
	kv_end(&s->turn->txn);
	turn_over(s);
}

enum store_result store_turn_commit(struct store *s, lsn_t lsn, struct store_changes *changes_r, struct fault *why)
{
	const lsn_t last = lsn < s->journal.last ? lsn : s->journal.last;

	assert(last >= store_applied_lsn(s) && last <= s->journal.durable);
	if (s->has_open_turn && last < s->journal.last)
		store_turn_suspend(s);
	if (!s->has_open_turn && !begin_transaction(s, last, why))
		return STORE_FAILED;
	if (store_applied_lsn(s) == last) {
		kv_end(&s->turn->txn);
	} else if (!kv_commit(&s->turn->txn, why)) {
		store_fail(s, why);
		turn_over(s);
		return STORE_FAILED;
	}
	atomic_store(&s->applied, last);
	store_level_reached(s);
	s->freed += s->turn->changes.freed;
	store_note_changes(s, &s->turn->changes);
	if (changes_r != NULL) {
		*changes_r = s->turn->changes;
		s->turn->changes = (struct store_changes){ 0 };
	}
	turn_over(s);
	store_tidy_step(s);
	return STORE_OK;
}

mailbox_id_t store_take_crowded_mailbox(struct store *s)
{
	const mailbox_id_t id = s->turn->crowded_before;

	if (store_applied_lsn(s) < s->turn->crowded_lsn)
		return 0;
	s->turn->crowded_before = 0;
	return id;
}

void store_turn_abort(struct store *s)
{
	if (!s->turn->is_flushed)
		journal_drop_pending(&s->journal);
	store_turn_suspend(s);
}

struct kept_weight store_weigh_expunged(struct store *s, uint64_t enough)
{
	struct kv_txn *t = kv_read(s->kv, NULL);
	const struct kept_weight weight = t != NULL ? turn_weigh_expunged(t, enough) : (struct kept_weight){ 0 };

	kv_end(&t);
	return weight;
}

bool store_has_reclaimable(struct store *s, int64_t before)
{
	struct kv_txn *t = kv_read(s->kv, NULL);
	const bool has = t != NULL && turn_has_reclaimable(t, before);

	kv_end(&t);
	return has;
}
