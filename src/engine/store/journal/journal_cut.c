/* journal_cut.c - dropping the journal's end: what a crash has torn, or entries that the master does not have. */
#include <assert.h>
#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <unistd.h>

#include "alloc.h"
#include "file.h"
#include "journal_private.h"

/* Where S ends if it is to hold nothing after entry LSN. *partial_r: the batch before that place, which then is shorter
 * than its header says; 0: none. The entries are counted, because the header of a torn one can have any number. */
static uint64_t find_cut(const struct segment *s, lsn_t lsn, uint64_t *partial_r, lsn_t *partial_first_r)
{
	uint64_t off = SEGMENT_HEADER, bytes;
	lsn_t first, next = s->first;

	*partial_r = 0;
	while (next <= lsn && segment_batch(s, off, &bytes, &first) && first <= lsn) {
		uint64_t at = off + BATCH_HEADER, end = at + bytes;
		struct entry_header h;

		for (next = first;
		     next <= lsn && at < end && entry_header_read(bytes_make(s->map + at, (size_t)(end - at)), &h);
		     next++)
			at += journal_padded((uint64_t)h.head_size + h.body_size);
		if (at < end) {
			*partial_r = off;
			*partial_first_r = first;
			return at;
		}
		off = end;
	}
	return off;
}

/* From OFF to the end, where the file system makes no holes. */
static bool write_zeros(const struct segment *s, uint64_t off, struct fault *why)
{
	static uint8_t zeros[65536];

	while (off < s->size) {
		uint64_t n = s->size - off < sizeof(zeros) ? s->size - off : sizeof(zeros);
		struct iovec v = { zeros, (size_t)n };
		size_t written;

		if (!file_pwritev(s->fd, &v, 1, (off_t)off, s->path, &written, why))
			return false;
		off += n;
	}
	return true;
}

/* Cut the torn end of the last batch of the journal, in place: nothing whole stands behind it, at any moment. */
bool journal_cut_tail(struct journal *j, struct fault *why)
{
	struct segment *s = j->segments[j->count - 1];
	lsn_t first = 0;
	uint64_t partial, off = find_cut(s, j->last, &partial, &first);

	if (partial != 0) {
		uint8_t header[BATCH_HEADER];
		struct iovec v = { header, BATCH_HEADER };
		size_t written;

		segment_write_batch_header(header, off - partial - BATCH_HEADER, first);
		if (!file_pwritev(s->fd, &v, 1, (off_t)partial, s->path, &written, why))
			return false;
	}
	s->used = off;
	/* Zeros from here on, so that no old batch is ever found behind a new one. */
	if (off >= s->size)
		return file_datasync(s->fd, s->path, why);
	if (fallocate(s->fd, FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE, (off_t)off, (off_t)(s->size - off)) != 0) {
		if (errno == EOPNOTSUPP)
			return write_zeros(s, off, why) && file_datasync(s->fd, s->path, why);
		return fault_errno(why, FAULT_OPERATOR, errno, "%s: cannot cut", s->path);
	}
	if (fallocate(s->fd, 0, (off_t)off, (off_t)(s->size - off)) != 0 && errno != EOPNOTSUPP)
		return fault_errno(why, FAULT_OPERATOR, errno, "%s: cannot extend", s->path);
	return file_datasync(s->fd, s->path, why);
}

/* The segment S without what is at OFF and after, as a file of its own that takes S's name when it is synced. */
static bool write_cut(struct journal *j, const struct segment *s, uint64_t off, uint64_t partial, lsn_t first,
                      struct fault *why)
{
	char *fresh = must_printf("%s/new", j->dir);
	uint8_t header[BATCH_HEADER];
	struct iovec all = { (void *)(uintptr_t)s->map, off }, one = { header, BATCH_HEADER };
	size_t written;
	int fd = file_open(fresh, O_RDWR | O_CREAT | O_TRUNC, 0600, why), rc;
	bool ok = fd >= 0;

	if (ok && (rc = posix_fallocate(fd, 0, (off_t)s->size)) != 0)
		ok = fault_errno(why, FAULT_OPERATOR, rc, "%s: no room for a segment of %llu bytes", j->dir,
		                 (unsigned long long)s->size);
	ok = ok && file_pwritev(fd, &all, 1, 0, fresh, &written, why);
	if (ok && partial != 0) {
		segment_write_batch_header(header, off - partial - BATCH_HEADER, first);
		ok = file_pwritev(fd, &one, 1, (off_t)partial, fresh, &written, why);
	}
	ok = ok && (fsync(fd) == 0 || fault_errno(why, FAULT_OPERATOR, errno, "%s: sync", fresh));
	if (ok && rename(fresh, s->path) != 0)
		ok = fault_errno(why, FAULT_OPERATOR, errno, "%s: cannot replace", s->path);
	if (ok)
		ok = file_sync_dir(j->dir, why);
	else
		(void)unlink(fresh);
	file_close(&fd);
	free(fresh);
	return ok;
}

/* Make the last segment hold nothing after entry LSN. What it loses may be many whole batches: cut in place a crash
 * could leave some of them. */
static bool cut_last(struct journal *j, lsn_t lsn, struct fault *why)
{
	struct segment *old = j->segments[j->count - 1], *s;
	uint64_t partial, off, bytes;
	lsn_t first = 0, next;

	off = find_cut(old, lsn, &partial, &first);
	old->used = off;
	if (partial == 0 && !segment_batch(old, off, &bytes, &next))
		return true;
	if (!write_cut(j, old, off, partial, first, why))
		return false;
	s = segment_open(old->path, false, why);
	if (s == NULL)
		return false;
	s->first = old->first;
	s->used = off;
	(void)pthread_mutex_lock(&j->lock);
	s->offsets = old->offsets;
	s->offset_count = old->offset_count;
	s->offset_cap = old->offset_cap;
	s->is_scanned = old->is_scanned;
	old->offsets = NULL;
	j->segments[j->count - 1] = s;
	(void)pthread_mutex_unlock(&j->lock);
	journal_retire_cut(j, old);
	return true;
}

enum store_result journal_truncate_after(struct journal *j, lsn_t lsn, struct fault *why)
{
	assert(!j->is_flushing);
	if (j->is_failed) {
		*why = j->failure;
		return STORE_FAILED;
	}
	if (lsn >= j->last)
		return STORE_OK;
	if (!journal_name_segment_now(j, why))
		return STORE_FAILED;
	journal_clear_batch(&j->pending);
	if (j->segments[j->count - 1]->first > lsn && !journal_forget_newest(j, why))
		return STORE_FAILED;
	/* Later segments go first and newest first: a crash in between leaves a shorter suffix. */
	while (j->count > 1 && j->segments[j->count - 1]->first > lsn) {
		struct segment *s = j->segments[j->count - 1];

		if ((unlink(s->path) != 0 && errno != ENOENT) || !file_sync_dir(j->dir, why)) {
			(void)fault_errno(why, FAULT_OPERATOR, errno, "%s: cannot remove", s->path);
			return STORE_FAILED;
		}
		(void)pthread_mutex_lock(&j->lock);
		j->count--;
		(void)pthread_mutex_unlock(&j->lock);
		journal_retire_cut(j, s);
	}
	(void)pthread_mutex_lock(&j->lock);
	if (!j->segments[j->count - 1]->is_sparse && !j->segments[j->count - 1]->is_scanned)
		segment_scan(j, j->segments[j->count - 1]);
	/* What comes next is in a file of its own, which a repair of this one must not cover. */
	if (j->segments[j->count - 1]->is_absent && j->segments[j->count - 1]->last > lsn)
		j->segments[j->count - 1]->last = lsn;
	(void)pthread_mutex_unlock(&j->lock);
	if (!j->segments[j->count - 1]->is_sparse && !cut_last(j, lsn, why)) {
		j->is_failed = true;
		j->failure = *why;
		return STORE_FAILED;
	}
	journal_forget_after(j, lsn);
	if (j->durable > lsn)
		j->durable = lsn;
	return STORE_OK;
}
