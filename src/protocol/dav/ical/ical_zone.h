/* ical_zone.h - time zones as tables of their transitions, in a cache that all threads share. */
#ifndef ROOST_PROTOCOL_DAV_ICAL_ZONE_H
#define ROOST_PROTOCOL_DAV_ICAL_ZONE_H

#include <stdatomic.h>

#include "ical_time.h"
#include "vobject.h"

/* Rules are expanded for these years. A later year is treated as the last one that has the same calendar. */
#define ICAL_ZONE_FIRST_YEAR 1900
#define ICAL_ZONE_LAST_YEAR 2130

struct zone_transition {
	int64_t utc;
	int32_t before, after;
};

/* It never changes. In the conversions, NULL is UTC. */
struct ical_zone {
	atomic_size_t references;
	int64_t min_offset, max_offset;
	int64_t defined_until; /* from this time on, its offsets come from the system's database */
	size_t count;          /* 0: the zone is unusable */
	struct zone_transition transitions[];
};

/* The zone that a VTIMEZONE defines, or that the system knows by an IANA name, also behind a prefix, or by a name of
 * Windows. It is valid until A is freed. The work reduces *STEPS. NULL: it is unknown, malformed or beyond the limits,
 * or no steps were left. */
const struct ical_zone *ical_zone_defined(const struct vcomponent *vtimezone, int64_t *steps, struct arena *a);
const struct ical_zone *ical_zone_named(struct bytes name, int64_t *steps, struct arena *a);
/* The zone that an object means by NAME. Its own VTIMEZONE, which may be NULL, comes first, so that its times do not
 * depend on the server. If that lacks later transitions of the IANA zone NAME, the system's data continues it. */
const struct ical_zone *ical_zone_of(const struct vcomponent *vtimezone, struct bytes name, int64_t *steps,
                                     struct arena *a);
/* Keep ZONE, which may be NULL, valid until A is freed. Returns ZONE. */
const struct ical_zone *ical_zone_keep(const struct ical_zone *zone, struct arena *a);
/* Whether two zones have the same offsets from START to END. */
bool ical_zones_agree(const struct ical_zone *a, const struct ical_zone *b, int64_t start, int64_t end);
/* A new VTIMEZONE with NAME that has the offsets of ZONE from the time FROM on. */
struct vcomponent *ical_zone_component(const struct ical_zone *zone, struct bytes name, int64_t from, struct arena *a);

/* A time that is skipped or repeated has the offset from before the transition (RFC 5545 section 3.3.5). */
int64_t ical_zone_to_utc(const struct ical_zone *zone, int64_t local);
int64_t ical_zone_to_local(const struct ical_zone *zone, int64_t utc);
/* The bounds of local time minus UTC, which are within one day. */
int64_t ical_zone_min_offset(const struct ical_zone *zone);
int64_t ical_zone_max_offset(const struct ical_zone *zone);

/* ---- the sources of named zones ---- */

/* The IANA name for a name that Windows or Outlook uses, or NULL. */
const char *ical_windows_zone(struct bytes name);
/* Whether NAME may be passed to ical_system_zone(). */
bool ical_is_iana_name(struct bytes name);
/* Append libical's VTIMEZONE for NAME, or nothing. It is wrong in some past years, so it is only for clients. */
void ical_system_zone(const char *name, struct buffer *to);
/* From UTC on, local time is OFFSET ahead. Return false to fail. */
typedef bool ical_offset_fn(void *arg, int64_t utc, int64_t offset);
/* Call FN for the offsets in FILE, which is from the system's database. False: it is malformed. */
bool ical_read_tzif(struct bytes file, ical_offset_fn *fn, void *arg);

#endif
