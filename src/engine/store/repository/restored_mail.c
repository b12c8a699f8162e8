/* restored_mail.c - walks the archive objects that a restored index refers to. */
#include "restored_mail.h"

#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "alloc.h"
#include "archive_verify.h"
#include "clock.h"
#include "index.h"
#include "partition_files.h"
#include "repository_private.h"
#include "store_archived.h"
#include "store_reader.h"
#include "store_tool.h"

#define PROGRESS_FILE "archive.restored"
#define RESUMED_WITHIN_S 86400

struct object_task;

/* MISSING with the task's fault also stands for damage. Any thread. */
typedef enum object_result object_step_fn(struct object_task *t);

struct object_walk {
	object_step_fn *step;
	bool needs_bodies;
	struct archive *archive, *copy;
	FILE *out;
	size_t done, lost;
	/* The number up to which a partition's objects are intact: according to an interrupted walk, and to this one.
	 */
	uint64_t resumed, intact;
	bool has_gap;
};

struct object_task {
	struct object_walk *w;
	struct archive_record record;
	struct arena arena;
	struct archived_body *bodies;
	size_t body_count;
	struct buffer content;

	enum object_result result;
	size_t done;
	struct fault why;
};

/* Without TO, only the size is checked. */
static enum object_result fetch_checked(struct archive *a, const struct archive_object *o, struct buffer *to,
                                        struct fault *why)
{
	const struct archive_name name = archive_object_name(o->id);
	struct object_request r = { .method = to != NULL ? OBJECT_GET : OBJECT_HEAD, .name = name.text, .to = to };

	if (to != NULL)
		buffer_clear(to);
	if (!repository_send(a->objects, &r, why))
		return r.result;
	if (r.size == o->size && !r.is_offline && (to == NULL || entry_hash(buffer_bytes(to)) == o->hash))
		return OBJECT_OK;
	(void)fault_set(why, FAULT_OPERATOR, "%s/%s is %s", object_store_url(a->objects), name.text,
	                r.is_offline ? "in an offline storage class" : "damaged");
	return OBJECT_MISSING;
}

static void run_object_task(void *arg)
{
	struct object_task *t = arg;

	t->result = t->w->step(t);
	buffer_fini(&t->content);
}

static bool finish_object_task(void *arg, struct fault *why)
{
	struct object_task *t = arg;
	struct object_walk *w = t->w;
	const bool ok = t->result != OBJECT_FAILED;

	if (t->result == OBJECT_MISSING && t->record.live_bytes > 0) {
		(void)fprintf(w->out, "%s\n", t->why.what);
		w->lost++;
	}
	w->has_gap = w->has_gap || !ok || (t->result == OBJECT_MISSING && t->record.live_bytes > 0);
	w->intact = w->has_gap ? w->intact : t->record.number;
	w->done += t->done;
	*why = t->why;
	arena_fini(&t->arena);
	free(t);
	return ok || fault_context(why, "the archived mail cannot be checked");
}

static bool start_object_task(struct object_walk *w, struct store *s, struct transfer_queue *queue,
                              const struct archive_record *record, struct fault *why)
{
	struct object_task *t;

	if (w->archive == NULL)
		return fault_set(why, FAULT_OPERATOR, "some of the mail is archived, but archive_url is not set");
	t = must_alloc(sizeof(*t));
	*t = (struct object_task){ .w = w, .record = *record, .result = OBJECT_FAILED };
	if (w->needs_bodies && !store_archived_bodies(s, record->number, &t->arena, &t->bodies, &t->body_count, why)) {
		arena_fini(&t->arena);
		free(t);
		return false;
	}
	return transfer_queue_add(queue,
	                          (struct transfer){ run_object_task, finish_object_task, t, record->object.size },
	                          why);
}

static bool check_none_lost(const struct object_walk *w, struct fault *why)
{
	return w->lost == 0 || fault_set(why, FAULT_OPERATOR, "archived mail is missing: %zu %s lost or damaged",
	                                 w->lost, w->lost == 1 ? "object is" : "objects are");
}

static bool walk_store(struct object_walk *w, struct store *s, struct fault *why)
{
	struct archive_record record = { 0 };
	struct transfer_queue queue = { 0 };
	enum store_result next = STORE_OK;
	bool ok = true;

	while (ok && (next = store_next_archived(s, record.number, &record, why)) == STORE_OK)
		ok = record.state != ARCHIVE_STORED || start_object_task(w, s, &queue, &record, why);
	ok = ok && next == STORE_GONE;
	return transfer_queue_wait(&queue, ok ? why : NULL) && ok;
}

static bool walk_partition(struct object_walk *w, const struct store_options *o, struct fault *why)
{
	struct store *s = store_open_reader(o, NULL, why);
	const bool ok = s != NULL && walk_store(w, s, why);

	store_close_reader(s);
	return ok;
}

/* The claim comes first. Otherwise, a server from which the mail has moved could delete the object again. */
static enum object_result complete_object(struct object_task *t)
{
	const struct object_walk *w = t->w;
	const struct archive_object *o = &t->record.object;
	const struct archive_name name = archive_object_name(o->id), claim = archive_claim_name(o->id, t->record.claim);
	struct object_request put;
	enum object_result result;

	if (w->copy == NULL)
		return fetch_checked(w->archive, o, NULL, &t->why);
	if (!repository_send(w->archive->objects, &(struct object_request){ .method = OBJECT_PUT, .name = claim.text },
	                     &t->why))
		return OBJECT_FAILED;
	result = fetch_checked(w->archive, o, t->record.number <= w->resumed ? NULL : &t->content, &t->why);
	if (result != OBJECT_MISSING || (result = fetch_checked(w->copy, o, &t->content, &t->why)) != OBJECT_OK)
		return result;
	put = archive_object_put(w->archive, &name, buffer_bytes(&t->content));
	t->done = repository_send(w->archive->objects, &put, &t->why);
	return put.result;
}

/* An interrupted walk leaves a file, so that the next one checks only the sizes of the objects that it has read or
 * written. */
static bool complete_partition(struct object_walk *w, const struct store_options *o, struct fault *why)
{
	char *path = must_printf("%s/" PROGRESS_FILE, o->dir);
	struct stat st;
	bool ok;

	if (stat(path, &st) != 0 || llabs(clock_wall_s() - st.st_mtime) > RESUMED_WITHIN_S ||
	    !store_read_lsn(o->dir, PROGRESS_FILE, &w->resumed, NULL))
		w->resumed = 0;
	w->intact = 0;
	w->has_gap = false;
	ok = walk_partition(w, o, why);
	if (w->copy != NULL && ok)
		(void)unlink(path);
	else if (w->copy != NULL && w->intact > w->resumed)
		(void)store_write_lsn(o->dir, PROGRESS_FILE, w->intact, NULL);
	free(path);
	return ok;
}

bool restored_mail_complete(const struct store_options *partitions, size_t count, struct archive *archive,
                            struct archive *copy, FILE *out, struct fault *why)
{
	struct object_walk w = { .step = complete_object, .archive = archive, .copy = copy, .out = out };
	bool ok = true;

	for (size_t i = 0; ok && i < count; i++)
		ok = !store_has_content(partitions[i].dir) || complete_partition(&w, &partitions[i], why);
	if (w.done > 0)
		(void)fprintf(out, "copied %zu objects to the archive\n", w.done);
	return (ok && check_none_lost(&w, why)) ||
	       fault_context(why,
	                     "the member can run, but its archive is incomplete (`roost verify` names the mailboxes)");
}

bool restored_mail_probe(struct store *s, struct archive *archive, FILE *out, struct fault *why)
{
	struct object_walk w = { .step = complete_object, .archive = archive, .out = out };

	return walk_store(&w, s, why) && check_none_lost(&w, why);
}

bool restored_mail_label(struct archive *archive, uint64_t site, struct fault *why)
{
	struct archive_label found;

	if (!archive_read_label(archive, &found, why))
		return fault_context(why, "the archive's label (delete it if it is damaged)");
	if (found.identity == 0)
		return archive_renew_label(archive, site, why);
	return found.site == site || fault_set(why, FAULT_OPERATOR, "%s is the archive of another cluster",
	                                       object_store_url(archive->objects));
}

static enum object_result compare_object(struct object_task *t)
{
	const struct archive_object *o = &t->record.object;
	const enum object_result result = fetch_checked(t->w->archive, o, &t->content, &t->why);
	struct archive_decoder decoder = { .stored = buffer_bytes(&t->content) };
	struct buffer message = { 0 };
	bool ok;

	if (result != OBJECT_OK)
		return result;
	ok = archive_object_key(t->w->archive->keys, o, &decoder.key, &t->why);
	for (size_t i = 0; ok && i < t->body_count; i++)
		ok = archive_decode(&decoder, &t->bodies[i], &message) ||
		     fault_set(&t->why, FAULT_OPERATOR, "the archived message %llu has another hash",
		               (unsigned long long)t->bodies[i].body);
	t->done = t->body_count;
	archive_decoder_fini(&decoder);
	buffer_fini(&message);
	return ok ? OBJECT_OK : OBJECT_MISSING;
}

static bool compare_index(const struct store_options *o, const struct cut_partition *expected, struct fault *why)
{
	struct kv_txn *t = NULL;
	struct store *s = store_open_reader(o, &t, why);
	uint64_t digest = 0;
	bool is_same;

	if (s == NULL)
		return false;
	(void)index_meta(t, "digest", &digest);
	is_same = digest == expected->digest && store_applied_lsn(s) == expected->lsn;
	kv_end(&t);
	store_close_reader(s);
	return is_same || fault_set(why, FAULT_OPERATOR, "the restored index differs from that of the member");
}

bool restored_mail_compare(const struct store_options *o, const struct cut_partition *expected, struct archive *archive,
                           bool reads_archive, FILE *out, struct fault *why)
{
	struct object_walk w = { .step = reads_archive ? compare_object : complete_object,
		                 .needs_bodies = reads_archive,
		                 .archive = archive,
		                 .out = out };
	uint64_t problems;

	if ((expected != NULL && !compare_index(o, expected, why)) || !store_verify_mail(o, out, &problems, why))
		return false;
	if (problems > 0)
		return fault_set(why, FAULT_OPERATOR, "%llu problems found", (unsigned long long)problems);
	if (!walk_partition(&w, o, why) || !check_none_lost(&w, why))
		return false;
	if (w.done > 0)
		(void)fprintf(out, "ok: %zu archived messages in %s\n", w.done, object_store_url(archive->objects));
	return true;
}
