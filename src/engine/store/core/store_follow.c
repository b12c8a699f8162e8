/* store_follow.c - a follower's side: appending what the master sends, and applying what is committed. */
#include <stdlib.h>

#include "alloc.h"
#include "apply.h"
#include "entry_placeholder.h"
#include "entry_row.h"
#include "store_core.h"
#include "store_damage.h"
#include "store_digest.h"
#include "store_entry.h"
#include "store_follow.h"
#include "store_index.h"
#include "store_level.h"
#include "store_room.h"
#include "store_term.h"

static enum store_follow refuse_entry(enum store_follow result, struct fault *why, const char *what, lsn_t lsn)
{
	(void)fault_set(why, FAULT_TRANSIENT, "entry %llu: %s", (unsigned long long)lsn, what);
	return result;
}

enum store_follow store_follow_append(struct store *s, struct bytes raw, struct fault *why)
{
	struct journal *j = &s->journal;
	struct arena a = { 0 };
	struct entry_header h;
	struct entry e;
	struct bytes head, body;
	bool ok, has_room;

	if (s->is_failed) {
		*why = s->failure;
		return STORE_FOLLOW_FAILED;
	}
	if (!entry_header_read(raw, &h) || (uint64_t)h.head_size + h.body_size != raw.n)
		return refuse_entry(STORE_FOLLOW_CORRUPT, why, "not an entry", 0);
	if (h.lsn <= j->last)
		return journal_epoch_at(j, h.lsn) == h.epoch
		               ? refuse_entry(STORE_FOLLOW_DUPLICATE, why, "is here already", h.lsn)
		               : refuse_entry(STORE_FOLLOW_DIFFERS, why, "another entry is here", h.lsn);
	if (h.lsn > j->last + 1)
		return refuse_entry(STORE_FOLLOW_GAP, why, "is beyond the next", h.lsn);
	if (j->last > 0 && h.epoch < journal_epoch_at(j, j->last))
		return refuse_entry(STORE_FOLLOW_CORRUPT, why, "is of an earlier epoch", h.lsn);
	if (journal_must_flush(j, raw.n + 64))
		return refuse_entry(STORE_FOLLOW_BUSY, why, "must wait for a flush", h.lsn);
	head = bytes_sub(raw, 0, h.head_size);
	body = bytes_from(raw, h.head_size);
	ok = entry_read(head, body, true, &a, &e, why);
	s->room = (struct store_room){ 0 };
	has_room = ok && index_has_room_for(s, NULL, &e, why) &&
	           (e.type == ENTRY_EPOCH || !store_must_wait_for_reader(s, why));
	if (has_room && e.type == ENTRY_EPOCH)
		store_note_term(s, &e);
	arena_fini(&a);
	if (!ok)
		return STORE_FOLLOW_CORRUPT;
	if (!has_room)
		return STORE_FOLLOW_NO_SPACE;
	/* The segment has its space already, so the entry is stored even if another program has filled the disk. */
	if (body.n > 0)
		(void)store_hold_index_room(s, NULL);
	switch (journal_reserve(j, raw.n + 64, true, why)) {
	case STORE_OK:
		break;
	case STORE_NO_SPACE:
		s->is_full = true;
		return STORE_FOLLOW_NO_SPACE;
	default:
		store_fail(s, why);
		return STORE_FOLLOW_FAILED;
	}
	return journal_append(j, h.epoch, head, body, true)
	               ? STORE_FOLLOW_OK
	               : refuse_entry(STORE_FOLLOW_NO_SPACE, why, "no room in the segment", h.lsn);
}

#define APPLY_BYTES (8u << 20)

/* About how many bytes of the index it changes, where that is many. */
static uint64_t weight_of(const struct entry *e)
{
	const struct entry_row *row = entry_row(e->type);
	uint64_t bytes = e->count * 32 + (row->value_bytes != NULL ? row->value_bytes(e) : 0);

	for (size_t i = 0; i < e->given_count; i++)
		bytes += e->given[i].value.n;
	return bytes;
}

enum store_result store_apply_to(struct store *s, lsn_t lsn, size_t max_entries, struct store_changes *changes,
                                 struct fault *why)
{
	struct store_changes own = { 0 };
	struct kv_txn *t;
	lsn_t at = store_applied_lsn(s);
	uint64_t bytes = 0, freed;
	bool ok = true, is_bad = false;

	if (at >= lsn)
		return STORE_OK;
	if (changes == NULL)
		changes = &own;
	freed = changes->freed;
	s->level.next = 0;
	t = kv_write(s->kv, why);
	if (t == NULL)
		return STORE_FAILED;
	for (size_t i = 0; ok && at < lsn && i < max_entries && bytes < APPLY_BYTES; i++) {
		struct arena a = { 0 };
		struct entry e;

		ok = store_read_entry(s, at + 1, false, &a, &e, why);
		if (ok && !apply_entry(t, &e, changes, why)) {
			is_bad = !kv_has_failed(t);
			ok = fault_context(why, "%s", s->dir);
		}
		if (ok)
			store_level_note(s, &e);
		if (ok && entry_is_placeholder(&e))
			store_note_suspect(s, e.lsn);
		if (ok && e.type == ENTRY_DIGEST)
			digest_check(s, t, &e);
		bytes += ok ? weight_of(&e) : 0;
		arena_fini(&a);
		at += ok;
	}
	freed = changes->freed - freed;
	store_note_changes(s, changes);
	store_changes_fini(&own);
	if (!ok) {
		kv_end(&t);
		return is_bad ? STORE_BAD : STORE_FAILED;
	}
	if (!kv_commit(&t, why))
		return STORE_FAILED;
	atomic_store(&s->applied, at);
	store_level_reached(s);
	s->freed += freed;
	return STORE_OK;
}

enum store_result store_apply_committed(struct store *s, lsn_t lsn, struct store_changes *changes, struct fault *why)
{
	enum store_result result;

	if (s->is_failed) {
		*why = s->failure;
		return STORE_FAILED;
	}
	if (lsn > s->journal.durable)
		lsn = s->journal.durable;
	result = store_apply_to(s, lsn, APPLY_ENTRIES, changes, why);
	if (result != STORE_OK)
		store_fail(s, why);
	return result;
}

enum store_result store_truncate_after(struct store *s, lsn_t lsn, struct fault *why)
{
	enum store_result result;

	if (s->is_failed) {
		*why = s->failure;
		return STORE_FAILED;
	}
	if (lsn < store_applied_lsn(s)) {
		(void)fault_set(why, FAULT_OPERATOR, "entries up to %llu are committed here: not cut to %llu",
		                (unsigned long long)store_applied_lsn(s), (unsigned long long)lsn);
		return STORE_CONFLICT;
	}
	result = journal_truncate_after(&s->journal, lsn, why);
	if (result == STORE_OK && !store_find_term(s, why))
		result = STORE_FAILED;
	if (result == STORE_FAILED)
		store_fail(s, why);
	return result;
}
