/* disk_space.c - each partition publishes its state, which the writers of the other partitions on its disk read. */
#include "disk_space.h"

#include <stdlib.h>
#include <sys/stat.h>

#include "alloc.h"
#include "clock.h"
#include "file.h"
#include "flusher.h"
#include "json.h"
#include "log.h"
#include "maintenance.h"
#include "member_private.h"
#include "names.h"
#include "parcel.h"
#include "store_compact.h"
#include "store_view.h"
#include "ticker.h"
#include "turn.h"
#include "writer_loads.h"

#define MEASURE_MS 500
#define PROBE_BYTES (1u << 20)
#define MIN_FREE_INODES 3 /* for a segment, a checkpoint and a pack */
/* Long enough for every partition to notice a full disk, and to notice that it has space again. */
#define SETTLE_MS (3 * MEASURE_MS)
/* A move that fills the disk is cancelled and returns its space. One whose source is down does not, so the wait ends.
 */
#define MOVE_WAIT_MS 60000
#define WEIGH_MS 2000
/* Once kept mail has been dropped, the warning also covers a disk that is full again within this time. */
#define WARNING_KEPT_MS 600000
/* Drops are futile if another program takes the space, or if compaction still fails after so many of them. */
#define MAX_FAILING_DROPS 4
#define FUTILE_PAUSE_MS 3600000

struct disk_space {
	dev_t device;
	atomic_bool is_refusing; /* the partition refuses mail because of the disk */
	atomic_bool is_freeing;
	atomic_bool has_measured;
	atomic_uint_fast64_t room;
	atomic_uint_fast64_t mail_bytes; /* of the journal and the packs, while the disk is nearly full */
	atomic_uint_fast64_t kept_bytes; /* counted as far as needed, while the disk is stuck */
	atomic_int_fast64_t growth;      /* disk_space_expect_growth() */

	uint64_t measure_ms; /* when the next measurement is due */
	bool is_nearly_full;
	uint64_t full_since_ms;  /* 0: no mail is refused */
	uint64_t stuck_since_ms; /* 0: no mail is refused, or space is being freed */

	uint64_t weigh_ms;      /* when the plan is made again */
	uint64_t shortfall;     /* bytes that have to be freed for mail to be accepted */
	struct early_drop plan; /* empty if kept mail cannot make room */
	uint64_t drop_ms;       /* the time that the warning has announced; 0: there is no warning */
	unsigned failing_drops; /* since the last compaction that succeeded */
	uint64_t dropped_ms;    /* when kept mail was last dropped; 0: never */
	uint64_t stored_bytes;  /* on the disk, at the first drop since it became full; 0: there was none */
};

struct disk_state {
	bool is_full, is_freeing;
	uint64_t mail_bytes;
	int64_t growth_of_others;
	uint64_t all_kept, most_kept; /* of all partitions on the disk, and of the one that has the most */
};

void disk_space_open(struct member_partition *p)
{
	struct stat st;

	p->space = must_calloc(1, sizeof(*p->space));
	if (stat(p->dir, &st) == 0)
		p->space->device = st.st_dev;
}

void disk_space_free(struct member_partition *p)
{
	free(p->space);
	p->space = NULL;
}

static struct disk_state read_disk_state(const struct member_partition *p)
{
	const struct local_member *m = p->writer->member;
	struct disk_state state = { .is_full = store_is_full(p->store) };

	for (size_t i = 0; i < m->count; i++) {
		struct disk_space *other = m->writers[i]->partition->space;
		const uint64_t kept = atomic_load(&other->kept_bytes);

		if (other->device != p->space->device)
			continue;
		state.is_full |= atomic_load(&other->is_refusing);
		state.is_freeing |= atomic_load(&other->is_freeing);
		state.mail_bytes += atomic_load(&other->mail_bytes);
		state.growth_of_others += other == p->space ? 0 : atomic_load(&other->growth);
		state.all_kept += kept;
		state.most_kept = kept > state.most_kept ? kept : state.most_kept;
	}
	return state;
}

void disk_space_expect_growth(struct member_partition *p, int64_t bytes)
{
	atomic_store(&p->space->growth, bytes);
}

uint64_t disk_space_needed_beside(const struct member_partition *p)
{
	const int64_t needed = (int64_t)disk_space_margin(p) + read_disk_state(p).growth_of_others;

	return needed > 0 ? (uint64_t)needed : 0;
}

/* A replica holds fewer reserves than its master. The margin lets it free space before it falls out of sync. */
uint64_t disk_space_margin(const struct member_partition *p)
{
	return 3 * (config_number(p->writer->o->config, "journal_segment_size") + PROBE_BYTES);
}

static void measure(struct member_partition *p)
{
	struct file_space space;
	struct fault ignored;

	/* Without this probe a partition that receives no more mail would count as full forever. */
	if (store_is_full(p->store)) {
		if (turn_is_open(p) || flusher_is_busy(p))
			return;
		(void)store_reserve_space(p->store, PROBE_BYTES, INTENT_GROWS, &ignored);
	}
	p->space->measure_ms = clock_mono_ms() + MEASURE_MS;
	space = file_space(p->dir);
	p->space->is_nearly_full = space.available < disk_space_margin(p);
	if (p->space->is_nearly_full)
		atomic_store(&p->space->mail_bytes, store_mail_bytes(p->store));
	atomic_store(&p->space->is_refusing, store_is_disk_full(p->store));
	atomic_store(&p->space->room,
	             store_is_disk_full(p->store) || space.inodes < MIN_FREE_INODES ? 0 : space.available);
	atomic_store(&p->space->has_measured, true);
}

bool disk_space_least_room(const struct local_member *m, uint64_t *room_r)
{
	*room_r = UINT64_MAX;
	for (size_t i = 0; i < m->count; i++) {
		struct disk_space *d = m->writers[i]->partition->space;
		const uint64_t room = atomic_load(&d->room);

		if (!atomic_load(&d->has_measured))
			return false;
		*room_r = room < *room_r ? room : *room_r;
	}
	return true;
}

bool disk_space_is_low(struct member_partition *p)
{
	if (clock_mono_ms() >= p->space->measure_ms)
		measure(p);
	return p->space->is_nearly_full || read_disk_state(p).is_full;
}

/* Whether the partition holds mail of a move that is not complete. */
static bool has_unfinished_move(const struct member_partition *p)
{
	struct buffer root = { 0 };
	struct fault ignored;
	struct store_view *v = store_view_open(p->store, &ignored);
	bool has = v != NULL && parcel_next_root(v, BYTES_NONE, &root);

	store_view_close(&v);
	buffer_fini(&root);
	return has;
}

static void track_since(uint64_t *since_ms, bool holds)
{
	if (!holds)
		*since_ms = 0;
	else if (*since_ms == 0)
		*since_ms = clock_mono_ms();
}

/* The bytes that have to be freed for WANTED to be available. Compaction ignores less than half a segment. Free blocks
 * are of no use without inodes, which return only with whole segments. */
static uint64_t measure_shortfall(const struct member_partition *p, uint64_t wanted)
{
	const uint64_t least = store_segment_size(p->store) / 2 + 1;
	const struct file_space space = file_space(p->dir);
	const uint64_t available = space.size != UINT64_MAX && space.inodes >= MIN_FREE_INODES ? space.available : 0;

	return wanted > available + least ? wanted - available : least;
}

static uint64_t weigh_deleted_mailboxes(struct member_partition *p, uint64_t enough)
{
	struct store_view *v = store_view_open(p->store, NULL);
	struct view_names it;
	uint64_t bytes = 0;
	struct mailbox m;
	struct bytes name;
	mailbox_id_t id;

	if (v == NULL)
		return 0;
	store_view_names(v, BYTES_LIT("DELETED."), &it);
	while (bytes < enough && view_names_next(&it, &name, &id)) {
		if (names_is_deleted(name, NULL, NULL) && store_view_mailbox_by_id(v, id, &m, NULL) == STORE_OK)
			bytes += m.bytes;
	}
	view_names_end(&it);
	store_view_close(&v);
	return bytes;
}

/* One kind of kept mail on one partition is dropped if that is enough, and expunged messages go first. Enough is a
 * segment, the spare and room for the index. A drop aims at the margin, because compaction needs room, too. */
static void plan_early_drop(struct member_partition *p)
{
	struct disk_space *d = p->space;
	const uint64_t segment = store_segment_size(p->store);
	const uint64_t shortfall = d->shortfall = measure_shortfall(p, segment + segment / 4 + PROBE_BYTES);
	const struct kept_weight expunged = store_weigh_expunged(p->store, measure_shortfall(p, disk_space_margin(p)));
	const uint64_t deleted = expunged.bytes < shortfall ? weigh_deleted_mailboxes(p, shortfall) : 0;
	struct disk_state all;
	/* Each record takes room in the index, whatever the size of its message. */
	const bool is_index_full = store_is_full(p->store) && !store_is_disk_full(p->store);

	d->weigh_ms = clock_mono_ms() + WEIGH_MS;
	atomic_store(&d->kept_bytes, expunged.bytes + deleted);
	all = read_disk_state(p);
	if (expunged.bytes >= shortfall || (is_index_full && expunged.messages > 0))
		d->plan = (struct early_drop){ .messages = expunged.messages };
	else if (deleted >= shortfall)
		d->plan = (struct early_drop){ .mailboxes = true };
	else if (is_index_full || expunged.bytes + deleted >= shortfall ||
	         (all.all_kept >= shortfall && all.most_kept < shortfall))
		d->plan = (struct early_drop){ .messages = expunged.messages, .mailboxes = deleted > 0 };
	else
		d->plan = (struct early_drop){ 0 };
}

static bool is_settled(const struct disk_space *d)
{
	return d->stuck_since_ms != 0 && clock_mono_ms() >= d->stuck_since_ms + SETTLE_MS;
}

static bool has_plan(const struct disk_space *d)
{
	return d->plan.messages > 0 || d->plan.mailboxes;
}

static void warn_of_drop(struct member_partition *p, uint64_t delay_ms)
{
	p->space->drop_ms = clock_mono_ms() + delay_ms;
	p->space->stored_bytes = 0;
	p->space->failing_drops = 0;
	log_event(LOG_WARNING, "driver.expunged.endangered", LOG_STR("dir", p->dir), LOG_U64("in", delay_ms / 1000));
}

static void review_kept_mail(struct member_partition *p)
{
	struct disk_space *d = p->space;
	const uint64_t now = clock_mono_ms();

	if (d->full_since_ms == 0 || replica_role(p->writer->core) != REPLICA_MASTER) {
		d->plan = (struct early_drop){ 0 };
		d->weigh_ms = d->stored_bytes = 0;
		d->failing_drops = 0;
		atomic_store(&d->kept_bytes, 0);
		if (d->dropped_ms == 0 || d->drop_ms > now || now >= d->dropped_ms + WARNING_KEPT_MS)
			d->drop_ms = 0;
		return;
	}
	if (!is_settled(d) || now < d->weigh_ms || !writer_loads_deleted(p))
		return;
	plan_early_drop(p);
	if (!has_plan(d))
		return;
	if (d->drop_ms == 0)
		warn_of_drop(p, config_number(p->writer->o->config, "full_disk_grace_s") * 1000);
	else if (d->failing_drops >= MAX_FAILING_DROPS ||
	         (d->is_nearly_full && d->stored_bytes > read_disk_state(p).mail_bytes + 2 * d->shortfall))
		warn_of_drop(p, FUTILE_PAUSE_MS);
}

static void measure_again(struct writer *w, const void *data)
{
	w->partition->space->measure_ms = 0;
}

/* Other partitions of the disk may be resting, and have to begin freeing space within SETTLE_MS. */
static void alert_all_partitions(struct writer *w, const void *data)
{
	member_tell_all(w->member, measure_again, NULL, 0);
}

void disk_space_report(struct member_partition *p, bool is_freeing)
{
	struct disk_space *d = p->space;
	const struct disk_state state = read_disk_state(p);

	if (state.is_full && d->full_since_ms == 0)
		writer_report(p->writer, alert_all_partitions, NULL, 0);
	if (state.is_full || d->is_nearly_full)
		ticker_stay_awake(p->writer);
	track_since(&d->full_since_ms, state.is_full);
	if (state.is_full && !is_freeing && clock_mono_ms() < d->full_since_ms + MOVE_WAIT_MS)
		is_freeing = has_unfinished_move(p);
	atomic_store(&d->is_freeing, is_freeing);
	track_since(&d->stuck_since_ms, state.is_full && !state.is_freeing && !is_freeing);
	review_kept_mail(p);
}

struct early_drop disk_space_early_drop(const struct member_partition *p)
{
	const struct disk_space *d = p->space;
	const uint64_t now = clock_mono_ms();
	const bool is_due = d->drop_ms != 0 && now >= d->drop_ms && now < d->weigh_ms && is_settled(d);

	return is_due && store_lacks_garbage(p->store) ? d->plan : (struct early_drop){ 0 };
}

void disk_space_note_drop(struct member_partition *p)
{
	struct disk_space *d = p->space;

	if (d->stored_bytes == 0)
		d->stored_bytes = read_disk_state(p).mail_bytes;
	/* The batches of one drop follow each other closely, and count once. */
	if (clock_mono_ms() >= d->dropped_ms + 2 * MEASURE_MS)
		d->failing_drops = maintenance_cannot_compact(p) ? d->failing_drops + 1 : 0;
	d->dropped_ms = clock_mono_ms();
	d->weigh_ms = 0;
}

void disk_space_status(const struct member_partition *p, struct buffer *to)
{
	const struct disk_space *d = p->space;
	const uint64_t now = clock_mono_ms();

	if (d->drop_ms != 0 && has_plan(d))
		json_key_u64(to, "kept_mail_dropped_in_s", d->drop_ms > now ? (d->drop_ms - now + 999) / 1000 : 0);
}
