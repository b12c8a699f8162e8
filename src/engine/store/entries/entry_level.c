/* entry_level.c - LEVEL: from here on the journal may hold what is of this format level (STORE_FORMAT_LEVEL). A program
 * that does not know it reads no further: entry_read(). */
#include "apply_private.h"
#include "entry_row.h"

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
	(void)a;
	(void)changes;
	return index_put_meta(t, "level", e->level);
}

const struct entry_row entry_level = {
	.write = write_level,
	.read = read_level,
	.apply = apply_level,
};
