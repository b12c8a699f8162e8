/* ops_memory.c - each memory that is written looks at the next few of its user, and removes those whose time is over.
 * Keys are hashes, so it is the turn of each. */
#include "ops_memory.h"

#include "index_attribute.h"

#define MEMORIES_LOOKED_AT 4

/* By an earlier decision of E, which is not applied yet. */
static bool is_being_remembered(const struct entry *e, mailbox_id_t inbox, struct bytes key)
{
	for (const struct entry_decision *d = e->append.decisions; d < e->append.decisions + e->append.decision_count;
	     d++) {
		for (size_t i = 0; d->inbox == inbox && i < d->memory_count; i++) {
			if (d->memories[i].until > e->time && bytes_equal(d->memories[i].key, key))
				return true;
		}
	}
	return false;
}

static void forget_behind(struct kv_txn *t, struct bytes name, const struct entry *e, struct arena *a,
                          struct entry_decision *d)
{
	struct attribute of = { .user = BYTES_LIT(MEMORY_USER), .name = name };
	struct index_scan scan;

	index_scan_user_attributes(t, d->inbox, &of, &scan);
	for (int i = 0; i < MEMORIES_LOOKED_AT && index_next_attribute(&scan, &of); i++) {
		if (!memory_holds(of.value, e->time) && !is_being_remembered(e, d->inbox, of.name))
			d->memories[d->memory_count++] = (struct entry_memory){ .key = arena_copy(a, of.name) };
	}
	index_scan_close(&scan);
}

enum store_result memories_decide(struct store_turn *turn, const struct append_decision *wanted, const struct entry *e,
                                  struct arena *a, struct entry_decision *d)
{
	d->memories = arena_array(a, wanted->memory_count * (1 + MEMORIES_LOOKED_AT), sizeof(*d->memories));
	for (size_t i = 0; i < wanted->memory_count; i++) {
		const struct append_memory *m = &wanted->memories[i];
		struct bytes value;
		enum kv_result r =
			index_attribute(turn->txn, d->inbox,
		                        &(struct attribute){ .user = BYTES_LIT(MEMORY_USER), .name = m->key }, &value);

		if (r == KV_FAILED)
			return STORE_FAILED;
		if (m->is_new && ((r == KV_OK && memory_holds(value, e->time)) ||
		                  (!m->may_repeat && is_being_remembered(e, d->inbox, m->key))))
			return STORE_CONFLICT;
		forget_behind(turn->txn, m->key, e, a, d);
	}
	/* Behind those that go, one of which may have the same key. */
	for (size_t i = 0; i < wanted->memory_count; i++)
		d->memories[d->memory_count++] = (struct entry_memory){ wanted->memories[i].key,
			                                                wanted->memories[i].until };
	return STORE_OK;
}
