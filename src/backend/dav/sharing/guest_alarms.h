/* guest_alarms.h - the alarms that a guest has set for the events of a shared calendar.
 *
 * A guest sees the owner's alarms of an event until they change them, and from then on their own. For the owner and for
 * address books, these functions do nothing. Those without a mail_error set the response when they return false. */
#ifndef ROOST_BACKEND_DAV_GUEST_ALARMS_H
#define ROOST_BACKEND_DAV_GUEST_ALARMS_H

#include "dav_request.h"

#define GUEST_MAX_EVENT_ALARM_BYTES (32u << 10)
#define GUEST_MAX_ALARM_BYTES (256u << 10) /* of one guest in all calendars of one owner */

/* Read the user's alarms, once for each request. Call it after looking up the resources, so that the alarms are not
 * older than those, and before the other functions. */
bool guest_alarms_load(struct dav_request *r, struct mail_error *e);
/* Whether the user has their own alarms for RESOURCE. */
bool guest_alarms_exist(const struct dav_request *r, const struct resource *resource);
/* Give RESOURCE the ETag that the user sees; a second call changes nothing. REQUEST is the hash of a PUT, or 0. */
void guest_alarms_set_etag(const struct dav_request *r, struct resource *resource, uint64_t request);
/* Put the user's alarms into DATA, which has the text of RESOURCE. */
void guest_alarms_show(const struct dav_request *r, const struct resource *resource, struct buffer *data);

/* Give OBJECT, the tree of PUT's data, the owner's alarms, and update that data. *ALARMS_R is for guest_alarms_save(),
 * and is empty if the user has none of their own. */
bool guest_alarms_separate(struct dav_request *r, struct resource_put *put, struct vcomponent *object,
                           struct bytes *alarms_r);
/* Store them, and unload the earlier ones. PUT must be committed afterwards, so that the user's other devices see a
 * change. */
bool guest_alarms_save(struct dav_request *r, const struct resource_put *put, struct bytes alarms);

#endif
