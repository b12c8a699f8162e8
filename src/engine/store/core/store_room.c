/* store_room.c - whether there is room, for what adds to the store and for what makes room.
 *
 * What adds mail is refused while there still is room for deleting: in the journal (journal_room.c), for the index on
 * the disk, and in its map, which is made larger than index_map_size (store_map_of()).
 *
 * Whether the index can take a change of very many messages: LMDB writes each page that it changes again, and can use
 * the old one only later: the bound is what comes to the records, and a copy of the pages that hold them, at most of
 * all pages.
 *
 * BUGS: the bound is generous: on a nearly full disk what would just fit is refused. */
#include "store_room.h"

#include <fcntl.h>
#include <stdlib.h>
#include <sys/param.h>
#include <sys/stat.h>
#include <unistd.h>

#include "alloc.h"
#include "entry_row.h"
#include "file.h"
#include "log.h"
#include "partition_files.h"
#include "store_core.h"

#define HOLD_MIN (1u << 20)
#define MIN_FITTED_SEGMENT (8u << 20) /* a smaller reserve could not take a pack's largest extent */
#define MAIL_PER_SEGMENT 128          /* times its size */
/* While one reader stands still, no page that later commits replace is used again. */
#define MAP_MORE (256u << 20)
/* Fewer fit what a new segment leaves for the index (journal_open.c). */
#define VERY_MANY 256
/* Pages in which one message has records. */
#define PAGES_BYTES (6 * 4096)

/* A page is copied once in a turn, however often it is changed. LEAVES_COPY: leave room for a checkpoint. */
static bool has_room(struct store *s, uint64_t count, uint64_t bytes, bool leaves_copy, struct fault *why)
{
	/* Counting the free pages may wait for the disk, so it is done only if the estimate is not enough. */
	static void (*const measures[])(struct kv *, uint64_t *, uint64_t *) = { kv_estimate, kv_measure };
	uint64_t used, room, pages = (s->room.changed + count) * PAGES_BYTES, need;

	for (size_t i = 0; i < sizeof(measures) / sizeof(measures[0]); i++) {
		measures[i](s->kv, &used, &room);
		if (leaves_copy)
			room -= room < used ? room : used;
		need = s->room.records + count * bytes + (pages < used ? pages : used);
		if (need <= room)
			return true;
	}
	return fault_set(
		why, FAULT_OPERATOR,
		"%s: changing %llu messages in one command may need %llu bytes for the index, but only %llu are available: make room, or change fewer",
		s->dir, (unsigned long long)count, (unsigned long long)need, (unsigned long long)room);
}

uint64_t store_map_of(uint64_t limit)
{
	/* Room to write every page again, and then some. Address space costs nothing. */
	return 2 * limit + MAP_MORE;
}

static uint64_t limit_of(const struct store *s)
{
	return s->map_size == 0 ? MAP_DEFAULT : s->map_size;
}

bool store_has_map_left(struct store *s)
{
	return kv_is_within(s->kv, limit_of(s) + limit_of(s) / 4);
}

bool store_hold_index_room(struct store *s, struct fault *why)
{
	const uint64_t more = s->journal.fitted_size / 8;

	return kv_hold_room(s->kv, (size_t)(more > HOLD_MIN ? more : HOLD_MIN), why);
}

bool store_keeps_room(struct store *s, struct fault *why)
{
	if (!kv_is_within(s->kv, limit_of(s)))
		return fault_set(why, FAULT_OPERATOR, "%s/index: index_map_size is used up", s->dir);
	return journal_keep_spare(&s->journal, why) && store_hold_index_room(s, why);
}

/* ---- the sizes of segments and reserves ---- */

static uint64_t largest_segment(const struct journal *j)
{
	uint64_t largest = 0;

	for (size_t i = 0; i < j->count; i++)
		largest = MAX(largest, j->segments[i]->used);
	return largest;
}

void store_fit_segments(struct store *s, uint64_t mail_bytes)
{
	struct journal *j = &s->journal;

	while (2 * j->fitted_size <= MIN(mail_bytes / MAIL_PER_SEGMENT, j->segment_size)) {
		j->fitted_size = 2 * j->fitted_size;
		j->has_spare = false; /* it has to grow, too */
	}
	/* A large message, a snapshot or an earlier release may have left a larger segment. */
	s->reserve_size = MIN(MAX(largest_segment(j), j->fitted_size), j->segment_size);
}

void store_begin_fitting(struct store *s, uint64_t mail_bytes)
{
	if (s->fits_segments)
		s->journal.fitted_size = MIN_FITTED_SEGMENT;
	store_fit_segments(s, mail_bytes);
}

/* It grows only while there is room to spare, so that it does not take what a full disk has just regained. */
static void resize_reserve(const char *path, uint64_t size, uint64_t wanted)
{
	int fd;

	if (size == wanted || (size < wanted && file_space(path).available < 4 * wanted))
		return;
	fd = file_open(path, O_RDWR, 0600, NULL);
	if (fd < 0)
		return;
	if (size > wanted || posix_fallocate(fd, 0, (off_t)wanted) != 0)
		(void)!ftruncate(fd, (off_t)MIN(size, wanted));
	file_close(&fd);
}

static void create_reserve(const char *path, uint64_t size)
{
	int fd = file_open(path, O_RDWR | O_CREAT, 0600, NULL);

	/* A partial reserve would keep a complete one from being taken later. */
	if (fd >= 0 && posix_fallocate(fd, 0, (off_t)size) != 0)
		(void)unlink(path);
	file_close(&fd);
}

void store_take_compaction_reserve(struct store *s)
{
	char *path = must_printf("%s/" COMPACTION_RESERVE, s->journal.dir);
	struct stat st;

	s->has_released_reserve = false;
	if (stat(path, &st) != 0)
		create_reserve(path, s->reserve_size);
	else if (s->fits_segments)
		resize_reserve(path, (uint64_t)st.st_size, s->reserve_size);
	free(path);
}

bool store_must_wait_for_reader(struct store *s, struct fault *why)
{
	if (!kv_must_wait_for_reader(s->kv, HOLD_MIN))
		return false;
	(void)fault_set(why, FAULT_OPERATOR,
	                "%s/index: the disk is full, and a checkpoint, backup or dump still reads the freed pages",
	                s->dir);
	return true;
}

bool store_is_disk_full(struct store *s)
{
	return s->is_full && kv_is_within(s->kv, limit_of(s));
}

enum store_result index_check_room(struct store *s, uint64_t count)
{
	struct fault why;

	if (count < VERY_MANY || has_room(s, count, ENTRY_RECORD_BYTES, false, &why))
		return STORE_OK;
	log_event(LOG_ERROR, "store.index.no_room", LOG_FAULT(&why));
	return STORE_NO_SPACE;
}

size_t index_most_at_once(struct store *s, size_t count)
{
	/* The reader may be writing a checkpoint, which can take the free space before the commit does. */
	const bool leaves_copy = count >= VERY_MANY && kv_has_lagging_reader(s->kv);

	while (count >= VERY_MANY && !has_room(s, count, ENTRY_RECORD_BYTES, leaves_copy, NULL))
		count /= 2;
	return count;
}

/* How many messages E changes in the index, where its list does not say it. */
static bool count_changed(struct store *s, struct kv_txn *t, const struct entry *e, uint64_t *count_r,
                          struct fault *why)
{
	struct kv_txn *own = t == NULL ? kv_read(s->kv, why) : NULL;

	if (t == NULL && own == NULL)
		return false;
	*count_r = entry_row(e->type)->count(t != NULL ? t : own, e);
	kv_end(&own);
	return true;
}

bool index_has_room_for(struct store *s, struct kv_txn *t, const struct entry *e, struct fault *why)
{
	const struct entry_row *row = entry_row(e->type);
	uint64_t count = e->count, bytes;

	if (row->count != NULL && !count_changed(s, t, e, &count, why))
		return false;
	if (count < VERY_MANY || row->index_bytes == 0)
		return true;
	/* A large value may fill only half of its pages. */
	bytes = row->index_bytes + (row->value_bytes != NULL ? 2 * row->value_bytes(e) / count : 0);
	if (!has_room(s, count, bytes, false, why))
		return false;
	s->room.records += count * bytes;
	s->room.changed += count;
	return true;
}
