/* compact_segments.c - writing old segments again as sparse ones, several as one where little is left of them.
 *
 * Which bodies are live is asked of the index, in small pieces, so that no snapshot stays open. A body that dies
 * meanwhile is kept until the next time. One that is dead cannot come back, because nothing is dropped on account of
 * entries that may still be lost (store_note_replicated()). */
#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#include "alloc.h"
#include "checkpoint_file.h"
#include "clock.h"
#include "compact_private.h"
#include "entry.h"
#include "entry_placeholder.h"
#include "file.h"
#include "index.h"
#include "log.h"
#include "order.h"
#include "sparse.h"
#include "store_damage.h"
#include "store_message.h"
#include "store_pack_scan.h"

/* A segment is written again if less than so much of it is live, percent. */
#define LIVE_ENOUGH 75
/* So many small neighbours become one even where nothing of them is dead. */
#define SMALL_MANY 4
#define SURVEY_RECORDS 1000
#define COPY_RECORDS 1000
#define COPY_BYTES (1u << 20)
#define PACE_SLICE_NS 20000000ull
/* What an entry takes beside its body and its structure, with one delivery. */
#define ENTRY_REST 105

void store_compaction_tidy(const struct store *s)
{
	(void)file_remove_in(s->journal.dir, "compact.new", NULL);
	(void)file_remove_in(s->journal.dir, "gap.new", NULL);
}

static lsn_t covering_checkpoint(const struct store *s, const struct store_compact_options *o)
{
	return o->is_urgent || o->needs_one_checkpoint ? atomic_load(&s->transfer->checkpoints.newest)
	                                               : s->transfer->checkpoints.older;
}

size_t segments_count_old(const struct store *s, const struct store_compact_options *o)
{
	const struct journal *j = &s->journal;
	const lsn_t checkpoint = covering_checkpoint(s, o);
	uint64_t newer = 0;
	size_t n = j->count;

	while (n > 0 && newer < o->keep && j->segments[n - 1]->first > o->unkept_to)
		newer += j->segments[--n]->used;
	/* The last is being written to. */
	if (n > 0 && n == j->count)
		n--;
	while (n > 0 && (j->segments[n]->first > checkpoint + 1 || (o->hold != 0 && j->segments[n]->first > o->hold)))
		n--;
	return checkpoint == 0 ? 0 : n;
}

uint64_t segments_least_garbage(const struct store *s, bool is_urgent)
{
	return (is_urgent ? s->journal.fitted_size : s->journal.segment_size) / 2;
}

/* So much has to have died for a survey. */
static uint64_t enough(const struct store *s, bool is_urgent)
{
	uint64_t share = is_urgent ? 0 : journal_used((struct journal *)&s->journal) / 50,
		 least = segments_least_garbage(s, is_urgent);

	return share > least ? share : least;
}

bool store_lacks_garbage(const struct store *s)
{
	const struct compaction *c = s->transfer->compaction;

	return s->freed - (c != NULL ? c->surveyed_freed : 0) <= enough(s, true);
}

lsn_t store_closed_lsn(const struct store *s)
{
	return s->journal.count > 0 ? s->journal.segments[s->journal.count - 1]->first - 1 : 0;
}

bool segments_want_run(struct store *s, const struct store_compact_options *o)
{
	const struct compaction *c = s->transfer->compaction;
	const size_t n = segments_count_old(s, o);

	if (n == 0)
		return false;
	if (c->must_survey || c->queue_at < c->queue_count || s->journal.segments[n]->first - 1 > c->surveyed_to ||
	    o->erase_to > c->surveyed_erasure)
		return true;
	return s->freed - c->surveyed_freed > enough(s, o->is_urgent);
}

void segments_begin(struct store *s, struct compaction *c)
{
	struct journal *j = &s->journal;

	free(c->old);
	free(c->epochs);
	c->old_count = segments_count_old(s, &c->o);
	c->old = must_calloc(c->old_count + 1, sizeof(*c->old));
	for (size_t i = 0; i < c->old_count; i++) {
		const struct segment *of = j->segments[i];

		c->old[i] = (struct old_segment){ .first = of->first,
			                          .last = j->segments[i + 1]->first - 1,
			                          .used = of->used,
			                          .entries = of->table_count,
			                          .is_sparse = of->is_sparse,
			                          .is_absent = of->is_absent };
	}
	c->epoch_count = j->epoch_count;
	c->epochs = must_calloc(j->epoch_count + 1, sizeof(*c->epochs));
	memcpy(c->epochs, j->epochs, j->epoch_count * sizeof(*c->epochs));
	c->checkpoint = covering_checkpoint(s, &c->o);
	if (c->queue_at == c->queue_count)
		c->surveyed_freed = s->freed;
}

/* The survey. */

static struct old_segment *segment_of(struct compaction *c, lsn_t lsn, size_t *at)
{
	while (*at < c->old_count && c->old[*at].last < lsn)
		(*at)++;
	return *at < c->old_count && c->old[*at].first <= lsn ? &c->old[*at] : NULL;
}

/* Count live bytes of bodies from *NEXT on, some records of the index. *next is 0 at the end. */
static bool count_some(struct store *s, struct compaction *c, lsn_t *next, size_t *at)
{
	struct kv_txn *t = kv_read(s->kv, &c->why);
	struct index_scan scan;
	size_t n = 0;
	lsn_t lsn;
	bool ok;

	if (t == NULL)
		return false;
	index_scan_bodies(t, *next, &scan);
	*next = 0;
	while (index_next_body(&scan, &lsn)) {
		struct old_segment *of = segment_of(c, lsn, at);
		struct index_body b;

		if (*at == c->old_count)
			break;
		if (n++ == SURVEY_RECORDS) {
			*next = lsn;
			break;
		}
		if (of == NULL || (of->is_sparse && of->entries == 0) || !index_scanned_body(&scan, &b))
			continue;
		of->live += journal_padded(ENTRY_REST + (uint64_t)b.stored + b.structure.n);
		of->live_entries++;
	}
	ok = index_scan_end(&scan);
	kv_end(&t);
	return ok || fault_set(&c->why, FAULT_OPERATOR, "%s/index: damaged; \"roost rebuild\" recreates it", s->dir);
}

bool segments_is_damaged(struct compaction *c, lsn_t first)
{
	return number_set_has(&c->damaged, first);
}

static bool is_excluded(struct compaction *c, const struct old_segment *o)
{
	return o->is_absent || segments_is_damaged(c, o->first);
}

static bool is_wasteful(const struct compaction *c, const struct old_segment *o)
{
	if (c->o.erase_to != 0 && (!o->is_sparse || o->live_entries < o->entries))
		return true;
	return o->used > 2 * SEGMENT_HEADER && o->live < o->used / 100 * LIVE_ENOUGH;
}

/* Add the run of neighbours from I on that are to be one segment. Returns where the next may begin. */
static size_t add_run(struct compaction *c, size_t i, uint64_t most)
{
	struct run r = { .first = c->old[i].first };
	size_t n = 0;
	bool has_waste = false;

	for (; i + n < c->old_count; n++) {
		const struct old_segment *o = &c->old[i + n];
		bool is_small = o->is_sparse && o->live < most / 4;

		if ((!is_wasteful(c, o) && !is_small) || is_excluded(c, o) || (n > 0 && r.live + o->live > most))
			break;
		has_waste = has_waste || is_wasteful(c, o);
		r.last = o->last;
		r.used += o->used;
		r.live += o->live;
	}
	if (has_waste || n >= SMALL_MANY) {
		c->queue = must_realloc(c->queue, c->queue_count + 1, sizeof(*c->queue));
		c->queue[c->queue_count++] = r;
	}
	return i + (n > 0 ? n : 1);
}

/* What frees the most for what it writes comes first: on a full disk that is also what needs least room. */
static int least_live_first(const void *a, const void *b)
{
	const struct run *x = a, *y = b;
	double dx = (double)x->live / (double)(x->used + 1), dy = (double)y->live / (double)(y->used + 1);

	return dx < dy ? -1 : dx > dy ? 1 : 0;
}

static bool survey(struct store *s, struct compaction *c)
{
	lsn_t next = c->packed_to + 1;
	size_t at = 0;

	c->queue_count = c->queue_at = 0;
	c->must_survey = false;
	c->surveyed_erasure = c->o.erase_to;
	while (next != 0) {
		if (atomic_load(&s->transfer->is_stopping))
			return fault_set(&c->why, FAULT_TRANSIENT, "given up, as the member stops");
		if (!count_some(s, c, &next, &at))
			return false;
	}
	/* Writing the packed beginning of the journal again would cost a lookup for each of its bodies. */
	for (size_t i = 0; i < c->old_count;) {
		const bool is_packed = s->packs->catalog != NULL && c->old[i].last <= c->packed_to;

		i = is_packed ? i + 1 : add_run(c, i, s->journal.fitted_size);
	}
	order_sort(c->queue, c->queue_count, sizeof(*c->queue), least_live_first);
	c->surveyed_to = c->old_count > 0 ? c->old[c->old_count - 1].last : 0;
	return true;
}

/* Writing again. */

bool segments_pace(struct store *s, const struct compaction *c, uint64_t written)
{
	while (!atomic_load(&s->transfer->is_stopping)) {
		const struct timespec slice = { .tv_nsec = PACE_SLICE_NS };

		if (c->o.rate == 0 ||
		    (double)(clock_mono_ns() - c->began_ns) * (double)c->o.rate >= (double)written * 1e9)
			return true;
		(void)nanosleep(&slice, NULL);
	}
	return false;
}

/* Copy an entry as it is, even a damaged one, which can then still be repaired in place. If its place is unknown, its
 * segment has to stay. */
static bool copy_entry(struct store *s, struct compaction *c, struct sparse_writer *w, lsn_t lsn, uint64_t *bytes)
{
	struct arena a = { 0 };
	struct bytes head, body;
	struct entry e;
	const bool is_found = journal_find(&s->journal, lsn, &head, &body, &c->why);
	const struct old_segment *o;

	if (!is_found || c->step == STEP_PACK || !entry_read(head, body, true, &a, &e, NULL) ||
	    entry_is_placeholder(&e)) {
		number_set_add(&c->kept, lsn);
		store_note_suspect(s, lsn);
	}
	arena_fini(&a);
	if (!is_found && (o = segment_of(c, lsn, &(size_t){ 0 })) != NULL) {
		number_set_add(&c->damaged, o->first);
		c->has_unreadable_segment = true;
	}
	if (!is_found)
		return false;
	*bytes += head.n + body.n;
	return sparse_add(w, lsn, head, body, &c->why);
}

static bool must_copy_entry(struct store *s, const struct compaction *c, lsn_t lsn)
{
	return c->step == STEP_PACK ? store_journal_has(s, lsn) && !store_is_packed(s, lsn)
	                            : store_is_in_journal(s, lsn);
}

static bool copy_some(struct store *s, struct compaction *c, struct sparse_writer *w, lsn_t last, lsn_t *next)
{
	struct journal_pin pin;
	struct kv_txn *t;
	struct index_scan scan;
	uint64_t bytes = 0;
	size_t n = 0;
	lsn_t lsn;
	bool ok;

	journal_pin(&s->journal, &pin);
	t = kv_read(s->kv, &c->why);
	ok = t != NULL;
	index_scan_bodies(t, *next, &scan);
	*next = 0;
	while (ok && index_next_body(&scan, &lsn) && lsn <= last) {
		if (n++ == COPY_RECORDS || bytes >= COPY_BYTES) {
			*next = lsn;
			break;
		}
		ok = !must_copy_entry(s, c, lsn) || copy_entry(s, c, w, lsn, &bytes);
	}
	if (!index_scan_end(&scan) && ok)
		ok = fault_set(&c->why, FAULT_OPERATOR, "%s/index: damaged; \"roost rebuild\" recreates it", s->dir);
	kv_end(&t);
	journal_unpin(&s->journal, &pin);
	return ok;
}

static bool rewrite(struct store *s, struct compaction *c, const struct run *r, bool is_packed, const char *fresh)
{
	struct sparse_writer w = { 0 };
	lsn_t next = is_packed ? 0 : r->first;
	bool ok;

	/* What the reserve takes on the disk is this one's room. */
	(void)rename(s->transfer->reserve_path, fresh);
	ok = sparse_begin(&w, fresh, r->first, &c->why);
	for (size_t i = 0; i < c->old_count && c->old[i].first < r->first; i++)
		w.previous = c->old[i].first;
	while (ok && next != 0) {
		ok = copy_some(s, c, &w, r->last, &next);
		if (ok && !segments_pace(s, c, w.used))
			ok = fault_set(&c->why, FAULT_TRANSIENT, "%s: given up, as the member stops", fresh);
	}
	if (!is_packed)
		c->asked = store_applied_lsn(s);
	if (!ok) {
		sparse_drop(&w);
		return false;
	}
	return sparse_end(&w, r->last, c->asked, c->epochs, c->epoch_count, &c->why);
}

/* The new one takes the first one's name; from then on the others are left over, as every opening knows. */
static bool put_in_place(struct store *s, struct compaction *c, const struct run *r, const char *fresh)
{
	char *path = segment_path(s->journal.dir, r->first);
	bool ok = rename(fresh, path) == 0 || fault_errno(&c->why, FAULT_OPERATOR, errno, "%s: cannot replace", path);

	ok = ok && file_sync_dir(s->journal.dir, &c->why);
	for (size_t i = 0; ok && i < c->old_count; i++) {
		char *other = segment_path(s->journal.dir, c->old[i].first);

		if (c->old[i].first > r->first && c->old[i].last <= r->last && unlink(other) != 0 && errno != ENOENT)
			ok = fault_errno(&c->why, FAULT_OPERATOR, errno, "%s: cannot be removed", other);
		if (c->old[i].first >= r->first && c->old[i].last <= r->last)
			segment_remove_hints(s->journal.dir, c->old[i].first);
		free(other);
	}
	c->made = ok ? segment_open(path, false, &c->why) : NULL;
	free(path);
	return c->made != NULL;
}

static void name_kept_damage(struct store *s, struct compaction *c)
{
	(void)fault_set(&c->kept_names, FAULT_OPERATOR,
	                "%s/journal: damaged messages were kept as they are: roost verify", s->dir);
	store_name_damaged(s, &c->kept, &c->kept_names);
}

bool segments_replace(struct store *s, struct compaction *c, const struct run *r, bool is_packed)
{
	const size_t kept_before = c->kept.count;
	char *fresh = must_printf("%s/compact.new", s->journal.dir);
	bool ok = rewrite(s, c, r, is_packed, fresh), is_wanted = atomic_load(&s->transfer->replicated) >= c->asked;

	/* The older checkpoint is useless without the entries after it. */
	if (ok && is_wanted && c->older != 0 && r->last > c->older) {
		checkpoint_prune(s->journal.dir, 1);
		c->older = 0;
	}
	if (ok && !is_wanted) {
		/* What died lately may come to life again: another time. */
		(void)unlink(fresh);
		c->must_survey = true;
	} else if (ok) {
		ok = put_in_place(s, c, r, fresh);
	}
	if (ok && is_wanted)
		c->what = (struct store_compacted){ r->first, r->last, r->used, c->what.after + c->made->size };
	if (ok && is_wanted && c->step == STEP_PACK && c->made->table_count > 0)
		number_set_add(&c->damaged, r->first);
	if (c->kept.count != kept_before)
		name_kept_damage(s, c);
	free(fresh);
	return ok;
}

/* What is dropped here is in no other place than the checkpoint: it must be whole. */
bool segments_check_checkpoint(struct store *s, struct compaction *c)
{
	struct checkpoint_reader r = { 0 };
	bool ok = c->checked == c->checkpoint || checkpoint_file_read(s->journal.dir, c->checkpoint, &r, &c->why);

	checkpoint_reader_fini(&r);
	if (ok)
		c->checked = c->checkpoint;
	return ok;
}

bool segments_step(struct store *s, struct compaction *c)
{
	bool ok;

	if (c->old_count == 0)
		return true;
	/* What was found before somebody wanted it stays. */
	while (c->queue_at < c->queue_count && c->queue[c->queue_at].last > c->old[c->old_count - 1].last) {
		c->queue_at++;
		c->must_survey = true;
	}
	ok = segments_check_checkpoint(s, c) && (c->queue_at < c->queue_count || survey(s, c));
	if (ok && c->queue_at < c->queue_count)
		ok = segments_replace(s, c, &c->queue[c->queue_at++], false);
	c->must_survey = c->must_survey || !ok;
	return ok;
}
