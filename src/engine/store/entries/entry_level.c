/* entry_level.c - LEVEL: from here on the journal may hold what is of this format level (STORE_FORMAT_LEVEL). A program
 * that does not know it reads no further: entry_read(). */
#include "apply_private.h"
#include "entry_row.h"
#include "index_convert.h"

static void write_level(struct buffer *to, const struct entry *e)
{
	buffer_add_u64le(to, e->level);
}

static bool read_level(struct cursor *c, struct arena *a, const struct entry_header *h, struct entry *e)
{
	(void)a;
	(void)h;
	return cursor_u64le(c, &e->level) && e->level > 0;
}

static enum kv_result apply_level(struct kv_txn *t, const struct entry *e, struct arena *a,
                                  struct store_changes *changes)
{
	uint64_t before;
	enum kv_result r = index_meta(t, "level", &before);

	(void)a;
	(void)changes;
	if (r == KV_OK && before < STORE_LEVEL_PACKS && e->level >= STORE_LEVEL_PACKS && index_count_bodies(t) > 0)
		r = index_put_meta(t, INDEX_CONVERTING, e->lsn);
	if (r == KV_OK && before < STORE_LEVEL_MESSAGE_BLOCKS && e->level >= STORE_LEVEL_MESSAGE_BLOCKS)
		r = index_begin_conversion(t);
	return r == KV_OK ? index_put_meta(t, "level", e->level) : r;
}

const struct entry_row entry_level = {
	.write = write_level,
	.read = read_level,
	.apply = apply_level,
};
