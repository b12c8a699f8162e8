/* journal.c - a batch is collected in memory, written and synced by another thread, and then found durable, in three
 * steps that the writer's turn calls. Reading is journal_read.c, opening and recovery journal_open.c, dropping the end
 * journal_cut.c. */
#include <assert.h>
#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/sysmacros.h>

#include "alloc.h"
#include "clock.h"
#include "file.h"
#include "journal_private.h"

void segment_note(struct segment *s, uint64_t off)
{
	s->offsets = must_grow(s->offsets, s->offset_count, &s->offset_cap, sizeof(*s->offsets));
	s->offsets[s->offset_count++] = off;
}

void journal_note_epoch(struct journal *j, epoch_t epoch, lsn_t lsn)
{
	if (j->epoch_count > 0 && j->epochs[j->epoch_count - 1].epoch == epoch)
		return;
	j->epochs = must_grow(j->epochs, j->epoch_count, &j->epoch_cap, sizeof(*j->epochs));
	j->epochs[j->epoch_count++] = (struct store_epoch){ epoch, lsn };
}

epoch_t journal_epoch_at(const struct journal *j, lsn_t lsn)
{
	if (lsn == 0 || lsn > j->last)
		return 0;
	for (size_t i = j->epoch_count; i > 0; i--) {
		if (j->epochs[i - 1].first <= lsn)
			return j->epochs[i - 1].epoch;
	}
	return 0;
}

lsn_t journal_common(const struct journal *a, const struct journal *b)
{
	lsn_t lsn = a->last < b->last ? a->last : b->last;

	while (lsn > 0 && journal_epoch_at(a, lsn) != journal_epoch_at(b, lsn))
		lsn--;
	return lsn;
}

void segment_write_batch_header(uint8_t to[BATCH_HEADER], uint64_t bytes, lsn_t first)
{
	struct buffer b = { 0 };

	buffer_add_u32le(&b, BATCH_MAGIC);
	buffer_add_u32le(&b, 0);
	buffer_add_u64le(&b, bytes);
	buffer_add_u64le(&b, first);
	buffer_add_u64le(&b, entry_hash(buffer_bytes(&b)));
	memcpy(to, b.p, BATCH_HEADER);
	buffer_fini(&b);
}

/* Whether an entry of N padded bytes can join what is pending, behind what is being flushed. */
static bool fits(const struct journal *j, uint64_t n)
{
	const struct segment *s = j->count > 0 ? j->segments[j->count - 1] : NULL;
	uint64_t before = BATCH_HEADER + j->pending.bytes;

	if (j->is_flushing)
		before += BATCH_HEADER + j->flushing.bytes;
	/* A sparse one is finished, whatever its file system says of its size. */
	return s != NULL && !s->is_sparse && s->size - s->used >= before && s->size - s->used - before >= n;
}

bool journal_must_flush(const struct journal *j, uint64_t bytes)
{
	/* What is pending belongs to one batch, which stays in one segment: only an empty one may go to a new segment.
	 */
	return !fits(j, journal_padded(bytes)) && (j->pending.count > 0 || j->is_flushing);
}

enum store_result journal_reserve(struct journal *j, uint64_t bytes, bool may_use_spare, struct fault *why)
{
	if (j->is_failed) {
		*why = j->failure;
		return STORE_FAILED;
	}
	if (fits(j, journal_padded(bytes)))
		return STORE_OK;
	if (journal_must_flush(j, bytes)) {
		(void)fault_set(why, FAULT_TRANSIENT, "%s: the segment is full, and not yet flushed", j->dir);
		return STORE_NO_SPACE;
	}
	if (journal_new_segment(j, journal_padded(bytes) + BATCH_HEADER, may_use_spare, why))
		return STORE_OK;
	return j->is_failed ? STORE_FAILED : STORE_NO_SPACE;
}

bool journal_append(struct journal *j, epoch_t epoch, struct bytes head, struct bytes body, bool copy_body)
{
	struct segment *s = j->segments[j->count - 1];
	struct batch *b = &j->pending;
	uint64_t n = journal_padded(head.n + body.n);
	/* The batch being flushed lies before this one. */
	uint64_t base = s->used + (j->is_flushing ? BATCH_HEADER + j->flushing.bytes : 0) + BATCH_HEADER;

	if (!fits(j, n))
		return false;
	b->entries = must_grow(b->entries, b->count, &b->cap, sizeof(*b->entries));
	j->last++;
	journal_note_epoch(j, epoch, j->last);
	b->entries[b->count++] = (struct store_entry){ j->last, epoch, arena_copy(&b->arena, head),
		                                       copy_body ? arena_copy(&b->arena, body) : body };
	(void)pthread_mutex_lock(&j->lock);
	segment_note(s, base + b->bytes);
	(void)pthread_mutex_unlock(&j->lock);
	b->bytes += n;
	return true;
}

void journal_clear_batch(struct batch *b)
{
	arena_fini(&b->arena);
	b->count = 0;
	b->bytes = 0;
}

/* Forget the entries after LSN in memory. */
void journal_forget_after(struct journal *j, lsn_t lsn)
{
	struct segment *s = j->segments[j->count - 1];

	j->last = lsn;
	while (j->epoch_count > 0 && j->epochs[j->epoch_count - 1].first > lsn)
		j->epoch_count--;
	(void)pthread_mutex_lock(&j->lock);
	while (s->offset_count > 0 && s->first + s->offset_count - 1 > lsn)
		s->offset_count--;
	(void)pthread_mutex_unlock(&j->lock);
}

void journal_drop_pending(struct journal *j)
{
	if (j->pending.count == 0)
		return;
	journal_forget_after(j, j->last - j->pending.count);
	journal_clear_batch(&j->pending);
}

bool journal_flush_begin(struct journal *j)
{
	struct batch empty = j->flushing;

	if (j->is_failed || j->pending.count == 0)
		return false;
	assert(!j->is_flushing);
	j->flushing = j->pending;
	j->pending = empty;
	j->flush_to = j->segments[j->count - 1];
	j->is_flushing = true;
	return true;
}

/* Larger batches gain less from zeros ahead than it costs to write their bytes twice. */
#define SMALL_BATCH (32u << 10)
#define AVERAGED_BATCHES 64
#define ZEROS_AHEAD (256u << 10)

/* How many zeros to write behind a batch of BYTES. The first write to allocated space changes the file's extents, which
 * makes its sync twice as slow. With zeros ahead only one sync in many does that. Most of the zeros would be covered by
 * large batches if those are frequent, so the recent average decides too. */
static size_t zeros_ahead(struct journal *j, uint64_t bytes)
{
	struct segment *s = j->flush_to;
	const uint64_t end = s->used + bytes;

	j->average_batch += bytes / AVERAGED_BATCHES - j->average_batch / AVERAGED_BATCHES;
	if (end <= s->zeroed || bytes > SMALL_BATCH || j->average_batch > SMALL_BATCH)
		return 0;
	s->zeroed = s->size - end < ZEROS_AHEAD ? s->size : end + ZEROS_AHEAD;
	return file_overwrites_in_place(s->fd) ? (size_t)(s->zeroed - end) : 0;
}

/* Writes and syncs of an open file still succeed when the next start would not find it. The file's times are not
 * requested, because since Linux 6.13 that makes the next write update the inode. */
static bool is_segment_in_place(struct segment *s, struct fault *why)
{
	struct statx file;

	if (s->inode == 0) {
		if (statx(s->fd, "", AT_EMPTY_PATH, STATX_INO, &file) != 0)
			return fault_errno(why, FAULT_OPERATOR, errno, "%s", s->path);
		s->device = makedev(file.stx_dev_major, file.stx_dev_minor);
		s->inode = file.stx_ino;
	}
	/* Other errors, such as wrong permissions of a directory, lose no mail. */
	if (statx(AT_FDCWD, s->path, 0, STATX_INO, &file) != 0)
		return (errno != ENOENT && errno != ENOTDIR && errno != ESTALE) ||
		       fault_set(why, FAULT_OPERATOR, "%s was deleted or moved while it was in use", s->path);
	return (file.stx_ino == s->inode && makedev(file.stx_dev_major, file.stx_dev_minor) == s->device) ||
	       fault_set(why, FAULT_OPERATOR, "%s was replaced while it was in use", s->path);
}

bool journal_is_in_place(struct journal *j, struct fault *why)
{
	struct segment *last = j->count > 0 ? j->segments[j->count - 1] : NULL;

	return j->is_flushing || j->is_unnamed || last == NULL || last->is_sparse || is_segment_in_place(last, why);
}

static bool write_batch(struct journal *j, struct fault *why)
{
	static uint8_t zeros[ZEROS_AHEAD]; /* not const, which would put them into the executable */
	struct segment *s = j->flush_to;
	const struct batch *b = &j->flushing;
	struct iovec *v = must_calloc(2 + b->count * 3, sizeof(*v));
	uint8_t header[BATCH_HEADER];
	int count = 1;
	size_t written, ahead = zeros_ahead(j, BATCH_HEADER + b->bytes);
	bool ok;

	segment_write_batch_header(header, b->bytes, b->entries[0].lsn);
	v[0] = (struct iovec){ header, BATCH_HEADER };
	for (size_t i = 0; i < b->count; i++) {
		const struct store_entry *e = &b->entries[i];
		size_t n = e->head.n + e->body.n;

		v[count++] = (struct iovec){ (void *)(uintptr_t)e->head.p, e->head.n };
		if (e->body.n > 0)
			v[count++] = (struct iovec){ (void *)(uintptr_t)e->body.p, e->body.n };
		if (journal_padded(n) > n)
			v[count++] = (struct iovec){ zeros, (size_t)(journal_padded(n) - n) };
	}
	if (ahead > 0)
		v[count++] = (struct iovec){ zeros, ahead };
	ok = file_pwritev(s->fd, v, count, (off_t)s->used, s->path, &written, why) &&
	     file_datasync(s->fd, s->path, why) && is_segment_in_place(s, why);
	free(v);
	return ok;
}

void journal_flush_run(struct journal *j)
{
	uint64_t start = clock_mono_ns();
	struct fault why;

	/* Only the flusher looks at these until journal_flush_done(). */
	if ((j->is_unnamed && !journal_name_segment(j, j->flush_to, &why)) || !write_batch(j, &why)) {
		j->failure = why;
		j->is_failed = true;
	}
	j->flushing_ns = clock_mono_ns() - start;
}

bool journal_flush_done(struct journal *j, struct fault *why)
{
	struct segment *s = j->segments[j->count - 1];

	j->is_flushing = false;
	if (j->is_failed) {
		*why = j->failure;
		return false;
	}
	if (j->is_unnamed)
		journal_segment_named(j);
	s->used += BATCH_HEADER + j->flushing.bytes;
	j->durable = j->flushing.entries[j->flushing.count - 1].lsn;
	j->flushes++;
	j->flush_ns += j->flushing_ns;
	j->flushed_bytes += j->flushing.bytes;
	j->entries += j->flushing.count;
	journal_clear_batch(&j->flushing);
	return true;
}

uint64_t journal_used(struct journal *j)
{
	uint64_t used = 0;

	for (size_t i = 0; i < j->count; i++)
		used += j->segments[i]->used;
	return used;
}

lsn_t journal_first_whole(struct journal *j)
{
	lsn_t first;

	(void)pthread_mutex_lock(&j->lock);
	first = j->first_whole;
	(void)pthread_mutex_unlock(&j->lock);
	return first;
}

lsn_t journal_dropped(const struct journal *j)
{
	lsn_t dropped = 0;

	for (size_t i = 0; i < j->count; i++)
		dropped = j->segments[i]->dropped > dropped ? j->segments[i]->dropped : dropped;
	return dropped;
}

uint64_t journal_used_after(const struct journal *j, lsn_t lsn)
{
	uint64_t used = 0;

	for (size_t i = j->count; i > 0 && j->segments[i - 1]->first > lsn; i--)
		used += j->segments[i - 1]->used;
	return used;
}

void journal_close(struct journal *j)
{
	for (size_t i = 0; i < j->count; i++)
		segment_free(j->segments[i]);
	journal_free_retired(j);
	journal_clear_batch(&j->pending);
	journal_clear_batch(&j->flushing);
	free(j->pending.entries);
	free(j->flushing.entries);
	free(j->segments);
	free(j->epochs);
	free(j->dir);
	(void)pthread_mutex_destroy(&j->lock);
	(void)pthread_mutex_destroy(&j->pin_lock);
}
