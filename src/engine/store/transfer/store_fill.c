/* store_fill.c - see store_fill.h. The packs are installed by one rename, so their directory shows the phase. */
#include "store_fill.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

#include "alloc.h"
#include "file.h"
#include "pack_copy.h"
#include "partition_files.h"
#include "store_room.h"
#include "transfer_private.h"

bool store_is_filling(const struct store *s)
{
	return s->transfer->first_complete_lsn == STORE_FILLING;
}

bool store_awaits_packs(const struct store *s)
{
	return s->packs->are_awaited;
}

bool store_check_filled(const char *dir, struct fault *why)
{
	lsn_t lsn;

	return !store_read_lsn(dir, "floor", &lsn, NULL) || lsn != STORE_FILLING ||
	       fault_set(why, FAULT_OPERATOR, "%s has not received all old mail yet", dir);
}

static bool remove_fill_dir(const struct store *s, struct fault *why)
{
	char *dir = must_printf("%s/" STORE_FILL_DIR, s->dir);
	const bool ok = store_remove_tree(dir, JOURNAL_TREE_DEPTH + 1, why);

	free(dir);
	return ok;
}

bool store_fill_open(struct store *s, struct fault *why)
{
	s->packs->are_awaited = store_is_filling(s) && !file_exists_in(s->journal.dir, PACKS_DIR);
	/* The packs may fill the disk before the first new message has reserved this room. */
	if (store_is_filling(s))
		(void)store_hold_index_room(s, NULL);
	return store_is_filling(s) || remove_fill_dir(s, why);
}

struct pack_target *store_fill_target(const struct store *s, struct fault *why)
{
	char *staging = must_printf("%s/" STORE_FILL_DIR "/staged", s->dir);
	struct pack_target *t = pack_target_open(staging, why);

	free(staging);
	return t;
}

static bool move_packs_in(struct store *s, struct pack_target *t, struct fault *why)
{
	char *dir = must_printf("%s/" STORE_FILL_DIR, s->dir), *packs = must_printf("%s/" PACKS_DIR, dir);
	const bool ok = pack_target_finish(t, dir, why) && file_make_dirs(packs, 0700, why) &&
	                (rename(packs, s->packs->dir) == 0 ||
	                 fault_errno(why, FAULT_OPERATOR, errno, "%s: cannot be created", s->packs->dir));

	free(packs);
	free(dir);
	return ok;
}

bool store_fill_install(struct store *s, struct pack_target *t, struct fault *why)
{
	struct packs *p = s->packs;
	bool ok;

	(void)pthread_mutex_lock(&p->job_lock);
	ok = (file_exists_in(s->journal.dir, PACKS_DIR) || move_packs_in(s, t, why)) &&
	     file_sync_dir(s->journal.dir, why) && packs_prepare(p, why) && remove_fill_dir(s, why);
	p->are_awaited = !ok;
	(void)pthread_mutex_unlock(&p->job_lock);
	return ok;
}

bool store_fill_end(struct store *s, struct fault *why)
{
	if (!file_remove_in(s->dir, "floor", why) || !file_sync_dir(s->dir, why) || !remove_fill_dir(s, why))
		return false;
	s->transfer->first_complete_lsn = 0;
	return true;
}
