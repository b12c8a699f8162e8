/* recent.c - a table of claimed UIDs by mailbox, under one lock. */
#include "recent.h"

#include <stdio.h>
#include <stdlib.h>

#include "alloc.h"
#include "backend_private.h"
#include "recent_record.h"

#define STORE_INTERVAL_MS 1000

struct recent_row {
	mailbox_id_t mailbox; /* never changes, so it is read without the lock */
	uint32_t claimed;     /* highest UID that is nobody's recent any more */
	uint32_t uidvalidity;
};

void recent_init(struct recent *r)
{
	*r = (struct recent){ 0 };
	pthread_mutex_init(&r->lock, NULL);
}

void recent_fini(struct recent *r)
{
	map_fini_with(&r->claimed, free);
	map_fini(&r->unstored);
	pthread_mutex_destroy(&r->lock);
}

uint32_t recent_stored(struct store_view *v, const struct mailbox *m)
{
	const struct attribute of = { .user = BYTES_LIT(RECENT_USER), .name = BYTES_LIT(RECENT_NAME) };
	uint64_t uidvalidity, uid;
	struct bytes value;

	if (store_view_attribute(v, m->id, &of, &value, NULL) != STORE_OK ||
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

static void store_claim(struct backend *b, const struct mailbox *m, uint32_t uid)
{
	struct attribute claim = { .user = BYTES_LIT(RECENT_USER), .name = BYTES_LIT(RECENT_NAME) };
	char text[32];

	(void)snprintf(text, sizeof(text), "%u %u", m->uidvalidity, uid);
	claim.value = bytes_of(text);
	backend_post_attribute(b, m->name, &claim);
}

void recent_store(struct backend *b)
{
	struct recent *r = &b->recent;
	struct store_view *v = backend_may_serve(b) ? backend_view(b, NULL) : NULL;
	struct map_iter it = { 0 };
	struct map rows;
	struct mailbox m;
	struct bytes key;
	void *row;

	pthread_mutex_lock(&r->lock);
	rows = r->unstored;
	r->unstored = (struct map){ 0 };
	pthread_mutex_unlock(&r->lock);
	while (v != NULL && map_next(&rows, &it, &key, &row)) {
		if (store_view_mailbox_by_id(v, ((const struct recent_row *)row)->mailbox, &m, NULL) == STORE_OK)
			store_claim(b, &m, recent_claimed(r, v, &m));
	}
	store_view_close(&v);
	map_fini(&rows);
}

static void store_or_rest(void *arg)
{
	struct backend *b = arg;
	bool is_quiet;

	pthread_mutex_lock(&b->recent.lock);
	is_quiet = b->recent.unstored.n == 0;
	if (is_quiet)
		timer_free(&b->recent.timer);
	pthread_mutex_unlock(&b->recent.lock);
	if (!is_quiet)
		recent_store(b);
}

uint32_t recent_claim(struct shard *shard, struct store_view *v, const struct mailbox *m, uint32_t last)
{
	struct recent *r = &backend_of(shard)->recent;
	uint32_t before = recent_stored(v, m);
	struct recent_row *row;
	bool is_due = false;

	pthread_mutex_lock(&r->lock);
	row = map_get_u64(&r->claimed, m->id);
	before = higher_claim(row, m, before);
	if (last > before) {
		if (row == NULL) {
			row = must_alloc(sizeof(*row));
			row->mailbox = m->id;
			(void)map_put_u64(&r->claimed, m->id, row);
		}
		row->claimed = last;
		row->uidvalidity = m->uidvalidity;
		(void)map_put_u64(&r->unstored, m->id, row);
		is_due = r->timer == NULL && !shard->is_ending;
	}
	if (is_due) {
		r->shard = shard;
		r->timer = timer_new(shard->loop, store_or_rest, backend_of(shard));
		timer_start(r->timer, STORE_INTERVAL_MS, STORE_INTERVAL_MS);
	}
	pthread_mutex_unlock(&r->lock);
	if (is_due)
		recent_store(backend_of(shard));
	return before;
}

void recent_stop(struct shard *shard)
{
	struct recent *r = &backend_of(shard)->recent;

	pthread_mutex_lock(&r->lock);
	if (r->shard == shard)
		timer_free(&r->timer);
	pthread_mutex_unlock(&r->lock);
	recent_store(backend_of(shard));
}
