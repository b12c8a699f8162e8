/* restored_mail.c - walks the archive objects that a restored index refers to. */
#include "restored_mail.h"

#include "archive_format.h"
#include "index.h"
#include "repository_private.h"
#include "store_archived.h"
#include "store_reader.h"
#include "store_tool.h"

struct object_walk {
	struct store *s;
	struct archive *archive, *copy;
	FILE *out;
	struct buffer content;
	size_t done, lost;
};

/* MISSING with WHY also stands for damage. */
typedef enum object_result object_step_fn(struct object_walk *w, const struct archive_record *r, struct fault *why);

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
	if (r.size == o->size && (to == NULL || entry_hash(buffer_bytes(to)) == o->hash))
		return OBJECT_OK;
	(void)fault_set(why, FAULT_OPERATOR, "%s/%s is damaged", object_store_url(a->objects), name.text);
	return OBJECT_MISSING;
}

static bool walk_objects(struct object_walk *w, object_step_fn *step, struct fault *why)
{
	struct archive_record record = { 0 };
	enum store_result next;

	while ((next = store_next_archived(w->s, record.number, &record, why)) == STORE_OK) {
		enum object_result result;

		if (record.state != ARCHIVE_STORED)
			continue;
		if (w->archive == NULL)
			return fault_set(why, FAULT_OPERATOR,
			                 "some of the mail is archived, but archive_url is not set");
		if ((result = step(w, &record, why)) == OBJECT_FAILED)
			return fault_context(why, "the archived mail cannot be checked");
		if (result == OBJECT_MISSING && record.live_bytes > 0) {
			(void)fprintf(w->out, "%s\n", why->what);
			w->lost++;
		}
	}
	return next == STORE_GONE;
}

static bool check_none_lost(const struct object_walk *w, struct fault *why)
{
	return w->lost == 0 || fault_set(why, FAULT_OPERATOR, "archived mail is missing: %zu %s lost or damaged",
	                                 w->lost, w->lost == 1 ? "object is" : "objects are");
}

static bool walk_partition(struct object_walk *w, const struct store_options *o, object_step_fn *step,
                           struct fault *why)
{
	bool ok;

	if ((w->s = store_open_reader(o, NULL, why)) == NULL)
		return false;
	ok = walk_objects(w, step, why);
	buffer_fini(&w->content);
	store_close_reader(w->s);
	return ok;
}

/* The claim comes first. Otherwise, a server from which the mail has moved could delete the object again. */
static enum object_result complete_object(struct object_walk *w, const struct archive_record *r, struct fault *why)
{
	const struct archive_name name = archive_object_name(r->object.id);
	const struct archive_name claim = archive_claim_name(r->object.id, r->claim);
	struct object_request put = { .method = OBJECT_PUT, .name = name.text };
	enum object_result result;

	if (w->copy == NULL)
		return fetch_checked(w->archive, &r->object, NULL, why);
	if (!repository_send(w->archive->objects, &(struct object_request){ .method = OBJECT_PUT, .name = claim.text },
	                     why))
		return OBJECT_FAILED;
	if ((result = fetch_checked(w->archive, &r->object, &w->content, why)) != OBJECT_MISSING ||
	    (result = fetch_checked(w->copy, &r->object, &w->content, why)) != OBJECT_OK)
		return result;
	put.content = buffer_bytes(&w->content);
	w->done += repository_send(w->archive->objects, &put, why);
	return put.result;
}

bool restored_mail_complete(const struct store_options *partitions, size_t count, struct archive *archive,
                            struct archive *copy, FILE *out, struct fault *why)
{
	struct object_walk w = { .archive = archive, .copy = copy, .out = out };
	bool ok = true;

	for (size_t i = 0; ok && i < count; i++)
		ok = !store_has_content(partitions[i].dir) || walk_partition(&w, &partitions[i], complete_object, why);
	if (w.done > 0)
		(void)fprintf(out, "copied %zu objects to the archive\n", w.done);
	return (ok && check_none_lost(&w, why)) ||
	       fault_context(why,
	                     "the member can run, but its archive is incomplete (`roost verify` names the mailboxes)");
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

static enum object_result compare_object(struct object_walk *w, const struct archive_record *r, struct fault *why)
{
	const enum object_result result = fetch_checked(w->archive, &r->object, &w->content, why);
	struct archive_decoder decoder = { .stored = buffer_bytes(&w->content) };
	struct archived_body *bodies = NULL;
	struct buffer message = { 0 };
	struct arena arena = { 0 };
	size_t count = 0;
	bool ok;

	if (result != OBJECT_OK)
		return result;
	ok = archive_object_key(w->archive->keys, &r->object, &decoder.key, why) &&
	     store_archived_bodies(w->s, r->number, &arena, &bodies, &count, why);
	for (size_t i = 0; ok && i < count; i++)
		ok = archive_decode(&decoder, &bodies[i], &message) ||
		     fault_set(why, FAULT_OPERATOR, "the archived message %llu has another hash",
		               (unsigned long long)bodies[i].body);
	w->done += count;
	archive_decoder_fini(&decoder);
	buffer_fini(&message);
	arena_fini(&arena);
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
                           FILE *out, struct fault *why)
{
	struct object_walk w = { .archive = archive, .out = out };
	uint64_t problems;

	if ((expected != NULL && !compare_index(o, expected, why)) || !store_verify_mail(o, out, &problems, why))
		return false;
	if (problems > 0)
		return fault_set(why, FAULT_OPERATOR, "%llu problems found", (unsigned long long)problems);
	if (!walk_partition(&w, o, compare_object, why) || !check_none_lost(&w, why))
		return false;
	if (w.done > 0)
		(void)fprintf(out, "ok: %zu archived messages in %s\n", w.done, object_store_url(archive->objects));
	return true;
}
