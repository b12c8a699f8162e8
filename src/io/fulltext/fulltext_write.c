/* fulltext_write.c - adding and removing filters. Both replace a run of a mailbox's blocks by one block.
 *
 * New messages become a small block, which is cheap to write. The last blocks of a mailbox are merged in geometric
 * steps, so a mailbox has few of them, and a filter is rewritten about four times before its block is full. */
#include <stdlib.h>
#include <string.h>

#include "alloc.h"
#include "fulltext_private.h"

/* A block is merged with those after it when together they have this many times its size. */
#define MERGE_FACTOR 6
#define RUN_MAX 128
/* fulltext_prune() treats neighbours together up to this size. */
#define RUN_BYTES (2 * BLOCK_FULL)

/* Consecutive blocks of a mailbox, in the order of their UIDs, and what has been read of them. */
struct block_run {
	struct block_row rows[RUN_MAX];
	size_t row_count;
	struct filter_entry *entries; /* owned; their filters are in BITS */
	size_t count;
	struct buffer bits;
};

static void clear_run(struct block_run *run)
{
	free(run->entries);
	run->entries = NULL;
	run->count = 0;
	buffer_fini(&run->bits);
}

static struct filter_entry *add_entries(struct block_run *run, size_t count)
{
	run->entries = must_realloc(run->entries, run->count + count, sizeof(*run->entries));
	run->count += count;
	return run->entries + run->count - count;
}

/* Read the entries of the run's blocks. Their filters are only read WITH_FILTERS. */
static bool load_run(struct fulltext *f, struct block_run *run, bool with_filters)
{
	for (const struct block_row *b = run->rows; b < run->rows + run->row_count; b++) {
		const size_t start = run->bits.n;
		const uint64_t n = with_filters ? block_size(&b->shape) : block_list_size(&b->shape);

		if (!fulltext_check(f, block_row_read(f->s[S_PIECES], b, 0, n, &run->bits)))
			return false;
		if (!block_decode(&b->shape, bytes_from(buffer_bytes(&run->bits), start), start,
		                  add_entries(run, b->shape.count)))
			return fulltext_check(f, SQLITE_CORRUPT);
	}
	return true;
}

static bool drop_block(struct fulltext *f, const struct block_row *b)
{
	const int64_t last = b->piece + (int64_t)((block_size(&b->shape) - 1) / PIECE_SIZE);

	f->facts[FULLTEXT_TEXTS] -= b->shape.count;
	f->changed += block_size(&b->shape);
	return fulltext_run(f, S_DROP_PIECES, (int64_t[]){ b->piece, last }, 2, NULL) &&
	       fulltext_run(f, S_DROP_BLOCK, (int64_t[]){ (int64_t)b->mailbox, b->next }, 2, NULL);
}

/* SQLite gives each piece the id after the highest one. */
static bool write_pieces(struct fulltext *f, struct block_row *b, struct bytes block)
{
	for (size_t at = 0; at < block.n; at += PIECE_SIZE) {
		const struct bytes piece = bytes_sub(block, at, PIECE_SIZE);

		if (!fulltext_check(f, sqlite3_bind_blob64(f->s[S_ADD_PIECE], 2, piece.p, piece.n, SQLITE_STATIC)) ||
		    !fulltext_run(f, S_ADD_PIECE, (int64_t[]){ block_row_owner(b) }, 1, NULL))
			return false;
		if (at == 0)
			b->piece = sqlite3_last_insert_rowid(f->db);
	}
	return true;
}

static bool write_block(struct fulltext *f, uint64_t mailbox, const struct block_run *run)
{
	struct block_row b = { mailbox, run->entries[run->count - 1].uid + 1, block_shape_of(run->entries, run->count),
		               0 };
	struct buffer block = { 0 };
	bool ok;

	block_encode(run->entries, run->count, buffer_bytes(&run->bits), &block);
	f->facts[FULLTEXT_TEXTS] += run->count;
	f->changed += block.n;
	ok = write_pieces(f, &b, buffer_bytes(&block)) &&
	     fulltext_run(f, S_ADD_BLOCK,
	                  (int64_t[]){ (int64_t)mailbox, b.next, b.shape.count, b.shape.width[FILTER_HEADER],
	                               b.shape.width[FILTER_BODY], b.piece },
	                  6, NULL);
	(void)sqlite3_clear_bindings(f->s[S_ADD_PIECE]);
	buffer_fini(&block);
	return ok;
}

/* Replace the run's blocks by its entries. The old ones are deleted first, so that their pages are reused. */
static bool replace_run(struct fulltext *f, uint64_t mailbox, const struct block_run *run)
{
	for (size_t i = 0; i < run->row_count; i++) {
		if (!drop_block(f, &run->rows[i]))
			return false;
	}
	return run->count == 0 || write_block(f, mailbox, run);
}

/* The last blocks of MAILBOX that are to be merged with a new one of SIZE bytes. */
static bool choose_tail(struct fulltext *f, uint64_t mailbox, uint64_t size, struct block_run *run)
{
	sqlite3_stmt *s = f->s[S_BLOCKS_BACKWARDS];
	struct block_row tail[RUN_MAX];
	size_t n = 0;

	if (!fulltext_check(f, fulltext_bind(s, (int64_t[]){ (int64_t)mailbox }, 1)))
		return false;
	while (n < RUN_MAX && size < BLOCK_FULL) {
		const int rc = block_row_next(s, &tail[n]);
		uint64_t own;

		if (!fulltext_check(f, rc) || rc != SQLITE_ROW || (own = block_size(&tail[n].shape)) >= BLOCK_FULL)
			break;
		size += own;
		n++;
		if (size >= BLOCK_FULL || size >= MERGE_FACTOR * own)
			run->row_count = n;
	}
	(void)sqlite3_reset(s);
	for (size_t i = 0; i < run->row_count; i++)
		run->rows[i] = tail[run->row_count - 1 - i];
	return f->result == FULLTEXT_OK;
}

bool fulltext_add(struct fulltext *f, uint64_t mailbox, const struct filter_entry *entries, size_t count,
                  struct bytes bits)
{
	const struct block_shape shape = block_shape_of(entries, count);
	struct block_run run = { 0 };
	bool ok;

	if (count == 0)
		return f->result == FULLTEXT_OK;
	ok = choose_tail(f, mailbox, block_size(&shape), &run) && load_run(f, &run, true);
	if (ok) {
		struct filter_entry *added = memcpy(add_entries(&run, count), entries, count * sizeof(*entries));

		for (size_t i = 0; i < count; i++) {
			added[i].at[FILTER_HEADER] += (uint32_t)run.bits.n;
			added[i].at[FILTER_BODY] += (uint32_t)run.bits.n;
		}
		buffer_add(&run.bits, bits);
		ok = replace_run(f, mailbox, &run);
	}
	clear_run(&run);
	return ok;
}

/* The blocks of MAILBOX after the one that ends at POSITION: one, and more while they fit into RUN_BYTES. */
static bool choose_run(struct fulltext *f, uint64_t mailbox, uint32_t *position, struct block_run *run)
{
	sqlite3_stmt *s = f->s[S_BLOCKS_AFTER];
	int rc = fulltext_bind(s, (int64_t[]){ (int64_t)mailbox, *position }, 2);
	uint64_t size = 0;

	while (fulltext_check(f, rc) && run->row_count < RUN_MAX &&
	       (rc = block_row_next(s, &run->rows[run->row_count])) == SQLITE_ROW) {
		size += block_size(&run->rows[run->row_count].shape);
		if (run->row_count > 0 && size > RUN_BYTES)
			break;
		*position = run->rows[run->row_count++].next;
	}
	if (rc == SQLITE_DONE)
		*position = 0;
	(void)fulltext_check(f, rc);
	(void)sqlite3_reset(s);
	return f->result == FULLTEXT_OK;
}

/* Returns whether any entry was removed. */
static bool remove_gone(struct block_run *run, fulltext_keep_fn *keep, void *arg)
{
	const size_t before = run->count;

	run->count = 0;
	for (size_t i = 0; i < before; i++) {
		if (keep(arg, run->entries[i].uid))
			run->entries[run->count++] = run->entries[i];
	}
	return run->count < before;
}

bool fulltext_prune(struct fulltext *f, uint64_t mailbox, uint32_t *position, bool merges, fulltext_keep_fn *keep,
                    void *arg)
{
	struct block_run run = { 0 };
	bool ok = choose_run(f, mailbox, position, &run) && load_run(f, &run, false);

	if (ok && (remove_gone(&run, keep, arg) || (merges && run.row_count > 1))) {
		if (run.count > 0) {
			clear_run(&run);
			ok = load_run(f, &run, true);
			if (ok)
				(void)remove_gone(&run, keep, arg);
		}
		ok = ok && replace_run(f, mailbox, &run);
	}
	clear_run(&run);
	return ok;
}

bool fulltext_list_deferred(struct fulltext *f, uint64_t mailbox, uint32_t first, uint32_t last,
                            struct filter_entry *entries, size_t *count_r)
{
	bool ok = true;

	*count_r = 0;
	for (uint32_t position = first; ok && position != 0 && position <= last && *count_r < FULLTEXT_ADD_MAX;) {
		struct block_run run = { 0 };

		ok = choose_run(f, mailbox, &position, &run) && load_run(f, &run, false);
		for (size_t i = 0; ok && i < run.count && *count_r < FULLTEXT_ADD_MAX; i++) {
			const struct filter_entry *e = &run.entries[i];

			if (e->uid >= first && e->uid <= last && e->width[FILTER_BODY] == 0 &&
			    e->seed == FULLTEXT_DEFERRED_SEED)
				entries[(*count_r)++].uid = e->uid;
		}
		clear_run(&run);
	}
	return ok;
}

/* Like replace_run(), for a run that has grown: it becomes as many blocks as it fills. */
static bool split_run(struct fulltext *f, uint64_t mailbox, const struct block_run *run)
{
	struct block_run part = *run;
	uint64_t size = 0;

	part.count = 0;
	for (size_t i = 0; i < run->count; i++) {
		const struct block_shape shape = block_shape_of(&run->entries[i], 1);

		part.count++;
		size += block_size(&shape);
		if (size < BLOCK_FULL && i + 1 < run->count)
			continue;
		if (!replace_run(f, mailbox, &part))
			return false;
		part.entries += part.count;
		size = part.count = part.row_count = 0;
	}
	return true;
}

static void substitute_entries(struct block_run *run, const struct filter_entry *entries, size_t count,
                               struct bytes bits)
{
	for (size_t i = 0, k = 0; i < run->count; i++) {
		struct filter_entry *e = &run->entries[i];

		while (k < count && entries[k].uid < e->uid)
			k++;
		if (k == count || entries[k].uid != e->uid)
			continue;
		*e = entries[k];
		e->at[FILTER_HEADER] += (uint32_t)run->bits.n;
		e->at[FILTER_BODY] += (uint32_t)run->bits.n;
	}
	buffer_add(&run->bits, bits);
}

bool fulltext_replace(struct fulltext *f, uint64_t mailbox, const struct filter_entry *entries, size_t count,
                      struct bytes bits)
{
	bool ok = f->result == FULLTEXT_OK;

	for (size_t i = 0; ok && i < count;) {
		struct block_run run = { 0 };
		uint32_t position = entries[i].uid;

		ok = choose_run(f, mailbox, &position, &run) && load_run(f, &run, true);
		if (ok) {
			substitute_entries(&run, entries + i, count - i, bits);
			ok = split_run(f, mailbox, &run);
		}
		clear_run(&run);
		while (i < count && (position == 0 || entries[i].uid < position))
			i++;
	}
	return ok;
}
