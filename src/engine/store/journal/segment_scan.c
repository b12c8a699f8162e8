/* segment_scan.c - finding the batches and entries of a segment, also behind what is damaged. */
#include <string.h>

#include "cursor.h"
#include "journal_private.h"

bool segment_batch(const struct segment *s, uint64_t off, uint64_t *bytes_r, lsn_t *first_r)
{
	struct cursor c;
	uint32_t magic, zero;
	uint64_t hash;

	if (off > s->size || s->size - off < BATCH_HEADER)
		return false;
	c = cursor_of(bytes_make(s->map + off, BATCH_HEADER));
	(void)cursor_u32le(&c, &magic);
	(void)cursor_u32le(&c, &zero);
	(void)cursor_u64le(&c, bytes_r);
	(void)cursor_u64le(&c, first_r);
	(void)cursor_u64le(&c, &hash);
	if (magic != BATCH_MAGIC || hash != entry_hash(bytes_make(s->map + off, 24)))
		return false;
	/* A file that was cut: what is whole in it counts. */
	if (*bytes_r > s->size - off - BATCH_HEADER)
		*bytes_r = s->size - off - BATCH_HEADER;
	return true;
}

/* An entry as it should be begins at AT, before END. */
static bool is_whole_at(const struct segment *s, uint64_t at, uint64_t end, struct entry_header *h_r)
{
	return at < end && entry_header_read(bytes_make(s->map + at, (size_t)(end - at)), h_r) &&
	       (uint64_t)h_r->head_size + h_r->body_size <= end - at &&
	       entry_head_is_whole(bytes_make(s->map + at, h_r->head_size));
}

/* The first whole entry from *AT on, before END, that can follow NEXT. */
static bool find_entry(const struct segment *s, lsn_t next, uint64_t *at, uint64_t end, struct entry_header *h_r)
{
	const uint32_t magic = ENTRY_MAGIC; /* little-endian here as on disk */

	for (; *at < end && end - *at >= ENTRY_HEADER; *at += 8) {
		if (memcmp(s->map + *at, &magic, 4) == 0 && is_whole_at(s, *at, end, h_r) && h_r->lsn > next &&
		    h_r->lsn - next < s->size / ENTRY_HEADER)
			return true;
	}
	return false;
}

/* Entry LSN begins at AT with a header that can be believed: its checksum is right, or what is behind it is where it
 * says. */
static bool is_entry_at(const struct segment *s, lsn_t lsn, uint64_t at, uint64_t end, struct entry_header *h_r)
{
	struct entry_header after;
	uint64_t n, behind = at + 8;

	if (is_whole_at(s, at, end, h_r))
		return h_r->lsn == lsn;
	if (at >= end || !entry_header_read(bytes_make(s->map + at, (size_t)(end - at)), h_r) || h_r->lsn != lsn)
		return false;
	n = journal_padded((uint64_t)h_r->head_size + h_r->body_size);
	if (find_entry(s, lsn, &behind, end, &after))
		return behind == at + n && after.lsn == lsn + 1;
	return n == end - at;
}

/* The entry at *AT, before END; where there is none, since something before or at *AT is damaged, the next whole one
 * that can follow NEXT. False: there is none. */
bool segment_next_entry(const struct segment *s, lsn_t next, uint64_t *at, uint64_t end, struct entry_header *h_r)
{
	if (is_entry_at(s, next, *at, end, h_r))
		return true;
	*at += 8;
	return find_entry(s, next, at, end, h_r);
}

/* The same for batches: the one at *OFF, or the next whole one with entries from NEXT on. */
bool segment_next_batch(const struct segment *s, lsn_t next, uint64_t *off, uint64_t *bytes_r, lsn_t *first_r)
{
	const uint32_t magic = BATCH_MAGIC;

	for (; s->size >= BATCH_HEADER && *off <= s->size - BATCH_HEADER; *off += 8) {
		if (memcmp(s->map + *off, &magic, 4) == 0 && segment_batch(s, *off, bytes_r, first_r) &&
		    *first_r >= next && *first_r - next < s->size / ENTRY_HEADER)
			return true;
	}
	return false;
}

/* The first entry that does not belong to S: of the next segment, or after the last. */
static lsn_t segment_end(const struct journal *j, const struct segment *s)
{
	for (size_t i = 0; i + 1 < j->count; i++) {
		if (j->segments[i] == s)
			return j->segments[i + 1]->first;
	}
	return j->last + 1;
}

/* Note the entries from NEXT on between AT and END. Returns which comes next. */
static lsn_t note_run(struct segment *s, lsn_t next, lsn_t stop, uint64_t at, uint64_t end)
{
	struct entry_header h;

	while (next < stop && segment_next_entry(s, next, &at, end, &h)) {
		for (; next < h.lsn && next < stop; next++)
			segment_note(s, 0);
		segment_note(s, at);
		next = h.lsn + 1;
		at += journal_padded((uint64_t)h.head_size + h.body_size);
	}
	return next;
}

/* Note where the entries before STOP begin, by their heads only. What is damaged is passed over: it is missing, all
 * else is there. */
void segment_note_entries(struct segment *s, lsn_t stop)
{
	uint64_t off = SEGMENT_HEADER, bytes;
	lsn_t first, next = s->first;

	s->offset_count = 0;
	while (next < stop) {
		uint64_t was = off;
		bool has = segment_next_batch(s, next, &off, &bytes, &first);

		/* Without its batch's header an entry is still one. */
		if (off > was)
			next = note_run(s, next, stop, was + BATCH_HEADER, has ? off : s->size);
		if (!has)
			break;
		for (; next < first && next < stop; next++)
			segment_note(s, 0);
		next = note_run(s, next, stop, off + BATCH_HEADER, off + BATCH_HEADER + bytes);
		off += BATCH_HEADER + bytes;
	}
	s->used = off;
	s->is_scanned = true;
}

void segment_scan(struct journal *j, struct segment *s)
{
	segment_note_entries(s, segment_end(j, s));
}

/* Whether a whole batch begins anywhere after OFF. */
bool segment_has_batch_after(const struct segment *s, uint64_t off, lsn_t next)
{
	uint64_t at = journal_padded(off), bytes;
	lsn_t first;

	return segment_next_batch(s, next, &at, &bytes, &first);
}
