/* open_job.h - the jobs that are open, as the loop knows them. directory/jobs/ keeps them current. */
#ifndef ROOST_DIRECTORY_OPEN_JOB_H
#define ROOST_DIRECTORY_OPEN_JOB_H

#include "dir_session.h"

/* In directory.jobs.open. */
struct open_job {
	struct arena arena;
	struct job job;
	bool is_inherited; /* it was open when this process started, perhaps with an old copy of the directory */
};

/* The open move of FROM; NULL: none. */
const struct open_job *dir_move_open(struct directory *d, struct bytes from);
/* Whether the mailbox NAME is where it is by a move. */
bool dir_move_has(struct directory *d, struct bytes name);

#endif
