/* tombstones.c - the store remembers only the UID of an expunged message, so an attribute of the mailbox keeps the name
 * of a removed resource. When old ones are dropped, a floor is raised, and tokens below it are refused. */
#include <stdlib.h>

#include "arena_grow.h"
#include "clock.h"
#include "collection_private.h"
#include "time_trust.h"

#define TOMBSTONES_MAX 2000
#define TOMBSTONES_AFTER_TRIM 1500
#define TOMBSTONE_MAX_AGE_S (90 * 86400)

struct bytes tombstone_name(struct store_view *v, mailbox_id_t mailbox, uint32_t uid)
{
	const struct tombstone_key key = tombstone_key_of(uid);
	struct tombstone t;

	return tombstone_read(collection_value(v, mailbox, 0, TOMBSTONES_USER, bytes_of(key.text)), &t) ? t.name
	                                                                                                : BYTES_NONE;
}

/* An empty VALUE removes it. */
static struct attribute_change tombstone_change(uint32_t uid, struct bytes value, struct arena *a)
{
	const struct tombstone_key key = tombstone_key_of(uid);

	return (struct attribute_change){ .user = BYTES_LIT(TOMBSTONES_USER),
		                          .name = arena_copy(a, bytes_of(key.text)),
		                          .value = arena_copy(a, value),
		                          .is_set = value.n > 0 };
}

static int compare_tombstones(const void *a, const void *b)
{
	const struct tombstone *x = a, *y = b;

	return (x->modseq > y->modseq) - (x->modseq < y->modseq);
}

/* All of MAILBOX, in A. */
static struct tombstone *list_tombstones(struct store_view *v, mailbox_id_t mailbox, size_t *count_r, struct arena *a)
{
	struct tombstone *all = NULL, t;
	struct view_attributes it;
	struct attribute of;
	size_t cap = 0;
	uint64_t uid;

	*count_r = 0;
	store_view_attributes(v, mailbox, 0, BYTES_LIT(TOMBSTONES_USER), &it);
	while (view_attributes_next(&it, &of)) {
		if (!tombstone_read(of.value, &t) ||
		    !bytes_to_u64(bytes_from(of.name, sizeof(ATTRIBUTE_SECRET) - 1), UINT32_MAX, &uid))
			continue;
		t.uid = (uint32_t)uid;
		all = arena_grow(a, all, *count_r, &cap, sizeof(*all));
		all[(*count_r)++] = t;
	}
	view_attributes_end(&it);
	return all;
}

/* Returns how many of ALL are to be dropped, and moves those to the front. */
static size_t choose_old_tombstones(struct tombstone *all, size_t count)
{
	const uint64_t cutoff = (uint64_t)time_trust_cutoff(TOMBSTONE_MAX_AGE_S);
	size_t dropped = 0;

	for (size_t i = 0; i < count; i++)
		dropped += all[i].time < cutoff;
	if (count >= TOMBSTONES_MAX && count - dropped > TOMBSTONES_AFTER_TRIM)
		dropped = count - TOMBSTONES_AFTER_TRIM;
	if (dropped > 0)
		qsort(all, count, sizeof(*all), compare_tombstones);
	return dropped;
}

/* The modseq of the last expunge that has followed one of COUNT tombstones, of which the oldest is first. */
static modseq_t last_removal(struct store_view *v, mailbox_id_t mailbox, const struct tombstone *list, size_t count)
{
	struct map awaited = { 0 };
	struct view_changes it;
	struct view_change change;
	modseq_t modseq = 0;

	for (size_t i = 0; i < count; i++)
		(void)map_put_u64(&awaited, list[i].uid, &awaited);
	store_view_changes(v, mailbox, list[0].modseq, &it);
	while (awaited.n > 0 && view_changes_next(&it, &change)) {
		if (change.is_gone && map_take_u64(&awaited, change.uid) != NULL)
			modseq = change.modseq;
	}
	view_changes_end(&it);
	map_fini(&awaited);
	return modseq;
}

/* Fill CHANGES with the removal of COUNT tombstones, and then the new floor. */
static void drop_tombstones(struct store_view *v, mailbox_id_t mailbox, const struct tombstone *dropped, size_t count,
                            struct attribute_change *changes, struct arena *a)
{
	const modseq_t removal = last_removal(v, mailbox, dropped, count);
	uint64_t floor;

	if (!bytes_to_u64(collection_value(v, mailbox, 0, COLLECTION_USER, BYTES_LIT(DAV_FLOOR)), UINT64_MAX, &floor) ||
	    floor < removal)
		floor = removal;
	for (size_t i = 0; i < count; i++)
		changes[i] = tombstone_change(dropped[i].uid, BYTES_NONE, a);
	changes[count] = collection_own_attribute(DAV_FLOOR,
	                                          bytes_of(arena_printf(a, "%llu", (unsigned long long)floor)));
}

static struct attribute_change new_tombstone(const struct resource *r, modseq_t modseq, uint64_t now, struct arena *a)
{
	struct buffer value = { 0 };
	struct attribute_change change;

	buffer_add_varint(&value, modseq);
	buffer_add_varint(&value, now);
	buffer_add(&value, r->name);
	change = tombstone_change(r->message.uid, buffer_bytes(&value), a);
	buffer_fini(&value);
	return change;
}

bool tombstones_prepare(struct mail_task *t, const struct collection *c, const struct resource *resources, size_t count,
                        struct intent *intent_r, struct mail_error *e)
{
	const uint64_t now = (uint64_t)clock_wall_s();
	struct arena scratch = { 0 };
	struct mailbox m;
	struct store_view *v = collection_view(t, c, &m, e);
	struct tombstone *old;
	struct attribute_change *changes;
	size_t old_count, dropped, used = 0;

	if (v == NULL)
		return false;
	old = list_tombstones(v, m.id, &old_count, &scratch);
	dropped = choose_old_tombstones(old, old_count);
	changes = arena_array(&t->arena, dropped + 1 + count, sizeof(*changes));
	if (dropped > 0) {
		drop_tombstones(v, m.id, old, dropped, changes, &t->arena);
		used = dropped + 1;
	}
	for (size_t i = 0; i < count; i++)
		changes[used++] = new_tombstone(&resources[i], m.highestmodseq, now, &t->arena);
	*intent_r = collection_attribute_intent(m.id, (struct attribute_changes){ .at = changes, .count = used });
	arena_fini(&scratch);
	return collection_close_view(&v, e);
}
