/* pack_source.c - reads packs for a copy.
 *
 * The current extents are noted from one snapshot of the catalog. They may be superseded while they are copied, but the
 * hold keeps their bytes. */
#include <stdlib.h>
#include <string.h>

#include "alloc.h"
#include "bulk_io.h"
#include "cursor.h"
#include "file.h"
#include "number_set.h"
#include "pack_check.h"
#include "pack_copy.h"
#include "pack_file.h"
#include "pack_reclaim.h"
#include "store_copy.h"
#include "store_core.h"
#include "store_pack_scan.h"

struct pack_source {
	struct store *store;
	char *dir;
	int hold;
	struct number_set packs;   /* that have current extents */
	struct number_set extents; /* the hashes of their descriptions */
	struct number_set staged;  /* the ids of packs that the target has */
	size_t next;               /* in PACKS */
	pack_body_fn *watcher;
	void *arg;
	size_t extents_found;
	bool accepts_damage;
	struct number_set *accepted; /* NULL: in all packs */
	struct pack_damage *damage;
	bool is_streaming;
	struct bulk_buffer bulk;

	/* The pack that is being read. Only its current extents are left in it. */
	struct opened_pack pack;
	struct pack_piece piece;
	struct buffer tail;   /* of the copy: the table of contents and the trailer */
	size_t unannounced;   /* the size of that table, until it has been returned ahead of the blocks */
	size_t extent, block; /* that are read next */
};

struct pack_source *pack_source_open(struct store *s, struct bytes staged, struct fault *why)
{
	struct pack_source *src = must_calloc(1, sizeof(*src));
	struct cursor c = cursor_of(staged);

	src->store = s;
	src->dir = must_strdup(s->packs->dir);
	for (uint64_t id; cursor_u64le(&c, &id);)
		number_set_add(&src->staged, id);
	src->hold = packs_hold(s->journal.dir, why);
	if (src->hold < 0 || !packs_list_current(s->packs, &src->packs, &src->extents, why))
		pack_source_close(&src);
	return src;
}

static void end_source_pack(struct pack_source *src)
{
	opened_pack_close(&src->pack);
	buffer_fini(&src->tail);
	src->extent = src->block = 0;
}

void pack_source_close(struct pack_source **srcp)
{
	struct pack_source *src = *srcp;

	if (src == NULL)
		return;
	*srcp = NULL;
	end_source_pack(src);
	bulk_fini(&src->bulk);
	file_close(&src->hold);
	number_set_fini(&src->packs);
	number_set_fini(&src->extents);
	number_set_fini(&src->staged);
	free(src->dir);
	free(src);
}

void pack_source_stream(struct pack_source *src)
{
	src->is_streaming = true;
}

void pack_source_watch(struct pack_source *src, pack_body_fn *fn, void *arg)
{
	src->watcher = fn;
	src->arg = arg;
}

void pack_source_accept_damage(struct pack_source *src, struct number_set *packs, struct pack_damage *found)
{
	src->accepts_damage = true;
	src->accepted = packs;
	src->damage = found;
}

static bool is_damage_accepted(struct pack_source *src, uint64_t pack)
{
	return src->accepts_damage && (src->accepted == NULL || number_set_has(src->accepted, pack));
}

/* For a pack that is missing, or whose table of contents is damaged. */
static void take_extents_from_catalog(struct pack_source *src, uint64_t number)
{
	struct opened_pack *p = &src->pack;
	bool is_failed;
	struct kv_txn *t = packs_snapshot(src->store->packs, &is_failed, NULL);

	extents_free(p->extents, p->count);
	p->count = 0;
	p->extents = t != NULL ? packs_extents_of(src->store->packs, t, number, &p->count) : NULL;
	kv_end(&t);
}

static bool is_extent_wanted(struct pack_source *src, const struct extent *e)
{
	struct buffer description = { 0 };
	bool is_wanted;

	extent_write(&description, e);
	is_wanted = number_set_has(&src->extents, entry_hash(buffer_bytes(&description)));
	buffer_fini(&description);
	return is_wanted;
}

/* Keep the wanted extents, and describe them as they are in the copy. Returns the size of their blocks. */
static uint64_t plan_copy(struct pack_source *src, struct buffer *contents)
{
	struct opened_pack *p = &src->pack;
	uint64_t size = 0;
	size_t kept = 0;

	for (size_t i = 0; i < p->count; i++) {
		struct extent moved = p->extents[i];

		if (!is_extent_wanted(src, &moved)) {
			extent_fini(&moved);
			continue;
		}
		for (size_t k = 0; src->watcher != NULL && moved.stream == PACK_MESSAGES && k < moved.item_count; k++)
			src->watcher(src->arg, moved.items[k].key);
		p->extents[kept++] = moved;
		moved.offset = size;
		size += moved.stored;
		pack_add_to_contents(contents, &moved);
	}
	p->count = kept;
	src->extents_found += kept;
	return size;
}

static bool is_attachment_lost(struct store *s, struct attachment_id id)
{
	struct extent e = { 0 };
	bool is_failed;
	struct kv_txn *t = packs_snapshot(s->packs, &is_failed, NULL);
	const bool is_lost = t != NULL && catalog_extent(t, (struct pack_key){ PACK_ATTACHMENTS, id.owner, id.key },
	                                                 &e) == KV_NOT_FOUND;

	extent_fini(&e);
	kv_end(&t);
	return is_lost;
}

/* A catalog that was rebuilt without a pack lacks its attachments, but has their users in other packs. */
static void note_lost_attachments(struct pack_source *src, const struct extent *e)
{
	for (size_t i = 0; i < e->use_count; i++) {
		const struct extent_use *use = &e->uses[i];

		if (!is_attachment_lost(src->store, use->attachment) ||
		    !store_needs_copy(src->store, e->owner, use->key))
			continue;
		number_set_add(&src->damage->bodies, use->key);
		if (src->damage->first.kind == FAULT_NONE)
			(void)fault_set(&src->damage->first, FAULT_OPERATOR, "%s: an attachment is in no pack",
			                src->pack.path);
	}
}

static bool begin_source_pack(struct pack_source *src, uint64_t number, struct fault *why)
{
	char *path = pack_path(src->dir, number);
	struct buffer contents = { 0 };
	bool ok = opened_pack_open(&src->pack, path, number, why);

	if (ok && src->is_streaming && bulk_begin(&src->bulk, src->pack.fd, true, NULL))
		src->pack.bulk = &src->bulk;
	if (!ok && (ok = is_damage_accepted(src, number)))
		take_extents_from_catalog(src, number);
	src->piece = (struct pack_piece){ .number = number, .size = plan_copy(src, &contents) };
	for (size_t i = 0; src->damage != NULL && i < src->pack.count; i++)
		note_lost_attachments(src, &src->pack.extents[i]);
	src->piece.id = entry_hash(buffer_bytes(&contents));
	pack_add_tail(&src->tail, buffer_bytes(&contents));
	src->piece.size += src->tail.n;
	src->unannounced = src->is_streaming && !number_set_has(&src->staged, src->piece.id) ? contents.n : 0;
	buffer_fini(&contents);
	free(path);
	return ok && (src->pack.count > 0 || packs_report_catalog(src->dir, why));
}

static void note_lost_block(struct pack_source *src, const struct extent *e, size_t block, const struct fault *why)
{
	struct pack_damage *d = src->damage;
	struct pack_key from = { 0 };

	if (d->first.kind == FAULT_NONE && src->pack.fd < 0)
		(void)fault_set(&d->first, FAULT_OPERATOR, "%s cannot be opened", src->pack.path);
	else if (d->first.kind == FAULT_NONE)
		d->first = *why;
	if (e->stream == PACK_ATTACHMENTS) {
		for (lsn_t body; (body = store_next_attachment_user(src->store, e, &from)) != 0;)
			number_set_add(&d->bodies, body);
		return;
	}
	for (const struct extent_item *item = e->items; item < e->items + e->item_count; item++) {
		if (extent_block_at(e, item->start) <= block &&
		    block <= extent_block_at(e, item->start + item->size - 1) &&
		    store_needs_copy(src->store, e->owner, item->key))
			number_set_add(&d->bodies, item->key);
	}
}

bool pack_source_read_block(struct pack_source *src, const struct extent *e, size_t block, struct buffer *out)
{
	size_t next = block;
	struct fault why;

	if (opened_pack_read(&src->pack, e, &next, 0, out, &why))
		return true;
	if (src->damage != NULL)
		note_lost_block(src, e, block, &why);
	return false;
}

/* Append the next block of E, or its replacement if it cannot be read. */
static void read_or_replace_block(struct pack_source *src, const struct extent *e, struct buffer *out)
{
	const size_t block = src->block++, size = e->blocks[block].stored;

	if (pack_source_read_block(src, e, block, out))
		return;
	memset(buffer_reserve(out, size), PACK_LOST_BYTE, size);
	out->n += size;
}

/* Append blocks, and the tail behind the last one. */
static bool read_source_pack(struct pack_source *src, size_t max, struct buffer *out, struct fault *why)
{
	for (const size_t end = out->n + max; out->n < end && src->extent < src->pack.count;) {
		const struct extent *e = &src->pack.extents[src->extent];

		if (is_damage_accepted(src, src->piece.number))
			read_or_replace_block(src, e, out);
		else if (!opened_pack_read(&src->pack, e, &src->block, end - out->n, out, why))
			return false;
		if (src->block == e->block_count) {
			src->extent++;
			src->block = 0;
		}
	}
	if (src->extent == src->pack.count)
		buffer_add(out, buffer_bytes(&src->tail));
	return true;
}

bool pack_source_next(struct pack_source *src, size_t max, struct pack_piece *piece_r, struct buffer *out,
                      struct fault *why)
{
	const size_t start = out->n;
	bool ok;

	*piece_r = (struct pack_piece){ 0 };
	if (src->pack.path == NULL && src->next == src->packs.count)
		return src->extents_found >= src->extents.count || packs_report_catalog(src->dir, why);
	ok = src->pack.path != NULL || begin_source_pack(src, src->packs.at[src->next++], why);
	*piece_r = src->piece;
	if (!ok)
		return false;
	if (src->unannounced > 0) {
		buffer_add(out, bytes_make(src->tail.p, src->unannounced));
		src->unannounced = 0;
		*piece_r = (struct pack_piece){ src->piece.number, src->piece.id, PACK_PIECE_CONTENTS, 0 };
		return true;
	}
	if (number_set_has(&src->staged, src->piece.id))
		src->extent = src->pack.count;
	else if (!read_source_pack(src, max, out, why))
		return false;
	src->piece.offset += out->n - start;
	if (src->extent == src->pack.count)
		end_source_pack(src);
	else
		piece_r->size = 0;
	return true;
}

static bool visit_source_pack(struct pack_source *src, uint64_t number, pack_outline_fn *fn, void *arg,
                              struct fault *why)
{
	struct pack_outline pack;

	if (!begin_source_pack(src, number, why))
		return false;
	pack = (struct pack_outline){ number, src->piece.id, src->pack.extents, src->pack.count,
		                      buffer_bytes(&src->tail) };
	return fn(arg, &pack, why);
}

bool pack_source_visit(struct pack_source *src, pack_outline_fn *fn, void *arg, struct fault *why)
{
	src->extents_found = 0;
	for (size_t i = 0; i < src->packs.count; i++) {
		const bool ok = visit_source_pack(src, src->packs.at[i], fn, arg, why);

		end_source_pack(src);
		if (!ok)
			return false;
	}
	return src->extents_found >= src->extents.count || packs_report_catalog(src->dir, why);
}

bool store_may_have_packs(struct store *s)
{
	struct number_set packs = { 0 };
	const bool may_have = !packs_list_current(s->packs, &packs, NULL, NULL) || packs.count > 0;

	number_set_fini(&packs);
	return may_have;
}

uint64_t store_packed_bytes(struct store *s)
{
	bool is_failed;
	struct kv_txn *t = packs_snapshot(s->packs, &is_failed, NULL);
	uint64_t bytes = 0;

	for (struct catalog_pack row = { 0 }; t != NULL && catalog_next_pack(t, row.id + 1, &row);)
		bytes += pack_is_summary(row.id) ? 0 : row.live;
	kv_end(&t);
	return bytes;
}
