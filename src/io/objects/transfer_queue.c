/* transfer_queue.c - a ring of threads. Starting a thread costs far less than a request, so none is reused. */
#include "transfer_queue.h"

#include "thread.h"

static void *run_queued_transfer(void *arg)
{
	const struct transfer *t = arg;

	t->run(t->arg);
	return NULL;
}

static void finish_oldest_transfer(struct transfer_queue *q)
{
	const struct running_transfer *oldest = &q->ring[q->first];
	struct fault why = { 0 };

	if (oldest->has_thread)
		(void)pthread_join(oldest->thread, NULL);
	if (!oldest->transfer.finish(oldest->transfer.arg, &why) && q->failure.kind == FAULT_NONE)
		(void)fault_set(&q->failure, why.kind != FAULT_NONE ? why.kind : FAULT_OPERATOR, "%s", why.what);
	q->bytes -= oldest->transfer.bytes;
	q->first = (q->first + 1) % TRANSFERS_MAX;
	q->count--;
}

static bool check_transfer_queue(const struct transfer_queue *q, struct fault *why)
{
	return q->failure.kind == FAULT_NONE || fault_set(why, q->failure.kind, "%s", q->failure.what);
}

bool transfer_queue_add(struct transfer_queue *q, struct transfer t, struct fault *why)
{
	struct running_transfer *slot;

	while (q->count == TRANSFERS_MAX || (q->count > 0 && q->bytes + t.bytes > TRANSFER_BYTES_MAX))
		finish_oldest_transfer(q);
	if (!check_transfer_queue(q, why)) {
		(void)t.finish(t.arg, &(struct fault){ 0 });
		return false;
	}
	slot = &q->ring[(q->first + q->count++) % TRANSFERS_MAX];
	slot->transfer = t;
	q->bytes += t.bytes;
	slot->has_thread = thread_start(&slot->thread, "transfer", run_queued_transfer, &slot->transfer, NULL);
	if (!slot->has_thread)
		t.run(t.arg);
	return true;
}

bool transfer_queue_wait(struct transfer_queue *q, struct fault *why)
{
	while (q->count > 0)
		finish_oldest_transfer(q);
	return check_transfer_queue(q, why);
}
