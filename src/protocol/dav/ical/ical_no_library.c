/* ical_no_library.c - replaces ical_library.c in a build without libical. */
#include "ical_rule.h"

#include "ical.h"
#include "ical_zone.h"

void ical_system_zone(const char *name, struct buffer *to) {}

bool ical_scaled_rule_expand(const struct ical_rule *rule, int64_t from, int64_t to, int64_t *steps, ical_time_fn *fn,
                             void *arg)
{
	return false;
}
