/* kept_snapshot.c - the checkpoint and the journal of an interrupted snapshot. */
#include "kept_snapshot.h"

#include "clock.h"

#define KEPT_MS 600000

static void move_source(struct store_source **from, struct store_source **to)
{
	store_source_close(to);
	*to = *from;
	*from = NULL;
}

void kept_snapshot_hold(struct kept_snapshot *k, lsn_t lsn)
{
	k->lsn = lsn;
	k->until_ms = clock_mono_ms() + KEPT_MS;
}

void kept_snapshot_store(struct kept_snapshot *k, lsn_t lsn, struct store_source **source)
{
	kept_snapshot_hold(k, lsn);
	move_source(source, &k->source);
}

void kept_snapshot_resume(struct kept_snapshot *k, lsn_t lsn, struct store_source **source)
{
	if (k->source != NULL && store_source_lsn(k->source) == lsn)
		move_source(&k->source, source);
}

void kept_snapshot_forget(struct kept_snapshot *k)
{
	store_source_close(&k->source);
	k->lsn = 0;
}

void kept_snapshot_expire(struct kept_snapshot *k, uint64_t now_ms)
{
	if (now_ms >= k->until_ms)
		kept_snapshot_forget(k);
}
