/* journal_room.c - beginning a segment, and the room that is kept back for it.
 *
 * On a full disk nothing could even be deleted, for that is an entry, too. So a small file "spare" lies beside the
 * segments, and is given up, as the next segment, for what may not be refused: it has its room already, and its inode.
 * Who adds mail makes sure that it is there, and so stops before. */
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <sys/stat.h>
#include <unistd.h>

#include "alloc.h"
#include "clock.h"
#include "file.h"
#include "journal_private.h"

#define INDEX_ROOM_MIN (1u << 20)
#define SPARE_MIN (64u << 10)

/* A new segment leaves so much for the index, which grows with what comes into it: what it cannot take ends the
 * process. */
static bool has_index_room(const struct journal *j, uint64_t size, struct fault *why)
{
	uint64_t want = size / 8 > INDEX_ROOM_MIN ? size / 8 : INDEX_ROOM_MIN;

	if (file_space(j->dir).available >= want)
		return true;
	return fault_errno(why, FAULT_OPERATOR, ENOSPC,
	                   "%s: no room for a segment of %llu bytes, and %llu for the index", j->dir,
	                   (unsigned long long)size, (unsigned long long)want);
}

/* Release the unused end of S, to which nothing more is written. File systems need not support this. */
static void give_back_rest(const struct segment *s)
{
	if (!s->is_sparse && s->size > s->used)
		(void)fallocate(s->fd, FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE, (off_t)s->used,
		                (off_t)(s->size - s->used));
}

static bool extend_room(const struct journal *j, int fd, uint64_t size, struct fault *why)
{
	const int rc = posix_fallocate(fd, 0, (off_t)size);

	return rc == 0 || fault_errno(why, FAULT_OPERATOR, rc, "%s: no room for a segment of %llu bytes", j->dir,
	                              (unsigned long long)size);
}

/* A file PATH whose SIZE bytes the disk has given. -1 with WHY: it could not, and there is no file. */
static int take_room(const struct journal *j, const char *path, uint64_t size, struct fault *why)
{
	int fd = file_open(path, O_RDWR | O_CREAT | O_TRUNC, 0600, why);

	if (fd >= 0 && !extend_room(j, fd, size, why)) {
		file_close(&fd);
		(void)unlink(path);
	}
	return fd;
}

static char *spare_path(const struct journal *j)
{
	return must_printf("%s/spare", j->dir);
}

bool journal_keep_spare(struct journal *j, struct fault *why)
{
	const uint64_t size = MAX(MIN(j->segment_size / 8, j->fitted_size / 4), SPARE_MIN);
	char *path = spare_path(j);
	struct stat st;
	int fd;

	if (!j->has_spare && stat(path, &st) == 0 && (uint64_t)st.st_size == size &&
	    (uint64_t)st.st_blocks * 512 >= size)
		j->has_spare = true;
	/* One that has given a part of its room to a start keeps the rest until it can grow again. */
	if (!j->has_spare && stat(path, &st) == 0 && st.st_size > 0 && (uint64_t)st.st_size < size) {
		fd = file_open(path, O_RDWR, 0600, why);
		j->has_spare = fd >= 0 && extend_room(j, fd, size, why);
		if (fd >= 0 && !j->has_spare && ftruncate(fd, st.st_size) != 0)
			(void)unlink(path);
		file_close(&fd);
	} else if (!j->has_spare) {
		fd = take_room(j, path, size, why);
		j->has_spare = fd >= 0;
		file_close(&fd);
	}
	free(path);
	return j->has_spare;
}

/* The spare as the file FRESH. -1: there is none, or it is too small. */
static int use_spare(struct journal *j, const char *fresh, uint64_t need, uint64_t *size_r)
{
	char *path = spare_path(j);
	struct stat st;
	int fd = -1;

	if (stat(path, &st) == 0 && (uint64_t)st.st_size >= need && rename(path, fresh) == 0)
		fd = file_open(fresh, O_RDWR, 0600, NULL);
	if (fd >= 0)
		*size_r = (uint64_t)st.st_size;
	j->has_spare = false;
	free(path);
	return fd;
}

static char *newest_path(const struct journal *j)
{
	return must_printf("%s/newest", j->dir);
}

static char *newest_text(lsn_t first)
{
	return must_printf("%016llx %016llx\n", (unsigned long long)first,
	                   (unsigned long long)entry_hash(bytes_make(&first, sizeof(first))));
}

/* The file "newest" says with which entry the last segment begins, so that it is missed if it is gone. Best without,
 * where it cannot be written. */
static void note_newest(const struct journal *j, lsn_t first)
{
	char *path = newest_path(j), *text = newest_text(first);

	if (!file_replace(path, bytes_of(text), 0600, NULL))
		(void)unlink(path);
	free(text);
	free(path);
}

bool journal_forget_newest(const struct journal *j, struct fault *why)
{
	char *path = newest_path(j);
	bool is_gone = unlink(path) != 0;

	free(path);
	return is_gone || file_sync_dir(j->dir, why);
}

/* 0 if TEXT, which ends in a NUL, is damaged. Earlier releases write only the number. */
static lsn_t parse_newest(const struct buffer *text)
{
	const lsn_t first = strtoull((const char *)text->p, NULL, 16);
	char *expected = newest_text(first);
	const bool is_intact = text->n == sizeof("0123456789abcdef\n") || strcmp((const char *)text->p, expected) == 0;

	free(expected);
	return is_intact ? first : 0;
}

bool journal_has_newest(const struct journal *j, struct fault *why)
{
	char *path = newest_path(j);
	struct buffer text = { 0 };
	lsn_t newest = 0;

	if (file_read_all(path, 64, &text, NULL, NULL)) {
		buffer_add_u8(&text, 0);
		newest = parse_newest(&text);
		if (newest == 0 && j->count > 0)
			note_newest(j, j->segments[j->count - 1]->first);
	}
	buffer_fini(&text);
	free(path);
	/* A version that does not know this file may have cut the last segment off, and gone on in the one before it.
	 */
	if (newest == 0 || j->last >= newest || (j->count > 0 && j->segments[j->count - 1]->first >= newest))
		return true;
	return fault_set(
		why, FAULT_OPERATOR,
		"%s/%016llx.seg: the journal's last file is missing; restore this member from the other (roost resync)",
		j->dir, (unsigned long long)newest);
}

lsn_t journal_first_before(const struct journal *j, lsn_t first)
{
	for (size_t i = j->count; i > 0; i--) {
		if (j->segments[i - 1]->first < first)
			return j->segments[i - 1]->first;
	}
	return 0;
}

static char *unnamed_path(const struct journal *j)
{
	return must_printf("%s/new", j->dir);
}

bool journal_name_segment(struct journal *j, const struct segment *s, struct fault *why)
{
	char *fresh = unnamed_path(j);
	/* The header is synced first, so that every file with a segment's name is a segment. */
	bool ok = fsync(s->fd) == 0 || fault_errno(why, FAULT_OPERATOR, errno, "%s: sync", fresh);

	j->step_ms = clock_mono_ms();
	if (ok && rename(fresh, s->path) != 0)
		ok = fault_errno(why, FAULT_OPERATOR, errno, "%s: cannot make", s->path);
	ok = ok && file_sync_dir(j->dir, why);
	if (ok) {
		j->step_ms = clock_mono_ms();
		note_newest(j, s->first);
		journal_write_hints(j, s->previous);
		j->step_ms = clock_mono_ms();
	}
	free(fresh);
	return ok;
}

void journal_segment_named(struct journal *j)
{
	j->is_unnamed = false;
	if (j->count > 1 && j->segments[j->count - 2]->first == j->closed_first)
		give_back_rest(j->segments[j->count - 2]);
}

bool journal_name_segment_now(struct journal *j, struct fault *why)
{
	if (!j->is_unnamed)
		return true;
	if (!journal_name_segment(j, j->segments[j->count - 1], why)) {
		/* The segment may exist after a crash, so nothing may be written to the one before it any more. */
		j->is_failed = true;
		j->failure = *why;
		return false;
	}
	journal_segment_named(j);
	return true;
}

void journal_remove_unnamed(const struct journal *j)
{
	char *fresh = unnamed_path(j);

	(void)unlink(fresh);
	free(fresh);
}

/* Create the file FRESH with a header. It is the spare if there is no other room and MAY_USE_SPARE. NULL with WHY. */
static struct segment *create_segment(struct journal *j, const char *fresh, uint64_t size, uint64_t need,
                                      bool may_use_spare, struct fault *why)
{
	const lsn_t first = j->last + 1;
	struct buffer header = { 0 };
	struct segment *s = NULL;
	struct iovec v;
	size_t written;
	int fd = take_room(j, fresh, size, why);
	bool ok = fd >= 0 && has_index_room(j, size, why), is_spare = false;

	if (!ok && may_use_spare) {
		file_close(&fd);
		(void)unlink(fresh);
		fd = use_spare(j, fresh, need + SEGMENT_HEADER, &size);
		ok = is_spare = fd >= 0;
	}
	segment_header_write(&header, j->epochs, j->epoch_count, first, journal_first_before(j, first), 0, 0, 0);
	v = (struct iovec){ header.p, header.n };
	if (ok && file_pwritev(fd, &v, 1, 0, fresh, &written, why))
		s = segment_open(fresh, false, why);
	if (s != NULL)
		j->is_in_spare = is_spare;
	else
		(void)unlink(fresh);
	file_close(&fd);
	buffer_fini(&header);
	return s;
}

/* Continue in a new segment, which gets its name with the next flush. Naming takes four syncs. On a busy disk they can
 * take longer than a lease, and the writer would lose its term if it waited for them. */
static bool begin_segment(struct journal *j, uint64_t size, uint64_t need, bool may_use_spare, struct fault *why)
{
	char *fresh = unnamed_path(j);
	struct segment *s = journal_name_segment_now(j, why) ? create_segment(j, fresh, size, need, may_use_spare, why)
	                                                     : NULL;

	free(fresh);
	if (s == NULL)
		return false;
	free(s->path);
	s->path = segment_path(j->dir, s->first);
	s->used = SEGMENT_HEADER;
	s->is_scanned = true;
	j->closed_first = j->count > 0 ? j->segments[j->count - 1]->first : 0;
	/* The last segment has no entries, and is too small. The new one replaces it. */
	if (j->closed_first == s->first) {
		(void)pthread_mutex_lock(&j->lock);
		segment_free(j->segments[--j->count]);
		(void)pthread_mutex_unlock(&j->lock);
	}
	journal_add_segment(j, s);
	j->is_unnamed = true;
	/* A full disk needs the rest of the old segment immediately, and a restart must not remove the spare. */
	return !j->is_in_spare || journal_name_segment_now(j, why);
}

bool journal_new_segment(struct journal *j, uint64_t need, bool may_use_spare, struct fault *why)
{
	const uint64_t size = MAX(j->fitted_size, need + SEGMENT_HEADER);

	return begin_segment(j, size, need, may_use_spare, why);
}

bool journal_close_segment(struct journal *j, struct fault *why)
{
	const struct segment *last = j->count > 0 ? j->segments[j->count - 1] : NULL;

	if (last == NULL || (last->first > j->last && last->size <= SPARE_MIN))
		return journal_name_segment_now(j, why);
	/* The rest of the old segment is given up, so the spare must be there for deletions on a full disk. */
	return journal_keep_spare(j, why) && begin_segment(j, SPARE_MIN, 0, false, why) &&
	       journal_name_segment_now(j, why);
}

void journal_drop_spare(struct journal *j)
{
	char *path = spare_path(j);

	(void)unlink(path);
	j->has_spare = false;
	free(path);
}

bool journal_is_short(const struct journal *j)
{
	const struct segment *s = j->count > 0 ? j->segments[j->count - 1] : NULL;

	return s != NULL && j->is_in_spare && !j->has_spare && s->size - s->used < s->size / 2;
}
