/* salvager_copies.c - a salvaged copy whose message the archive could not provide is read on a pool thread, after the
 * other items, until that succeeds. Its attributes wait for it. So do all removals, which might remove its original. */
#include <stdlib.h>

#include "alloc.h"
#include "clock.h"
#include "names.h"
#include "pool.h"
#include "salvage_archived.h"
#include "salvager_private.h"
#include "store_fill.h"
#include "writer.h"

#define FAILED_READ_PAUSE_MS 1000

/* The reading of an archived copy. */
struct copy_reading {
	struct member_partition *partition;
	struct salvage_name name;
	size_t item;
	struct buffer reference, message, structure;
	bool is_ok;
};

void salvager_find_open_copies(struct member_partition *p)
{
	struct salvager *s = p->salvager;

	map_fini(&s->open_copies);
	for (size_t i = 0; i < s->count; i++) {
		struct held *h = &s->held[i];

		for (size_t k = 0; k < salvage_file_count(h->file); k++) {
			uint8_t key[SALVAGED_KEY_MAX];
			struct arena a = { 0 };
			struct salvage_item item;

			if (salvage_file_is_archived(h->file, k) && !salvager_is_done(p, h, k) &&
			    salvage_file_item(h->file, k, &a, &item, NULL))
				(void)map_put(&s->open_copies, salvage_item_key(&item, key), s);
			arena_fini(&a);
		}
	}
}

bool salvager_waits_for_copy(const struct salvager *s, const struct salvage_item *item, bool is_forced)
{
	if (s->open_copies.n == 0)
		return false;
	if (item->kind == SALVAGE_ATTRIBUTE)
		return item->op_id.n > 0 && map_get(&s->open_copies, item->op_id) != NULL;
	return is_forced && (item->kind == SALVAGE_EXPUNGE || item->kind == SALVAGE_DELETE ||
	                     (item->kind == SALVAGE_RENAME && names_is_deleted(item->name, NULL, NULL)));
}

/* Whether item I is an archived copy that is to be sent. */
static bool find_due_copy(const struct held *h, size_t i, struct arena *a, struct salvage_item *item_r)
{
	const struct salvage_fate fate = salvage_file_fate(h->file, i);
	const bool is_due = fate.state == SALVAGE_IS_PENDING || fate.state == SALVAGE_IS_FORCED ||
	                    (fate.state == SALVAGE_IS_KEPT && fate.outcome == SALVAGE_UNAVAILABLE);

	return is_due && !h->is_sent[i] && salvage_file_is_archived(h->file, i) &&
	       salvage_file_item(h->file, i, a, item_r, NULL);
}

/* On the pool. The status of the archive names the cause of a failure. */
static void read_copy(void *arg)
{
	struct copy_reading *r = arg;
	struct fault ignored;

	r->is_ok = salvage_archived_read(r->partition->store, buffer_bytes(&r->reference), &r->message, &ignored) &&
	           (r->structure.n > 0 ||
	            salvage_archived_structure(r->partition->store, buffer_bytes(&r->reference), &r->structure));
}

/* The item may have been discarded during the read. */
static void send_copy(struct member_partition *p, const struct copy_reading *r)
{
	struct held *h = salvager_find_held(p->salvager, r->name);
	struct arena a = { 0 };
	struct salvage_item item;

	if (h != NULL && find_due_copy(h, r->item, &a, &item)) {
		const enum salvage_state state = salvage_file_fate(h->file, r->item).state;

		item.is_archived = false;
		item.body = buffer_bytes(&r->message);
		item.structure = buffer_bytes(&r->structure);
		if (r->is_ok && salvager_may_send(p))
			salvager_send_item(p, h, r->item, &item, state == SALVAGE_IS_FORCED);
		else if (!r->is_ok && state == SALVAGE_IS_PENDING)
			salvager_take_result(p, h, r->item,
			                     &(struct salvage_fate){ SALVAGE_IS_KEPT, SALVAGE_UNAVAILABLE, 0, 0 });
	}
	arena_fini(&a);
}

static void end_copy_reading(void *arg)
{
	struct copy_reading *r = arg;
	struct member_partition *p = r->partition;
	struct salvager *s = p->salvager;

	if (s != NULL) {
		s->read_ms = r->is_ok ? 0 : clock_mono_ms() + FAILED_READ_PAUSE_MS;
		send_copy(p, r);
		s->is_reading = false;
		salvager_send_pending(p);
	}
	buffer_fini(&r->reference);
	buffer_fini(&r->message);
	buffer_fini(&r->structure);
	free(r);
}

static void read_next_copy_of(struct member_partition *p, struct held *h)
{
	for (; !p->salvager->is_reading && h->next_copy < salvage_file_count(h->file); h->next_copy++) {
		struct arena a = { 0 };
		struct salvage_item item;

		if (find_due_copy(h, h->next_copy, &a, &item)) {
			struct copy_reading *r = must_alloc(sizeof(*r));

			*r = (struct copy_reading){ .partition = p,
				                    .name = salvage_file_name(h->file),
				                    .item = h->next_copy };
			buffer_add(&r->reference, item.body);
			buffer_add(&r->structure, item.structure);
			p->salvager->is_reading = true;
			(void)pool_run(p->writer->loop, POOL_ARCHIVER, BYTES_LIT("salvage"), read_copy,
			               end_copy_reading, r);
		}
		arena_fini(&a);
	}
}

/* The copies take turns, so that a lost object does not block the others. One is read while the last is being sent. */
void salvager_read_next_copy(struct member_partition *p)
{
	struct salvager *s = p->salvager;
	const uint64_t now = clock_mono_ms();

	if (s->open_copies.n == 0 || s->sent > 1 || now < s->read_ms || store_is_filling(p->store))
		return;
	for (size_t i = 0; i < s->count; i++)
		read_next_copy_of(p, &s->held[i]);
	if (s->is_reading)
		return;
	for (size_t i = 0; i < s->count; i++)
		s->held[i].next_copy = 0;
	s->read_ms = now + backoff_failed(&s->read_backoff, now);
}
