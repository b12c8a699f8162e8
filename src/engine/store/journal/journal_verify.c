/* journal_verify.c - checking all of a segment. */
#include "journal_private.h"

static uint64_t finding(FILE *out, const struct segment *s, uint64_t off, const char *what)
{
	if (out != NULL)
		(void)fprintf(out, "%s: at %llu: %s\n", s->path, (unsigned long long)off, what);
	return 1;
}

static uint64_t verify_entry(struct journal *j, const struct segment *s, uint64_t at, const struct entry_header *h,
                             FILE *out)
{
	uint64_t n = (uint64_t)h->head_size + h->body_size, problems = 0;
	struct fault why;

	if (!j->check(bytes_make(s->map + at, h->head_size), bytes_make(s->map + at + h->head_size, h->body_size), true,
	              &why))
		problems += finding(out, s, at, why.what);
	for (uint64_t i = n; i < journal_padded(n) && i < s->size - at; i++) {
		if (s->map[at + i] != 0)
			problems +=
				finding(out, s, at + i,
			                "padding that is not zero: harmless in itself, but the disk has changed it");
	}
	if (j->pace != NULL)
		pace_rest(j->pace, n);
	return problems;
}

/* Of a sparse segment: row I of its table must be that entry at that place. */
static bool is_row(const struct segment *s, uint64_t i, lsn_t lsn, uint64_t off)
{
	lsn_t row_lsn;
	uint64_t row_off;

	if (i >= s->table_count)
		return false;
	segment_row(s, i, &row_lsn, &row_off);
	return row_lsn == lsn && row_off == off;
}

static uint64_t verify_sparse(struct journal *j, const struct segment *s, FILE *out)
{
	uint64_t off = SEGMENT_HEADER, bytes, problems = 0, row = 0;
	lsn_t first, next = s->first;

	while (segment_batch(s, off, &bytes, &first)) {
		uint64_t at = off + BATCH_HEADER, end = at + bytes;

		while (at < end) {
			struct entry_header h;
			struct fault why;

			if (!entry_header_read(bytes_make(s->map + at, (size_t)(end - at)), &h) || h.lsn < next ||
			    h.lsn > s->last || (uint64_t)h.head_size + h.body_size > end - at ||
			    !is_row(s, row, h.lsn, at))
				return problems + finding(out, s, at, "the entry's header is damaged");
			if (!j->check(bytes_make(s->map + at, h.head_size),
			              bytes_make(s->map + at + h.head_size, h.body_size), true, &why))
				problems += finding(out, s, at, why.what);
			if (j->pace != NULL)
				pace_rest(j->pace, (uint64_t)h.head_size + h.body_size);
			next = h.lsn + 1;
			row++;
			at += journal_padded((uint64_t)h.head_size + h.body_size);
		}
		off = end;
	}
	return row == s->table_count ? problems : problems + finding(out, s, off, "entries of the table are missing");
}

uint64_t journal_verify_segment(struct journal *j, size_t i, lsn_t last, FILE *out)
{
	struct segment *s = j->segments[i];
	lsn_t next = s->first, stop = i + 1 < j->count ? j->segments[i + 1]->first - 1 : last;
	uint64_t off = SEGMENT_HEADER, bytes, problems = 0;
	lsn_t first;

	if (s->is_absent)
		return finding(out, s, 0, "the file is missing, or cannot be read");
	if (s->is_sparse)
		return verify_sparse(j, s, out);
	while (next <= stop) {
		uint64_t at, end, damaged = off;

		if (!segment_next_batch(s, next, &off, &bytes, &first))
			return problems + finding(out, s, damaged, "no batch where one must be, nor after it");
		if (off != damaged || first != next)
			problems += finding(out, s, damaged, "no batch where one must be");
		next = first;
		at = off + BATCH_HEADER;
		end = at + bytes;
		while (at < end && next <= stop) {
			uint64_t was = at;
			struct entry_header h;

			if (!segment_next_entry(s, next, &at, end, &h)) {
				problems += finding(out, s, was, "the entry's header is damaged");
				break;
			}
			if (at != was)
				problems += finding(out, s, was, "the entry's header is damaged");
			problems += verify_entry(j, s, at, &h, out);
			next = h.lsn + 1;
			at += journal_padded((uint64_t)h.head_size + h.body_size);
		}
		off = end;
	}
	return problems;
}
