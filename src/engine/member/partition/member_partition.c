/* member_partition.c - a partition's parts come and go together; and the pool threads that read it are counted. */
#include "member_partition.h"

#include <stdlib.h>

#include "alloc.h"
#include "archiver.h"
#include "cleanup.h"
#include "conversion.h"
#include "disk_space.h"
#include "entry_repair.h"
#include "erasure.h"
#include "expunged_mail.h"
#include "fill.h"
#include "flusher.h"
#include "follower.h"
#include "journal_gap.h"
#include "keyword_sweep.h"
#include "maintenance.h"
#include "pack_repair.h"
#include "reported_damage.h"
#include "salvage_merge.h"
#include "salvager.h"
#include "scrub.h"
#include "snapshot_receive.h"
#include "snapshot_send.h"
#include "store_copy.h"
#include "store_gap.h"
#include "store_tidy.h"
#include "ticker.h"
#include "turn.h"
#include "writer.h"
#include "writer_loads.h"

struct member_partition *partition_new(struct writer *w)
{
	struct member_partition *p = must_calloc(1, sizeof(*p));
	const struct own_partitions *all = w->o->partitions;

	p->writer = w;
	p->store = all->set.stores[w->number];
	p->name = all->set.names[w->number];
	p->dir = all->at[w->number].dir;
	p->location = must_printf("%s!%s", w->server, p->name);
	(void)pthread_mutex_init(&p->lock, NULL);
	(void)pthread_cond_init(&p->no_readers, NULL);
	turn_open(p);
	follower_open(p);
	writer_loads_open(p);
	flusher_open(p);
	maintenance_open(p);
	cleanup_open(p);
	erasure_open(p);
	conversion_open(p);
	archiver_open(p);
	disk_space_open(p);
	expunged_mail_open(p);
	keyword_sweep_open(p);
	scrub_open(p);
	entry_repair_open(p);
	journal_gap_open(p);
	pack_repair_open(p);
	reported_damage_open(p);
	snapshot_send_open(p);
	snapshot_receive_open(p);
	fill_open(p);
	salvage_merges_open(p);
	return p;
}

bool partition_start(struct member_partition *p, struct fault *why)
{
	if (!flusher_start(p, why))
		return false;
	if (maintenance_start(p, why))
		return true;
	flusher_stop(p);
	return false;
}

void partition_tick(struct member_partition *p)
{
	store_raise_first_complete_lsn(p->store);
	conversion_tick(p);
	erasure_tick(p);
	cleanup_tick(p);
	writer_loads_tick(p);
	maintenance_tick(p);
	archiver_tick(p);
	expunged_mail_tick(p);
	keyword_sweep_tick(p);
	salvager_tick(p);
	entry_repair_tick(p);
	journal_gap_tick(p);
	pack_repair_tick(p);
	fill_tick(p);
	reported_damage_tick(p);
	scrub_tick(p);
	if (maintenance_is_busy(p) || cleanup_is_running(p) || flusher_is_busy(p) || partition_has_readers(p) ||
	    store_has_gap(p->store) || store_wants_tidying(p->store, false) ||
	    (conversion_state(p) != CONVERSION_DONE && conversion_state(p) != CONVERSION_TOO_EARLY))
		ticker_soon(p->writer);
}

void partition_free(struct member_partition **pp)
{
	struct member_partition *p = *pp;

	*pp = NULL;
	maintenance_free(p);
	cleanup_free(p);
	erasure_free(p);
	conversion_free(p);
	archiver_free(p);
	disk_space_free(p);
	salvage_merges_free(p);
	fill_free(p);
	snapshot_receive_free(p);
	snapshot_send_free(p);
	reported_damage_free(p);
	pack_repair_free(p);
	journal_gap_free(p);
	entry_repair_free(p);
	scrub_free(p);
	expunged_mail_free(p);
	keyword_sweep_free(p);
	flusher_free(p);
	writer_loads_free(p);
	follower_free(p);
	turn_free(p);
	(void)pthread_cond_destroy(&p->no_readers);
	(void)pthread_mutex_destroy(&p->lock);
	free(p->location);
	free(p);
}

void partition_reader_begin(struct member_partition *p)
{
	(void)pthread_mutex_lock(&p->lock);
	p->readers++;
	(void)pthread_mutex_unlock(&p->lock);
}

void partition_reader_end(struct member_partition *p)
{
	(void)pthread_mutex_lock(&p->lock);
	p->readers--;
	(void)pthread_cond_broadcast(&p->no_readers);
	(void)pthread_mutex_unlock(&p->lock);
}

void partition_wait_readers(struct member_partition *p)
{
	(void)pthread_mutex_lock(&p->lock);
	while (p->readers > 0)
		(void)pthread_cond_wait(&p->no_readers, &p->lock);
	(void)pthread_mutex_unlock(&p->lock);
}

bool partition_has_readers(struct member_partition *p)
{
	bool has;

	(void)pthread_mutex_lock(&p->lock);
	has = p->readers > 0;
	(void)pthread_mutex_unlock(&p->lock);
	return has;
}
