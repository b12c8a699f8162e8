/* itip_import.h - merges imported instances into the stored event of their UID. Pure. */
#ifndef ROOST_PROTOCOL_DAV_ITIP_IMPORT_H
#define ROOST_PROTOCOL_DAV_ITIP_IMPORT_H

#include "vobject.h"

enum itip_merge { ITIP_MERGED, ITIP_MERGE_UNCHANGED, ITIP_MERGE_OUTDATED, ITIP_MERGE_REFUSED };

/* Whether OBJECT is a calendar that has instances without their master. */
bool itip_has_only_instances(const struct vcomponent *object);
/* Change STORED, which then borrows from IMPORTED and A. */
enum itip_merge itip_merge_instances(struct vcomponent *stored, const struct vcomponent *imported, bool keeps_newer,
                                     struct arena *a);

#endif
