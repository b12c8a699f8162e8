/* slot_sets.c - an entry has the members of one set in one segment. It is an unordered array of 16-bit offsets while
 * that is smaller than a bitmap. An empty entry is removed. */
#include "slot_sets.h"

#include <string.h>

#include "registry_index.h"

#define BITMAP_BYTES (SEGMENT_SLOTS / 8)
#define SET_KEY_HEAD 6 /* INDEX_MARK, a letter and the set; the segment follows */
#define SET_KEY_SIZE (SET_KEY_HEAD + 4)

union segment {
	uint8_t bits[BITMAP_BYTES];
	uint16_t offsets[BITMAP_BYTES / 2];
	uint64_t words[BITMAP_BYTES / 8];
};

static struct bytes segment_key(uint8_t key[SET_KEY_SIZE], uint32_t set, uint32_t segment)
{
	key[0] = INDEX_MARK;
	key[1] = INDEX_SET;
	(void)bytes_write_be(key + 2, (uint64_t)set << 32 | segment, 8);
	return bytes_make(key, SET_KEY_SIZE);
}

static void set_segment_bit(union segment *s, uint16_t offset, bool is_set)
{
	uint8_t *byte = &s->bits[offset / 8 % BITMAP_BYTES];
	const unsigned bit = 1u << offset % 8;

	*byte = (uint8_t)(is_set ? *byte | bit : *byte & ~bit);
}

/* Returns the size of the entry. */
static size_t load_segment(union segment *s, struct bytes value)
{
	value = bytes_sub(value, 0, sizeof(*s));
	if (value.n > 0)
		memcpy(s, value.p, value.n);
	return value.n;
}

static void convert_to_bitmap(union segment *s, size_t count)
{
	union segment bitmap = { 0 };

	for (size_t i = 0; i < count; i++)
		set_segment_bit(&bitmap, s->offsets[i], true);
	*s = bitmap;
}

/* Returns the new size of the entry. */
static size_t change_segment(union segment *s, size_t size, uint16_t offset, bool is_member)
{
	size_t count = size / 2, at = 0;

	if (size == BITMAP_BYTES) {
		set_segment_bit(s, offset, is_member);
		return is_member || !bytes_is_zero(bytes_make(s, size)) ? size : 0;
	}
	while (at < count && s->offsets[at] != offset)
		at++;
	if (is_member && at == count)
		s->offsets[count++] = offset;
	else if (!is_member && at < count)
		s->offsets[at] = s->offsets[--count];
	if (2 * count == BITMAP_BYTES)
		convert_to_bitmap(s, count);
	return 2 * count;
}

void slot_set_change(struct kv_txn *t, uint32_t set, uint32_t slot, bool is_member)
{
	uint8_t room[SET_KEY_SIZE];
	const struct bytes key = segment_key(room, set, slot / SEGMENT_SLOTS);
	struct bytes value = BYTES_NONE;
	union segment s;
	size_t size;

	if (kv_has_failed(t) || kv_get(t, INDEX_TABLE, key, &value) == KV_FAILED)
		return;
	size = change_segment(&s, load_segment(&s, value), (uint16_t)(slot % SEGMENT_SLOTS), is_member);
	(void)(size > 0 ? kv_put(t, INDEX_TABLE, key, bytes_make(&s, size)) : kv_del(t, INDEX_TABLE, key));
}

#define NO_SEGMENT UINT32_MAX

/* Remove the slots that SET lacks from COMMON. Returns SEGMENT if some remain, and otherwise the next one to try. */
static uint32_t narrow_segment(struct kv_txn *t, uint32_t set, uint32_t segment, union segment *common)
{
	uint8_t room[SET_KEY_SIZE];
	const struct bytes key = segment_key(room, set, segment);
	struct bytes found, value;
	uint64_t remaining = 0;
	union segment s;

	if (kv_get_from(t, INDEX_TABLE, key, &found, &value) != KV_OK ||
	    !bytes_starts(found, bytes_sub(key, 0, SET_KEY_HEAD)))
		return NO_SEGMENT;
	if (!bytes_equal(found, key))
		return (uint32_t)bytes_read_be(bytes_from(found, SET_KEY_HEAD));
	if (load_segment(&s, value) < BITMAP_BYTES)
		convert_to_bitmap(&s, value.n / 2);
	for (size_t i = 0; i < BITMAP_BYTES / 8; i++)
		remaining |= common->words[i] &= s.words[i];
	return remaining != 0 ? segment : segment + 1;
}

/* The same for all sets. One that rules a segment out moves to the front, since it is likely to do so again. */
static uint32_t intersect_segment(struct kv_txn *t, uint32_t *sets, size_t count, uint32_t segment,
                                  union segment *common_r)
{
	memset(common_r, 0xff, sizeof(*common_r));
	for (size_t i = 0; i < count; i++) {
		const uint32_t set = sets[i], next = narrow_segment(t, set, segment, common_r);

		if (next != segment) {
			memmove(sets + 1, sets, i * sizeof(*sets));
			sets[0] = set;
			return next;
		}
	}
	return segment;
}

void slot_sets_intersect(struct kv_txn *t, uint32_t *sets, size_t count, uint32_t first, slot_fn *fn, void *arg)
{
	for (uint32_t segment = first / SEGMENT_SLOTS; segment != NO_SEGMENT;) {
		union segment common;
		const uint32_t next = intersect_segment(t, sets, count, segment, &common);

		for (uint32_t i = 0; next == segment && i < SEGMENT_SLOTS; i++) {
			const uint32_t slot = segment * SEGMENT_SLOTS + i;

			if ((common.bits[i / 8] >> i % 8 & 1) != 0 && slot >= first && !fn(arg, slot))
				return;
		}
		segment = next != segment ? next : segment + 1;
	}
}
