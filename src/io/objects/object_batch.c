/* object_batch.c - object_store_send_all(). Requests to a bucket are shared among short-lived threads. */
#include "object_private.h"

#include <sys/param.h>

#include "thread.h"

#define OBJECT_BATCH_THREADS 16

struct object_batch {
	struct object_store *store;
	struct object_request *requests;
	size_t count;
	atomic_size_t next;
	const struct fault *_Atomic outage; /* if set, the remaining requests fail without waiting for a timeout each */
};

static void *run_object_batch(void *arg)
{
	struct object_batch *b = arg;

	for (size_t i; (i = b->next++) < b->count;) {
		struct object_request *r = &b->requests[i];
		const struct fault *outage = b->outage;

		if (r->result == OBJECT_OK)
			continue;
		if (outage != NULL) {
			r->result = OBJECT_FAILED;
			r->why = *outage;
		} else if (object_store_send(b->store, r) == OBJECT_FAILED && r->why.kind == FAULT_TRANSIENT) {
			b->outage = &r->why;
		}
	}
	return NULL;
}

static void delete_in_groups(struct object_store *s, struct object_request *requests, size_t count)
{
	for (size_t at = 0; at < count; at += OBJECT_DELETE_MANY_MAX) {
		if (!object_store_delete_many(s, requests + at, MIN(count - at, OBJECT_DELETE_MANY_MAX)))
			return;
	}
}

bool object_store_send_all(struct object_store *s, struct object_request *requests, size_t count)
{
	struct object_batch batch = { .store = s, .requests = requests, .count = count };
	pthread_t threads[OBJECT_BATCH_THREADS - 1];
	const bool is_bucket = object_store_is_bucket(s);
	size_t started = 0, deletions = 0, left = 0;
	bool ok = true;

	for (size_t i = 0; i < count; i++) {
		requests[i].result = OBJECT_FAILED;
		deletions += requests[i].method == OBJECT_DELETE;
	}
	if (is_bucket && count > 1 && deletions == count)
		delete_in_groups(s, requests, count);
	for (size_t i = 0; i < count; i++)
		left += requests[i].result != OBJECT_OK;
	while (is_bucket && started + 1 < left && started + 1 < OBJECT_BATCH_THREADS &&
	       thread_start(&threads[started], "s3", run_object_batch, &batch, NULL))
		started++;
	(void)run_object_batch(&batch);
	while (started > 0)
		(void)pthread_join(threads[--started], NULL);
	for (size_t i = 0; i < count; i++)
		ok = ok && requests[i].result == OBJECT_OK;
	return ok;
}
