/* store_incoming.c - taking a whole copy: it is built in DIR/incoming, and only when all of it is on the disk and was
 * checked does the file "complete" in there say so. The next opening of the partition puts it in the old one's place; a
 * crash at any moment leaves either the old one, or what the opening after it goes on with. */
#include "store_incoming.h"

#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "alloc.h"
#include "checkpoint_file.h"
#include "entry.h"
#include "file.h"
#include "index_file.h"
#include "log.h"
#include "pack_copy.h"
#include "partition_files.h"
#include "sparse.h"
#include "store_copy.h"
#include "store_restored.h"
#include "transfer_private.h"

struct store_incoming {
	char *dir;     /* DIR/incoming */
	char *journal; /* DIR/incoming/journal */
	lsn_t lsn;
	uint64_t segment_size;
	int fd; /* of the checkpoint, by the name it has until all is finished */
	char *path;
	uint64_t size;
	struct checkpoint_reader reader;
	struct sparse_writer segment;
	struct pack_target *packs;
	lsn_t next; /* after the newest entry of all, or of the last finished segment */
};

static bool path_exists(const char *path)
{
	return access(path, F_OK) == 0;
}

static bool rename_synced(const char *from, const char *to, const char *dir, struct fault *why)
{
	if (rename(from, to) != 0)
		return fault_errno(why, FAULT_OPERATOR, errno, "%s: cannot become %s", from, to);
	return file_sync_dir(dir, why);
}

/* Each step is known by what it leaves: the old index is without its mark, the old journal is away, the new one is
 * there. */
static bool swap_journals(const char *dir, const char *incoming, struct fault *why)
{
	char *old = must_printf("%s/journal.old", dir);
	char *journal = must_printf("%s/journal", dir), *fresh = must_printf("%s/journal", incoming);
	bool ok = true;

	if (path_exists(fresh)) {
		ok = file_remove_in(dir, "index.boot", why) && file_sync_dir(dir, why);
		if (ok && path_exists(journal))
			ok = store_unmark_restored(dir, why) && store_remove_tree(old, JOURNAL_TREE_DEPTH, why) &&
			     rename_synced(journal, old, dir, why);
		ok = ok && rename_synced(fresh, journal, dir, why);
	}
	free(old);
	free(journal);
	free(fresh);
	return ok;
}

bool store_take_incoming(const char *dir, struct fault *why)
{
	char *incoming = must_printf("%s/incoming", dir), *old = must_printf("%s/journal.old", dir);
	bool ok = true;
	lsn_t lsn;

	if (file_exists_in(incoming, "complete")) {
		log_event(LOG_INFO, "store.copy.taken", LOG_STR("dir", dir));
		ok = store_read_lsn(incoming, "complete", &lsn, why) && swap_journals(dir, incoming, why) &&
		     store_write_lsn(dir, "floor", lsn, why) &&
		     store_remove_tree(incoming, JOURNAL_TREE_DEPTH + 1, why);
	}
	ok = ok && store_remove_tree(old, JOURNAL_TREE_DEPTH, why);
	free(incoming);
	free(old);
	return ok;
}

bool store_read_first_complete_lsn(struct store *s, struct fault *why)
{
	lsn_t lsn;

	if (!store_read_lsn(s->dir, "floor", &lsn, why))
		return false;
	s->transfer->first_complete_lsn = lsn;
	return true;
}

lsn_t store_first_complete_lsn(const struct store *s)
{
	return s->transfer->first_complete_lsn;
}

void store_raise_first_complete_lsn(struct store *s)
{
	if (s->transfer->first_complete_lsn == 0 || store_applied_lsn(s) < s->transfer->first_complete_lsn)
		return;
	/* Where it stays it is found passed again at the next start. */
	(void)file_remove_in(s->dir, "floor", NULL);
	s->transfer->first_complete_lsn = 0;
}

static bool drop_checkpoint(struct store_incoming *in)
{
	bool ok = ftruncate(in->fd, 0) == 0;

	checkpoint_reader_fini(&in->reader);
	in->size = 0;
	return ok;
}

/* What an earlier one has left of the checkpoint: whole or its beginning. */
static bool resume_checkpoint(struct store_incoming *in, struct fault *why)
{
	uint8_t *piece = must_alloc(256u << 10);
	struct stat st;
	bool ok = true;

	in->fd = file_open(in->path, O_RDWR | O_CREAT, 0600, why);
	if (in->fd >= 0 && fstat(in->fd, &st) != 0)
		ok = fault_errno(why, FAULT_OPERATOR, errno, "%s", in->path);
	for (ok = ok && in->fd >= 0; ok && in->size < (uint64_t)st.st_size;) {
		uint64_t left = (uint64_t)st.st_size - in->size;
		size_t n = left < 256u << 10 ? (size_t)left : 256u << 10;
		struct fault damaged;

		ok = file_pread(in->fd, piece, n, (off_t)in->size, in->path, why);
		in->size += n;
		if (ok && !checkpoint_feed(&in->reader, bytes_make(piece, n), &damaged)) {
			ok = drop_checkpoint(in) || fault_errno(why, FAULT_OPERATOR, errno, "%s", in->path);
			break;
		}
	}
	free(piece);
	return ok;
}

/* Finished segments follow one another; one that was being written is not there by its name. */
static bool resume_segments(struct store_incoming *in, struct fault *why)
{
	in->next = 1;
	for (;;) {
		char *path = segment_path(in->journal, in->next);
		struct segment *s = path_exists(path) ? segment_open(path, true, why) : NULL;
		bool is_there = path_exists(path), ok = s != NULL && s->is_sparse && s->first == in->next;

		if (ok)
			in->next = s->last + 1;
		segment_free(s);
		free(path);
		if (!is_there)
			return true;
		if (!ok)
			return fault_context(why, "the copy begun before (remove %s)", in->dir);
	}
}

/* The directory is for the copy of one checkpoint. */
static bool is_for(const struct store_incoming *in)
{
	lsn_t lsn;

	return store_read_lsn(in->dir, "lsn", &lsn, NULL) && lsn == in->lsn;
}

static bool clear_incoming_journal(struct store_incoming *in, struct fault *why)
{
	in->next = 1;
	return store_remove_tree(in->journal, JOURNAL_TREE_DEPTH, why) && file_make_dirs(in->journal, 0700, why);
}

/* Only the staged packs are kept. */
static bool begin_incoming(struct store_incoming *in, struct fault *why)
{
	return file_make_dirs(in->dir, 0700, why) && file_remove_in(in->dir, "complete", why) &&
	       file_remove_in(in->dir, "lsn", why) && file_sync_dir(in->dir, why) &&
	       file_remove_in(in->dir, "checkpoint.part", why) && clear_incoming_journal(in, why) &&
	       store_write_lsn(in->dir, "lsn", in->lsn, why);
}

static bool resume_packs(struct store_incoming *in, struct fault *why)
{
	char *staging = must_printf("%s/packs", in->dir);

	in->packs = pack_target_open(staging, why);
	free(staging);
	return in->packs != NULL;
}

bool store_incoming_set_origin(struct store_incoming *in, uint64_t origin, struct fault *why)
{
	uint64_t before;
	bool ok = store_read_lsn(in->dir, "origin", &before, why);

	if (ok && before != origin)
		ok = (before == 0 || clear_incoming_journal(in, why)) &&
		     store_write_lsn(in->dir, "origin", origin, why);
	return ok;
}

struct pack_target *store_incoming_packs(struct store_incoming *in)
{
	return in->packs;
}

lsn_t store_incoming_begun(const char *dir)
{
	lsn_t lsn;

	return store_read_lsn(dir, "incoming/lsn", &lsn, NULL) ? lsn : 0;
}

bool store_incoming_remove(const char *dir, struct fault *why)
{
	char *incoming = must_printf("%s/incoming", dir);
	bool ok = store_remove_tree(incoming, JOURNAL_TREE_DEPTH + 1, why);

	free(incoming);
	return ok;
}

struct store_incoming *store_incoming_open(const char *dir, lsn_t lsn, uint64_t segment_size, struct fault *why)
{
	struct store_incoming *in = must_calloc(1, sizeof(*in));

	in->dir = must_printf("%s/incoming", dir);
	in->journal = must_printf("%s/incoming/journal", dir);
	in->path = must_printf("%s/incoming/checkpoint.part", dir);
	in->lsn = lsn;
	in->segment_size = segment_size == 0 ? SEGMENT_DEFAULT : segment_size;
	in->fd = -1;
	if ((!is_for(in) && !begin_incoming(in, why)) || !file_make_dirs(in->journal, 0700, why) ||
	    !resume_checkpoint(in, why) || !resume_segments(in, why) || !resume_packs(in, why))
		store_incoming_close(&in);
	return in;
}

void store_incoming_close(struct store_incoming **inp)
{
	struct store_incoming *in = *inp;

	if (in == NULL)
		return;
	*inp = NULL;
	sparse_drop(&in->segment);
	pack_target_close(&in->packs);
	checkpoint_reader_fini(&in->reader);
	file_close(&in->fd);
	free(in->dir);
	free(in->journal);
	free(in->path);
	free(in);
}

uint64_t store_incoming_size(const struct store_incoming *in)
{
	return in->size;
}

lsn_t store_incoming_next(const struct store_incoming *in)
{
	return in->next;
}

static uint64_t measure_index_growth(const struct checkpoint_reader *r, struct store *s)
{
	uint64_t used, room;

	kv_measure(s->kv, &used, &room);
	return r->index_bytes > used ? r->index_bytes - used : 0;
}

uint64_t store_incoming_index_growth(const struct store_incoming *in, struct store *s)
{
	return measure_index_growth(&in->reader, s);
}

struct index_forecast {
	struct checkpoint_reader reader;
};

struct index_forecast *index_forecast_new(void)
{
	return must_calloc(1, sizeof(struct index_forecast));
}

bool index_forecast_add(struct index_forecast *f, struct bytes piece)
{
	return checkpoint_feed(&f->reader, piece, NULL);
}

bool index_forecast_is_complete(const struct index_forecast *f)
{
	return f->reader.is_whole;
}

uint64_t index_forecast_growth(const struct index_forecast *f, struct store *s)
{
	return measure_index_growth(&f->reader, s);
}

void index_forecast_free(struct index_forecast **f)
{
	if (*f != NULL)
		checkpoint_reader_fini(&(*f)->reader);
	free(*f);
	*f = NULL;
}

/* What is known of the checkpoint so far is what was asked for, and can be read here. */
static bool is_wanted(const struct store_incoming *in, struct fault *why)
{
	const struct checkpoint_head *h = &in->reader.head;

	if (!in->reader.has_head)
		return true;
	if (h->lsn != in->lsn)
		return fault_set(why, FAULT_OPERATOR, "%s: is the checkpoint of another LSN", in->path);
	return h->format == INDEX_FORMAT ||
	       fault_set(why, FAULT_OPERATOR,
	                 "%s: has records of form %u, this program reads %d: another version has made it", in->path,
	                 h->format, INDEX_FORMAT);
}

bool store_incoming_checkpoint(struct store_incoming *in, struct bytes piece, struct fault *why)
{
	struct iovec v = { (void *)(uintptr_t)piece.p, piece.n };
	size_t written;

	if (piece.n > 0 && !file_pwritev(in->fd, &v, 1, (off_t)in->size, in->path, &written, why))
		return false;
	in->size += piece.n;
	if (checkpoint_feed(&in->reader, piece, why) && is_wanted(in, why))
		return true;
	if (!drop_checkpoint(in))
		(void)fault_context(why, "%s: cannot be cut", in->path);
	return false;
}

/* The segment being written ends with LAST and gets its name. */
static bool end_incoming_segment(struct store_incoming *in, lsn_t last, struct fault *why)
{
	const struct checkpoint_head *h = &in->reader.head;

	return sparse_end_in(&in->segment, in->journal, last, h->epochs, h->epoch_count, why);
}

bool store_incoming_entry(struct store_incoming *in, struct bytes raw, struct fault *why)
{
	struct arena a = { 0 };
	struct entry_header h;
	struct entry e;
	struct bytes head, body;
	bool ok;

	if (!in->reader.is_whole)
		return fault_set(why, FAULT_OPERATOR, "%s: the checkpoint comes first", in->dir);
	if (!entry_header_read(raw, &h) || (uint64_t)h.head_size + h.body_size != raw.n)
		return fault_set(why, FAULT_OPERATOR, "what came for %s is not an entry", in->dir);
	if (h.lsn < in->next || h.lsn > in->lsn)
		return fault_set(why, FAULT_OPERATOR, "entry %llu is out of order", (unsigned long long)h.lsn);
	head = bytes_sub(raw, 0, h.head_size);
	body = bytes_from(raw, h.head_size);
	ok = entry_read(head, body, true, &a, &e, why);
	arena_fini(&a);
	if (ok && in->segment.path != NULL && in->segment.used + raw.n > in->segment_size)
		ok = end_incoming_segment(in, in->segment.newest, why);
	if (ok && in->segment.path == NULL)
		ok = sparse_begin_in(&in->segment, in->dir, in->next, why);
	if (!ok || !sparse_add(&in->segment, h.lsn, head, body, why)) {
		in->next = in->segment.path != NULL ? in->segment.first : in->next;
		sparse_drop(&in->segment);
		return false;
	}
	in->next = h.lsn + 1;
	return true;
}

bool store_incoming_finish(struct store_incoming *in, lsn_t first_complete_lsn, struct fault *why)
{
	char *path = checkpoint_path(in->journal, in->lsn);
	bool ok = is_wanted(in, why);

	if (ok && !in->reader.is_whole)
		ok = fault_set(why, FAULT_OPERATOR, "%s: is not whole", in->path);
	/* The segments cover all up to the checkpoint, also where nothing is left of it. */
	if (ok && in->segment.path == NULL && in->next <= in->lsn)
		ok = sparse_begin_in(&in->segment, in->dir, in->next, why);
	if (ok && in->segment.path != NULL)
		ok = end_incoming_segment(in, in->lsn, why);
	if (ok) {
		in->next = in->lsn + 1;
		ok = fsync(in->fd) == 0 || fault_errno(why, FAULT_OPERATOR, errno, "%s: sync", in->path);
	}
	ok = ok && pack_target_finish(in->packs, in->journal, why) && rename_synced(in->path, path, in->journal, why) &&
	     file_sync_dir(in->dir, why) && store_write_lsn(in->dir, "complete", first_complete_lsn, why);
	free(path);
	return ok;
}
