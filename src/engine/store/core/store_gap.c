/* store_gap.c - the entries of a missing file, from another member. */
#include "store_gap.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "alloc.h"
#include "clock.h"
#include "file.h"
#include "index.h"
#include "sparse.h"
#include "store_core.h"
#include "store_entry.h"
#include "store_message.h"

struct store_gap {
	struct store *store;
	char *path;
	lsn_t first, last, wanted;
	struct store_epoch *epochs; /* as they were at the beginning */
	size_t epoch_count;
	struct sparse_writer w;
	struct segment *made;
};

bool store_has_gap(const struct store *s)
{
	return journal_gap(&s->journal) != NULL;
}

struct store_gap *store_gap_begin(struct store *s, struct fault *why)
{
	const struct segment *of = journal_gap(&s->journal);
	struct store_gap *g;
	char *fresh;

	if (of == NULL)
		return NULL;
	g = must_calloc(1, sizeof(*g));
	*g = (struct store_gap){ .store = s, .path = must_strdup(of->path), .first = of->first, .last = of->last };
	g->epoch_count = s->journal.epoch_count;
	g->epochs = must_calloc(g->epoch_count + 1, sizeof(*g->epochs));
	memcpy(g->epochs, s->journal.epochs, g->epoch_count * sizeof(*g->epochs));
	fresh = must_printf("%s/gap.new", s->journal.dir);
	if (!sparse_begin(&g->w, fresh, g->first, why))
		store_gap_end(&g);
	else
		g->w.previous = journal_first_before(&s->journal, g->first);
	free(fresh);
	return g;
}

/* The first entry from FROM on whose body the index refers to, and that is not packed. */
static bool find_wanted(struct store_gap *g, lsn_t from, struct fault *why)
{
	struct kv_txn *t = kv_read(g->store->kv, why);
	lsn_t body;
	bool ok;

	if (t == NULL)
		return false;
	body = index_first_body(t, from);
	while (body != 0 && body <= g->last && store_is_packed(g->store, body))
		body = index_first_body(t, body + 1);
	g->wanted = body > g->last ? 0 : body;
	ok = !kv_has_failed(t) ||
	     fault_set(why, FAULT_OPERATOR, "%s/index: damaged; \"roost rebuild\" recreates it", g->store->dir);
	kv_end(&t);
	return ok;
}

static bool put_in_place(struct store_gap *g, struct fault *why)
{
	char *fresh = must_printf("%s/gap.new", g->store->journal.dir),
	     *aside = must_printf("%s.damaged-%lld", g->path, (long long)clock_wall_s());
	bool ok = sparse_end(&g->w, g->last, store_applied_lsn(g->store), g->epochs, g->epoch_count, why);

	if (ok && rename(g->path, aside) != 0 && errno != ENOENT)
		ok = fault_errno(why, FAULT_OPERATOR, errno, "%s: cannot be set aside", g->path);
	if (ok && rename(fresh, g->path) != 0)
		ok = fault_errno(why, FAULT_OPERATOR, errno, "%s: cannot be made", g->path);
	ok = ok && file_sync_dir(g->store->journal.dir, why);
	g->made = ok ? segment_open(g->path, false, why) : NULL;
	free(fresh);
	free(aside);
	return g->made != NULL;
}

enum store_result store_gap_step(struct store_gap *g, struct bytes raw, lsn_t *wanted_r, struct fault *why)
{
	struct entry_header h;
	epoch_t epoch;

	if (g->wanted != 0) {
		if (!store_entry_is(g->store, g->wanted, raw, &epoch, why) || !entry_header_read(raw, &h))
			return STORE_BAD;
		if (!sparse_add(&g->w, g->wanted, bytes_sub(raw, 0, h.head_size), bytes_from(raw, h.head_size), why))
			return STORE_FAILED;
	}
	if (!find_wanted(g, g->wanted != 0 ? g->wanted + 1 : g->first, why) ||
	    (g->wanted == 0 && !put_in_place(g, why)))
		return STORE_FAILED;
	*wanted_r = g->wanted;
	return STORE_OK;
}

bool store_gap_is_missed(const struct store_gap *g)
{
	const struct segment *of = journal_gap(&g->store->journal);

	return of != NULL && of->first == g->first && of->last == g->last;
}

void store_gap_end(struct store_gap **gp)
{
	struct store_gap *g = *gp;

	if (g == NULL)
		return;
	*gp = NULL;
	if (g->made != NULL && store_gap_is_missed(g))
		journal_replace(&g->store->journal, g->made);
	else
		segment_free(g->made);
	sparse_drop(&g->w);
	free(g->epochs);
	free(g->path);
	free(g);
}
