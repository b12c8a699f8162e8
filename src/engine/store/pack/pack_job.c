/* pack_job.c - one new pack and one transaction of the catalog. */
#include "pack_job.h"

#include <stdlib.h>
#include <unistd.h>

#include "kv_cache.h"
#include "log.h"

bool pack_job_begin(struct pack_job *j, struct packs *p, const struct pack_job_options *o, struct fault *why)
{
	const uint64_t first = o->is_summary ? PACK_FIRST_SUMMARY : 1;

	*j = (struct pack_job){ .packs = p, .o = *o };
	if (p->are_awaited)
		return fault_set(why, FAULT_TRANSIENT, "%s: the packs have not arrived yet", p->dir);
	(void)pthread_mutex_lock(&p->job_lock);
	if (!packs_prepare(p, why) || (j->t = kv_write(p->catalog, why)) == NULL) {
		(void)pthread_mutex_unlock(&p->job_lock);
		return false;
	}
	j->pack = catalog_number(j->t, packs_counter(o->is_summary));
	j->pack = j->pack < first ? first : j->pack;
	return true;
}

uint64_t pack_job_size(const struct pack_job *j)
{
	return j->committed + j->writer.size;
}

void pack_job_add(struct pack_job *j, struct extent *e, struct bytes stored)
{
	j->is_failed = j->is_failed ||
	               (j->writer.path == NULL &&
	                !pack_writer_open(&j->writer, j->packs->dir, j->pack, j->o.room, &j->why)) ||
	               !pack_writer_add(&j->writer, e, stored, &j->why);
	if (!j->is_failed)
		catalog_add_extent(j->t, e);
}

void pack_job_cancel(struct pack_job *j)
{
	map_fini_with(&j->attachments, free);
	buffer_fini(&j->decoded);
	buffer_fini(&j->blocks);
	pack_writer_close(&j->writer);
	kv_end(&j->t);
	(void)pthread_mutex_unlock(&j->packs->job_lock);
}

static bool finish_job(struct pack_job *j)
{
	if (kv_has_failed(j->t))
		return fault_set(&j->why, FAULT_OPERATOR, "%s/catalog: %s", j->packs->dir,
		                 kv_is_full(j->t) ? "the disk or index_map_size is too small"
		                                  : "damaged; \"roost rebuild\" recreates it");
	if (j->writer.path != NULL)
		catalog_put_number(j->t, packs_counter(j->o.is_summary), j->pack + 1);
	else if (j->o.room != NULL)
		(void)unlink(j->o.room);
	if ((j->writer.path == NULL || pack_writer_finish(&j->writer, &j->why)) && kv_commit(&j->t, &j->why)) {
		kv_lock_roots(j->packs->catalog);
		return true;
	}
	/* The pack may have its name already. The next job treats it as after a crash. */
	j->packs->is_listed = false;
	return false;
}

void pack_job_split(struct pack_job *j)
{
	if (j->is_failed || j->o.split_size == 0 || j->writer.size < j->o.split_size)
		return;
	j->is_failed = !finish_job(j) || (j->t = kv_write(j->packs->catalog, &j->why)) == NULL;
	j->committed += j->writer.size;
	j->pack++;
	pack_writer_close(&j->writer);
}

bool pack_job_commit(struct pack_job *j, struct fault *why)
{
	const bool ok = !j->is_failed && finish_job(j);

	if (!ok)
		*why = j->why;
	pack_job_cancel(j);
	return ok;
}
