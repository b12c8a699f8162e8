/* dav_recovery.h - keeps a client synchronizing when its change cannot be stored as it is. */
#ifndef ROOST_BACKEND_DAV_RECOVERY_H
#define ROOST_BACKEND_DAV_RECOVERY_H

#include "dav_request.h"

/* Correct the faults in the data of PUT whose meaning is clear. Returns whether the data has changed. */
bool dav_repair_data(struct dav_request *r, struct resource_put *put);
/* Whether PUT, which exceeds a quota, is a small change of a resource that fits into the reserve above that. */
bool dav_fits_quota_reserve(struct dav_request *r, const struct resource_put *put);
/* After R has failed: if that was the final refusal of a change, list its target in the next synchronization. */
void dav_offer_stored_version(struct dav_request *r);

#endif
