/* ical_cyrus.h - puts back what Cyrus removes from a calendar object when it stores it. New parts are in A. */
#ifndef ROOST_PROTOCOL_DAV_ICAL_CYRUS_H
#define ROOST_PROTOCOL_DAV_ICAL_CYRUS_H

#include "vobject.h"

/* Add the system's definitions of the zones that CALENDAR names and lacks. */
void ical_add_missing_zones(struct vcomponent *calendar, struct arena *a);
/* Add a user's alarms and properties. PERSONAL is the value of Cyrus's annotation, which contains a VPATCH. */
void ical_add_personal_data(struct vcomponent *calendar, struct bytes personal, struct arena *a);

#endif
