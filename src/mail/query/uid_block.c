/* uid_block.c - whoever comes first writes a UID; the others find it there. */
#include "uid_block.h"

#include <stdlib.h>
#include <string.h>

#include "alloc.h"

struct uid_block *uid_block_new(size_t count)
{
	size_t cap = count + count / 16 + 4;
	struct uid_block *b = must_alloc(sizeof(*b) + cap * sizeof(*b->at));

	atomic_init(&b->refs, 1);
	(void)pthread_mutex_init(&b->lock, NULL);
	b->used = 0;
	b->cap = cap;
	return b;
}

struct uid_block *uid_block_hold(struct uid_block *b)
{
	(void)atomic_fetch_add(&b->refs, 1);
	return b;
}

void uid_block_release(struct uid_block **b)
{
	if (*b != NULL && atomic_fetch_sub(&(*b)->refs, 1) == 1) {
		(void)pthread_mutex_destroy(&(*b)->lock);
		free(*b);
	}
	*b = NULL;
}

static bool extend(struct uid_block *b, size_t count, uint32_t uid)
{
	bool has;

	(void)pthread_mutex_lock(&b->lock);
	if (count == b->used && b->used < b->cap)
		b->at[b->used++] = uid;
	has = count < b->used && b->at[count] == uid;
	(void)pthread_mutex_unlock(&b->lock);
	return has;
}

void uid_block_append(struct uid_block **b, size_t count, uint32_t uid)
{
	struct uid_block *copy;

	if (extend(*b, count, uid))
		return;
	copy = uid_block_new(count + 1);
	memcpy(copy->at, (*b)->at, count * sizeof(*copy->at));
	copy->at[count] = uid;
	copy->used = count + 1;
	uid_block_release(b);
	*b = copy;
}

size_t uid_position(const uint32_t *at, size_t count, uint32_t uid)
{
	size_t low = 0;

	while (low < count) {
		size_t mid = low + (count - low) / 2;

		if (at[mid] < uid)
			low = mid + 1;
		else
			count = mid;
	}
	return low;
}

size_t uid_block_remove(struct uid_block **b, size_t count, const uint32_t *gone, size_t gone_count)
{
	const uint32_t *at = (*b)->at;
	/* Nobody else can come to hold what only the caller holds. */
	struct uid_block *to = atomic_load(&(*b)->refs) == 1 ? *b : uid_block_new(count);
	size_t from = 0, kept = 0;

	for (size_t g = 0; g <= gone_count; g++) {
		size_t end = g == gone_count ? count : from + uid_position(at + from, count - from, gone[g]);

		if (to->at + kept != at + from)
			memmove(to->at + kept, at + from, (end - from) * sizeof(*at));
		kept += end - from;
		from = end < count && at[end] == gone[g] ? end + 1 : end;
	}
	to->used = kept;
	if (to != *b)
		uid_block_release(b);
	*b = to;
	return kept;
}
