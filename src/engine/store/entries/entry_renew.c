/* entry_renew.c - RENEW: stored messages get the structures that a newer parser has made of them. */
#include "apply_private.h"
#include "entry_row.h"

static void write_renew(struct buffer *to, const struct entry *e)
{
	buffer_add_u64le(to, e->renew.progress);
	buffer_add_u32le(to, (uint32_t)e->count);
	for (size_t i = 0; i < e->count; i++) {
		buffer_add_u64le(to, e->renew.bodies[i].body);
		buffer_add_u64le(to, e->renew.bodies[i].hash);
		buffer_add_bytes32(to, e->renew.bodies[i].structure);
	}
}

static bool read_renew(struct cursor *c, struct arena *a, const struct entry_header *h, struct entry *e)
{
	struct renewed *rows;

	if (!cursor_u64le(c, &e->renew.progress) || !entry_read_count(c, RENEWED_ROW, e))
		return false;
	e->renew.bodies = rows = arena_array(a, e->count, sizeof(*rows));
	for (size_t i = 0; i < e->count; i++) {
		if (!cursor_u64le(c, &rows[i].body) || !cursor_u64le(c, &rows[i].hash) ||
		    !cursor_bytes32(c, STRUCTURE_MAX, &rows[i].structure))
			return false;
	}
	return true;
}

/* The structure of BODY is back in the index, and summaries may be out of date. */
static enum kv_result note_renewal(struct kv_txn *t, const struct entry *e, lsn_t body)
{
	uint64_t level, stripped;
	enum kv_result r = index_meta(t, "level", &level);

	if (r != KV_OK || level < STORE_LEVEL_PACKS)
		return r;
	r = index_meta(t, INDEX_STRIPPED, &stripped);
	if (r == KV_OK && stripped >= body)
		r = index_put_meta(t, INDEX_STRIPPED, body - 1);
	return r == KV_OK ? index_put_meta(t, INDEX_RENEWAL, e->lsn) : r;
}

static enum kv_result apply_renew(struct kv_txn *t, const struct entry *e, struct arena *a,
                                  struct store_changes *changes)
{
	for (size_t i = 0; i < e->count; i++) {
		struct index_body b;
		enum kv_result r = index_body(t, e->renew.bodies[i].body, &b);

		if (r == KV_OK && b.hash == e->renew.bodies[i].hash) {
			b.structure = e->renew.bodies[i].structure;
			r = index_put_body(t, e->renew.bodies[i].body, &b);
			if (r == KV_OK)
				r = note_renewal(t, e, e->renew.bodies[i].body);
		}
		if (r != KV_OK && r != KV_NOT_FOUND)
			return r;
	}
	return index_put_meta(t, "renewed", e->renew.progress);
}

static uint64_t value_bytes_of_renew(const struct entry *e)
{
	uint64_t bytes = 0;

	for (size_t i = 0; i < e->count; i++)
		bytes += e->renew.bodies[i].structure.n;
	return bytes;
}

const struct entry_row entry_renew = {
	.write = write_renew,
	.read = read_renew,
	.apply = apply_renew,
	.index_bytes = 4096, /* each may be on a page of its own */
	.value_bytes = value_bytes_of_renew,
	/* The progress is lost with it, so the next master parses these messages again. */
	.salvage = NULL,
};
