/* body_journal.c - bodies in the journal: read from the entry's file, decompressed if necessary, and verified.
 *
 * The entry's head has a hash for each block and the position of its frame, so only the requested blocks are read.
 * Without a head that can be trusted, the complete message is read and compared with the handle's hash. */
#include <string.h>

#include "body_backend.h"
#include "compressed_body.h"
#include "compression.h"
#include "entry.h"
#include "store_core.h"
#include "store_set.h"

static_assert(BODY_BLOCK == ENTRY_BLOCK, "readers align their pieces with the blocks of entries");

#define HEAD_EXPECTED 2048 /* bytes that are enough for most heads */

/* Complete blocks of a message. */
struct body_piece {
	uint64_t first, end;               /* in the message */
	uint64_t stored_first, stored_end; /* in the entry's body */
	struct bytes sums;                 /* of all blocks; empty: the piece is the complete message */
};

/* Narrow P to the blocks that hold RANGE, if HEAD is that of H's message. P then points into HEAD. */
static void narrow_piece(struct body_piece *p, const struct body_handle *h, struct body_range range, struct bytes head)
{
	const size_t first = (size_t)(range.off / ENTRY_BLOCK);
	const size_t end = (size_t)((range.off + range.len + ENTRY_BLOCK - 1) / ENTRY_BLOCK);
	struct arena a = { 0 };
	struct entry e;
	struct fault ignored;

	if (entry_read(head, BYTES_NONE, false, &a, &e, &ignored) && e.type == ENTRY_APPEND && e.append.sums.n > 0 &&
	    e.append.body_hash == h->hash) {
		p->sums = e.append.sums;
		p->first = (uint64_t)first * ENTRY_BLOCK;
		p->end = (uint64_t)end * ENTRY_BLOCK < h->size ? (uint64_t)end * ENTRY_BLOCK : h->size;
		p->stored_first = e.append.compressed.size > 0 ? body_frame_start(e.append.compressed.ends, first)
		                                               : p->first;
		p->stored_end = e.append.compressed.size > 0 ? body_frame_start(e.append.compressed.ends, end) : p->end;
	}
	arena_fini(&a);
}

static bool read_piece(const struct journal_reader *entry, const struct body_handle *h, const struct body_piece *p,
                       struct buffer *to, struct fault *why)
{
	const bool is_compressed = entry->header.is_compressed;
	const size_t start = to->n, size = (size_t)(p->end - p->first);
	struct buffer frames = { 0 };
	struct bytes got;
	bool ok = journal_reader_read(entry, JOURNAL_BODY, p->stored_first, (size_t)(p->stored_end - p->stored_first),
	                              is_compressed ? &frames : to, why);

	if (ok && is_compressed)
		(void)decompress_frames(buffer_bytes(&frames), size, to); /* the size is checked below */
	buffer_fini(&frames);
	got = bytes_from(buffer_bytes(to), start);
	if (ok && (got.n != size || (p->sums.n > 0 ? !entry_blocks_are_whole(p->sums, p->first / ENTRY_BLOCK, got)
	                                           : entry_hash(got) != h->hash)))
		ok = fault_set(why, FAULT_OPERATOR, "%s: the body of entry %llu has a wrong checksum", h->store->dir,
		               (unsigned long long)untagged(h->id));
	return ok;
}

bool body_read_journal(const struct body_handle *h, struct body_range range, bool may_wait, struct buffer *to,
                       struct fault *why)
{
	const size_t start = to->n, expected = HEAD_EXPECTED + (h->size > ENTRY_BLOCK ? 0 : (size_t)h->size);
	struct body_piece p = { .end = h->size, .stored_end = h->size };
	struct journal_reader entry;
	struct buffer head = { 0 };
	bool ok = journal_reader_open(&entry, &h->store->journal, untagged(h->id), expected, may_wait, why);

	if (ok && h->size > ENTRY_BLOCK) {
		if (journal_reader_read(&entry, JOURNAL_HEAD, 0, SIZE_MAX, &head, why))
			narrow_piece(&p, h, range, buffer_bytes(&head));
		else
			ok = may_wait;
	}
	ok = ok && read_piece(&entry, h, &p, to, why);
	buffer_fini(&head);
	if (!ok) {
		to->n = start;
		return false;
	}
	if (range.off > p.first)
		memmove(to->p + start, to->p + start + (range.off - p.first), (size_t)range.len);
	to->n = start + (size_t)range.len;
	return true;
}
