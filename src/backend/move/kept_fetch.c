/* kept_fetch.c - the remains of an earlier attempt are dropped, the source's batches are journaled, and the copy gets
 * its name. After a failure the remains are dropped; if that fails too, move_leftovers.c removes them. */
#include "kept_fetch.h"

#include <stdlib.h>

#include "alloc.h"
#include "imap_peer.h"
#include "move_archive.h"
#include "parcel.h"
#include "role.h"

#define MAX_IN_FLIGHT 4
#define DROP_MESSAGES 1000 /* in one turn */

/* A batch from the source that is being journaled. */
struct fetched_batch {
	struct kept_fetch *fetch;
	struct buffer data;
	struct intent_batch intents;
};

static struct intent arrival_intent(const struct kept_fetch *f, struct intent_arrive arrive)
{
	arrive.root = f->root;
	arrive.partition = bytes_of(f->backend->stores->names[f->partition]);
	arrive.holder = move_archive_holder(f->backend, f->partition);
	return (struct intent){ .op = INTENT_ARRIVE, .arrive = arrive };
}

/* ---- the transfer, on the loop ---- */

static void fail_fetch(struct kept_fetch *f, struct bytes reason)
{
	if (!f->has_failed)
		(void)fault_set(&f->why, FAULT_TRANSIENT, "%.*s", BYTES_FMT(reason));
	f->has_failed = true;
	imap_peer_free(&f->peer);
}

static void end_transfer(void *arg, const char *failure)
{
	struct kept_fetch *f = arg;

	if (failure != NULL)
		fail_fetch(f, bytes_of(failure));
	completion_signal(&f->received);
}

static void continue_transfer(struct kept_fetch *f)
{
	if (f->peer != NULL)
		imap_peer_pause(f->peer, f->in_flight >= MAX_IN_FLIGHT);
	else if (f->in_flight == 0 && f->has_failed)
		end_transfer(f, NULL);
	else if (f->in_flight == 0)
		move_archive_await(f->backend, f->partition, f->root, end_transfer, f);
}

static void fetched_batch_stored(void *arg)
{
	struct fetched_batch *batch = arg;
	struct kept_fetch *f = batch->fetch;

	if (batch->intents.result != STORE_OK)
		fail_fetch(f, bytes_of(store_result_name(batch->intents.result)));
	intent_batch_fini(&batch->intents);
	buffer_fini(&batch->data);
	free(batch);
	f->in_flight--;
	continue_transfer(f);
}

static void request_batches(void *arg)
{
	struct kept_fetch *f = arg;
	struct buffer level = { 0 }, archive = { 0 };

	buffer_add_u64(&archive, f->archive);
	buffer_add_u64(&level, store_set_level(f->backend->stores));
	imap_peer_command(f->peer, "XKEPT",
	                  (const struct bytes[]){ BYTES_LIT("READ"), f->name, f->source_partition, buffer_bytes(&level),
	                                          buffer_bytes(&archive) },
	                  f->archive != 0  ? 5
	                  : f->names_level ? 4
	                                   : 3);
	buffer_fini(&level);
	buffer_fini(&archive);
}

static void receive_batch(void *arg, const struct imap_response *r)
{
	struct kept_fetch *f = arg;
	struct fetched_batch *batch;

	if (!bytes_equal_nocase_str(r->word, "XCARRY") || !bytes_starts(r->rest, BYTES_LIT("{")))
		return;
	batch = must_alloc(sizeof(*batch));
	*batch = (struct fetched_batch){ f, imap_peer_detach_literal(f->peer), { .tenure = f->tenure } };
	*intent_batch_add(&batch->intents, f->partition, INTENT_ARRIVE) =
		arrival_intent(f, (struct intent_arrive){ .how = ARRIVE_PARCEL, .parcel = buffer_bytes(&batch->data) });
	intent_batch_submit(&batch->intents, f->backend, fetched_batch_stored, batch);
	f->in_flight++;
	continue_transfer(f);
}

static void source_answered(void *arg, bool is_ok, struct bytes code, struct bytes text)
{
	struct kept_fetch *f = arg;

	/* A source that knows no archive answers BAD, which has no code. */
	if (!is_ok && code.n == 0 && f->archive != 0) {
		f->archive = 0;
		request_batches(f);
		return;
	}
	/* The source cannot express the mailbox in the forms that all versions read. */
	if (!is_ok && bytes_equal_str(code, "CANNOT") && !f->names_level) {
		f->names_level = true;
		request_batches(f);
		return;
	}
	if (!is_ok)
		fail_fetch(f, text);
	imap_peer_free(&f->peer);
	continue_transfer(f);
}

static void source_lost(void *arg, const char *why)
{
	struct kept_fetch *f = arg;

	f->peer = NULL;
	fail_fetch(f, bytes_of(why));
	continue_transfer(f);
}

static const struct imap_peer_class kept_source_class = { .max_literal = PARCEL_MAX,
	                                                  .ready = request_batches,
	                                                  .untagged = receive_batch,
	                                                  .answered = source_answered,
	                                                  .lost = source_lost };

static void begin_transfer(void *arg)
{
	struct kept_fetch *f = arg;

	f->peer = imap_peer_new(&kept_source_class, f->backend->cfg, f->backend->role->tls_client, f->source,
	                        f->address, f);
}

/* ---- the task ---- */

static bool commit_arrival(struct task *t, struct kept_fetch *f, struct intent_arrive arrive)
{
	struct intent_answer answer;

	do
		answer = task_commit(t, f->partition, arrival_intent(f, arrive));
	while (answer.result == STORE_OK && answer.is_partial && arrive.how == ARRIVE_DROP);
	if (answer.result != STORE_OK)
		fail_fetch(f, bytes_of(store_result_name(answer.result)));
	return answer.result == STORE_OK;
}

static void fetch_kept_copy(struct task *t, void *arg)
{
	const struct intent_arrive drop = { .how = ARRIVE_DROP, .most = DROP_MESSAGES };
	struct kept_fetch *f = arg;

	if (!commit_arrival(t, f, drop))
		return;
	loop_wait(t->loop, begin_transfer, f, &f->received);
	if (f->has_failed || !commit_arrival(t, f, (struct intent_arrive){ .how = ARRIVE_SETTLE }))
		(void)commit_arrival(t, f, drop);
}

static void end_kept_fetch(void *arg)
{
	const struct kept_fetch *f = arg;

	f->done(f->arg);
}

void kept_fetch_start(struct kept_fetch *f)
{
	f->archive = move_archive_identity(f->backend);
	f->tenure = backend_tenure(f->backend);
	task_start(f->backend, "kept-fetch", f->tenure, fetch_kept_copy, end_kept_fetch, f);
}
