/* move_marker.c - a marker is an attribute of a partition. Its name is "KIND:JOB:ATTEMPT", and its value is
 * "LSN SERVER ROOT". The LSN precedes the marker's own, and shows whether it is older than a restore. */
#include "move_marker.h"

#include <inttypes.h>
#include <stdlib.h>

#include "account_records.h"
#include "alloc.h"
#include "intent_batch.h"
#include "mailbox_tree.h"
#include "option_words.h"
#include "store.h"

static const char *const marker_words[] = { [MOVE_MARKER_DEPARTURE] = "departure", [MOVE_MARKER_ARRIVAL] = "arrival" };

struct bytes move_marker_job(struct bytes id, struct bytes options)
{
	const struct bytes lost = option_words_find(options, "job");

	return lost.n > 0 ? lost : id;
}

static struct attribute_change marker_removal(const struct move_marker *m, struct arena *a)
{
	const char *name = arena_printf(a, "%s:%.*s:%" PRIu64, marker_words[m->kind], BYTES_FMT(m->job), m->attempt);

	return (struct attribute_change){ .user = BYTES_LIT(ACCOUNT_USER), .name = bytes_of(name) };
}

struct intent move_marker_intent(const struct backend *b, const struct move_marker *m, struct arena *a)
{
	const lsn_t restored = store_restored_lsn(b->stores->stores[m->partition]);
	struct attribute_change *change = arena_alloc(a, sizeof(*change));
	struct store_view *v = store_view_open(b->stores->stores[m->partition], NULL);
	const lsn_t lsn = v != NULL ? store_view_lsn(v) : restored;

	store_view_close(&v);
	*change = marker_removal(m, a);
	change->value = bytes_of(
		arena_printf(a, "%" PRIu64 " %.*s %.*s", lsn, BYTES_FMT(m->server), BYTES_FMT(m->root)));
	change->is_set = true;
	return (struct intent){ .op = INTENT_ATTRIBUTE,
		                .needs_in_sync = true,
		                .attribute.changes = { .at = change, .count = 1 } };
}

static void free_marker_batch(void *batch)
{
	intent_batch_fini(batch);
	free(batch);
}

void move_marker_remove(struct backend *b, const struct move_marker *m, uint64_t tenure)
{
	struct intent_batch *batch = must_calloc(1, sizeof(*batch));

	batch->tenure = tenure;
	intent_batch_add_attribute(batch, m->partition, 0, marker_removal(m, &batch->arena));
	intent_batch_submit(batch, b, free_marker_batch, batch);
}

/* M has its kind and its partition. */
static bool read_marker(const struct backend *b, struct attribute of, struct move_marker *m)
{
	lsn_t lsn;

	if (!bytes_equal_str(bytes_cut(&of.name, ':'), marker_words[m->kind]))
		return false;
	m->job = bytes_cut(&of.name, ':');
	if (!bytes_to_u64(of.name, UINT64_MAX, &m->attempt) ||
	    !bytes_to_u64(bytes_cut(&of.value, ' '), UINT64_MAX, &lsn))
		return false;
	m->server = bytes_cut(&of.value, ' ');
	m->root = of.value;
	m->is_restored = lsn < store_restored_lsn(b->stores->stores[m->partition]);
	return true;
}

bool move_marker_each(const struct backend *b, enum move_marker_kind kind, move_marker_fn *fn, void *arg)
{
	const size_t count = kind == MOVE_MARKER_DEPARTURE ? 1 : b->stores->count;
	bool is_ok = true;

	for (struct move_marker m = { .kind = kind }; is_ok && m.partition < count; m.partition++) {
		struct view_attributes it;
		struct attribute of;
		struct store_view *v = store_view_open(b->stores->stores[m.partition], NULL);

		if (v == NULL)
			return false;
		store_view_attributes(v, 0, 0, BYTES_LIT(ACCOUNT_USER), &it);
		while (view_attributes_next(&it, &of)) {
			if (read_marker(b, of, &m))
				fn(arg, &m);
		}
		view_attributes_end(&it);
		is_ok = it.result == STORE_OK;
		store_view_close(&v);
	}
	return is_ok;
}

bool move_tree_is_absent(const struct backend *b, struct bytes root)
{
	struct store_view *v = backend_view(b, NULL);
	const bool is_absent = mailbox_tree_find(v, root) == STORE_NO_MAILBOX;

	store_view_close(&v);
	return is_absent;
}
