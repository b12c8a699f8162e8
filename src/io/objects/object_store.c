/* object_store.c - checks requests, passes them to a directory, a bucket or another host, and records outcomes. */
#include "object_private.h"

#include <inttypes.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "alloc.h"
#include "clock.h"
#include "histogram.h"
#include "metric.h"
#include "object_remote.h"

#define S3_SCHEME BYTES_LIT("s3://")

struct object_store {
	char *url;
	struct s3_bucket *bucket;
	struct object_remote *remote; /* if both are NULL, the store is DIRECTORY */
	struct object_directory directory;
	atomic_bool is_cancelled;

	_Atomic uint64_t requests[OBJECT_METHODS], errors, bytes_read, bytes_written;
	struct histogram latency;

	pthread_mutex_t lock; /* guards the faults */
	struct fault read_fault, put_fault, delete_fault;
};

static const char *const object_method_names[OBJECT_METHODS] = { "get", "head", "put", "delete", "list" };

bool object_name_is_valid(struct bytes name, bool is_prefix)
{
	uint8_t previous = '/';

	for (size_t i = 0; i < name.n; previous = name.p[i++]) {
		const uint8_t c = name.p[i];

		if (!ascii_is_alnum(c) && c != '-' && c != '_' && (previous == '/' || (c != '.' && c != '/')))
			return false;
	}
	return name.n <= OBJECT_NAME_LENGTH_MAX && (is_prefix || previous != '/');
}

bool object_has_range(struct object_request *r)
{
	return r->length == 0 || (r->offset <= r->size && r->length <= r->size - r->offset) ||
	       fault_set(&r->why, FAULT_OPERATOR, "the object %s is truncated: it has only %" PRIu64 " bytes", r->name,
	                 r->size);
}

struct object_store *object_store_open(const char *url, const struct config *c, const char *key_prefix,
                                       struct fault *why)
{
	struct object_store *s = must_calloc(1, sizeof(*s));

	s->directory.root = s->url = must_strdup(url);
	for (size_t n = strlen(url); n > 1 && url[n - 1] == '/'; n--)
		s->url[n - 1] = '\0';
	(void)pthread_mutex_init(&s->lock, NULL);
	if (url[0] == '/')
		return s;
	if (bytes_starts_nocase(bytes_of(url), S3_SCHEME))
		s->bucket = s3_bucket_open(bytes_from(bytes_of(s->url), S3_SCHEME.n), c, key_prefix, &s->is_cancelled,
		                           why);
	else if (bytes_starts(bytes_of(url), BYTES_LIT(OBJECT_REMOTE_SCHEME)))
		s->remote = object_remote_open(bytes_from(bytes_of(s->url), strlen(OBJECT_REMOTE_SCHEME)), c,
		                               &s->is_cancelled, why);
	else
		(void)fault_set(why, FAULT_OPERATOR, "the location must be s3://BUCKET/PREFIX or an absolute path");
	if (s->bucket == NULL && s->remote == NULL)
		object_store_close(&s);
	return s;
}

void object_store_close(struct object_store **s)
{
	if (*s == NULL)
		return;
	(void)pthread_mutex_destroy(&(*s)->lock);
	s3_bucket_close(&(*s)->bucket);
	object_remote_close(&(*s)->remote);
	free((*s)->url);
	free(*s);
	*s = NULL;
}

void object_store_cancel(struct object_store *s)
{
	s->is_cancelled = true;
}

void object_store_be_patient(struct object_store *s)
{
	if (s->bucket != NULL)
		s3_bucket_be_patient(s->bucket, s->url);
}

uint64_t object_store_patience_s(const struct object_store *s)
{
	return s->bucket != NULL ? s3_bucket_patience_s(s->bucket) : 0;
}

static void print_waiting_store(const struct fault *what)
{
	(void)fprintf(stderr, "warning: %s\n", what->what);
}

static void (*report_waiting_store)(const struct fault *what) = print_waiting_store;

void object_store_report_waiting(void (*report)(const struct fault *what))
{
	report_waiting_store = report;
}

void object_store_note_waiting(const char *url, const struct fault *why, uint64_t seconds)
{
	struct fault what;

	(void)fault_set(&what, FAULT_TRANSIENT, "retrying for up to %" PRIu64 " s: %s: %s", seconds, url, why->what);
	report_waiting_store(&what);
}

bool object_store_keeps_versions(const struct object_store *s)
{
	return s->bucket != NULL && s3_bucket_keeps_versions(s->bucket);
}

const char *object_store_url(const struct object_store *s)
{
	return s->url;
}

bool object_store_is_bucket(const struct object_store *s)
{
	return s->bucket != NULL;
}

static bool may_send_object_request(const struct object_store *s, struct object_request *r)
{
	if (!object_name_is_valid(bytes_of(r->name), r->method == OBJECT_LIST))
		return fault_set(&r->why, FAULT_CLIENT, "\"%s\" is not a valid object name", r->name);
	if (r->content.n > OBJECT_SIZE_MAX || r->length > OBJECT_SIZE_MAX || r->offset > OBJECT_SIZE_MAX)
		return fault_set(&r->why, FAULT_LIMIT, "the object %s exceeds %llu bytes", r->name, OBJECT_SIZE_MAX);
	return !s->is_cancelled || fault_set(&r->why, FAULT_TRANSIENT, "the request was cancelled");
}

/* A full store can still read and delete, so these outcomes are kept apart from that of a PUT. */
static void record_object_outcome(struct object_store *s, const struct object_request *r)
{
	struct fault *latest = r->method == OBJECT_PUT      ? &s->put_fault
	                       : r->method == OBJECT_DELETE ? &s->delete_fault
	                                                    : &s->read_fault;

	s->requests[r->method]++;
	s->errors += r->result == OBJECT_FAILED;
	if (r->result == OBJECT_OK && r->method == OBJECT_PUT)
		s->bytes_written += r->content.n;
	if (r->result == OBJECT_OK && r->method == OBJECT_GET)
		s->bytes_read += r->length != 0 ? r->length : r->size;
	(void)pthread_mutex_lock(&s->lock);
	if (r->method == OBJECT_PUT)
		s->delete_fault = (struct fault){ 0 };
	*latest = r->result == OBJECT_FAILED ? r->why : (struct fault){ 0 };
	(void)pthread_mutex_unlock(&s->lock);
}

enum object_result object_store_send(struct object_store *s, struct object_request *r)
{
	const uint64_t start_ns = clock_mono_ns();

	r->why = (struct fault){ 0 };
	r->size = 0;
	r->is_full = r->is_offline = false;
	if (!may_send_object_request(s, r)) {
		(void)fault_context(&r->why, "%s", s->url);
		return r->result = OBJECT_FAILED;
	}
	r->result = s->bucket != NULL   ? s3_bucket_send(s->bucket, r)
	            : s->remote != NULL ? object_remote_send(s->remote, r)
	                                : object_directory_send(&s->directory, r);
	if (r->result == OBJECT_MISSING && r->why.kind == FAULT_NONE)
		(void)fault_set(&r->why, FAULT_OPERATOR, "the object %s is missing", r->name);
	if (r->result != OBJECT_OK)
		(void)fault_context(&r->why, "%s", s->url);
	else
		r->why = (struct fault){ 0 };
	histogram_add(&s->latency, (clock_mono_ns() - start_ns) / 1000);
	record_object_outcome(s, r);
	return r->result;
}

bool object_store_delete_many(struct object_store *s, struct object_request *requests, size_t count)
{
	bool has_deleted = false;

	for (size_t i = 0; i < count; i++) {
		requests[i].why = (struct fault){ 0 };
		if (!may_send_object_request(s, &requests[i]))
			return false;
	}
	s3_delete_many(s->bucket, requests, count);
	for (size_t i = 0; i < count; i++) {
		if (requests[i].result == OBJECT_OK) {
			record_object_outcome(s, &requests[i]);
			has_deleted = true;
		}
	}
	return has_deleted;
}

bool object_store_is_failing(struct object_store *s, struct fault *why)
{
	struct fault latest;

	(void)pthread_mutex_lock(&s->lock);
	latest = s->read_fault.kind != FAULT_NONE  ? s->read_fault
	         : s->put_fault.kind != FAULT_NONE ? s->put_fault
	                                           : s->delete_fault;
	(void)pthread_mutex_unlock(&s->lock);
	if (latest.kind != FAULT_NONE && why != NULL)
		*why = latest;
	return latest.kind != FAULT_NONE;
}

void object_store_metrics(struct object_store *s, struct buffer *to)
{
	for (size_t i = 0; i < OBJECT_METHODS; i++)
		buffer_addf(to, "roost_archive_requests_total{method=\"%s\"} %" PRIu64 "\n", object_method_names[i],
		            atomic_load(&s->requests[i]));
	metric_add(to, "roost_archive_retries_total", s->bucket != NULL ? s3_bucket_retries(s->bucket) : 0);
	metric_add(to, "roost_archive_errors_total", s->errors);
	metric_add(to, "roost_archive_read_bytes_total", s->bytes_read);
	metric_add(to, "roost_archive_written_bytes_total", s->bytes_written);
	histogram_write(&s->latency, "roost_archive_request_seconds", to);
}
