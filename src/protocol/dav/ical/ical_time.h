/* ical_time.h - dates, times and durations as text. A local time counts seconds as if its zone were UTC. Pure. */
#ifndef ROOST_PROTOCOL_DAV_ICAL_TIME_H
#define ROOST_PROTOCOL_DAV_ICAL_TIME_H

#include "arena.h"

#define ICAL_DAY INT64_C(86400)
#define ICAL_MIN_TIME INT64_C(-62167219200) /* the years 0 to 9999 */
#define ICAL_MAX_TIME INT64_C(253402300799)

enum ical_form { ICAL_DATE, ICAL_LOCAL, ICAL_UTC };

/* Days and weeks follow the clock of a zone, and the rest of a duration is exact. Both are in seconds. */
struct ical_length {
	int64_t nominal, exact;
};

bool ical_read_time(struct bytes text, int64_t *local_r, enum ical_form *form_r);
struct bytes ical_time_text(int64_t local, enum ical_form form, struct arena *a);
bool ical_read_duration(struct bytes text, struct ical_length *length_r);

static inline int64_t ical_min(int64_t a, int64_t b)
{
	return a < b ? a : b;
}

static inline int64_t ical_max(int64_t a, int64_t b)
{
	return a > b ? a : b;
}

/* Division that rounds down, and its remainder. B is positive. */
static inline int64_t ical_floor(int64_t a, int64_t b)
{
	return a / b - (a % b < 0);
}

static inline int64_t ical_modulo(int64_t a, int64_t b)
{
	return a - ical_floor(a, b) * b;
}

/* Move an open end of a range to where arithmetic is safe, still beyond every time plus or minus any duration. */
static inline int64_t ical_finite(int64_t time)
{
	return ical_max(-(INT64_C(1) << 48), ical_min(time, INT64_C(1) << 48));
}

#endif
