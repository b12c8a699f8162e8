/* recent.c - a table of claimed UIDs by mailbox, under one lock. */
#include "recent.h"

#include <stdlib.h>

#include "alloc.h"
#include "backend_private.h"
#include "recent_record.h"

#define STORE_INTERVAL_MS 60000

struct recent_row {
	uint32_t claimed; /* highest UID that is nobody's recent any more */
	uint32_t uidvalidity;
	bool is_unstored;
	uint64_t stored_ms;
};

struct recent_write {
	struct arena arena; /* holds what the intent points to */
	struct attribute_change change;
	struct intent intent;
	struct member_request request;
};

void recent_init(struct recent *r)
{
	*r = (struct recent){ 0 };
	pthread_mutex_init(&r->lock, NULL);
}

void recent_fini(struct recent *r)
{
	struct map_iter it = { 0 };
	struct bytes key;
	void *row;

	while (map_next(&r->claimed, &it, &key, &row))
		free(row);
	map_fini(&r->claimed);
	pthread_mutex_destroy(&r->lock);
}

uint32_t recent_stored(struct store_view *v, const struct mailbox *m)
{
	const struct attribute of = { .user = BYTES_LIT(RECENT_USER), .name = BYTES_LIT(RECENT_NAME) };
	uint64_t uidvalidity, uid;
	struct bytes value;
	struct fault why;

	if (store_view_attribute(v, m->id, &of, &value, &why) != STORE_OK ||
	    !bytes_to_u64(bytes_sub(value, 0, bytes_find(value, ' ')), UINT32_MAX, &uidvalidity) ||
	    !bytes_to_u64(bytes_from(value, bytes_find(value, ' ') + 1), UINT32_MAX, &uid) ||
	    uidvalidity != m->uidvalidity)
		return 0;
	return (uint32_t)uid;
}

/* Another member may have been the master since ROW, which may be NULL, was changed. */
static uint32_t higher_claim(const struct recent_row *row, const struct mailbox *m, uint32_t stored)
{
	return row != NULL && row->uidvalidity == m->uidvalidity && row->claimed > stored ? row->claimed : stored;
}

uint32_t recent_claimed(struct recent *r, struct store_view *v, const struct mailbox *m)
{
	uint32_t claimed = recent_stored(v, m);

	pthread_mutex_lock(&r->lock);
	claimed = higher_claim(map_get_u64(&r->claimed, m->id), m, claimed);
	pthread_mutex_unlock(&r->lock);
	return claimed;
}

/* loop_fn on the loop that submitted. */
static void free_write(void *arg)
{
	struct recent_write *w = arg;

	arena_fini(&w->arena);
	free(w);
}

static void store_claim(struct client *c, const struct mailbox *m, uint32_t uid)
{
	struct recent_write *w;

	if (c->shard->is_ending || !backend_may_serve(c->backend))
		return;
	w = must_calloc(1, sizeof(*w));
	w->change = (struct attribute_change){ .user = BYTES_LIT(RECENT_USER),
		                               .name = BYTES_LIT(RECENT_NAME),
		                               .value = bytes_of(arena_printf(&w->arena, "%u %u", m->uidvalidity, uid)),
		                               .is_set = true };
	w->intent = (struct intent){ .op = INTENT_ATTRIBUTE,
		                     .attribute = { .name = arena_copy(&w->arena, m->name),
		                                    .changes = { .at = &w->change, .count = 1 } } };
	w->request = (struct member_request){ .intent = &w->intent, .arena = &w->arena, .done = free_write, .arg = w };
	backend_submit(c->backend, &w->request);
}

uint32_t recent_claim(struct client *c, struct store_view *v, const struct mailbox *m, uint32_t last, bool is_select)
{
	const uint64_t now = loop_now_ms(c->shard->loop);
	struct recent *r = &c->backend->recent;
	uint32_t before = recent_stored(v, m);
	struct recent_row *row;
	bool is_due = false;

	pthread_mutex_lock(&r->lock);
	row = map_get_u64(&r->claimed, m->id);
	before = higher_claim(row, m, before);
	if (last > before) {
		is_due = is_select || row == NULL || now >= row->stored_ms + STORE_INTERVAL_MS;
		if (row == NULL) {
			row = must_alloc(sizeof(*row));
			(void)map_put_u64(&r->claimed, m->id, row);
		}
		*row = (struct recent_row){ last, m->uidvalidity, !is_due, is_due ? now : row->stored_ms };
	}
	pthread_mutex_unlock(&r->lock);
	if (is_due)
		store_claim(c, m, last);
	return before;
}

void recent_leave(struct client *c, mailbox_id_t mailbox)
{
	struct recent *r = &c->backend->recent;
	struct recent_row *row, was = { 0 };
	struct store_view *v;
	struct mailbox m;
	struct fault why;

	pthread_mutex_lock(&r->lock);
	row = map_get_u64(&r->claimed, mailbox);
	if (row != NULL) {
		was = *row;
		row->is_unstored = false;
	}
	pthread_mutex_unlock(&r->lock);
	if (!was.is_unstored || (v = backend_view(c->backend, &why)) == NULL)
		return;
	if (store_view_mailbox_by_id(v, mailbox, &m, &why) == STORE_OK && m.uidvalidity == was.uidvalidity &&
	    was.claimed > recent_stored(v, &m))
		store_claim(c, &m, was.claimed);
	store_view_close(&v);
}
