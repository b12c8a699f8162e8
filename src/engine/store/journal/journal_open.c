/* journal_open.c - opening and recovering the journal, and checking whole segments. */
#include <dirent.h>
#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "alloc.h"
#include "cursor.h"
#include "file.h"
#include "journal_private.h"
#include "log.h"
#include "order.h"

static void take_epochs(struct journal *j, const struct segment *s)
{
	struct cursor c = cursor_of(bytes_make(s->map + 20, SEGMENT_HEADER - 20));
	uint32_t count;
	uint64_t epoch, first;

	(void)cursor_u32le(&c, &count);
	(void)cursor_u64le(&c, &first);
	for (uint32_t i = 0; i < count; i++) {
		(void)cursor_u64le(&c, &epoch);
		(void)cursor_u64le(&c, &first);
		journal_note_epoch(j, epoch, first);
	}
}

void journal_add_segment(struct journal *j, struct segment *s)
{
	(void)pthread_mutex_lock(&j->lock);
	j->segments = must_grow(j->segments, j->count, &j->cap, sizeof(*j->segments));
	j->segments[j->count++] = s;
	if (s->is_sparse)
		j->first_whole = s->last + 1;
	else if (j->count == 1)
		j->first_whole = s->first;
	(void)pthread_mutex_unlock(&j->lock);
}

/* Whether the entry at AT is whole; one whose body alone is spoilt counts where it was not torn: behind it stands what
 * was written later. */
static bool is_kept(const struct journal *j, const struct segment *s, uint64_t at, uint64_t end,
                    const struct entry_header *h)
{
	struct bytes head = bytes_make(s->map + at, h->head_size),
		     body = bytes_make(s->map + at + h->head_size, h->body_size);
	struct fault why;
	bool ok = j->check(head, body, true, &why);

	if (!ok && j->check(head, body, false, &why) && segment_has_batch_after(s, end, h->lsn + 1)) {
		ok = true;
		log_event(LOG_ERROR, "store.body.damaged", LOG_STR("segment", s->path), LOG_U64("at", at),
		          LOG_U64("lsn", h->lsn));
	}
	return ok;
}

/* Walk the last segment: everything is checked. What the last flush may have left torn is noted. */
static bool recover_last(struct journal *j, struct segment *s, bool is_reader, struct fault *why)
{
	uint64_t off = SEGMENT_HEADER, bytes, good, behind;
	lsn_t first, next = s->first;
	bool has_more;

	for (;;) {
		uint64_t at, end;

		if (!segment_batch(s, off, &bytes, &first) || first != next) {
			good = behind = off;
			break;
		}
		j->last_batch = off;
		at = off + BATCH_HEADER;
		end = at + bytes;
		while (at < end) {
			struct entry_header h;

			if (!entry_header_read(bytes_make(s->map + at, (size_t)(end - at)), &h) || h.lsn != next ||
			    (uint64_t)h.head_size + h.body_size > end - at || !is_kept(j, s, at, end, &h))
				break;
			segment_note(s, at);
			journal_note_epoch(j, h.epoch, next);
			next++;
			at += journal_padded((uint64_t)h.head_size + h.body_size);
		}
		off = at;
		if (at < end) {
			good = at;
			behind = end;       /* a message may hold what looks like a batch */
			j->has_tail = true; /* even if zeros follow: the batch's header speaks of entries that are not
			                       there */
			break;
		}
	}
	j->durable = j->last = next - 1;
	s->is_scanned = true;
	s->used = good;
	if (bytes_is_zero(bytes_from(bytes_make(s->map, (size_t)s->size), (size_t)good)))
		return true;
	/* Looked for once: beside a process that writes the next look may find what it has just written. */
	has_more = segment_has_batch_after(s, behind, next);
	if (has_more && is_reader) {
		/* Who only looks sees what is whole. */
		segment_note_entries(s, UINT64_MAX);
		j->durable = j->last = s->first + s->offset_count - 1;
		return true;
	}
	if (has_more)
		return fault_set(
			why, FAULT_OPERATOR,
			"%s: damaged at %llu, though later entries are whole: not torn, corrupt; restore this member from "
			"the other (roost resync)",
			s->path, (unsigned long long)good);
	j->has_tail = true;
	return true;
}

/* What was read may be in the kernel only: its process was killed before it had synced, or the sync failed, after which
 * the kernel takes the pages for written. Only the last batch can be so. It is written and synced once more, before
 * anybody is told that it is durable and another batch is put behind it; and so is the directory, for the last
 * segment's name. */
static bool make_durable(struct journal *j, const struct segment *s, struct fault *why)
{
	struct iovec v = { (void *)(uintptr_t)(s->map + j->last_batch), (size_t)(s->used - j->last_batch) };
	size_t written;

	if (j->last_batch != 0 && !file_pwritev(s->fd, &v, 1, (off_t)j->last_batch, s->path, &written, why))
		return false;
	return file_datasync(s->fd, s->path, why) && file_sync_dir(j->dir, why);
}

bool journal_reaches(const struct journal *j, lsn_t known, struct fault *why)
{
	const struct segment *s = j->count > 0 ? j->segments[j->count - 1] : NULL;

	if (known > j->last)
		return fault_set(
			why, FAULT_OPERATOR,
			"%s: ends at %llu with entry %llu, but %llu was applied: the journal's end is missing or damaged; restore "
			"this member from the other (roost resync)",
			s == NULL ? j->dir : s->path, s == NULL ? 0ull : (unsigned long long)s->used,
			(unsigned long long)j->last, (unsigned long long)known);
	return true;
}

bool journal_settle(struct journal *j, lsn_t known, struct fault *why)
{
	const struct segment *s = j->count > 0 ? j->segments[j->count - 1] : NULL;

	if (!journal_reaches(j, known, why))
		return false;
	if (s != NULL && !j->is_reader && !make_durable(j, s, why))
		return false;
	if (!j->has_tail)
		return true;
	/* Bytes that nobody was told of. */
	log_event(LOG_WARNING, "store.journal.tail_cut", LOG_STR("segment", s->path), LOG_U64("at", s->used),
	          LOG_U64("last", j->last));
	j->has_tail = false;
	return journal_cut_tail(j, why);
}

static char **list_segments(const char *dir, size_t *count_r, struct fault *why)
{
	DIR *d = opendir(dir);
	char **names = NULL;
	struct dirent *e;

	*count_r = 0;
	if (d == NULL) {
		(void)fault_errno(why, FAULT_OPERATOR, errno, "%s: cannot list", dir);
		return NULL;
	}
	names = must_calloc(1, sizeof(*names));
	while ((e = readdir(d)) != NULL) {
		if (strlen(e->d_name) != 20 || strcmp(e->d_name + 16, ".seg") != 0)
			continue;
		names = must_realloc(names, *count_r + 1, sizeof(*names));
		names[(*count_r)++] = must_strdup(e->d_name);
	}
	(void)closedir(d);
	qsort(names, *count_r, sizeof(*names), order_string);
	return names;
}

/* A sparse segment may cover what stands after it by its name: a merge of several was broken off after it was in the
 * first one's place, and the others are left over. */
static bool is_left_over(const struct journal *j, lsn_t first)
{
	const struct segment *before = j->count > 0 ? j->segments[j->count - 1] : NULL;

	return before != NULL && before->is_sparse && first <= before->last;
}

/* Have a segment without entries stand for FIRST to LAST, whose file is not there, or WHY it cannot be read. */
static void add_absent(struct journal *j, lsn_t first, lsn_t last, const char *why)
{
	struct segment *s = must_calloc(1, sizeof(*s));

	s->path = segment_path(j->dir, first);
	s->fd = -1;
	s->first = first;
	s->last = last;
	s->is_sparse = s->is_absent = true;
	if (!j->is_reader)
		log_event(LOG_ERROR, "store.segment.missing", LOG_STR("file", s->path), LOG_U64("first", first),
		          LOG_U64("last", last), LOG_STR("why", why));
	journal_add_segment(j, s);
}

/* The first entry that should be in front of segment S, and is not; S's own first: all are there. */
static lsn_t gap_before(struct journal *j, const struct segment *s)
{
	struct segment *before = j->count > 0 ? j->segments[j->count - 1] : NULL;

	if (before == NULL)
		return 1;
	if (before->is_sparse)
		return before->last + 1;
	if (s->previous == 0 || s->previous == before->first)
		return s->first;
	/* The one between is gone, so where this one ends is not told by the next. */
	segment_note_entries(before, s->first);
	return before->first + before->offset_count;
}

/* What of the files could not be read so far: the first of a row, and why. */
struct unread {
	lsn_t first;
	struct fault why;
};

static bool open_one(struct journal *j, const char *name, bool is_last, struct unread *u, struct fault *why)
{
	char *path = must_printf("%s/%s", j->dir, name);
	struct segment *s = segment_open(path, j->is_reader, why);
	lsn_t first = strtoull(name, NULL, 16), from;
	bool ok = true;

	if (s != NULL && s->first != first) {
		(void)fault_set(
			why, FAULT_OPERATOR,
			"%s: the header names another first entry; restore this member from the other (roost resync)",
			path);
		segment_free(s);
		s = NULL;
	}
	if (is_left_over(j, first)) {
		/* Whether it can be read or not: nobody needs it. */
		if (!j->is_reader && unlink(path) != 0)
			ok = fault_errno(why, FAULT_OPERATOR, errno, "%s: cannot be removed", path);
		segment_free(s);
	} else if (s == NULL) {
		/* The last alone says where the journal goes on. */
		ok = !is_last;
		if (u->first == 0)
			*u = (struct unread){ first, *why };
	} else {
		from = u->first != 0 ? u->first : gap_before(j, s);
		if (from < s->first)
			add_absent(j, from, s->first - 1, u->first != 0 ? u->why.what : "it is not there");
		u->first = 0;
		journal_add_segment(j, s);
	}
	free(path);
	return ok;
}

static bool open_segments(struct journal *j, struct fault *why)
{
	struct unread unread = { 0 };
	size_t count;
	char **names = list_segments(j->dir, &count, why);
	bool ok = names != NULL;

	for (size_t i = 0; i < count; i++) {
		ok = ok && open_one(j, names[i], i + 1 == count, &unread, why);
		free(names[i]);
	}
	free(names);
	if (ok && j->count > 0)
		take_epochs(j, j->segments[j->count - 1]);
	return ok;
}

const struct segment *journal_gap(const struct journal *j)
{
	for (size_t i = 0; i + 1 < j->count; i++) {
		if (j->segments[i]->is_absent)
			return j->segments[i];
	}
	return NULL;
}

static void close_segments(struct journal *j)
{
	while (j->count > 0)
		segment_free(j->segments[--j->count]);
	j->epoch_count = 0;
	j->first_whole = 1;
}

/* Tries of who reads beside a daemon, which may replace segments between the listing and the opening: then one is
 * missed that is not missing. */
#define READER_TRIES 5

bool journal_open(struct journal *j, const char *dir, uint64_t segment_size, bool is_reader, journal_check_fn *check,
                  struct fault *why)
{
	bool ok;

	*j = (struct journal){ .dir = must_strdup(dir),
		               .check = check,
		               .segment_size = segment_size,
		               .fitted_size = segment_size,
		               .first_whole = 1,
		               .is_reader = is_reader };
	(void)pthread_mutex_init(&j->lock, NULL);
	(void)pthread_mutex_init(&j->pin_lock, NULL);
	if (!is_reader && !file_make_dirs(dir, 0700, why))
		return false;
	if (!is_reader)
		journal_remove_unnamed(j);
	ok = open_segments(j, why);
	for (int i = 0; (!ok || journal_gap(j) != NULL) && is_reader && i < READER_TRIES; i++) {
		close_segments(j);
		ok = open_segments(j, why);
	}
	if (ok && j->count > 0) {
		struct segment *last = j->segments[j->count - 1];

		if (last->is_sparse)
			j->durable = j->last = last->last;
		else
			ok = recover_last(j, last, is_reader, why);
	}
	if (ok && !is_reader)
		journal_remove_unused_hints(j);
	return ok && (is_reader || journal_has_newest(j, why));
}
