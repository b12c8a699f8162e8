/* entry_archive.c - ARCHIVE: the new record of an object, and the bodies that enter or leave it. A body without a place
 * leaves for a local copy, which is one of the APPENDs before the entry. */
#include "apply_private.h"
#include "entry_row.h"
#include "index_archive.h"

static void write_archive(struct buffer *to, const struct entry *e)
{
	buffer_add_u64le(to, e->archive.record->number);
	archive_record_write(to, e->archive.record);
	buffer_add_u32le(to, (uint32_t)e->count);
	for (size_t i = 0; i < e->count; i++) {
		buffer_add_u64le(to, e->archive.bodies[i].body);
		buffer_add_bytes32(to, e->archive.bodies[i].place);
	}
}

static bool read_archive(struct cursor *c, struct arena *a, const struct entry_header *h, struct entry *e)
{
	struct archive_record *record = arena_zalloc(a, sizeof(*record));
	struct archived_body *bodies;

	e->archive.record = record;
	if (!cursor_u64le(c, &record->number) || !archive_record_read(c, record) || !entry_read_count(c, 8 + 4, e))
		return false;
	e->archive.bodies = bodies = arena_array(a, e->count, sizeof(*bodies));
	for (size_t i = 0; i < e->count; i++) {
		if (!cursor_u64le(c, &bodies[i].body) || !cursor_bytes32(c, ARCHIVE_PLACE_MAX, &bodies[i].place))
			return false;
	}
	return true;
}

static bool check_archive(const struct entry *e)
{
	const struct archive_record *r = e->archive.record;

	return r->number < e->lsn && r->claim.holder != 0 && e->count < e->lsn &&
	       (e->count == 0 || (r->number != 0 && r->state == ARCHIVE_STORED));
}

static enum kv_result relocate_body(struct kv_txn *t, const struct entry *e, size_t at, struct arena *a,
                                    uint64_t *freed)
{
	const struct archived_body *to = &e->archive.bodies[at];
	struct index_body b;
	enum kv_result r = index_body(t, to->body, &b);

	if (r != KV_OK)
		return r;
	b.structure = arena_copy(a, b.structure);
	r = index_detach_body(t, &b, freed);
	b.place = to->place;
	b.object = to->place.n > 0 ? e->archive.record->number : 0;
	b.copy = to->place.n > 0 ? 0 : e->lsn - e->count + at;
	return r == KV_OK ? index_attach_body(t, to->body, &b) : r;
}

static enum kv_result apply_archive(struct kv_txn *t, const struct entry *e, struct arena *a,
                                    struct store_changes *changes)
{
	struct archive_record record = *e->archive.record;
	enum kv_result r;

	record.number = record.number != 0 ? record.number : e->lsn;
	record.changed = e->lsn;
	r = index_put_archived(t, &record);
	for (size_t i = 0; r == KV_OK && i < e->count; i++)
		r = relocate_body(t, e, i, a, &changes->freed);
	return r;
}

const struct entry_row entry_archive = {
	.write = write_archive,
	.read = read_archive,
	.check = check_archive,
	.apply = apply_archive,
	.index_bytes = 4096, /* each body may be on a page of its own */
	/* No member acts on an entry that can be taken back, so the next master just does the work again. */
	.salvage = NULL,
};
