/* import_dav.h - the import of calendars and address books by CalDAV and CardDAV (docs/reference/import.md). */
#ifndef ROOST_CLI_IMPORT_DAV_H
#define ROOST_CLI_IMPORT_DAV_H

#include <jansson.h>

#include "import_private.h"

struct collection_remote;

/* Check the options that begin with --dav. */
bool import_dav_check_options(const struct args *a, struct fault *why);
/* Let the user's calendars and address books follow those at --dav, or compare them if the user is being checked. Every
 * failure is reported as a problem. */
void import_dav(struct import_user *u);
/* Report what Roost lacks of the collection that ENTRY of an export's account file describes, and whose text is FILE.
 * False with the user's WHY. */
bool import_dav_check_export(struct import_user *u, const json_t *entry, struct bytes file, bool is_calendar);
/* Add the items of FILE, the text of an exported collection, whose UIDs the collection of R lacks. */
bool import_dav_add_export(struct collection_remote *r, struct bytes file, struct fault *why);

#endif
