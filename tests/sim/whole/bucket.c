/* bucket.c - replaces object_store.h. The members share one bucket, or each has its own, like a local directory.
 *
 * A request travels to the bucket, takes effect, and is answered. If its sender gives up or dies on the way, a PUT or
 * DELETE may still take effect seconds later. The request of a paused member takes effect when that member wakes up. */
#include <stdlib.h>
#include <string.h>

#include "alloc.h"
#include "archive.h"
#include "object_store.h"
#include "thread.h"
#include "whole.h"

#define LATE_MAX (6 * SECOND)

struct object_store {
	struct whole_member *member;
	bool is_cancelled;
	struct fault latest[OBJECT_METHODS]; /* all reads count as GET */
};

struct late_request {
	struct late_request *next;
	uint64_t at;
	enum object_method method;
	struct stored_object *object;
	struct buffer content;
};

struct bucket *bucket_of(const struct whole_member *m)
{
	return &w.archive.buckets[w.archive.is_shared ? 0 : m->self];
}

struct stored_object *bucket_find(struct bucket *b, const char *name)
{
	struct stored_object **at = &b->objects;

	while (*at != NULL && strcmp((*at)->name, name) != 0)
		at = &(*at)->next;
	if (*at == NULL) {
		*at = must_calloc(1, sizeof(**at));
		(*at)->name = must_strdup(name);
	}
	return *at;
}

static bool is_mail(const char *name)
{
	return bytes_starts(bytes_of(name), BYTES_LIT(ARCHIVE_MAIL));
}

static void change_object(struct stored_object *o, enum object_method method, struct bytes content, const char *sender)
{
	tell("bucket: %s %s from %s", method == OBJECT_PUT ? "PUT" : "DELETE", o->name, sender);
	if (method == OBJECT_DELETE && w.lie == LIE_DELETION)
		return;
	if (is_mail(o->name) && o->exists != (method == OBJECT_PUT))
		w.archive.counts[method == OBJECT_PUT ? COUNT_UPLOADS : COUNT_DELETIONS]++;
	o->exists = method == OBJECT_PUT;
	o->was_deleted = o->was_deleted || method == OBJECT_DELETE;
	buffer_clear(&o->content);
	buffer_add(&o->content, content);
	w.archive.changes++;
}

static void send_late(struct bucket *b, const struct object_request *r)
{
	struct late_request *late, **at = &w.archive.late;

	if ((r->method != OBJECT_PUT && r->method != OBJECT_DELETE) || r->keeps_existing || chance(3) == 0)
		return;
	late = must_alloc(sizeof(*late));
	*late = (struct late_request){ .at = w.now + chance(LATE_MAX),
		                       .method = r->method,
		                       .object = bucket_find(b, r->name) };
	buffer_add(&late->content, r->content);
	while (*at != NULL && (*at)->at <= late->at)
		at = &(*at)->next;
	late->next = *at;
	*at = late;
}

static void drop_late_request(void)
{
	struct late_request *late = w.archive.late;

	w.archive.late = late->next;
	buffer_fini(&late->content);
	free(late);
}

void buckets_run(void)
{
	for (const struct late_request *r; (r = w.archive.late) != NULL && r->at <= w.now; drop_late_request()) {
		change_object(r->object, r->method, buffer_bytes(&r->content), "an abandoned request");
		w.archive.counts[COUNT_LATE_REQUESTS]++;
	}
}

void buckets_fini(void)
{
	while (w.archive.late != NULL)
		drop_late_request();
	for (struct bucket *b = w.archive.buckets; b < w.archive.buckets + MEMBERS_MAX; b++) {
		for (struct stored_object *o; (o = b->objects) != NULL; free(o)) {
			b->objects = o->next;
			buffer_fini(&o->content);
			free(o->name);
		}
	}
}

static enum object_result list_objects(const struct bucket *b, const struct object_request *r)
{
	for (const struct stored_object *o = b->objects; o != NULL; o = o->next) {
		if (o->exists && bytes_starts(bytes_of(o->name), bytes_of(r->name)))
			r->on_object(r->arg, &(struct object_info){ .name = o->name, .size = o->content.n });
	}
	return OBJECT_OK;
}

static enum object_result read_object(const struct stored_object *o, struct object_request *r)
{
	r->size = o->content.n;
	if (!o->exists || r->offset + r->length > r->size)
		return OBJECT_MISSING;
	if (r->method == OBJECT_GET)
		buffer_add(r->to,
		           bytes_sub(buffer_bytes(&o->content), r->offset, r->length != 0 ? r->length : r->size));
	return OBJECT_OK;
}

static enum object_result execute(const struct whole_member *m, struct object_request *r)
{
	struct bucket *b = bucket_of(m);
	struct stored_object *o;

	if (b->until[BUCKET_DOWN] > w.now || (b->until[BUCKET_FULL] > w.now && r->method == OBJECT_PUT))
		return OBJECT_FAILED;
	if (r->method == OBJECT_LIST)
		return list_objects(b, r);
	o = bucket_find(b, r->name);
	if (r->method == OBJECT_GET || r->method == OBJECT_HEAD)
		return read_object(o, r);
	if (!r->keeps_existing || !o->exists)
		change_object(o, r->method, r->content, node_names[m->self]);
	return b->until[BUCKET_LOSES_ANSWERS] > w.now ? OBJECT_FAILED : OBJECT_OK;
}

static void travel(const struct bucket *b)
{
	if (threads_is_thread())
		thread_sleep_us(100 + chance(b->until[BUCKET_SLOW] > w.now ? 400 * MS : 8 * MS));
}

static enum object_result exchange(const struct object_store *s, struct object_request *r)
{
	struct bucket *b = bucket_of(s->member);
	enum object_result result;

	if (s->is_cancelled || member_is_unseen(s->member))
		return OBJECT_FAILED;
	if (is_mail(r->name) && (r->method == OBJECT_PUT || r->method == OBJECT_DELETE))
		archiving_note_request(s->member, r->method == OBJECT_PUT);
	travel(b);
	if (s->is_cancelled || member_is_unseen(s->member) || (b->until[BUCKET_TIMES_OUT] > w.now && chance(3) == 0)) {
		send_late(b, r);
		return OBJECT_FAILED;
	}
	result = execute(s->member, r);
	travel(b);
	return result;
}

enum object_result object_store_send(struct object_store *s, struct object_request *r)
{
	struct fault *latest =
		&s->latest[r->method == OBJECT_PUT || r->method == OBJECT_DELETE ? r->method : OBJECT_GET];

	r->result = exchange(s, r);
	r->why = *latest = (struct fault){ 0 };
	if (r->result == OBJECT_MISSING) {
		(void)fault_set(&r->why, FAULT_OPERATOR, "the object %s is missing", r->name);
	} else if (r->result == OBJECT_FAILED) {
		(void)fault_set(&r->why, FAULT_TRANSIENT, "the request for %s has failed", r->name);
		*latest = r->why;
	}
	return r->result;
}

bool object_store_send_all(struct object_store *s, struct object_request *requests, size_t count)
{
	const size_t first = chance(count + 1);
	bool ok = true;

	for (size_t i = 0; i < count; i++)
		ok = object_store_send(s, &requests[(first + i) % count]) == OBJECT_OK && ok;
	return ok;
}

bool object_store_is_failing(struct object_store *s, struct fault *why)
{
	for (const struct fault *f = s->latest; f < s->latest + OBJECT_METHODS; f++) {
		if (f->kind != FAULT_NONE)
			return !fault_set(why, f->kind, "%s", f->what);
	}
	return false;
}

struct object_store *object_store_open(const char *url, const struct config *c, const char *key_prefix,
                                       struct fault *why)
{
	struct object_store *s = must_calloc(1, sizeof(*s));

	s->member = w.current;
	return s;
}

void object_store_close(struct object_store **s)
{
	free(*s);
	*s = NULL;
}

void object_store_cancel(struct object_store *s)
{
	s->is_cancelled = true;
}

const char *object_store_url(const struct object_store *s)
{
	return "/archive";
}

/* A directory needs no key file, and has a random identity. */
bool object_store_is_bucket(const struct object_store *s)
{
	return false;
}

void object_store_metrics(struct object_store *s, struct buffer *to) {}

bool object_store_keeps_versions(const struct object_store *s)
{
	return false;
}

uint64_t object_store_patience_s(const struct object_store *s)
{
	return 0;
}
