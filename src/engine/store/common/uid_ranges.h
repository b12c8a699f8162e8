/* uid_ranges.h - sets of UIDs that are stored as ascending, disjoint ranges. */
#ifndef ROOST_STORE_COMMON_UID_RANGES_H
#define ROOST_STORE_COMMON_UID_RANGES_H

#include "store_types.h"

/* Inline, because FETCH calls it for each message, usually with no ranges. */
static inline bool uid_ranges_contain(const struct uid_range *ranges, size_t count, uint32_t uid)
{
	size_t low = 0, high = count;

	while (low < high) {
		const size_t middle = low + (high - low) / 2;

		if (ranges[middle].last < uid)
			low = middle + 1;
		else
			high = middle;
	}
	return low < count && ranges[low].first <= uid;
}

#endif
