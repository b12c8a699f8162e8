/* user_jobs_run.h - receives the directory's jobs (user_jobs.h), and starts this server's part of each. */
#ifndef ROOST_BACKEND_ADMIN_USER_JOBS_RUN_H
#define ROOST_BACKEND_ADMIN_USER_JOBS_RUN_H

#include "user_jobs.h"

/* Once B has its shards. */
struct user_jobs *user_jobs_new(struct backend *b);
/* Nothing new is begun. While the loops run. */
void user_jobs_stop(struct user_jobs *j);
/* When they have ended. Sets *J to NULL; NULL is allowed. */
void user_jobs_free(struct user_jobs **j);

/* What the directory tells (mupdate_client.h). Any thread. */
void user_jobs_told(struct user_jobs *j, const struct user_job_line *line);
void user_jobs_all_told(struct user_jobs *j);
/* A new connection begins. Jobs that its first list lacks are over, even if they began after the previous list. */
void user_jobs_expect_list(struct user_jobs *j);
/* Begin the parts that are due, and remove what finished moves have left. */
void user_jobs_run(struct user_jobs *j);

#endif
