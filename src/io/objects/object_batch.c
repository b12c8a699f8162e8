/* object_batch.c - object_store_send_all(). Requests to a bucket are shared among short-lived threads. */
#include "object_private.h"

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

		if (outage != NULL) {
			r->result = OBJECT_FAILED;
			r->why = *outage;
		} else if (object_store_send(b->store, r) == OBJECT_FAILED && r->why.kind == FAULT_TRANSIENT) {
			b->outage = &r->why;
		}
	}
	return NULL;
}

bool object_store_send_all(struct object_store *s, struct object_request *requests, size_t count)
{
	struct object_batch batch = { .store = s, .requests = requests, .count = count };
	pthread_t threads[OBJECT_BATCH_THREADS - 1];
	bool is_concurrent = object_store_is_bucket(s), ok = true;
	size_t started = 0;

	for (size_t i = 0; i < count; i++)
		is_concurrent = is_concurrent && requests[i].method != OBJECT_LIST;
	while (is_concurrent && started + 1 < count && started + 1 < OBJECT_BATCH_THREADS &&
	       thread_start(&threads[started], "s3", run_object_batch, &batch, NULL))
		started++;
	(void)run_object_batch(&batch);
	while (started > 0)
		(void)pthread_join(threads[--started], NULL);
	for (size_t i = 0; i < count; i++)
		ok = ok && requests[i].result == OBJECT_OK;
	return ok;
}
