/* calendar_settings.h - the properties of a calendar that the server acts on, in Cyrus's stored forms. On a task's
 * thread, with no view open. Rights are not checked, and results are in the task's arena. */
#ifndef ROOST_BACKEND_DAV_CALENDAR_SETTINGS_H
#define ROOST_BACKEND_DAV_CALENDAR_SETTINGS_H

#include "collection.h"

/* The CalDAV property of a home that has the segment of the default calendar. */
#define CALENDAR_DEFAULT_PROPERTY "schedule-default-calendar"

/* The names of components, ending with NULL. A component set is stored as a decimal number, in which bit N stands for
 * the name at index N. */
extern const char *const calendar_component_names[];
unsigned calendar_components(struct mail_task *t, const struct collection *c);
/* Whether the component set of C allows resources of KIND. */
bool calendar_accepts(struct mail_task *t, const struct collection *c, enum resource_kind kind);
/* Whether its owner has excluded C from their busy times. */
bool calendar_is_transparent(struct mail_task *t, const struct collection *c);
/* The zone of floating times in C, for ical_context_new(). */
struct bytes calendar_time_zone(struct mail_task *t, const struct collection *c);
/* Whether TEXT can be such a zone: a VCALENDAR with one VTIMEZONE. */
bool calendar_is_time_zone(struct bytes text);
/* The calendar in the tree ROOT that receives invitations of KIND: the one that its owner has chosen, or else
 * DAV_DEFAULT, or else the oldest, among those that exist and accept KIND. Errors: NO_MAILBOX if there is none. */
bool calendar_default(struct mail_task *t, struct bytes root, enum resource_kind kind, struct collection *c_r,
                      struct mail_error *e);
/* Check that the user of ROOT can still receive invitations without C, which may be any collection. The caller holds
 * the lock of ROOT until C is deleted. Errors: CANNOT if it is their last calendar for events. */
bool calendar_check_dispensable(struct mail_task *t, struct bytes root, const struct collection *c,
                                struct mail_error *e);

#endif
