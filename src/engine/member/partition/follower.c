/* follower.c - the journal of a member that follows: the master's entries are appended, applied once they are
 * committed, and cut off or quarantined where the master's journal is another. */
#include "follower.h"

#include <stdlib.h>

#include "alloc.h"
#include "archiver.h"
#include "cleanup.h"
#include "core_events.h"
#include "flusher.h"
#include "link.h"
#include "links.h"
#include "log.h"
#include "maintenance.h"
#include "salvage_file.h"
#include "salvager.h"
#include "store_term.h"
#include "writer.h"
#include "writer_loads.h"

/* With so many bytes deferred, the loop waits for the disk, and thereby stops reading. */
#define DEFERRED_ENTRIES_MAX (8u << 20)

struct follower {
	lsn_t apply_to;   /* committed by the master */
	bool is_applying; /* the next piece is posted, or its pages are being loaded */
};

void follower_open(struct member_partition *p)
{
	p->follower = must_calloc(1, sizeof(*p->follower));
}

void follower_free(struct member_partition *p)
{
	free(p->follower);
	p->follower = NULL;
}

bool follower_is_applying(const struct member_partition *p)
{
	return p->follower->is_applying;
}

static void report_followed(struct member_partition *p, lsn_t lsn)
{
	struct replica_event ev = { .type = EVENT_FOLLOWED, .lsn = lsn, .epoch = store_epoch_at(p->store, lsn) };

	ev.term_id = store_term_id(p->store, ev.epoch);
	core_event(p->writer, &ev);
}

/* Append one entry. BUSY: it has to follow a flush, and MAY_DEFER. FAILED: the connection was dropped. */
static enum store_follow append_one(struct member_partition *p, size_t peer, struct bytes raw, lsn_t lsn, epoch_t epoch,
                                    bool may_defer, lsn_t *untold)
{
	struct writer *w = p->writer;
	struct fault why;
	enum store_follow result;
	uint64_t times;

	/* BUSY at most twice: what is being flushed, and what was appended since. */
	while ((result = store_follow_append(p->store, raw, &why)) == STORE_FOLLOW_BUSY) {
		if (may_defer)
			return result;
		if (*untold != 0)
			report_followed(p, *untold);
		*untold = 0;
		flusher_begin(p);
		flusher_wait(p);
	}
	if (result == STORE_FOLLOW_DUPLICATE)
		return STORE_FOLLOW_OK;
	if (result == STORE_FOLLOW_FAILED && w->has_given_up)
		return STORE_FOLLOW_FAILED; /* that was told, and the connection is gone */
	if (result != STORE_FOLLOW_OK) {
		if (links_tell(w, peer, why.what, &times))
			log_event(result == STORE_FOLLOW_GAP ? LOG_WARNING : LOG_ERROR, "driver.follow.refused",
			          LOG_U64("lsn", lsn), LOG_FAULT(&why), LOG_U64("times", times));
		links_note_refused(w, result == STORE_FOLLOW_NO_SPACE);
		if (result == STORE_FOLLOW_NO_SPACE)
			full_replica_note_refusal(w);
		links_disconnect(w, peer);
		return STORE_FOLLOW_FAILED;
	}
	full_replica_note_progress(w);
	/* The core must hear of the first entry of each epoch, and of the last of all. */
	if (lsn == 1 || store_epoch_at(p->store, lsn - 1) != epoch) {
		if (*untold != 0)
			report_followed(p, *untold);
		report_followed(p, lsn);
		*untold = 0;
	} else {
		*untold = lsn;
	}
	return STORE_FOLLOW_OK;
}

static void append_received(struct link *l, struct bytes raw, bool may_defer)
{
	struct writer *w = l->writer;
	struct member_partition *p = w->partition;
	const size_t peer = l->peer;
	lsn_t untold = 0;

	while (raw.n > 0) {
		lsn_t lsn;
		epoch_t epoch;
		uint64_t n;
		enum store_follow result;

		/* A master has entries of its own and earlier terms only. And an event is queued for each epoch: a real
		 * stretch of a journal has few. */
		if (!store_entry_peek(raw, &lsn, &epoch, &n) || n > raw.n || epoch > l->entries_epoch ||
		    core_is_crowded(w)) {
			log_event(LOG_ERROR, "driver.follow.broken", LOG_STR("peer", w->peers[peer].name));
			links_disconnect(w, peer);
			break;
		}
		result = append_one(p, peer, bytes_sub(raw, 0, (size_t)n), lsn, epoch, may_defer, &untold);
		if (result == STORE_FOLLOW_BUSY)
			buffer_add(&l->deferred, raw);
		if (result != STORE_FOLLOW_OK)
			break;
		raw = bytes_from(raw, (size_t)n);
	}
	if (untold != 0)
		report_followed(p, untold);
	flusher_begin(p);
}

/* The end of a segment needs up to two flushes. A loop that waited for slow ones would miss its beacons. */
static bool are_flushes_slow(const struct member_partition *p)
{
	const uint64_t limit_ms = config_number(p->writer->o->config, "lease_ms") / 10;

	return flusher_busy_ms(p) >= limit_ms || timing_summarize(&p->writer->timings.syncs).last >= limit_ms;
}

void follower_append(struct member_partition *p, size_t peer, const struct peer_message *message)
{
	struct link *l = p->writer->peers[peer].link;
	const bool has_room = l->deferred.n < DEFERRED_ENTRIES_MAX;
	struct buffer entries;

	l->entries_epoch = message->epoch;
	if (l->deferred.n == 0) {
		append_received(l, message->raw, are_flushes_slow(p));
		return;
	}
	buffer_add(&l->deferred, message->raw);
	if (has_room && flusher_is_busy(p))
		return;
	entries = l->deferred;
	l->deferred = (struct buffer){ 0 };
	append_received(l, buffer_bytes(&entries), has_room);
	buffer_fini(&entries);
}

/* An empty message lets the core decide whether this member still accepts its master's entries. */
void follower_resume(struct member_partition *p)
{
	struct writer *w = p->writer;
	const int master = replica_master(w->core);
	const struct link *l = master < 0 ? NULL : w->peers[master].link;
	struct peer_message empty = { .type = MESSAGE_ENTRIES };

	if (l == NULL || l->is_over || l->deferred.n == 0 || flusher_is_busy(p))
		return;
	empty.epoch = l->entries_epoch;
	core_event(w, &(struct replica_event){ .type = EVENT_MESSAGE, .peer = l->peer, .message = &empty });
}

static void apply_more(void *arg)
{
	struct member_partition *p = arg;
	struct follower *f = p->follower;
	struct writer *w = p->writer;

	f->is_applying = false;
	if (!w->is_closed && replica_role(w->core) == REPLICA_FOLLOWER)
		follower_apply(p, f->apply_to);
}

void follower_apply(struct member_partition *p, lsn_t lsn)
{
	struct follower *f = p->follower;
	struct writer *w = p->writer;
	struct store_changes changes = { 0 };
	struct fault why;
	lsn_t before = store_applied_lsn(p->store);
	enum store_result result;

	f->apply_to = lsn;
	if (f->is_applying)
		return;
	f->is_applying = !writer_loads_entries(p, lsn, apply_more);
	if (f->is_applying)
		return;
	result = store_apply_committed(p->store, lsn, &changes, &why);
	w->o->events->on_changes(w->o->arg, w->number, &changes);
	archiver_note_commit(p);
	maintenance_note_positions(p);
	store_changes_fini(&changes);
	if (result != STORE_OK) {
		log_event(LOG_ERROR, "driver.apply.failed", LOG_FAULT(&why));
		core_event_lsn(w, EVENT_LOCAL_FAILED, 0, 0);
		/* What the master sent does not fit what is here, now or ever: stay, say so, and stay away from it. */
		links_note_refused(w, true);
		if (result == STORE_BAD && replica_master(w->core) >= 0)
			links_disconnect(w, (size_t)replica_master(w->core));
		if (result != STORE_BAD)
			writer_end_process(w);
		return;
	}
	core_event_lsn(w, EVENT_APPLIED, store_applied_lsn(p->store), 0);
	if (store_applied_lsn(p->store) < lsn && store_applied_lsn(p->store) > before) {
		f->is_applying = true;
		loop_post(w->loop, apply_more, p);
	}
}

void follower_truncate(struct member_partition *p, lsn_t lsn)
{
	struct writer *w = p->writer;
	struct fault why;

	flusher_wait(p);
	partition_wait_readers(p);
	log_event(LOG_WARNING, "driver.journal.truncated", LOG_U64("after", lsn),
	          LOG_U64("had", store_last_lsn(p->store)));
	if (store_truncate_after(p->store, lsn, &why) != STORE_OK) {
		log_event(LOG_ERROR, "driver.truncate.failed", LOG_FAULT(&why));
		core_event_lsn(w, EVENT_LOCAL_FAILED, 0, 0);
		writer_end_process(w);
	}
	cleanup_note_truncation(p);
}

void follower_quarantine(struct member_partition *p, lsn_t lsn)
{
	struct follower *f = p->follower;
	struct writer *w = p->writer;
	struct fault why;
	enum store_result result;

	flusher_wait(p);
	partition_wait_readers(p);
	/* A checkpoint under way may be one of what goes. */
	if (maintenance_is_busy(p)) {
		links_note_refused(w, true);
		return;
	}
	f->apply_to = lsn; /* what was committed by the old journal's numbers */
	result = store_save_after(p->store, lsn, &why);
	cleanup_restart(p);
	archiver_restart(p);
	w->o->events->on_replaced(w->o->arg, w->number);
	if (result == STORE_OK) {
		salvage_want_no_more(store_salvage_dir(p->store));
		salvager_look(p);
		core_event_lsn(w, EVENT_SAVED, lsn, 0);
		return;
	}
	log_event(LOG_ERROR, "driver.suffix.unsaved", LOG_U64("after", lsn), LOG_U64("had", store_last_lsn(p->store)),
	          LOG_FAULT(&why));
	if (result != STORE_FAILED) {
		links_note_refused(w, true); /* not at once again */
		return;
	}
	core_event_lsn(w, EVENT_LOCAL_FAILED, 0, 0);
	writer_end_process(w);
}
