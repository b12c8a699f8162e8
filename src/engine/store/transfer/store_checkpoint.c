/* store_checkpoint.c - making a checkpoint beside the writer, and reading one for a member that takes a copy. */
#include "store_checkpoint.h"

#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "alloc.h"
#include "checkpoint_file.h"
#include "entry.h"
#include "file.h"
#include "index.h"
#include "index_file.h"
#include "index_term.h"
#include "log.h"
#include "store_copy.h"
#include "store_damage.h"
#include "store_erase.h"
#include "store_pack_scan.h"
#include "store_repair.h"
#include "transfer_private.h"

#define CHECKPOINTS_KEPT 2
#define SOURCE_BODIES 100000 /* that one call looks at */

/* Between begin and done it belongs to the thread that runs it. */
struct checkpoint_job {
	struct kv_txn *t;
	struct checkpoint_head head;
	char *texts;      /* the head's term */
	uint64_t flushed; /* by the store when it was begun */
	bool is_ok;
	struct fault why;
};

static void free_job(struct checkpoint_job *job)
{
	kv_end(&job->t);
	free(job->head.epochs);
	free(job->texts);
	free(job);
}

void store_checkpoint_drop(struct store *s)
{
	if (s->transfer->checkpoints.job != NULL)
		free_job(s->transfer->checkpoints.job);
	s->transfer->checkpoints.job = NULL;
}

static void note_newest_checkpoint(struct store *s, lsn_t lsn)
{
	char *path = checkpoint_path(s->journal.dir, lsn);
	struct stat st;

	atomic_store(&s->transfer->checkpoints.newest, lsn);
	s->transfer->checkpoints.newest_bytes = lsn != 0 && stat(path, &st) == 0 ? (uint64_t)st.st_size : 0;
	free(path);
}

void store_note_checkpoints(struct store *s)
{
	lsn_t *lsns;
	size_t count;
	struct fault why;

	if (!checkpoint_list(s->journal.dir, &lsns, &count, &why))
		return;
	checkpoint_prune(s->journal.dir, CHECKPOINTS_KEPT);
	note_newest_checkpoint(s, count > 0 ? lsns[0] : 0);
	s->transfer->checkpoints.older = count > 1 ? lsns[1] : 0;
	s->transfer->checkpoints.journaled = journal_used_after(&s->journal, store_checkpoint_lsn(s));
	s->transfer->checkpoints.flushed_before = s->journal.flushed_bytes;
	free(lsns);
}

lsn_t store_checkpoint_lsn(const struct store *s)
{
	return atomic_load(&s->transfer->checkpoints.newest);
}

uint64_t store_checkpoint_bytes(const struct store *s)
{
	return s->transfer->checkpoints.newest_bytes;
}

lsn_t store_first_lsn(struct store *s)
{
	return journal_first_whole(&s->journal);
}

bool store_may_checkpoint(const struct store *s)
{
	const lsn_t newest = store_checkpoint_lsn(s);

	return store_older_checkpoint(s) == 0 || store_applied_lsn(s) == newest || store_is_replicated(s, newest);
}

bool store_wants_checkpoint(const struct store *s, uint64_t bytes)
{
	return s->transfer->checkpoints.job == NULL && !s->is_failed && store_may_checkpoint(s) &&
	       store_applied_lsn(s) > store_checkpoint_lsn(s) &&
	       s->transfer->checkpoints.journaled +
	                       (s->journal.flushed_bytes - s->transfer->checkpoints.flushed_before) >
	               bytes;
}

/* The newest term up to the snapshot, in memory of its own. */
static bool take_term(struct kv_txn *t, struct checkpoint_head *h, char **texts_r)
{
	struct store_term r;
	enum kv_result result = index_term(t, &r);

	if (result != KV_OK)
		return result == KV_NOT_FOUND;
	*texts_r = must_alloc(r.master.n + r.in_sync.n + 1);
	if (r.master.n > 0)
		memcpy(*texts_r, r.master.p, r.master.n);
	if (r.in_sync.n > 0)
		memcpy(*texts_r + r.master.n, r.in_sync.p, r.in_sync.n);
	r.in_sync.p = (const uint8_t *)*texts_r + r.master.n;
	r.master.p = (const uint8_t *)*texts_r;
	h->term = r;
	h->has_term = true;
	return true;
}

bool store_checkpoint_head(struct store *s, struct kv_txn *t, struct checkpoint_head *h_r, char **texts_r)
{
	const struct journal *j = &s->journal;

	*h_r = (struct checkpoint_head){ .format = INDEX_FORMAT };
	*texts_r = NULL;
	if (index_meta(t, "applied", &h_r->lsn) != KV_OK || !take_term(t, h_r, texts_r))
		return false;
	h_r->epochs = must_calloc(j->epoch_count + 1, sizeof(*h_r->epochs));
	for (size_t i = 0; i < j->epoch_count && j->epochs[i].first <= h_r->lsn; i++)
		h_r->epochs[h_r->epoch_count++] = j->epochs[i];
	return true;
}

bool store_checkpoint_begin(struct store *s, struct fault *why)
{
	struct checkpoint_job *job;
	struct kv_txn *t;

	if (s->transfer->checkpoints.job != NULL)
		return fault_set(why, FAULT_TRANSIENT, "%s: a checkpoint is being made", s->dir);
	if (!store_may_checkpoint(s))
		return fault_set(why, FAULT_TRANSIENT, "%s: the newest checkpoint is not replicated yet", s->dir);
	t = kv_read(s->kv, why);
	if (t == NULL)
		return false;
	job = must_calloc(1, sizeof(*job));
	job->t = t;
	job->flushed = s->journal.flushed_bytes;
	if (!store_checkpoint_head(s, t, &job->head, &job->texts)) {
		free_job(job);
		return fault_set(why, FAULT_OPERATOR, "%s/index: damaged; \"roost rebuild\" recreates it", s->dir);
	}
	s->transfer->checkpoints.job = job;
	return true;
}

void store_checkpoint_run(struct store *s)
{
	struct checkpoint_job *job = s->transfer->checkpoints.job;

	job->is_ok = checkpoint_file_write(s->journal.dir, &job->t, &job->head, &s->transfer->is_stopping, &job->why);
}

bool store_checkpoint_done(struct store *s, struct fault *why)
{
	struct checkpoint_job *job = s->transfer->checkpoints.job;
	bool ok = job->is_ok;

	if (ok) {
		s->transfer->checkpoints.journaled = 0;
		s->transfer->checkpoints.flushed_before = job->flushed;
		if (job->head.lsn != store_checkpoint_lsn(s))
			s->transfer->checkpoints.older = store_checkpoint_lsn(s);
		note_newest_checkpoint(s, job->head.lsn);
		checkpoint_prune(s->journal.dir, CHECKPOINTS_KEPT);
	} else {
		*why = job->why;
	}
	store_checkpoint_drop(s);
	return ok;
}

void store_background_stop(struct store *s)
{
	atomic_store(&s->transfer->is_stopping, true);
}

/* Giving a copy. */

struct store_source {
	struct store *s;
	char *path;
	int fd;
	lsn_t lsn;
	uint64_t size;
	bool omits_lost;
	lsn_t damaged, accepted;
};

static bool find_newest(struct store *s, lsn_t *lsn, struct fault *why)
{
	lsn_t *lsns;
	size_t count;

	if (!checkpoint_list(s->journal.dir, &lsns, &count, why))
		return false;
	*lsn = count > 0 ? lsns[0] : 0;
	free(lsns);
	return count > 0 || fault_set(why, FAULT_TRANSIENT, "%s: there is no checkpoint yet", s->journal.dir);
}

struct store_source *store_source_open(struct store *s, lsn_t lsn, struct fault *why)
{
	struct store_source *src;
	struct stat st;

	if (lsn == 0 && !find_newest(s, &lsn, why))
		return NULL;
	src = must_calloc(1, sizeof(*src));
	src->s = s;
	src->lsn = lsn;
	src->path = checkpoint_path(s->journal.dir, lsn);
	src->fd = open(src->path, O_RDONLY | O_CLOEXEC);
	if (src->fd < 0)
		(void)fault_errno(why, errno == ENOENT ? FAULT_TRANSIENT : FAULT_OPERATOR, errno, "%s", src->path);
	else if (fstat(src->fd, &st) != 0)
		(void)fault_errno(why, FAULT_OPERATOR, errno, "%s", src->path);
	else
		src->size = (uint64_t)st.st_size;
	if (src->size == 0)
		store_source_close(&src);
	return src;
}

void store_source_close(struct store_source **src)
{
	if (*src == NULL)
		return;
	file_close(&(*src)->fd);
	free((*src)->path);
	free(*src);
	*src = NULL;
}

lsn_t store_source_lsn(const struct store_source *src)
{
	return src->lsn;
}

/* A journal is replaced as a whole directory. */
uint64_t store_source_origin(const struct store_source *src, const char *member)
{
	struct statx st = { 0 };
	uint64_t words[4];

	(void)statx(AT_FDCWD, src->s->journal.dir, 0, STATX_INO | STATX_BTIME, &st);
	words[0] = entry_hash(bytes_of(member));
	words[1] = st.stx_ino;
	words[2] = (uint64_t)st.stx_btime.tv_sec;
	words[3] = st.stx_btime.tv_nsec;
	return entry_hash(bytes_make(words, sizeof(words))) | 1;
}

uint64_t store_source_size(const struct store_source *src)
{
	return src->size;
}

bool store_source_read(struct store_source *src, uint64_t offset, size_t max, struct buffer *out, struct fault *why)
{
	size_t n;

	if (offset >= src->size)
		return true;
	n = src->size - offset < max ? (size_t)(src->size - offset) : max;
	if (!file_pread(src->fd, buffer_reserve(out, n), n, (off_t)offset, src->path, why))
		return false;
	out->n += n;
	return true;
}

bool store_source_weigh(struct store_source *src, lsn_t from, uint64_t *bytes_r, struct fault *why)
{
	struct kv_txn *t = kv_read(src->s->kv, why);
	struct journal_pin pin;
	struct index_scan scan;
	lsn_t lsn, next = 0;

	*bytes_r = store_packed_bytes(src->s);
	if (t == NULL)
		return false;
	journal_pin(&src->s->journal, &pin);
	index_scan_bodies(t, journal_next(&src->s->journal, from), &scan);
	while (index_next_body(&scan, &lsn) && lsn <= src->lsn) {
		struct index_body b;

		next = lsn > next ? journal_next(&src->s->journal, lsn) : next;
		/* The head of an entry is little more than the structure, which the record has, too. */
		if (lsn == next && index_scanned_body(&scan, &b))
			*bytes_r += b.stored + b.structure.n + ENTRY_HEADER;
	}
	index_scan_close(&scan);
	kv_end(&t);
	journal_unpin(&src->s->journal, &pin);
	return true;
}

void store_source_omit_lost(struct store_source *src, bool omits)
{
	src->omits_lost = omits;
}

lsn_t store_source_damaged(const struct store_source *src)
{
	return src->damaged;
}

void store_source_accept_damage(struct store_source *src, lsn_t body)
{
	src->accepted = body;
}

/* Append the entry of BODY, unless it is packed. False with WHY: it is damaged, and that was not accepted. */
static bool add_source_body(struct store_source *src, lsn_t body, struct buffer *out, struct fault *why)
{
	struct store *s = src->s;

	if (!store_journal_has(s, body))
		return src->omits_lost || !store_is_body_lost(s, body) ||
		       store_entry_read(s, body, out, why) != STORE_DAMAGED;
	if (store_message_read(s, body, out, why) != STORE_DAMAGED)
		return true;
	if (body == src->accepted)
		return store_copy_damaged(s, body, out) != STORE_FAILED;
	src->damaged = body;
	return false;
}

bool store_source_bodies(struct store_source *src, lsn_t from, size_t max_bytes, struct buffer *out, lsn_t *next_r,
                         struct fault *why)
{
	struct store *s = src->s;
	struct journal_pin pin;
	struct kv_txn *t;
	struct index_scan scan;
	lsn_t lsn;
	size_t before = out->n, count = 0;
	bool ok = true;

	*next_r = src->damaged = 0;
	journal_pin(&s->journal, &pin);
	t = kv_read(s->kv, why);
	if (t == NULL) {
		journal_unpin(&s->journal, &pin);
		return false;
	}
	index_scan_bodies(t, from, &scan);
	while (ok && index_next_body(&scan, &lsn) && lsn <= src->lsn) {
		const size_t start = out->n;

		ok = add_source_body(src, lsn, out, why);
		if (src->damaged != 0 && start > before) {
			/* The next call begins with it. */
			src->damaged = 0;
			*next_r = lsn;
			ok = true;
			break;
		}
		if ((start > before && out->n - before > max_bytes) || count++ == SOURCE_BODIES) {
			out->n = start;
			*next_r = lsn;
			break;
		}
	}
	if (!index_scan_end(&scan) && ok)
		ok = fault_set(why, FAULT_OPERATOR, "%s/index: damaged; \"roost rebuild\" recreates it", s->dir);
	kv_end(&t);
	journal_unpin(&s->journal, &pin);
	return ok;
}
