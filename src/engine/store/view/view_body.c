/* view_body.c - the bytes of a message: read from the journal's file, decompressed if need be, and checked.
 *
 * The entry's head has a hash for each block, and says where its frame is: so only the blocks that are asked for are
 * read. Without a head that can be trusted the complete message is read, and compared with the index's hash. */
#include <string.h>

#include "compressed_body.h"
#include "store_view_private.h"

/* Whole blocks of a message. */
struct body_piece {
	uint64_t first, end;               /* in the message */
	uint64_t stored_first, stored_end; /* in the entry's body */
	struct bytes sums;                 /* of all blocks; empty: the piece is the complete message */
};

/* The blocks that hold N bytes from OFF on. HEAD gets what the result points to. */
static struct body_piece find_piece(struct store_view *v, lsn_t body, const struct index_body *b, uint64_t off,
                                    size_t n, struct buffer *head)
{
	const size_t first = (size_t)(off / ENTRY_BLOCK), end = (size_t)((off + n + ENTRY_BLOCK - 1) / ENTRY_BLOCK);
	struct body_piece p = { .end = b->size, .stored_end = b->stored };
	struct arena a = { 0 };
	struct entry e;
	struct fault ignored;

	if (b->size > ENTRY_BLOCK &&
	    journal_read(&v->store->journal, body, JOURNAL_HEAD, 0, SIZE_MAX, head, &ignored) &&
	    entry_read(buffer_bytes(head), BYTES_NONE, false, &a, &e, &ignored) && e.sums.n > 0 &&
	    e.body_hash == b->hash) {
		p.sums = e.sums;
		p.first = (uint64_t)first * ENTRY_BLOCK;
		p.end = (uint64_t)end * ENTRY_BLOCK < b->size ? (uint64_t)end * ENTRY_BLOCK : b->size;
		p.stored_first = e.compressed.size > 0 ? body_frame_start(e.compressed.ends, first) : p.first;
		p.stored_end = e.compressed.size > 0 ? body_frame_start(e.compressed.ends, end) : p.end;
	}
	arena_fini(&a);
	return p;
}

static bool read_piece(struct store_view *v, lsn_t body, const struct index_body *b, const struct body_piece *p,
                       struct buffer *out, struct fault *why)
{
	const bool is_compressed = b->stored != b->size;
	const size_t start = out->n, size = (size_t)(p->end - p->first);
	struct buffer frames = { 0 };
	struct bytes got;
	bool ok = journal_read(&v->store->journal, body, JOURNAL_BODY, p->stored_first,
	                       (size_t)(p->stored_end - p->stored_first), is_compressed ? &frames : out, why);

	if (ok && is_compressed)
		(void)body_decompress(buffer_bytes(&frames), size, out); /* the size tells below */
	buffer_fini(&frames);
	got = bytes_from(buffer_bytes(out), start);
	if (ok && (got.n != size || (p->sums.n > 0 ? !entry_blocks_are_whole(p->sums, p->first / ENTRY_BLOCK, got)
	                                           : entry_hash(got) != b->hash)))
		ok = fault_set(why, FAULT_OPERATOR, "%s: the body of entry %llu has a wrong checksum", v->store->dir,
		               (unsigned long long)body);
	return ok;
}

enum store_result store_view_body(struct store_view *v, lsn_t body, uint64_t off, size_t n, struct buffer *out,
                                  struct fault *why)
{
	const size_t start = out->n;
	struct buffer head = { 0 };
	struct index_body b;
	struct body_piece p;
	enum store_result result = view_body_record(v, body, &b, why);

	if (result != STORE_OK)
		return result;
	v = view_part(v, &body);
	off = off > b.size ? b.size : off;
	n = n > b.size - off ? (size_t)(b.size - off) : n;
	p = find_piece(v, body, &b, off, n, &head);
	if (!read_piece(v, body, &b, &p, out, why)) {
		result = STORE_DAMAGED;
		n = 0;
	}
	buffer_fini(&head);
	if (off > p.first && n > 0)
		memmove(out->p + start, out->p + start + (off - p.first), n);
	out->n = start + n;
	return result;
}
