/* jmap_json.h - the dates of JMAP (RFC 8620 section 1.4) in jansson's values. Pure. */
#ifndef ROOST_PROTOCOL_JMAP_JSON_H
#define ROOST_PROTOCOL_JMAP_JSON_H

#include "json_values.h"

/* Read a Date as seconds since 1970 and minutes east of UTC. With ZONE_R NULL it must be a UTCDate. Fractions of a
 * second are dropped. */
bool jmap_read_date(const json_t *value, int64_t *seconds_r, int *zone_r);
/* A new Date in ZONE, which is a UTCDate if that is 0. Times outside the years 0 to 9999 are clamped. */
json_t *jmap_date(int64_t seconds, int zone);

#endif
