/* restore_fill.c - repairs the lost bodies, with a backup in the place of another member. Each message must match its
 * hash in the index, so a wrong backup does no harm.
 *
 * The staged packs are only read. They cannot be installed, because they may lack attachments, or have entries that
 * this journal never received. */
#include "restore_fill.h"

#include <inttypes.h>
#include <stdlib.h>

#include "alloc.h"
#include "pack_copy.h"
#include "store_core.h"
#include "store_damage.h"
#include "store_entry.h"
#include "store_fill.h"
#include "store_pack_repair.h"
#include "store_pack_scan.h"
#include "store_repair.h"
#include "store_set.h"

static struct packs *open_staged_packs(const struct store *s, struct fault *why)
{
	char *dir = must_printf("%s/" STORE_FILL_DIR, s->dir), *collected = must_printf("%s/" PACKS_DIR, dir);
	struct pack_target *t = store_fill_target(s, why);
	struct packs *packs = NULL;

	if (t != NULL && pack_target_collect(t, collected, why))
		packs = packs_open(dir, s->packs->map_size, false, why);
	pack_target_close(&t);
	free(collected);
	free(dir);
	return packs;
}

/* RAW stays empty if no source has BODY. */
static void find_old_message(struct store *s, const struct store_set *backup, struct packs *staged, lsn_t body,
                             struct buffer *raw)
{
	struct packs *own = s->packs;
	struct fault ignored;
	epoch_t epoch;

	for (size_t i = 0; i < backup->count; i++) {
		if (store_entry_read(backup->stores[i], body, raw, &ignored) == STORE_OK &&
		    store_entry_is(s, body, buffer_bytes(raw), &epoch, &ignored))
			return;
		buffer_clear(raw);
	}
	s->packs = staged;
	(void)store_entry_read(s, body, raw, &ignored);
	s->packs = own;
}

static bool copy_old_messages(struct store *s, const struct restore_fill *r, struct fault *why)
{
	struct store_pack_repair *repair = store_pack_repair_begin(s, 0, r->level);
	const struct pack_repair_progress *at = store_pack_repair_progress(repair);
	struct packs *staged = open_staged_packs(s, why);
	struct buffer raw = { 0 };
	bool ok = staged != NULL;

	s->packs->are_awaited = false;
	while (ok && !at->is_done) {
		buffer_clear(&raw);
		if (at->wanted_count > 0)
			find_old_message(s, r->backup, staged, at->wanted[0], &raw);
		ok = store_pack_repair_step(repair, buffer_bytes(&raw), at->wanted_count > 0, why);
	}
	if (ok)
		(void)fprintf(r->out, "%s: restored %" PRIu64 " of %" PRIu64 " old messages\n", s->dir, at->repaired,
		              at->found);
	buffer_fini(&raw);
	packs_close(&staged);
	store_pack_repair_end(&repair);
	return ok;
}

bool restore_fill(const struct store_options *o, struct restore_fill *r, struct fault *why)
{
	struct store *s = store_open(o, why);
	struct number_set lost = { 0 };
	lsn_t from = 1;
	bool ok = s != NULL && copy_old_messages(s, r, why) && store_find_lost_bodies(s, &from, SIZE_MAX, &lost, why);

	if (ok && lost.count > 0) {
		store_print_damaged(s, &lost, r->out);
		r->missing += lost.count;
		ok = r->is_forced ||
		     fault_set(why, FAULT_OPERATOR,
		               "%s: %zu messages are still missing; try another backup, or give them up with --force",
		               o->dir, lost.count);
	}
	ok = ok && store_fill_end(s, why);
	number_set_fini(&lost);
	store_close(&s);
	return ok;
}
