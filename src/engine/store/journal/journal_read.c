/* journal_read.c - finding an entry of the journal, in mapped memory or by reading the file. */
#include <errno.h>
#include <linux/magic.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/uio.h>
#include <sys/vfs.h>
#include <unistd.h>

#include "clock.h"
#include "file.h"
#include "journal_private.h"

#define PROBED_PAGES 256    /* in one call of mincore() */
#define TABLE_CHECK_MS 1000 /* for so long a table that was found in memory is assumed to stay there */

/* The segment whose range has LSN, or NULL. *END_R is the first entry behind it, or 0 if it is the last segment. The
 * lock is held. */
static struct segment *find_segment(struct journal *j, lsn_t lsn, lsn_t *end_r)
{
	size_t low = 0, high = j->count;

	while (low < high) {
		size_t mid = low + (high - low) / 2;

		if (j->segments[mid]->first <= lsn)
			low = mid + 1;
		else
			high = mid;
	}
	*end_r = low < j->count ? j->segments[low]->first : 0;
	return low == 0 ? NULL : j->segments[low - 1];
}

/* Note where the entries of S begin, up to END. That reads much of the file, so the lock is released meanwhile. */
static void scan_unlocked(struct journal *j, struct segment *s, lsn_t end)
{
	struct segment copy = { .first = s->first, .size = s->size, .map = s->map };

	(void)pthread_mutex_unlock(&j->lock);
	segment_note_entries(&copy, end);
	(void)pthread_mutex_lock(&j->lock);
	if (s->is_scanned) {
		free(copy.offsets);
		return;
	}
	free(s->offsets);
	s->offsets = copy.offsets;
	s->offset_count = copy.offset_count;
	s->offset_cap = copy.offset_cap;
	s->used = copy.used;
	s->is_scanned = true;
	buffer_fini(&s->hints);
}

/* Where entry LSN of a scanned segment begins. The lock is held. */
static bool find_scanned(const struct segment *s, lsn_t lsn, uint64_t *off_r)
{
	const bool found = lsn - s->first < s->offset_count;

	*off_r = found ? s->offsets[lsn - s->first] : 0;
	return found;
}

enum journal_place journal_locate(struct journal *j, lsn_t lsn, struct segment **s_r, uint64_t *off_r,
                                  struct fault *why)
{
	struct segment *current, *s;
	bool found = false, is_missing = false;
	lsn_t end;

	(void)pthread_mutex_lock(&j->lock);
	while ((s = find_segment(j, lsn, &end)) != NULL && !s->is_sparse && !s->is_scanned)
		scan_unlocked(j, s, end != 0 ? end : j->last + 1);
	current = s;
	if (s != NULL && !s->is_sparse) {
		found = find_scanned(s, lsn, off_r);
		is_missing = !found && end != 0;
	}
	(void)pthread_mutex_unlock(&j->lock);
	/* The table may have to be read from the disk. It never changes, so it needs no lock. */
	if (s != NULL && s->is_sparse && !(found = segment_find_sparse(s, lsn, off_r))) {
		(void)pthread_mutex_lock(&j->lock);
		found = journal_find_retired(j, lsn, &s, off_r);
		(void)pthread_mutex_unlock(&j->lock);
		is_missing = !found && current->is_absent;
	}
	*s_r = s;
	if (found && *off_r != 0 && *off_r <= s->size)
		return JOURNAL_FOUND;
	if (found)
		(void)fault_set(
			why, FAULT_OPERATOR,
			"%s: the header of entry %llu is damaged; restore this member from the other (roost resync)",
			s->path, (unsigned long long)lsn);
	else if (is_missing && current->is_absent)
		(void)fault_set(why, FAULT_OPERATOR, "%s: with entry %llu, is missing", current->path,
		                (unsigned long long)lsn);
	else
		(void)fault_set(why, FAULT_OPERATOR, "%s: there is no entry %llu", j->dir, (unsigned long long)lsn);
	return found || is_missing ? JOURNAL_DAMAGED : JOURNAL_NOWHERE;
}

/* The first entry of a sparse segment from FROM on, or the first LSN behind its range. */
static lsn_t next_in_sparse(const struct segment *s, lsn_t from)
{
	uint64_t low = 0, high = s->table_count, off;
	lsn_t next = s->last + 1, lsn;

	while (low < high) {
		const uint64_t middle = low + (high - low) / 2;

		segment_row(s, middle, &lsn, &off);
		if (lsn < from) {
			low = middle + 1;
		} else {
			high = middle;
			next = lsn < next ? lsn : next;
		}
	}
	return next;
}

lsn_t journal_next(struct journal *j, lsn_t from)
{
	for (;;) {
		const struct segment *s;
		lsn_t end;

		(void)pthread_mutex_lock(&j->lock);
		s = find_segment(j, from, &end);
		(void)pthread_mutex_unlock(&j->lock);
		if (s == NULL || !s->is_sparse || from > s->last)
			return from;
		from = next_in_sparse(s, from);
		if (from <= s->last)
			return from;
	}
}

uint64_t journal_bytes_from(struct journal *j, lsn_t lsn)
{
	uint64_t bytes = journal_used_after(j, lsn), off;
	const struct segment *s;
	lsn_t end;

	(void)pthread_mutex_lock(&j->lock);
	s = find_segment(j, lsn, &end);
	if (s != NULL && (find_scanned(s, lsn, &off) || !s->is_scanned) && off < s->used)
		bytes += s->used - off;
	(void)pthread_mutex_unlock(&j->lock);
	return bytes;
}

void journal_request(struct journal *j, lsn_t first, lsn_t last)
{
	struct journal_pin pin;

	journal_pin(j, &pin);
	for (lsn_t next; first != 0 && first <= last; first = next) {
		const struct segment *s;
		uint64_t start = 0;

		(void)pthread_mutex_lock(&j->lock);
		if ((s = find_segment(j, first, &next)) != NULL)
			(void)find_scanned(s, first, &start);
		(void)pthread_mutex_unlock(&j->lock);
		if (s != NULL)
			file_request(s->fd, start, s->used);
	}
	journal_unpin(j, &pin);
}

/* ---- without waiting for the disk ---- */

static uint64_t page_start(uint64_t off)
{
	return off - off % (uint64_t)sysconf(_SC_PAGESIZE);
}

static bool is_resident(const struct segment *s, uint64_t off, uint64_t n)
{
	const uint64_t page = (uint64_t)sysconf(_SC_PAGESIZE), end = off + n;
	unsigned char pages[PROBED_PAGES];

	for (uint64_t at = page_start(off); at < end; at += PROBED_PAGES * page) {
		const uint64_t len = end - at < PROBED_PAGES * page ? end - at : PROBED_PAGES * page;

		if (end > s->size || mincore((void *)(uintptr_t)(s->map + at), len, pages) != 0)
			return false;
		for (size_t i = 0; i * page < len; i++) {
			if ((pages[i] & 1) == 0)
				return false;
		}
	}
	return true;
}

static bool is_table_resident(struct segment *s)
{
	const uint64_t now = clock_mono_ms(), checked = atomic_load(&s->table_checked_ms);

	if (s->table_count == 0 || (checked != 0 && now < checked + TABLE_CHECK_MS))
		return true;
	if (!is_resident(s, s->table, s->table_count * TABLE_ROW))
		return false;
	atomic_store(&s->table_checked_ms, now);
	return true;
}

/* A search touches only some pages of a table, but locate_cached() needs all of them. */
static void load_table(struct segment *s)
{
	const uint64_t start = page_start(s->table);

	if (!is_table_resident(s))
		(void)madvise((void *)(uintptr_t)(s->map + start), s->table - start + s->table_count * TABLE_ROW,
		              MADV_WILLNEED);
}

static bool locate_cached(struct journal *j, lsn_t lsn, struct segment **s_r, uint64_t *off_r)
{
	struct segment *s;
	lsn_t end;
	bool found;

	(void)pthread_mutex_lock(&j->lock);
	*s_r = s = find_segment(j, lsn, &end);
	found = s != NULL && !s->is_sparse &&
	        (s->is_scanned ? find_scanned(s, lsn, off_r) : segment_find_hint(s, lsn, off_r));
	(void)pthread_mutex_unlock(&j->lock);
	if (s != NULL && s->is_sparse)
		found = is_table_resident(s) && segment_find_sparse(s, lsn, off_r);
	return found && *off_r != 0 && *off_r <= s->size;
}

/* A read with RWF_NOWAIT would request the missing pages. */
bool journal_is_in_memory(struct journal *j, lsn_t lsn, uint64_t size)
{
	struct segment *s;
	uint64_t off;

	if (!locate_cached(j, lsn, &s, &off) || off >= s->used)
		return false;
	size = size < JOURNAL_AHEAD_MAX ? size : JOURNAL_AHEAD_MAX;
	return is_resident(s, off, size < s->used - off ? size : s->used - off);
}

static bool read_cached(struct journal *j, const struct segment *s, uint64_t off, size_t n, uint8_t *to)
{
	enum journal_probe probe = atomic_load(&j->probe);

	if (probe == JOURNAL_PROBE_NOWAIT) {
		const struct iovec v = { to, n };
		const ssize_t got = preadv2(s->fd, &v, 1, (off_t)off, RWF_NOWAIT);
		struct statfs fs;

		if (got >= 0 || (errno != EOPNOTSUPP && errno != ENOSYS && errno != EPERM))
			return got == (ssize_t)n;
		probe = fstatfs(s->fd, &fs) == 0 && fs.f_type == TMPFS_MAGIC ? JOURNAL_PROBE_NONE
		                                                             : JOURNAL_PROBE_MINCORE;
		atomic_store(&j->probe, probe);
	}
	return (probe == JOURNAL_PROBE_NONE || is_resident(s, off, n)) && pread(s->fd, to, n, (off_t)off) == (ssize_t)n;
}

/* ---- reading the file ---- */

static bool read_exactly(const struct journal_reader *r, uint64_t off, size_t n, uint8_t *to, struct fault *why)
{
	const struct segment *s = r->segment;
	size_t done = 0;

	if (off - r->off + n <= r->ahead_size) {
		memcpy(to, r->ahead + (off - r->off), n);
		return true;
	}
	if (!r->may_wait)
		return read_cached(r->journal, s, off, n, to);
	while (done < n) {
		ssize_t got = pread(s->fd, to + done, n - done, (off_t)(off + done));

		if (got < 0 && errno == EINTR)
			continue;
		if (got < 0)
			return fault_errno(why, FAULT_OPERATOR, errno, "%s: at %llu", s->path,
			                   (unsigned long long)(off + done));
		if (got == 0)
			return fault_set(why, FAULT_OPERATOR, "%s: ends before %llu", s->path,
			                 (unsigned long long)(off + n));
		done += (size_t)got;
	}
	return true;
}

/* The expected bytes are requested together. If the header and the rest were read from the disk one after the other,
 * the kernel would take that for a sequential read, and continue into other users' mail. */
static bool read_entry_header(struct journal_reader *r, lsn_t lsn, size_t expected, struct fault *why)
{
	uint8_t header[ENTRY_HEADER];

	r->ahead_size = 0;
	if (expected > 0 && expected <= sizeof(r->ahead) &&
	    read_cached(r->journal, r->segment, r->off, expected, r->ahead))
		r->ahead_size = expected;
	else if (r->may_wait)
		file_request(r->segment->fd, r->off, r->off + expected);
	if (!read_exactly(r, r->off, sizeof(header), header, why))
		return false;
	if (!entry_header_read(bytes_make(header, sizeof(header)), &r->header) || r->header.lsn != lsn ||
	    (uint64_t)r->header.head_size + r->header.body_size > r->segment->size - r->off)
		return fault_set(why, FAULT_OPERATOR, "%s: the header of entry %llu at %llu is damaged",
		                 r->segment->path, (unsigned long long)lsn, (unsigned long long)r->off);
	return true;
}

/* False: the segment has no hint for LSN, or needs none. */
static bool locate_by_hint(struct journal *j, lsn_t lsn, struct segment **s_r, uint64_t *off_r)
{
	bool needs_hints, lacks_hints;
	struct segment *s;
	lsn_t end;

	(void)pthread_mutex_lock(&j->lock);
	s = find_segment(j, lsn, &end);
	needs_hints = s != NULL && !s->is_sparse && !s->is_scanned;
	lacks_hints = needs_hints && s->hints.n == 0;
	(void)pthread_mutex_unlock(&j->lock);
	if (lacks_hints)
		journal_load_hints(j, s);
	return needs_hints && locate_cached(j, lsn, s_r, off_r);
}

bool journal_reader_open(struct journal_reader *r, struct journal *j, lsn_t lsn, size_t expected, bool may_wait,
                         struct fault *why)
{
	r->journal = j;
	r->may_wait = may_wait;
	if (!may_wait)
		return locate_cached(j, lsn, &r->segment, &r->off) && read_entry_header(r, lsn, expected, why);
	if (expected > 0 && locate_by_hint(j, lsn, &r->segment, &r->off) && read_entry_header(r, lsn, expected, NULL))
		return true;
	if (journal_locate(j, lsn, &r->segment, &r->off, why) != JOURNAL_FOUND)
		return false;
	if (r->segment->is_sparse)
		load_table(r->segment);
	return read_entry_header(r, lsn, expected, why);
}

bool journal_reader_read(const struct journal_reader *r, enum journal_part part, uint64_t from, size_t n,
                         struct buffer *to, struct fault *why)
{
	const uint64_t size = part == JOURNAL_HEAD ? r->header.head_size : r->header.body_size;
	const uint64_t off = r->off + (part == JOURNAL_HEAD ? 0 : r->header.head_size);

	from = from > size ? size : from;
	n = n > size - from ? (size_t)(size - from) : n;
	if (!read_exactly(r, off + from, n, buffer_reserve(to, n), why))
		return false;
	to->n += n;
	return true;
}

bool journal_read(struct journal *j, lsn_t lsn, enum journal_part part, uint64_t from, size_t n, struct buffer *to,
                  struct fault *why)
{
	struct journal_reader r;

	return journal_reader_open(&r, j, lsn, 0, true, why) && journal_reader_read(&r, part, from, n, to, why);
}

bool journal_find(struct journal *j, lsn_t lsn, struct bytes *head_r, struct bytes *body_r, struct fault *why)
{
	struct segment *s;
	struct entry_header h;
	uint64_t off, size;
	const uint8_t *map;

	if (journal_locate(j, lsn, &s, &off, why) != JOURNAL_FOUND)
		return false;
	map = s->map;
	size = s->size;
	if (!entry_header_read(bytes_make(map + off, (size_t)(size - off)), &h) || h.lsn != lsn ||
	    (uint64_t)h.head_size + h.body_size > size - off)
		return fault_set(why, FAULT_OPERATOR,
		                 "%s: entry %llu at %llu is damaged; restore this member from the other (roost resync)",
		                 s->path, (unsigned long long)lsn, (unsigned long long)off);
	*head_r = bytes_make(map + off, h.head_size);
	*body_r = bytes_make(map + off + h.head_size, h.body_size);
	return true;
}
