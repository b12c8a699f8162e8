/* export_account.h - the parts of a user's export that are not mail (docs/reference/import.md). A failure stays in X.
 */
#ifndef ROOST_CLI_EXPORT_ACCOUNT_H
#define ROOST_CLI_EXPORT_ACCOUNT_H

#include <jansson.h>

#include "config.h"
#include "export_files.h"

/* For `roost import` (docs/internals/formats.md, "Exports"). */
#define EXPORT_ACCOUNT_FILE "roost-account.json"
#define EXPORT_COLLECTIONS_DIR "roost-collections"

struct account_export {
	struct export_files *files;
	const struct config *config;
	const char *user;
	json_t *account; /* the content of EXPORT_ACCOUNT_FILE; the caller creates and releases it */
	size_t refused;  /* collections that the server could not export */
};

void export_rules(struct account_export *x);
void export_aliases(struct account_export *x);
void export_identities(struct account_export *x);
/* The user's calendars, or their address books. Those that the server refuses are named and left out, so that they do
 * not prevent the export of the mail. False: the server is of a release that cannot read them. */
bool export_collections(struct account_export *x, bool are_calendars);
/* Write EXPORT_ACCOUNT_FILE, unless it would be empty. */
void export_account_file(struct account_export *x);

#endif
