/* repository_verify.c - each run reads some of its server's stored objects back before it builds on them.
 *
 * Four passes share the run's part of backup_verify_budget: the points, the chunks that only older points need, the
 * copy of the archive, and the predecessor's chunks. The new point records where each pass has stopped. A damaged chunk
 * is hidden from the run, which therefore uploads that data again, and the points that need it are marked.
 *
 * A pass fetches objects concurrently, and judges them in order. What it has fetched beyond its end is ignored. */
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "alloc.h"
#include "archive.h"
#include "archive_format.h"
#include "clock.h"
#include "repository_private.h"
#include "store_archived.h"

#define BUDGET_PERIOD_S 86400
#define MIN_SAVED_S 3600             /* runs that follow each other quickly can use the budget of this time */
#define MIN_OBJECT_COST (128u << 10) /* because requests are paid for too */

struct read_back {
	struct repository_run *run;
	const struct backup_points *points;
	json_t *state;      /* the new point's `verified` */
	struct map current; /* the names of the predecessor's chunks */
	int64_t credit;     /* bytes that may still be read; negative after a large object */
	int64_t floor;      /* the credit at which the present pass ends */
	bool is_unlimited;  /* the present pass ignores the credit */

	struct transfer_queue queue;
	int64_t reserved; /* the cost of the reads in the queue */
	bool is_stopped;  /* the present pass ignores the rest of them */
};

struct back_read {
	struct read_back *b;
	void (*judge)(struct back_read *t); /* on the run's thread */
	uint64_t size;                      /* as it is stored */

	/* One of these is read. */
	const struct backup_point *point;
	const char *chunk;
	struct archive_record archived;

	json_t *record;            /* of the point; NULL with WHY */
	enum object_result result; /* of a chunk or a copy. MISSING also stands for damage */
	struct fault why;
};

static int64_t available_credit(const struct repository_run *run, const json_t *earlier)
{
	const struct config *c = run->repository->config;
	const int64_t budget = (int64_t)config_number(c, "backup_verify_budget");
	const int64_t interval = (int64_t)config_number(c, "backup_interval_s");
	int64_t elapsed = clock_wall_s() - (int64_t)run->parent->time, saved, credit, limit;

	elapsed = elapsed < 0 ? 0 : elapsed < BUDGET_PERIOD_S ? elapsed : BUDGET_PERIOD_S;
	saved = interval != 0 && interval < elapsed ? interval : elapsed;
	limit = budget * (saved > MIN_SAVED_S ? saved : MIN_SAVED_S) / BUDGET_PERIOD_S;
	credit = (int64_t)point_number(earlier, "credit") + budget * elapsed / BUDGET_PERIOD_S;
	return json_object_get(earlier, "credit") != NULL && credit < limit ? credit : limit;
}

/* After a failed request, each further one could take many minutes. */
static bool may_read_back(const struct read_back *b, int64_t reserved)
{
	return !b->is_stopped && b->run->unreadable.kind == FAULT_NONE &&
	       (b->is_unlimited || b->credit - reserved > b->floor);
}

static int64_t cost_of_read(const struct back_read *t)
{
	return t->b->is_unlimited ? 0 : (int64_t)(t->size > MIN_OBJECT_COST ? t->size : MIN_OBJECT_COST);
}

static bool finish_back_read(void *arg, struct fault *why)
{
	struct back_read *t = arg;
	struct read_back *b = t->b;

	b->is_stopped = !may_read_back(b, 0);
	if (!b->is_stopped)
		t->judge(t);
	b->reserved -= cost_of_read(t);
	b->credit -= cost_of_read(t);
	json_decref(t->record);
	free(t);
	return true;
}

/* FETCH runs on another thread, where it needs up to MEMORY bytes. False: the pass may not read any more. */
static bool start_back_read(struct back_read read, void (*fetch)(void *arg), uint64_t memory)
{
	struct read_back *b = read.b;
	struct back_read *t;

	if (!may_read_back(b, b->reserved))
		return false;
	t = must_alloc(sizeof(*t));
	*t = read;
	b->reserved += cost_of_read(t);
	return transfer_queue_add(&b->queue, (struct transfer){ fetch, finish_back_read, t, memory }, NULL);
}

/* Returns whether the pass has got past all reads that it has started. */
static bool end_back_reads(struct read_back *b)
{
	const bool is_complete = transfer_queue_wait(&b->queue, NULL) && !b->is_stopped;

	b->is_stopped = false;
	return is_complete;
}

/* ---- marks ---- */

/* WHY is NULL unless the finding is news to the operator. */
static void note_finding(struct repository_run *run, const char *object, const char *mark, const struct fault *why)
{
	struct repository_finding *f = arena_array(&run->repository->arena, 1, sizeof(*f));

	*f = (struct repository_finding){ .object = object, .mark = mark, .next = run->findings };
	f->what = why != NULL ? arena_str(&run->repository->arena, bytes_of(why->what)) : NULL;
	run->findings = f;
}

static const char *find_damage_mark(const struct read_back *b, const char *object)
{
	const char *suffix = damage_mark_suffix(b->run->repository, object);

	for (size_t i = 0; i < b->points->mark_count; i++) {
		if (bytes_ends(bytes_of(b->points->marks[i].name), bytes_of(suffix)))
			return b->points->marks[i].name;
	}
	return NULL;
}

/* An operator may have put the object or its key back. */
static void note_intact_object(struct read_back *b, const char *object)
{
	const char *mark = find_damage_mark(b, object);
	struct fault ignored;

	if (mark != NULL && b->run->repository->may_delete)
		(void)repository_delete(b->run->repository, mark, &ignored);
}

/* A point that cannot be read counts, because it cannot be restored either. */
static bool point_needs_chunk(struct repository *r, const struct backup_point *p, const char *chunk)
{
	struct fault ignored;
	json_t *record = repository_read_json(r, p->name, &ignored);
	struct map names = { 0 };
	bool needs;

	point_note_chunks(record, &names);
	needs = record == NULL || map_get(&names, bytes_of(chunk)) != NULL;
	map_fini(&names);
	json_decref(record);
	return needs;
}

/* The points that need a chunk are consecutive, and begin with its own serial. 0: there are none. */
static uint64_t last_serial_with(const struct read_back *b, const char *chunk, uint64_t first)
{
	size_t low = 0, high = b->points->count;

	if (map_get(&b->current, bytes_of(chunk)) != NULL)
		return b->run->parent->serial;
	while (low < high) {
		const size_t middle = low + (high - low) / 2;
		const struct backup_point *p = &b->points->at[middle];

		if (p->serial < first || point_needs_chunk(b->run->repository, p, chunk))
			low = middle + 1;
		else
			high = middle;
	}
	return low > 0 && b->points->at[low - 1].serial >= first ? b->points->at[low - 1].serial : 0;
}

/* LAST is 0 if no point needs the object. */
static void note_damaged_object(struct read_back *b, const char *object, uint64_t first, uint64_t last,
                                const struct fault *why)
{
	const char *mark = find_damage_mark(b, object);
	const bool is_new = mark == NULL && last != 0;

	if (is_new)
		mark = repository_mark_damage(b->run, object, first, last, &b->run->unreadable);
	note_finding(b->run, object, mark, is_new ? why : NULL);
}

/* ---- points and chunks ---- */

static bool has_missing_chunk(const struct repository_run *run, const json_t *record)
{
	struct map chunks = { 0 };
	struct map_iter it = { 0 };
	bool is_missing = false;
	struct bytes name;
	void *chunk;

	point_note_chunks(record, &chunks);
	while (!is_missing && map_next(&chunks, &it, &name, &chunk)) {
		const struct object_info *stored = repository_listed(&run->stored, json_get_text(chunk, "name"));

		is_missing = stored == NULL || stored->is_offline;
	}
	map_fini(&chunks);
	return is_missing;
}

static void judge_point_record(struct read_back *b, const struct backup_point *p, const json_t *record,
                               struct fault *why)
{
	enum point_needs needs = NEEDS_MISSING;
	uint64_t size = 0;

	if (record == NULL && why->kind == FAULT_TRANSIENT) {
		b->run->unreadable = *why;
		return;
	}
	if (record != NULL && has_missing_chunk(b->run, record))
		(void)fault_set(why, FAULT_OPERATOR, "%s/%s needs objects that are missing or offline",
		                b->run->repository->url, p->name);
	else if (record != NULL)
		needs = repository_check_needs(b->run, p, record, &size, why);
	if (needs == NEEDS_MISSING)
		note_damaged_object(b, p->name, p->serial, p->serial, why);
	else if (needs == NEEDS_PRESENT)
		note_intact_object(b, p->name);
	b->credit -= (int64_t)size;
}

static void fetch_point_back(void *arg)
{
	struct back_read *t = arg;

	t->record = repository_read_json(t->b->run->repository, t->point->name, &t->why);
}

static void judge_point_read(struct back_read *t)
{
	judge_point_record(t->b, t->point, t->record, &t->why);
	point_set_number(t->b->state, "point", t->point->serial);
}

/* The caller has tried to load it. If that has failed, it is read again for the reason. */
static void read_predecessor_back(struct read_back *b)
{
	struct back_read t = { .b = b, .point = b->run->parent, .record = json_incref(b->run->parent->record) };

	if (t.record == NULL)
		fetch_point_back(&t);
	judge_point_record(b, t.point, t.record, &t.why);
	json_decref(t.record);
}

static void read_points_back(struct read_back *b)
{
	const size_t count = b->points->count - 1; /* without the predecessor, which each run reads */
	size_t start = 0;

	while (start < count && b->points->at[start].serial <= point_number(b->state, "point"))
		start++;
	for (size_t i = 0; i < count; i++) {
		const struct backup_point *p = &b->points->at[(start + i) % count];
		const struct back_read read = { .b = b, .judge = judge_point_read, .size = p->size, .point = p };

		if (!start_back_read(read, fetch_point_back, REPOSITORY_CHUNK))
			break;
	}
	(void)end_back_reads(b);
}

static void fetch_chunk_back(void *arg)
{
	struct back_read *t = arg;
	struct buffer content = { 0 };

	if (repository_read(t->b->run->repository, t->chunk, &content, &t->why))
		t->result = OBJECT_OK;
	else
		t->result = t->why.kind == FAULT_TRANSIENT ? OBJECT_FAILED : OBJECT_MISSING;
	buffer_fini(&content);
}

/* The chunks of an interrupted run are current too, because this one may reuse them. */
static bool is_current_chunk(const struct read_back *b, const char *name)
{
	return map_get(&b->current, bytes_of(name)) != NULL || chunk_serial(name) == b->run->point.serial;
}

static const char *position_of_chunks(bool is_current)
{
	return is_current ? "current" : "older";
}

/* A chunk that cannot be read is not known to be damaged, but the run does not rely on it either. */
static void judge_chunk_read(struct back_read *t)
{
	const uint64_t first = chunk_serial(t->chunk);
	struct read_back *b = t->b;

	if (t->result == OBJECT_OK) {
		note_intact_object(b, t->chunk);
	} else if (t->result == OBJECT_FAILED) {
		b->run->unreadable = t->why;
		note_finding(b->run, t->chunk, NULL, NULL);
	} else {
		note_damaged_object(b, t->chunk, first, last_serial_with(b, t->chunk, first), &t->why);
	}
	(void)json_object_set_new(b->state, position_of_chunks(is_current_chunk(b, t->chunk)), json_string(t->chunk));
}

static void read_chunks_back(struct read_back *b, bool is_current)
{
	const struct repository_listing *l = &b->run->stored;
	const char *position = json_get_text(b->state, position_of_chunks(is_current));
	size_t start = 0;

	while (start < l->count && strcmp(l->at[start].name, position) <= 0)
		start++;
	for (size_t i = 0; i < l->count; i++) {
		const struct object_info *o = &l->at[(start + i) % l->count];
		const struct back_read read = { .b = b, .judge = judge_chunk_read, .size = o->size, .chunk = o->name };

		if (chunk_serial(o->name) != 0 && !o->is_offline && is_current == is_current_chunk(b, o->name) &&
		    !start_back_read(read, fetch_chunk_back, REPOSITORY_CHUNK))
			break;
	}
	(void)end_back_reads(b);
}

/* ---- the copy of the archive ---- */

/* MISSING also stands for damage. */
static enum object_result fetch_archived_object(struct object_store *from, const char *name,
                                                const struct archive_object *o, struct buffer *to, struct fault *why)
{
	struct object_request get = { .method = OBJECT_GET, .name = name, .to = to };

	if (!repository_send(from, &get, why))
		return get.result;
	if (to->n == o->size && entry_hash(buffer_bytes(to)) == o->hash)
		return OBJECT_OK;
	(void)fault_set(why, FAULT_OPERATOR, "%s/%s is damaged", object_store_url(from), name);
	return OBJECT_MISSING;
}

static char *name_of_copy(const struct archive_object *o)
{
	return must_printf(REPOSITORY_ARCHIVE "/%s", archive_object_name(o->id).text);
}

static void fetch_copy_back(void *arg)
{
	struct back_read *t = arg;
	char *name = name_of_copy(&t->archived.object);
	struct buffer content = { 0 };

	t->result = fetch_archived_object(t->b->run->repository->objects, name, &t->archived.object, &content, &t->why);
	buffer_fini(&content);
	free(name);
}

static bool replace_archived_copy(struct repository_run *run, const struct archive_object *o, struct fault *why)
{
	const struct archive_name original = archive_object_name(o->id);
	char *name = name_of_copy(o);
	struct object_request put = { .method = OBJECT_PUT, .name = name };
	struct buffer content = { 0 };
	bool ok = fetch_archived_object(run->archive->objects, original.text, o, &content, why) == OBJECT_OK;

	put.content = buffer_bytes(&content);
	ok = ok && repository_send(run->repository->objects, &put, why);
	if (ok) {
		run->repository->uploaded += content.n;
		run->replaced++;
	}
	buffer_fini(&content);
	free(name);
	return ok;
}

/* The pass stops at a copy that is still damaged or unread, so the next run begins with it. */
static void judge_copy_read(struct back_read *t)
{
	struct repository_run *run = t->b->run;
	struct fault cause;

	if (t->result == OBJECT_FAILED)
		run->unreadable = t->why;
	if (t->result == OBJECT_OK || replace_archived_copy(run, &t->archived.object, &cause)) {
		point_set_number(t->b->state, "object", t->archived.number);
		return;
	}
	t->b->is_stopped = true;
	if (t->result == OBJECT_MISSING)
		(void)fault_set(&run->damage, FAULT_OPERATOR, "%s, and cannot be replaced: %s", t->why.what,
		                cause.what);
}

/* Returns whether it has reached the end of partition NUMBER. */
static bool read_partition_copies_back(struct read_back *b, struct store *s, size_t number)
{
	const json_t *part = json_array_get(json_object_get(b->run->parent->record, "partitions"), number);
	struct archive_record r = { .number = point_number(b->state, "object") };
	bool has_started_all = true;

	while (has_started_all && store_next_archived(s, r.number, &r, NULL) == STORE_OK) {
		const struct back_read read = {
			.b = b, .judge = judge_copy_read, .size = r.object.size, .archived = r
		};
		const bool was_copied = r.state == ARCHIVE_STORED && r.changed <= point_number(part, "last");

		has_started_all = !was_copied || start_back_read(read, fetch_copy_back, r.object.size);
	}
	if (!end_back_reads(b) || !has_started_all)
		return false;
	point_set_number(b->state, "object", 0);
	return true;
}

static void read_copies_back(struct read_back *b)
{
	struct store_set set;
	size_t number;

	if (b->is_unlimited) {
		point_set_number(b->state, "partition", 0);
		point_set_number(b->state, "object", 0);
	}
	if (store_readers_open(&set, b->run->partitions, &b->run->unreadable)) {
		number = point_number(b->state, "partition");
		while (number < set.count && read_partition_copies_back(b, set.stores[number], number))
			number++;
		point_set_number(b->state, "partition", number < set.count ? number : 0);
	}
	store_readers_close(&set);
}

/* ---- findings ---- */

static void hide_damaged_chunks(struct repository_run *run)
{
	struct repository_listing *l = &run->stored;
	struct map damaged = { 0 };
	size_t kept = 0;

	for (struct repository_finding *f = run->findings; f != NULL; f = f->next)
		(void)map_put(&damaged, bytes_of(f->object), f);
	for (size_t i = 0; i < l->count; i++) {
		if (map_get(&damaged, bytes_of(l->at[i].name)) == NULL)
			l->at[kept++] = l->at[i];
	}
	l->count = kept;
	map_fini(&damaged);
}

void repository_verify(struct repository_run *run, const struct backup_points *points)
{
	const json_t *earlier = json_object_get(run->parent->record, "verified");
	struct read_back b = { .run = run,
		               .points = points,
		               .state = json_is_object(earlier) ? json_deep_copy(earlier) : json_object(),
		               .credit = available_credit(run, earlier) };
	const int64_t eighth = b.credit > 0 ? b.credit / 8 : 0;

	point_note_chunks(run->parent->record, &b.current);
	read_predecessor_back(&b);
	b.floor = b.credit - eighth;
	read_points_back(&b);
	b.floor = b.credit - eighth;
	read_chunks_back(&b, false);
	b.is_unlimited = run->verifies_all;
	b.floor = b.credit - 2 * eighth;
	if (run->point.has_archive && run->parent->has_archive)
		read_copies_back(&b);
	/* A large object in the passes above must not leave this one without a turn. */
	b.floor = eighth > 0 && b.credit < 4 * eighth ? b.credit - 4 * eighth : 0;
	read_chunks_back(&b, true);
	hide_damaged_chunks(run);
	(void)json_object_set_new(b.state, "credit", json_integer(b.credit));
	(void)json_object_set_new(run->point.record, "verified", b.state);
	map_fini(&b.current);
}

/* The name of a chunk ends with the hash of its content. */
static const char *find_equal_chunk(const struct map *names, const char *chunk)
{
	MAP_EACH (entry, names) {
		if (bytes_ends(entry.key, bytes_of(strrchr(chunk, '-'))))
			return json_get_text(entry.value, "name");
	}
	return NULL;
}

void repository_repair(struct repository_run *run)
{
	struct repository *r = run->repository;
	struct buffer content = { 0 };
	struct map names = { 0 };
	struct fault ignored;

	point_note_chunks(run->point.record, &names);
	for (struct repository_finding *f = run->findings; f != NULL && r->may_delete; f = f->next) {
		const char *equal = f->mark != NULL && chunk_serial(f->object) != 0
		                            ? find_equal_chunk(&names, f->object)
		                            : NULL;

		buffer_clear(&content);
		if (equal != NULL && repository_read(r, equal, &content, &ignored) &&
		    repository_write(r, f->object, buffer_bytes(&content), &ignored) &&
		    repository_delete(r, f->mark, &ignored)) {
			f->what = NULL;
			run->replaced++;
		}
	}
	map_fini(&names);
	buffer_fini(&content);
}
