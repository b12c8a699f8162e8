/* journal_read.c - finding an entry of the journal, in mapped memory or by reading the file. */
#include <errno.h>
#include <unistd.h>

#include "journal_private.h"

static bool find_segment(struct journal *j, lsn_t lsn, struct segment **s_r)
{
	size_t low = 0, high = j->count;

	while (low < high) {
		size_t mid = low + (high - low) / 2;

		if (j->segments[mid]->first <= lsn)
			low = mid + 1;
		else
			high = mid;
	}
	if (low == 0)
		return false;
	*s_r = j->segments[low - 1];
	return true;
}

enum journal_place journal_locate(struct journal *j, lsn_t lsn, struct segment **s_r, uint64_t *off_r,
                                  struct fault *why)
{
	struct segment *current = NULL, *s = NULL;
	bool found, is_missing = false;

	(void)pthread_mutex_lock(&j->lock);
	found = lsn > 0 && find_segment(j, lsn, &current);
	s = current;
	if (found && s->is_sparse) {
		found = segment_find_sparse(s, lsn, off_r) || journal_find_retired(j, lsn, &s, off_r);
		is_missing = !found && current->is_absent;
	} else if (found) {
		if (!s->is_scanned)
			segment_scan(j, current);
		found = lsn - s->first < s->offset_count;
		*off_r = found ? s->offsets[lsn - s->first] : 0;
		is_missing = !found && s != j->segments[j->count - 1];
	}
	(void)pthread_mutex_unlock(&j->lock);
	*s_r = s;
	if (found && *off_r != 0 && *off_r <= s->size)
		return JOURNAL_FOUND;
	if (found)
		(void)fault_set(why, FAULT_OPERATOR,
		                "%s: the header of entry %llu is damaged; restore this member from the other", s->path,
		                (unsigned long long)lsn);
	else if (is_missing && current->is_absent)
		(void)fault_set(why, FAULT_OPERATOR, "%s: with entry %llu, is missing", current->path,
		                (unsigned long long)lsn);
	else
		(void)fault_set(why, FAULT_OPERATOR, "%s: there is no entry %llu", j->dir, (unsigned long long)lsn);
	return found || is_missing ? JOURNAL_DAMAGED : JOURNAL_NOWHERE;
}

static bool read_exactly(const struct segment *s, uint64_t off, size_t n, struct buffer *to, struct fault *why)
{
	uint8_t *at = buffer_reserve(to, n);
	size_t done = 0;

	while (done < n) {
		ssize_t got = pread(s->fd, at + done, n - done, (off_t)(off + done));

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
	to->n += n;
	return true;
}

bool journal_read(struct journal *j, lsn_t lsn, enum journal_part part, uint64_t from, size_t n, struct buffer *to,
                  struct fault *why)
{
	struct segment *s;
	struct entry_header h;
	struct buffer header = { 0 };
	uint64_t off, size;
	bool ok = journal_locate(j, lsn, &s, &off, why) == JOURNAL_FOUND &&
	          read_exactly(s, off, ENTRY_HEADER, &header, why);

	if (ok && (!entry_header_read(buffer_bytes(&header), &h) || h.lsn != lsn ||
	           (uint64_t)h.head_size + h.body_size > s->size - off))
		ok = fault_set(why, FAULT_OPERATOR, "%s: the header of entry %llu at %llu is damaged", s->path,
		               (unsigned long long)lsn, (unsigned long long)off);
	buffer_fini(&header);
	if (!ok)
		return false;
	size = part == JOURNAL_HEAD ? h.head_size : h.body_size;
	off += part == JOURNAL_HEAD ? 0 : h.head_size;
	from = from > size ? size : from;
	n = n > size - from ? (size_t)(size - from) : n;
	return read_exactly(s, off + from, n, to, why);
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
		                 "%s: entry %llu at %llu is damaged; restore this member from the other", s->path,
		                 (unsigned long long)lsn, (unsigned long long)off);
	*head_r = bytes_make(map + off, h.head_size);
	*body_r = bytes_make(map + off + h.head_size, h.body_size);
	return true;
}
