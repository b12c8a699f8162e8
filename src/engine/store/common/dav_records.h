/* dav_records.h - the attributes of calendars and address books that the store has to know (docs/internals/formats.md).
 */
#ifndef ROOST_STORE_COMMON_DAV_RECORDS_H
#define ROOST_STORE_COMMON_DAV_RECORDS_H

/* The user of the attributes that remember the names of removed resources. They are written on a full disk too. */
#define TOMBSTONES_USER "-dav-gone"

#endif
