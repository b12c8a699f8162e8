/* import_scripts.h - the import of Sieve scripts (docs/reference/import.md). */
#ifndef ROOST_CLI_IMPORT_SCRIPTS_H
#define ROOST_CLI_IMPORT_SCRIPTS_H

#include "import_private.h"

/* Let the user's scripts follow those of the source, or compare them if the user is being checked. A fault of the
 * source or of one script is reported as a problem. False with the user's WHY: the backend or the state has failed. */
bool import_scripts(struct import_user *u);
/* A step of the job, after all folders and rights: name the rules of the user's active script in Roost that will fail.
 */
void import_scripts_forecast(struct import_job *j, struct import_account *account);

#endif
