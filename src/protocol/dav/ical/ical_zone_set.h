/* ical_zone_set.h - gives each time zone of a file or a message one name and one definition. */
#ifndef ROOST_PROTOCOL_DAV_ICAL_ZONE_SET_H
#define ROOST_PROTOCOL_DAV_ICAL_ZONE_SET_H

#include "ical.h"

/* The zones of objects that are joined into one file. The set lives in A. */
struct ical_zone_set *ical_zone_set_new(struct arena *a);
/* Add the zones that CALENDAR uses. Returns CALENDAR, or a copy in A if a zone needs another name. */
const struct vcomponent *ical_zone_set_add(struct ical_zone_set *set, const struct vcomponent *calendar,
                                           struct arena *a);
/* Append a VTIMEZONE for each. */
void ical_zone_set_write(const struct ical_zone_set *set, struct buffer *to);
/* Whether IMPORTED has the components of STORED with the same times, although a set may have added, exchanged or
 * renamed its zones. */
bool ical_is_same_after_export(const struct vcomponent *imported, const struct vcomponent *stored, struct arena *a);

/* Define the zones that CALENDAR only names or defines for too short a time, if the system knows them. */
void ical_define_zones(struct ical_context *x, struct vcomponent *calendar, struct arena *a);
/* Prepare MESSAGE for being merged into STORED, which may be NULL. If it changes or cancels single instances, the
 * result is a copy in A, with new names for the zones that mean other times in STORED. Otherwise it is MESSAGE. */
struct vcomponent *ical_separate_zones(struct ical_context *x, struct vcomponent *message,
                                       const struct vcomponent *stored, struct arena *a);

#endif
