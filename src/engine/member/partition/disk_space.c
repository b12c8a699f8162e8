/* disk_space.c - each partition publishes two flags, which the writers of the other partitions on its disk read. */
#include "disk_space.h"

#include <stdlib.h>
#include <sys/stat.h>
#include <sys/statvfs.h>

#include "alloc.h"
#include "clock.h"
#include "flusher.h"
#include "member_private.h"
#include "parcel.h"
#include "store_compact.h"
#include "turn.h"

#define MEASURE_MS 500
#define PROBE_BYTES (1u << 20)
/* Long enough for every partition to notice a full disk, and to notice that it has space again. */
#define SETTLE_MS (3 * MEASURE_MS)
/* A move that fills the disk is cancelled and returns its space. One whose source is down does not, so the wait ends.
 */
#define MOVE_WAIT_MS 60000

struct disk_space {
	dev_t device;
	atomic_bool is_refusing; /* the partition refuses mail because of the disk */
	atomic_bool is_freeing;

	uint64_t measure_ms; /* when the next measurement is due */
	bool is_nearly_full;
	uint64_t full_since_ms;  /* 0: no mail is refused */
	uint64_t stuck_since_ms; /* 0: no mail is refused, or space is being freed */
};

struct disk_state {
	bool is_full, is_freeing;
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

		if (other->device != p->space->device)
			continue;
		state.is_full |= atomic_load(&other->is_refusing);
		state.is_freeing |= atomic_load(&other->is_freeing);
	}
	return state;
}

/* A replica holds fewer reserves than its master. The margin lets it free space before it falls out of sync. */
static bool is_nearly_full(const struct member_partition *p)
{
	const uint64_t segment = config_number(p->writer->o->config, "journal_segment_size");
	struct statvfs v;

	return statvfs(p->dir, &v) == 0 && v.f_blocks > 0 &&
	       (uint64_t)v.f_bavail * v.f_frsize < 3 * (segment + PROBE_BYTES);
}

static void measure(struct member_partition *p)
{
	struct fault ignored;

	/* Without this probe a partition that receives no more mail would count as full forever. */
	if (store_is_full(p->store)) {
		if (turn_is_open(p) || flusher_is_busy(p))
			return;
		(void)store_reserve_space(p->store, PROBE_BYTES, INTENT_GROWS, &ignored);
	}
	p->space->measure_ms = clock_mono_ms() + MEASURE_MS;
	p->space->is_nearly_full = is_nearly_full(p);
	atomic_store(&p->space->is_refusing, store_is_disk_full(p->store));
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

void disk_space_report(struct member_partition *p, bool is_freeing)
{
	struct disk_space *d = p->space;
	const struct disk_state state = read_disk_state(p);

	track_since(&d->full_since_ms, state.is_full);
	if (state.is_full && !is_freeing && clock_mono_ms() < d->full_since_ms + MOVE_WAIT_MS)
		is_freeing = has_unfinished_move(p);
	atomic_store(&d->is_freeing, is_freeing);
	track_since(&d->stuck_since_ms, state.is_full && !state.is_freeing && !is_freeing);
}

bool disk_space_needs_early_drop(const struct member_partition *p)
{
	const uint64_t since = p->space->stuck_since_ms;

	return since != 0 && clock_mono_ms() >= since + SETTLE_MS && store_lacks_garbage(p->store);
}
