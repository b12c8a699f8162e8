/* utc.h - moments in UTC, as text. Pure. */
#ifndef ROOST_BASE_UTC_H
#define ROOST_BASE_UTC_H

#include <stdint.h>

#define UTC_TEXT 32
#define UTC_READABLE "%Y-%m-%dT%H:%M:%SZ"
#define UTC_IN_HTTP "%a, %d %b %Y %H:%M:%S GMT"
#define UTC_IN_NAMES "%Y%m%dT%H%M%SZ" /* of files and mailboxes */

/* Write SECONDS since 1970-01-01 as FORMAT, one for strftime(), says; "?" if there is no such date. */
void utc_text(int64_t seconds, const char *format, char text[UTC_TEXT]);

#endif
