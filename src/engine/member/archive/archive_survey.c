/* archive_survey.c - visits all records, to retire the unused objects and to rewrite or recall others. */
#include "archive_round.h"
#include "keyring.h"
#include "time_trust.h"

#define ABSENCE_MAX_S (30 * 86400) /* after which a record no longer waits for a member to delete its object */
#define SURVEY_BODY_BYTES 64       /* what reading a body's record counts towards compact_rate */

struct retirement {
	struct archive_round *round;
	int64_t released_before; /* the grace period of these has ended */
	bool has_hold;
	int64_t hold;
	struct archive_record batch[ARCHIVE_BATCH];
	size_t count;
	bool has_released;
};

/* archiver_fn, for the record that is about to be added. */
static bool is_deleted_everywhere(struct archiver *a, void *arg)
{
	const struct retirement *t = arg;
	const struct archive_record *r = &t->batch[t->count];
	const member_set_t self = (member_set_t)1 << a->writer->self;

	return archive_members_behind(a, r->since < t->released_before - ABSENCE_MAX_S ? self : (member_set_t)-1, r) ==
	       0;
}

static bool submit_retirements(struct retirement *t)
{
	const struct intent_archive retire = { .action = ARCHIVE_RETIRE, .records = t->batch, .count = t->count };

	t->count = 0;
	return retire.count == 0 || (round_pause(t->round, 0) && round_submit(t->round, &retire));
}

/* A record without messages cannot belong to an upload of this master, because the same job does both. */
static bool consider_retirement(struct retirement *t, const struct archive_record *r)
{
	struct archiver *a = t->round->archiver;

	if (r->live_bytes > 0 ||
	    (r->state == ARCHIVE_RELEASED && (atomic_load(&a->awaits_adoption) || r->since > t->released_before)))
		return true;
	if (r->state == ARCHIVE_RELEASED && !t->has_hold &&
	    !(t->has_hold = archive_oldest_hold(a->archive, a->writer->server, &t->hold, t->round->why)))
		return false;
	t->batch[t->count] = *r;
	if (r->state == ARCHIVE_RELEASED ? archive_is_held(a, r, t->hold)
	                                 : r->state == ARCHIVE_EXPIRED && !archiver_call(a, is_deleted_everywhere, t))
		return true;
	t->has_released = t->has_released || r->state < ARCHIVE_RELEASED;
	return ++t->count < ARCHIVE_BATCH || submit_retirements(t);
}

static bool retire_once(struct retirement *t)
{
	struct archive_record record = { 0 };
	enum store_result result;

	while ((result = store_next_archived(t->round->archiver->store, record.number, &record, t->round->why)) ==
	       STORE_OK) {
		if (!consider_retirement(t, &record))
			return false;
	}
	return result == STORE_GONE && submit_retirements(t);
}

/* Without a grace period, what was just released can expire. */
bool round_retire(struct archive_round *r)
{
	const int64_t grace = (int64_t)config_number(r->archiver->archive->config, "archive_grace_s");
	struct retirement t;

	do {
		t = (struct retirement){ .round = r, .released_before = time_trust_cutoff(grace) };
		if (store_archive_totals(r->archiver->store).unused_bytes > 0 && !retire_once(&t))
			return false;
	} while (t.has_released && grace == 0);
	return true;
}

/* ---- objects that are in use ---- */

/* After a move, the copies of a message are separate bodies with one place. */
static bool has_dead_mail(const struct archive_record *r, const struct archived_body *bodies, size_t count)
{
	uint64_t bytes = 0;

	for (size_t i = 0; i < count; i++)
		bytes += i == 0 || !bytes_equal(bodies[i].place, bodies[i - 1].place) ? bodies[i].size : 0;
	return bytes < r->object.mail_bytes;
}

/* A damaged object is replaced as far as this member still has its messages. */
static bool revise_object(struct archive_round *r, struct archive_record *record, struct arena *arena)
{
	struct archiver *a = r->archiver;
	const bool is_damaged = round_is_damaged(r, record->number);
	const bool is_outdated = (record->live_bytes < record->object.mail_bytes / 2 && !round_is_young(r, record)) ||
	                         (r->plan->is_thorough && record->object.key != keyring_newest(a->archive->keys));
	struct archived_body *bodies;
	size_t count;

	if (!is_damaged && !is_outdated && !r->plan->erases && !r->plan->recalls)
		return true;
	if (!store_archived_bodies(a->store, record->number, arena, &bodies, &count, r->why) ||
	    !round_pause(r, count * SURVEY_BODY_BYTES))
		return false;
	if (r->plan->recalls)
		return round_recall(r, record, bodies, count);
	if (!is_damaged && !is_outdated && !has_dead_mail(record, bodies, count))
		return true;
	if (is_damaged && !r->plan->is_thorough && !store_keep_local_bodies(a->store, bodies, &count, r->why))
		return false;
	return round_upload(r, bodies, count, true);
}

bool round_revise(struct archive_round *r)
{
	struct store *store = r->archiver->store;
	const lsn_t end = store_applied_lsn(store);
	struct archive_record record = { 0 };
	enum store_result result = STORE_OK;
	bool ok = true;

	if (!r->plan->archives && !r->plan->erases && !r->plan->recalls)
		return true;
	while (ok && (result = store_next_archived(store, record.number, &record, r->why)) == STORE_OK &&
	       record.number <= end) {
		struct arena arena = { 0 };

		ok = record.live_bytes == 0 || record.lender.holder != 0 || revise_object(r, &record, &arena);
		arena_fini(&arena);
	}
	return ok && result != STORE_FAILED;
}
