/* itip_history.c - the entries of histories, and their stored form (docs/internals/formats.md). */
#include "itip_history.h"

#include <string.h>

#include "arena_grow.h"
#include "cursor.h"

#define ITIP_ENTRY_SIZE 29

const struct itip_entry *itip_history_find(const struct itip_history *h, enum itip_entry_kind kind, int64_t instance)
{
	for (size_t i = 0; i < h->count; i++) {
		if (h->at[i].kind == kind && h->at[i].instance == instance)
			return &h->at[i];
	}
	return NULL;
}

static void drop_history_entry(struct itip_history *h, size_t index)
{
	h->count--;
	memmove(h->at + index, h->at + index + 1, (h->count - index) * sizeof(*h->at));
	h->has_changed = true;
}

void itip_history_remove(struct itip_history *h, enum itip_entry_kind kind, int64_t instance)
{
	const struct itip_entry *e = itip_history_find(h, kind, instance);

	if (e != NULL)
		drop_history_entry(h, (size_t)(e - h->at));
}

void itip_history_add(struct itip_history *h, struct itip_entry e, struct arena *a)
{
	size_t oldest = 0;

	itip_history_remove(h, e.kind, e.instance);
	if (h->count == ITIP_PAGE_ENTRIES) {
		while (oldest + 1 < h->count && h->at[oldest].instance == ITIP_MASTER)
			oldest++;
		drop_history_entry(h, oldest);
	}
	h->at = arena_grow(a, h->at, h->count, &h->cap, sizeof(*h->at));
	h->at[h->count++] = e;
	h->has_changed = true;
}

static bool take_history_entry(struct cursor *c, uint64_t *key_r, struct itip_entry *e)
{
	uint64_t instance, stamp;
	uint8_t kind;

	if (!cursor_u64le(c, key_r) || !cursor_u8(c, &kind) || !cursor_u64le(c, &instance) ||
	    !cursor_u32le(c, &e->sequence) || !cursor_u64le(c, &stamp))
		return false;
	e->kind = (enum itip_entry_kind)kind;
	e->instance = (int64_t)instance;
	e->stamp = (int64_t)stamp;
	return true;
}

static void add_history_entry(struct buffer *to, uint64_t key, const struct itip_entry *e)
{
	buffer_add_u64le(to, key);
	buffer_add_u8(to, (uint8_t)e->kind);
	buffer_add_u64le(to, (uint64_t)e->instance);
	buffer_add_u32le(to, e->sequence);
	buffer_add_u64le(to, (uint64_t)e->stamp);
}

struct itip_history itip_history_read(struct bytes page, uint64_t key, struct arena *a)
{
	struct itip_history h = { 0 };
	struct cursor c = cursor_of(page);
	struct itip_entry e;
	uint64_t found;

	while (take_history_entry(&c, &found, &e)) {
		if (found == key)
			itip_history_add(&h, e, a);
	}
	h.has_changed = false;
	return h;
}

void itip_history_write(struct buffer *to, struct bytes page, uint64_t key, const struct itip_history *h)
{
	const size_t room = (ITIP_PAGE_ENTRIES - h->count) * ITIP_ENTRY_SIZE;
	struct cursor c = cursor_of(page);
	struct buffer others = { 0 };
	struct itip_entry e;
	uint64_t found;

	while (take_history_entry(&c, &found, &e)) {
		if (found != key)
			add_history_entry(&others, found, &e);
	}
	buffer_add(to, bytes_from(buffer_bytes(&others), others.n > room ? others.n - room : 0));
	buffer_fini(&others);
	for (size_t i = 0; i < h->count; i++)
		add_history_entry(to, key, &h->at[i]);
}
