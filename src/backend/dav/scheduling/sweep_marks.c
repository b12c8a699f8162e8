/* sweep_marks.c - a mark is an attribute of the server, with the two digests. */
#include "sweep_marks.h"

#include <inttypes.h>

#include "mailbox_walk.h"
#include "store.h"
#include "store_records.h"
#include "view_digests.h"

/* A partition without calendars needs no mark. A refused write would make a full one drop its deleted mail early. */
static bool is_sweep_marked(const struct backend *b, size_t partition, uint64_t leavers, struct intent_batch *updates)
{
	struct attribute_change mark = { .user = BYTES_LIT(ACCOUNT_USER), .name = BYTES_LIT("swept"), .is_set = true };
	struct store_view *v = store_view_open(b->stores->stores[partition], NULL);
	bool is_marked = false;
	uint64_t calendars;

	if (v != NULL && store_view_calendars_digest(v, &calendars)) {
		mark.value = bytes_of(arena_printf(&updates->arena, "%" PRIu64 " %" PRIu64, leavers, calendars));
		is_marked = calendars == 0 || bytes_equal(store_view_value(v, 0, 0, mark.user, mark.name), mark.value);
		if (!is_marked && !store_is_full(b->stores->stores[partition]))
			intent_batch_add_attribute(updates, partition, 0, mark);
	}
	store_view_close(&v);
	return is_marked;
}

void sweep_marks_read(struct task *t, uint64_t leavers, struct sweep_marks *marks_r)
{
	*marks_r = (struct sweep_marks){ .are_current = true };
	for (size_t i = 0; leavers != 0 && i < t->backend->stores->count; i++)
		marks_r->are_current &= is_sweep_marked(t->backend, i, leavers, &marks_r->updates);
	if (!marks_r->are_current && !mailbox_walk_await(t)) {
		intent_batch_fini(&marks_r->updates);
		*marks_r = (struct sweep_marks){ .are_current = false };
	}
}
