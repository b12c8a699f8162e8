/* store_set.c - views of several partitions, and which of them has what. */
#include "store_set.h"

#include "index_operation.h"
#include "index_quota.h"
#include "names.h"
#include "store_view_private.h"
#include "view_find.h"

static struct store_view *open_views(const struct store_set *set, struct fault *why)
{
	struct store_view *first = NULL;

	for (size_t i = set->count; i-- > 0;) {
		struct store_view *v = store_view_open(set->stores[i], why);

		if (v == NULL) {
			store_view_close(&first);
			return NULL;
		}
		v->set = set;
		v->number = i;
		v->next = first;
		first = v;
	}
	return first;
}

struct store_view *store_set_view(struct store_set *set, struct fault *why)
{
	for (;;) {
		unsigned moves = atomic_load(&set->moves);
		struct store_view *v = open_views(set, why);

		if (v != NULL)
			v->moves = moves;
		if (moves == atomic_load(&set->moves))
			return v;
		store_view_close(&v);
	}
}

size_t store_set_find(const struct store_set *set, struct bytes name)
{
	for (size_t i = 0; i < set->count; i++) {
		if (bytes_equal_str(name, set->names[i]))
			return i;
	}
	return PARTITION_NONE;
}

uint64_t store_set_level(const struct store_set *set)
{
	uint64_t least = UINT64_MAX;

	for (size_t i = 0; i < set->count; i++) {
		uint64_t level = store_format_level(set->stores[i]);

		least = level < least ? level : least;
	}
	return least;
}

struct store_view *view_numbered(struct store_view *v, size_t partition)
{
	for (struct store_view *part = v; part != NULL; part = part->next) {
		if (part->number == partition)
			return part;
	}
	return v;
}

size_t store_view_partition(struct store_view *v, struct bytes name)
{
	mailbox_id_t id;

	/* One that cannot be read may have it, and says so when it is asked. */
	for (; v != NULL && name.n > 0; v = v->next) {
		if (index_name(v->txn, name, &id) != KV_NOT_FOUND)
			return v->number;
	}
	return PARTITION_NONE;
}

size_t store_view_partition_after(struct store_view *v, size_t after, struct bytes name)
{
	return store_view_partition(view_numbered(v, after)->next, name);
}

uint32_t store_view_partitions_below(struct store_view *v, struct bytes root)
{
	uint32_t set = 0;

	for (; v != NULL; v = v->next) {
		if (index_has_below(v->txn, root))
			set |= 1u << v->number;
	}
	return set;
}

size_t store_view_partition_near(struct store_view *v, struct bytes name)
{
	uint32_t below;

	for (struct bytes at = name; at.n > 0; at = names_above(at)) {
		size_t partition = store_view_partition(v, at);

		if (partition != PARTITION_NONE)
			return partition;
	}
	below = name.n == 0 ? 0 : store_view_partitions_below(v, name);
	return below == 0 ? PARTITION_NONE : (size_t)__builtin_ctz(below);
}

size_t store_view_home(struct store_view *v, struct bytes user)
{
	struct buffer inbox = { 0 };
	struct names names;
	size_t partition;

	if (v->next == NULL || user.n == 0)
		return 0;
	names = names_of(v->set->config, user, false);
	names_inbox(&names, user, &inbox);
	partition = store_view_partition(v, buffer_bytes(&inbox));
	buffer_fini(&inbox);
	return partition == PARTITION_NONE ? 0 : partition;
}

size_t store_view_partition_of_operation(struct store_view *v, const struct operation_id *id)
{
	for (; v != NULL; v = v->next) {
		enum operation_state state;
		struct bytes ignored;

		if (index_operation(v->txn, id, &state, &ignored) == KV_OK && state == OPERATION_DONE)
			return v->number;
	}
	return 0;
}

unsigned store_view_moves(const struct store_view *v)
{
	return v->moves;
}

bool store_view_is_stale(struct store_view *v, mailbox_id_t mailbox)
{
	struct mailbox m;

	v = view_part(v, &mailbox);
	return mailbox != 0 && index_mailbox(v->txn, mailbox, &m) == KV_OK && names_is_stale(m.name, NULL);
}

size_t store_view_stale_copies(struct store_view *v, mailbox_id_t *ids_r, size_t max)
{
	int64_t oldest;

	return store_view_find_deleted(v, STALE_BEFORE, ids_r, max, &oldest);
}

uint32_t store_view_last_uidvalidity(struct store_view *v)
{
	uint64_t highest = 0, last;

	for (; v != NULL; v = v->next) {
		if (index_meta(v->txn, "uidvalidity", &last) == KV_OK && last > highest)
			highest = last;
	}
	return (uint32_t)highest;
}

const struct store_set *store_view_set(const struct store_view *v)
{
	return v->set;
}
