/* ical_no_library.c - replaces ical_library.c in a build without libical. */
#include "ical_zone.h"

#include "ical.h"

bool ical_is_built(void)
{
	return false;
}

void ical_system_zone(const char *name, struct buffer *to) {}
