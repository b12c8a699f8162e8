/* full_replica.c - the trial makes the master read and verify all of its mail while this replica can still supply a
 * damaged message. The core has checked by then that the replica has no committed entry that the master lacks. */
#include "full_replica.h"

#include "clock.h"
#include "disk_space.h"
#include "file.h"
#include "json.h"
#include "link.h"
#include "links.h"
#include "maintenance.h"
#include "snapshot_receive.h"
#include "store_compact.h"
#include "store_copy.h"
#include "writer.h"

/* Each trial costs the master a checkpoint, so the pause grows with the time that the disk has been full. */
#define MIN_TRIAL_PAUSE_MS 5000
#define MAX_TRIAL_PAUSE_MS 600000

void full_replica_note_refusal(struct writer *w)
{
	if (w->full.since_ms == 0)
		w->full = (struct full_replica){ .since_ms = clock_mono_ms(),
			                         .trial_ms = clock_mono_ms() + MIN_TRIAL_PAUSE_MS };
}

void full_replica_note_progress(struct writer *w)
{
	w->full.since_ms = 0;
	disk_space_expect_growth(w->partition, 0);
}

static bool is_full_and_excluded(struct writer *w)
{
	return w->full.since_ms != 0 && !w->partition->is_replacing && replica_role(w->core) == REPLICA_FOLLOWER &&
	       (replica_in_sync(w->core) >> w->self & 1) == 0 &&
	       (disk_space_is_low(w->partition) || !snapshot_receive_has_room(w->partition));
}

/* The operator gets time to make room, but less than on a master, because new mail has no second copy meanwhile. */
static bool is_grace_over(const struct writer *w)
{
	return clock_mono_ms() >= w->full.since_ms + config_number(w->o->config, "full_disk_grace_s") * 1000 / 3;
}

bool full_replica_is_trial_due(struct writer *w)
{
	const struct member_partition *p = w->partition;

	return clock_mono_ms() >= w->full.trial_ms && is_full_and_excluded(w) && is_grace_over(w) &&
	       !maintenance_is_busy(p) && (store_last_lsn(p->store) > 0 || snapshot_receive_staged(p) > 0);
}

static void schedule_trial(struct full_replica *f)
{
	const uint64_t now = clock_mono_ms(), pause = MIN_TRIAL_PAUSE_MS + (now - f->since_ms) / 8;

	f->trial_ms = now + (pause < MAX_TRIAL_PAUSE_MS ? pause : MAX_TRIAL_PAUSE_MS);
}

bool full_replica_begin_trial(struct link *l)
{
	l->is_trial = full_replica_is_trial_due(l->writer);
	if (l->is_trial)
		schedule_trial(&l->writer->full);
	return l->is_trial;
}

void full_replica_hello(struct link *l, struct replica_event *ev)
{
	struct writer *w = l->writer;

	l->oldest_snapshot = 0;
	if ((ev->message->needs & MESSAGE_HELLO_IS_FULL) == 0 || replica_role(w->core) != REPLICA_MASTER ||
	    ev->message->lsn >= store_applied_lsn(w->partition->store))
		return;
	/* The entries after an older checkpoint may be the ones that have filled the disk. */
	l->oldest_snapshot = store_applied_lsn(w->partition->store);
	ev->kept.first = UINT64_MAX;
}

/* The new index takes the place of the old one, so only its growth counts. The margin is for the entries that follow.
 * The other partitions on the disk must fit, too, or they would take the room and leave this one without any copy. */
static bool snapshot_would_fit(struct link *l, uint64_t bytes)
{
	struct writer *w = l->writer;
	struct member_partition *p = w->partition;
	const uint64_t size = bytes + bytes / 16 + index_forecast_growth(l->forecast, p->store);
	const uint64_t needed = size + disk_space_needed_beside(p);
	const uint64_t unused = file_space(p->dir).available;
	const uint64_t released = store_mail_bytes(p->store) + snapshot_receive_staged(p);

	disk_space_expect_growth(p, (int64_t)size - (int64_t)released);
	w->full.lacking = needed > released && needed - released > unused ? needed - released - unused : 0;
	return w->full.lacking == 0;
}

static void end_trial(struct link *l)
{
	struct writer *w = l->writer;

	schedule_trial(&w->full);
	links_note_refused(w, true);
	links_disconnect(w, l->peer);
}

static void answer_trial(struct link *l, enum message_type type, lsn_t lsn)
{
	link_send(l, &(struct peer_message){ .type = type,
	                                     .epoch = replica_epoch(l->writer->core),
	                                     .copy = { .lsn = lsn, .next = 1 } });
}

bool full_replica_offer(struct writer *w, size_t peer, const struct peer_message *offer)
{
	struct link *l = w->peers[peer].link;

	if (l == NULL || !l->is_trial)
		return false;
	w->full.received = 0;
	w->full.offered = offer->copy.total;
	index_forecast_free(&l->forecast);
	l->forecast = index_forecast_new();
	if (snapshot_would_fit(l, w->full.offered))
		answer_trial(l, MESSAGE_TAKE, offer->copy.lsn);
	else
		end_trial(l);
	return true;
}

/* The checkpoint comes first, so an index that is too large ends the trial before the master reads its mail. */
static bool checkpoint_would_fit(struct link *l, struct bytes piece)
{
	return index_forecast_add(l->forecast, piece) &&
	       (!index_forecast_is_complete(l->forecast) || snapshot_would_fit(l, l->writer->full.offered));
}

void full_replica_piece(struct link *l, const struct peer_message *msg)
{
	struct writer *w = l->writer;
	bool fits;

	if (l->forecast == NULL || !is_full_and_excluded(w)) {
		end_trial(l);
		return;
	}
	if (msg->type == MESSAGE_PIECE && msg->raw.n == 0)
		return; /* a sign of life */
	if (msg->type == MESSAGE_PIECE && !checkpoint_would_fit(l, msg->raw)) {
		end_trial(l);
		return;
	}
	w->full.received += msg->raw.n;
	answer_trial(l, MESSAGE_TAKEN, msg->copy.lsn);
	if (msg->type != MESSAGE_BODIES || msg->copy.next != 0)
		return;
	fits = snapshot_would_fit(l, w->full.received);
	end_trial(l);
	if (fits)
		snapshot_receive_clear(w->partition);
}

void full_replica_status(struct writer *w, struct buffer *to)
{
	if (is_full_and_excluded(w))
		json_key_u64(to, "replica_lacks_bytes", w->full.lacking);
}
