/* fulltext_write.c - adding and removing messages. Both replace a run of a mailbox's blocks.
 *
 * New messages become a small block, which is cheap to write. The last blocks of a mailbox are merged in geometric
 * steps, so a mailbox has few of them, and an entry is rewritten about four times before its block is full. */
#include "fulltext_private.h"

/* A block is merged with those after it when together they have this many times its size. */
#define MERGE_FACTOR 6
#define RUN_MAX 128
/* Entries that would make a larger block are divided. */
#define SPLIT_BYTES (2 * BLOCK_FULL)

/* Consecutive blocks of a mailbox, in the order of their UIDs, and what has been read of them. */
struct block_run {
	struct block_row rows[RUN_MAX];
	size_t row_count;
	struct entry_set set;
};

static bool load_block(struct fulltext *f, const struct block_row *b, struct entry_set *set)
{
	struct buffer block = { 0 };
	int rc = block_row_sections(f->s[S_PIECES], b, BLOCK_LIST, BLOCK_END, &block);

	if (rc == SQLITE_OK && !block_decode(&b->shape, buffer_bytes(&block), set))
		rc = SQLITE_CORRUPT;
	buffer_fini(&block);
	return fulltext_check(f, rc);
}

/* Like load_block(), without the filters and the terms. */
static bool load_list(struct fulltext *f, const struct block_row *b, struct entry_set *set)
{
	struct filter_entry *entries = entry_set_extend(set, b->shape.count);
	struct buffer bytes = { 0 };
	int rc = block_row_sections(f->s[S_PIECES], b, BLOCK_LIST, BLOCK_HEADER_SLICES, &bytes);

	if (rc == SQLITE_OK && !block_decode_list(&b->shape, buffer_bytes(&bytes), entries))
		rc = SQLITE_CORRUPT;
	if (rc == SQLITE_OK)
		rc = block_row_sections(f->s[S_PIECES], b, BLOCK_BODIES, BLOCK_END, &bytes);
	if (rc == SQLITE_OK)
		block_decode_bodies(buffer_bytes(&bytes), entries);
	buffer_fini(&bytes);
	return fulltext_check(f, rc);
}

typedef bool block_loader_fn(struct fulltext *f, const struct block_row *b, struct entry_set *set);

static bool load_run(struct fulltext *f, struct block_run *run, block_loader_fn *load)
{
	entry_set_fini(&run->set);
	for (size_t i = 0; i < run->row_count; i++) {
		if (!load(f, &run->rows[i], &run->set))
			return false;
	}
	return true;
}

/* Run S_PUT_BODY or S_DROP_BODY for E. */
static bool change_body_row(struct fulltext *f, enum statement which, uint64_t mailbox, const struct filter_entry *e)
{
	if (e->body == 0 || !entry_has_index(e))
		return true;
	return fulltext_run(f, which, (int64_t[]){ (int64_t)e->body, (int64_t)mailbox, e->uid }, 3, NULL);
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

static bool write_block(struct fulltext *f, struct block_row *b, struct bytes block)
{
	const struct block_shape *s = &b->shape;
	const bool ok = write_pieces(f, b, block);

	(void)sqlite3_clear_bindings(f->s[S_ADD_PIECE]);
	if (!ok)
		return false;
	f->facts[FULLTEXT_TEXTS] += s->count;
	f->changed += block.n;
	return fulltext_run(f, S_ADD_BLOCK,
	                    (int64_t[]){ (int64_t)b->mailbox, b->next, s->count, s->width[FILTER_HEADER],
	                                 s->width[FILTER_BODY], b->piece, s->groups.count, s->groups.width,
	                                 s->groups.bytes },
	                    9, NULL);
}

/* Write the entries of SET as one block, or as several if that would be too large. */
static bool write_entries(struct fulltext *f, uint64_t mailbox, const struct entry_set *set)
{
	struct buffer block = { 0 };
	size_t count = set->count;
	bool ok = true;

	for (size_t done = 0; ok && done < set->count;) {
		struct block_row b = { .mailbox = mailbox };

		count = count < set->count - done ? count : set->count - done;
		buffer_clear(&block);
		b.shape = block_encode(set, set->entries + done, count, &block);
		if (block.n > SPLIT_BYTES && count > 1) {
			count = (count + 1) / 2;
			continue;
		}
		done += count;
		b.next = set->entries[done - 1].uid + 1;
		ok = write_block(f, &b, buffer_bytes(&block));
	}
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
	return write_entries(f, mailbox, &run->set);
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

		if (!fulltext_check(f, rc) || rc != SQLITE_ROW || (own = block_size(&tail[n].shape)) >= BLOCK_FULL / 2)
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

static bool merge_into_run(struct fulltext *f, uint64_t mailbox, struct block_run *run, const struct entry_set *added)
{
	struct entry_copier copier = { .from = added, .to = &run->set };
	struct filter_entry *copies;

	if (!load_run(f, run, load_block))
		return false;
	copies = entry_set_extend(&run->set, added->count);
	for (size_t i = 0; i < added->count; i++)
		copies[i] = entry_copy_of(&copier, &added->entries[i]);
	entry_copier_fini(&copier);
	return replace_run(f, mailbox, run);
}

bool fulltext_add(struct fulltext *f, uint64_t mailbox, const struct entry_set *added)
{
	struct block_run run = { 0 };
	bool ok;

	if (added->count == 0)
		return f->result == FULLTEXT_OK;
	for (size_t i = 0; i < added->count; i++) {
		if (!change_body_row(f, S_PUT_BODY, mailbox, &added->entries[i]))
			return false;
	}
	if (!choose_tail(f, mailbox, entry_set_size(added), &run))
		return false;
	if (run.row_count == 0)
		return write_entries(f, mailbox, added);
	ok = merge_into_run(f, mailbox, &run, added);
	entry_set_fini(&run.set);
	return ok;
}

/* The blocks of MAILBOX after the one that ends at POSITION: one, and more while they fit into BLOCK_FULL. */
static bool choose_run(struct fulltext *f, uint64_t mailbox, uint32_t *position, struct block_run *run)
{
	sqlite3_stmt *s = f->s[S_BLOCKS_AFTER];
	int rc = fulltext_bind(s, (int64_t[]){ (int64_t)mailbox, *position }, 2);
	uint64_t size = 0;

	while (fulltext_check(f, rc) && run->row_count < RUN_MAX &&
	       (rc = block_row_next(s, &run->rows[run->row_count])) == SQLITE_ROW) {
		size += block_size(&run->rows[run->row_count].shape);
		if (run->row_count > 0 && size > BLOCK_FULL)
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
static bool remove_gone(struct fulltext *f, uint64_t mailbox, struct entry_set *set, fulltext_keep_fn *keep, void *arg)
{
	const size_t before = set->count;

	set->count = 0;
	for (size_t i = 0; i < before; i++) {
		if (keep(arg, set->entries[i].uid))
			set->entries[set->count++] = set->entries[i];
		else
			(void)change_body_row(f, S_DROP_BODY, mailbox, &set->entries[i]);
	}
	return set->count < before;
}

static bool prune_run(struct fulltext *f, uint64_t mailbox, struct block_run *run, bool merges, fulltext_keep_fn *keep,
                      void *arg)
{
	bool has_lost;

	if (!load_run(f, run, load_list))
		return false;
	has_lost = remove_gone(f, mailbox, &run->set, keep, arg);
	if (!has_lost && (!merges || run->row_count <= 1))
		return true;
	if (run->set.count > 0) {
		if (!load_run(f, run, load_block))
			return false;
		(void)remove_gone(f, mailbox, &run->set, keep, arg);
	}
	return replace_run(f, mailbox, run);
}

bool fulltext_prune(struct fulltext *f, uint64_t mailbox, uint32_t *position, bool merges, fulltext_keep_fn *keep,
                    void *arg)
{
	struct block_run run = { 0 };
	const bool ok = choose_run(f, mailbox, position, &run) && prune_run(f, mailbox, &run, merges, keep, arg);

	entry_set_fini(&run.set);
	return ok;
}

bool fulltext_list_deferred(struct fulltext *f, uint64_t mailbox, uint32_t first, uint32_t last, uint32_t *uids,
                            size_t *count_r)
{
	bool ok = true;

	*count_r = 0;
	for (uint32_t position = first; ok && position != 0 && position <= last && *count_r < FULLTEXT_ADD_MAX;) {
		struct block_run run = { 0 };

		ok = choose_run(f, mailbox, &position, &run) && load_run(f, &run, load_list);
		for (size_t i = 0; ok && i < run.set.count && *count_r < FULLTEXT_ADD_MAX; i++) {
			const struct filter_entry *e = &run.set.entries[i];

			if (e->uid >= first && e->uid <= last && entry_is_deferred(e))
				uids[(*count_r)++] = e->uid;
		}
		entry_set_fini(&run.set);
	}
	return ok;
}

static void substitute_entries(struct fulltext *f, uint64_t mailbox, struct entry_set *set,
                               const struct entry_set *newer)
{
	struct entry_copier copier = { .from = newer, .to = set };
	const struct filter_entry *n = newer->entries, *end = n + newer->count;

	for (struct filter_entry *e = set->entries; e < set->entries + set->count; e++) {
		while (n < end && n->uid < e->uid)
			n++;
		if (n == end || n->uid != e->uid)
			continue;
		if (entry_has_index(n) || !entry_has_index(e))
			*e = entry_copy_of(&copier, n);
		else if (e->body == 0)
			e->body = n->body;
		(void)change_body_row(f, S_PUT_BODY, mailbox, e);
	}
	entry_copier_fini(&copier);
}

bool fulltext_replace(struct fulltext *f, uint64_t mailbox, const struct entry_set *newer)
{
	bool ok = f->result == FULLTEXT_OK;

	for (size_t i = 0; ok && i < newer->count;) {
		struct block_run run = { 0 };
		uint32_t position = newer->entries[i].uid;

		ok = choose_run(f, mailbox, &position, &run) && load_run(f, &run, load_block);
		if (ok) {
			substitute_entries(f, mailbox, &run.set, newer);
			ok = replace_run(f, mailbox, &run);
		}
		entry_set_fini(&run.set);
		while (i < newer->count && (position == 0 || newer->entries[i].uid < position))
			i++;
	}
	return ok;
}

/* The block of MAILBOX that has UID. B_R has no messages if there is none. */
static bool find_block(struct fulltext *f, uint64_t mailbox, uint32_t uid, struct block_row *b_r)
{
	sqlite3_stmt *s = f->s[S_BLOCKS_AFTER];
	int rc = fulltext_bind(s, (int64_t[]){ (int64_t)mailbox, uid }, 2);

	*b_r = (struct block_row){ 0 };
	if (rc == SQLITE_OK)
		rc = block_row_next(s, b_r);
	(void)fulltext_check(f, rc);
	(void)sqlite3_reset(s);
	return f->result == FULLTEXT_OK;
}

bool fulltext_locate(struct fulltext *f, uint64_t body, struct fulltext_place *place_r)
{
	struct block_row b;
	int64_t row[2];

	*place_r = (struct fulltext_place){ 0 };
	if (!fulltext_run(f, S_BODY, (int64_t[]){ (int64_t)body }, 1, row))
		return false;
	if (row[0] == 0)
		return true;
	if (!find_block(f, (uint64_t)row[0], (uint32_t)row[1], &b))
		return false;
	*place_r = (struct fulltext_place){ b.mailbox, (uint32_t)row[1], b.next, block_size(&b.shape) };
	return true;
}

bool fulltext_load(struct fulltext *f, const struct fulltext_place *place, struct entry_set *set)
{
	struct block_row b;

	if (!find_block(f, place->mailbox, place->uid, &b))
		return false;
	return b.shape.count == 0 || load_block(f, &b, set);
}
