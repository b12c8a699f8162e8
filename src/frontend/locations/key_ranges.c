/* key_ranges.c - LOW is the key of a range, and HIGH its value. Ranges that touch are merged. */
#include "key_ranges.h"

/* A table has no empty key. */
static struct bytes as_table_key(struct bytes low)
{
	return low.n == 0 ? BYTES_LIT("\0") : bytes_sub(low, 0, KV_KEY_MAX);
}

static bool reaches(struct bytes high, struct bytes key)
{
	return high.n == 0 || bytes_compare(high, key) >= 0;
}

/* The range that contains KEY, or ends just before it. */
static bool find_range(struct kv_txn *t, size_t table, struct bytes key, struct bytes *low_r, struct bytes *high_r)
{
	*low_r = as_table_key(key);
	return (kv_get(t, table, *low_r, high_r) == KV_OK || kv_before(t, table, *low_r, low_r, high_r) == KV_OK) &&
	       reaches(*high_r, key);
}

static void assign(struct buffer *to, struct bytes value)
{
	buffer_clear(to);
	buffer_add(to, value);
}

void key_ranges_add(struct kv_txn *t, size_t table, struct bytes low, struct bytes high)
{
	struct buffer first = { 0 }, end = { 0 }, merged = { 0 };
	struct bytes other_low, other_high;

	assign(&first, find_range(t, table, low, &other_low, &other_high) ? other_low : as_table_key(low));
	assign(&end, high);
	while (kv_get_from(t, table, buffer_bytes(&first), &other_low, &other_high) == KV_OK &&
	       reaches(buffer_bytes(&end), other_low)) {
		if (end.n > 0 && reaches(other_high, buffer_bytes(&end)))
			assign(&end, other_high);
		assign(&merged, other_low);
		if (kv_del(t, table, buffer_bytes(&merged)) != KV_OK)
			break;
	}
	if (!kv_has_failed(t))
		(void)kv_put(t, table, buffer_bytes(&first), buffer_bytes(&end));
	buffer_fini(&first);
	buffer_fini(&end);
	buffer_fini(&merged);
}

bool key_ranges_find_gap(struct kv_txn *t, size_t table, struct bytes low, struct bytes high, struct bytes *gap_r)
{
	struct bytes range_low;

	if (!find_range(t, table, low, &range_low, gap_r))
		*gap_r = low;
	else if (gap_r->n == 0)
		return false;
	return high.n == 0 || bytes_compare(*gap_r, high) < 0;
}

void key_range_end(struct bytes prefix, struct buffer *to)
{
	assign(to, prefix);
	while (to->n > 0 && ++to->p[to->n - 1] == 0)
		to->n--;
}
