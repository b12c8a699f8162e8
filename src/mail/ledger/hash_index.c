/* hash_index.c - open addressing. Senders can choose some keys, so these are hashed with the process's seed. */
#include "hash_index.h"

#include <stdlib.h>

#include "alloc.h"
#include "map.h"

void hash_index_fini(struct hash_index *h)
{
	free(h->slots);
	*h = (struct hash_index){ 0 };
}

static struct hash_slot *hash_slot_of(const struct hash_index *h, uint64_t key)
{
	size_t at = (size_t)map_hash(bytes_make(&key, sizeof(key))) & (h->slot_count - 1);

	while (h->slots[at].value != 0 && h->slots[at].key != key)
		at = (at + 1) & (h->slot_count - 1);
	return &h->slots[at];
}

uint32_t hash_index_get(const struct hash_index *h, uint64_t key)
{
	return h->count == 0 ? 0 : hash_slot_of(h, key)->value;
}

static void grow_hash_index(struct hash_index *h)
{
	const struct hash_index old = *h;

	h->slot_count = old.slot_count == 0 ? 16 : 2 * old.slot_count;
	h->slots = must_calloc(h->slot_count, sizeof(*h->slots));
	for (size_t i = 0; i < old.slot_count; i++) {
		if (old.slots[i].value != 0)
			*hash_slot_of(h, old.slots[i].key) = old.slots[i];
	}
	free(old.slots);
}

void hash_index_put(struct hash_index *h, uint64_t key, uint32_t value)
{
	struct hash_slot *slot;

	if (h->count >= h->slot_count - h->slot_count / 5)
		grow_hash_index(h);
	slot = hash_slot_of(h, key);
	h->count += slot->value == 0;
	*slot = (struct hash_slot){ key, value };
}
