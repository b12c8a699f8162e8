/* entry_keywords.c - KEYWORDS: the names of all keywords of a mailbox, before STORE_LEVEL_KEYWORD_SETS. */
#include "apply_private.h"
#include "entry_row.h"
#include "suffix.h"

static void write_keywords(struct buffer *to, const struct entry *e)
{
	buffer_add_u64le(to, e->mailbox);
	buffer_add_u32le(to, (uint32_t)e->count);
	for (size_t i = 0; i < e->count; i++)
		buffer_add_bytes32(to, e->keywords[i]);
}

static bool read_keywords(struct cursor *c, struct arena *a, const struct entry_header *h, struct entry *e)
{
	(void)h;
	if (!cursor_u64le(c, &e->mailbox) || !entry_read_count(c, 4, e) || e->count > KEYWORD_BITS)
		return false;
	e->keywords = arena_array(a, e->count, sizeof(*e->keywords));
	for (size_t i = 0; i < e->count; i++) {
		if (!cursor_bytes32(c, KEYWORD_NAME_MAX, &e->keywords[i]))
			return false;
	}
	return true;
}

static enum kv_result apply_keywords(struct kv_txn *t, const struct entry *e, struct arena *a,
                                     struct store_changes *changes)
{
	struct mailbox m;
	enum kv_result r = apply_read_mailbox(t, e->mailbox, a, &m);

	if (r != KV_OK)
		return r;
	m.keyword_count = (unsigned)e->count;
	for (size_t i = 0; i < e->count; i++)
		m.keywords[i] = e->keywords[i];
	changes_note(changes, m.id, STORE_CHANGE_MESSAGES);
	return index_put_mailbox(t, &m);
}

static bool salvage_keywords(struct salvage *s, const struct entry *e, struct fault *why)
{
	struct box *b = salvage_find_box_of(s, e, why);

	if (b == NULL)
		return false;
	for (size_t i = 0; i < e->count; i++)
		salvage_put_keyword(s, b, i, e->keywords[i]);
	return true;
}

const struct entry_row entry_keywords = {
	.write = write_keywords,
	.read = read_keywords,
	.check = entry_has_mailbox,
	.apply = apply_keywords,
	.salvage = salvage_keywords,
};
