/* open_job.c - finds open moves. */
#include "open_job.h"

const struct open_job *dir_move_open(struct directory *d, struct bytes from)
{
	const struct open_job *o = map_get(&d->jobs.open, from);

	return o != NULL && job_is_move(&o->job) ? o : NULL;
}

bool dir_move_has(struct directory *d, struct bytes name)
{
	MAP_EACH (entry, &d->jobs.open) {
		const struct job *job = &((const struct open_job *)entry.value)->job;

		if (job->move.is_moved && job_concerns(job, name))
			return true;
	}
	return false;
}
