/* job_watch.h - follows the directory's jobs: renames, deletions and moves of users.
 *
 * The directory first lists the jobs that are under way, and then reports each change. The callbacks start their own
 * jobs after that list, and end the call when those are over. A watch has a link of its own, because it can last for
 * hours. It does not resume after a lost connection, since a job may have ended unseen. */
#ifndef ROOST_CLI_JOB_WATCH_H
#define ROOST_CLI_JOB_WATCH_H

#include "directory_link.h"

#define JOB_QUIET_MS 600000 /* without news of a job; a server may have a very large mailbox to read */

struct job_watch {
	struct directory_call call; /* for the callbacks, which end it with DIRECTORY_OK, or set WHY and refuse */
	bool has_listed;            /* they set this when the list has ended */
};

/* ACTION completes "the mupdate server is too old to". WHY is set if the result is DIRECTORY_REFUSED. The results
 * DIRECTORY_LOST and DIRECTORY_LATE occur only after the list, and the caller explains what they mean for its jobs. */
enum directory_outcome job_watch_run(struct job_watch *w, const struct config *config, const char *action,
                                     const struct mupdate_client_events *events, void *arg, struct fault *why);
/* A refusal or a job's note without its code in brackets, which is for daemons. */
struct bytes job_text_without_code(struct bytes text);

#endif
