/* entry_salvaged.c - SALVAGED: an item of a lost suffix was done (salvage.h), and is not done again. In a lost suffix
 * it says nothing: what it names was done at a master whose entries are lost as well, so it is done again. */
#include "apply_private.h"
#include "entry_row.h"

static void write_salvaged(struct buffer *to, const struct entry *e)
{
	buffer_add_bytes32(to, e->salvaged.key);
	buffer_add_u64le(to, e->salvaged.value);
}

static bool read_salvaged(struct cursor *c, struct arena *a, const struct entry_header *h, struct entry *e)
{
	(void)a;
	(void)h;
	return cursor_bytes32(c, SALVAGED_KEY_MAX, &e->salvaged.key) && e->salvaged.key.n > 0 &&
	       cursor_u64le(c, &e->salvaged.value);
}

static enum kv_result apply_salvaged(struct kv_txn *t, const struct entry *e, struct arena *a,
                                     struct store_changes *changes)
{
	return index_put_salvaged(t, e->salvaged.key, e->salvaged.value);
}

const struct entry_row entry_salvaged = {
	.write = write_salvaged,
	.read = read_salvaged,
	.apply = apply_salvaged,
};
