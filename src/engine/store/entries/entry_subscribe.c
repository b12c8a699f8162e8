/* entry_subscribe.c - SUBSCRIBE: a user subscribes to a name, or does no more. */
#include "apply_private.h"
#include "entry_row.h"
#include "suffix.h"

static void write_subscribe(struct buffer *to, const struct entry *e)
{
	buffer_add_u8(to, e->subscribe.is_on);
	buffer_add_bytes32(to, e->subscribe.user);
	buffer_add_bytes32(to, e->subscribe.name);
}

static bool read_subscribe(struct cursor *c, struct arena *a, const struct entry_header *h, struct entry *e)
{
	uint8_t on;

	(void)a;
	(void)h;
	if (!cursor_u8(c, &on) || on > 1)
		return false;
	e->subscribe.is_on = on != 0;
	return cursor_bytes32(c, MAILBOX_NAME_MAX, &e->subscribe.user) &&
	       cursor_bytes32(c, MAILBOX_NAME_MAX, &e->subscribe.name);
}

/* User, NUL, name. */
static void make_key(struct buffer *key, const struct entry *e)
{
	buffer_add(key, e->subscribe.user);
	buffer_add_u8(key, '\0');
	buffer_add(key, e->subscribe.name);
}

static enum kv_result apply_subscribe(struct kv_txn *t, const struct entry *e, struct arena *a,
                                      struct store_changes *changes)
{
	changes_note(changes, store_change_of_user(e->subscribe.user), STORE_CHANGE_SUBSCRIPTIONS);
	return index_subscribe(t, e->subscribe.user, e->subscribe.name, e->subscribe.is_on);
}

static bool salvage_subscribe(struct salvage *s, const struct entry *e, struct fault *why)
{
	struct buffer key = { 0 };
	struct subscription *sub;

	(void)why;
	make_key(&key, e);
	sub = map_get(&s->subscriptions, buffer_bytes(&key));
	if (sub == NULL) {
		sub = arena_zalloc(&s->arena, sizeof(*sub));
		sub->user = arena_copy(&s->arena, e->subscribe.user);
		sub->name = arena_copy(&s->arena, e->subscribe.name);
		sub->was_on = s->before.is_subscribed(s->before.arg, e->subscribe.user, e->subscribe.name);
		(void)map_put(&s->subscriptions, buffer_bytes(&key), sub);
	}
	buffer_fini(&key);
	sub->is_on = e->subscribe.is_on;
	sub->epoch = e->epoch;
	sub->lsn = e->lsn;
	return true;
}

const struct entry_row entry_subscribe = {
	.write = write_subscribe,
	.read = read_subscribe,
	.apply = apply_subscribe,
	.salvage = salvage_subscribe,
};
