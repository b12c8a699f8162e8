/* hash_index.h - a compact map from 64-bit keys to indexes of an array. Zero-initialize it. Nothing can be removed. */
#ifndef ROOST_MAIL_LEDGER_HASH_INDEX_H
#define ROOST_MAIL_LEDGER_HASH_INDEX_H

#include <stddef.h>
#include <stdint.h>

struct hash_index {
	struct __attribute__((packed, aligned(4))) hash_slot {
		uint64_t key;
		uint32_t value; /* 0: the slot is free */
	} * slots;
	size_t slot_count, count;
};

void hash_index_fini(struct hash_index *h);
/* 0: KEY is missing. */
uint32_t hash_index_get(const struct hash_index *h, uint64_t key);
/* VALUE is not 0. */
void hash_index_put(struct hash_index *h, uint64_t key, uint32_t value);

#endif
