/* vobject_version.h - decides which of two versions of an event, a task or a card is the later one. Pure. */
#ifndef ROOST_PROTOCOL_DAV_VOBJECT_VERSION_H
#define ROOST_PROTOCOL_DAV_VOBJECT_VERSION_H

#include "vobject.h"

struct vversion {
	uint64_t sequence;
	int64_t changed; /* INT64_MIN: unknown */
};

struct vversion vversion_of(const struct vcomponent *c);
/* The result is positive if A is later, negative if B is, and 0 if they are equal or the order is unknown. */
int vversion_compare(struct vversion a, struct vversion b);
/* The same for two cards, or for two VCALENDARs with one UID. */
int vversion_compare_objects(const struct vcomponent *a, const struct vcomponent *b);

#endif
