/* user_job.h - have all servers of the murder rename or delete a user, and wait for them. */
#ifndef ROOST_VERBS_USER_JOB_H
#define ROOST_VERBS_USER_JOB_H

#include "buffer.h"
#include "config.h"
#include "fault.h"
#include "printer.h"

/* TO is NULL: the user is deleted; PURGES: for good, with what is kept to be had back. Prints what each server has
 * done, and which will do it later; their names are appended to POSTPONED, which may be NULL. Blocks the calling
 * thread. False with WHY: nothing was changed, or the mupdate server was lost while the servers were at it, which WHY
 * says. */
bool user_job_run(const struct config *config, const char *from, const char *to, bool purges, struct buffer *postponed,
                  struct fault *why);
/* Purge the owner of INBOX in the same way, but print nothing, and do not wait for the frontends. */
bool user_job_purge(const struct config *config, struct bytes inbox, struct fault *why);
/* Print those that are under way. False with WHY. */
bool user_job_list(const struct config *config, struct printer *out, struct fault *why);

#endif
