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

struct fetch_step {
	struct kept_fetch *fetch;
	struct buffer parcel;
	struct arena arena;
	struct intent intent;
	struct member_request request;
};

static void step_done(void *arg);

/* PARCEL is given. */
static void submit_step(struct kept_fetch *f, struct intent_arrive arrive, struct buffer parcel)
{
	struct fetch_step *s = must_alloc(sizeof(*s));

	arrive.root = f->root;
	arrive.parcel = buffer_bytes(&parcel);
	arrive.partition = bytes_of(f->backend->stores->names[f->partition]);
	arrive.holder = move_archive_holder(f->backend, f->partition);
	*s = (struct fetch_step){ .fetch = f, .parcel = parcel, .intent = { .op = INTENT_ARRIVE, .arrive = arrive } };
	s->request = (struct member_request){ .intent = &s->intent, .arena = &s->arena, .done = step_done, .arg = s };
	f->in_flight++;
	backend_submit_to(f->backend, f->partition, &s->request);
}

static void drop_remains(struct kept_fetch *f)
{
	submit_step(f, (struct intent_arrive){ .how = ARRIVE_DROP, .most = DROP_MESSAGES }, (struct buffer){ 0 });
}

static void fail_fetch(struct kept_fetch *f, struct bytes reason)
{
	if (!f->has_failed)
		(void)fault_set(&f->why, FAULT_TRANSIENT, "%.*s", BYTES_FMT(reason));
	f->has_failed = true;
	imap_peer_free(&f->peer);
}

/* move_archive_fn. */
static void settle_if_claimed(void *arg, const char *failure)
{
	if (failure == NULL) {
		submit_step(arg, (struct intent_arrive){ .how = ARRIVE_SETTLE }, (struct buffer){ 0 });
		return;
	}
	fail_fetch(arg, bytes_of(failure));
	drop_remains(arg);
}

static void settle_if_complete(struct kept_fetch *f)
{
	if (f->peer != NULL || f->in_flight > 0)
		return;
	if (f->has_failed)
		drop_remains(f);
	else
		move_archive_await(f->backend, f->partition, f->root, settle_if_claimed, f);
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

	if (!bytes_equal_nocase_str(r->word, "XCARRY") || !bytes_starts(r->rest, BYTES_LIT("{")))
		return;
	submit_step(f, (struct intent_arrive){ .how = ARRIVE_PARCEL }, imap_peer_detach_literal(f->peer));
	imap_peer_pause(f->peer, f->in_flight >= MAX_IN_FLIGHT);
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
	settle_if_complete(f);
}

static void source_lost(void *arg, const char *why)
{
	struct kept_fetch *f = arg;

	f->peer = NULL;
	fail_fetch(f, bytes_of(why));
	settle_if_complete(f);
}

static const struct imap_peer_class kept_source_class = { .max_literal = PARCEL_MAX,
	                                                  .ready = request_batches,
	                                                  .untagged = receive_batch,
	                                                  .answered = source_answered,
	                                                  .lost = source_lost };

static void step_done(void *arg)
{
	struct fetch_step *s = arg;
	struct kept_fetch *f = s->fetch;
	const struct intent_answer *answer = &s->request.answer;

	f->in_flight--;
	if (s->intent.arrive.how == ARRIVE_DROP && answer->result == STORE_OK && answer->is_partial) {
		drop_remains(f);
	} else if (s->intent.arrive.how == ARRIVE_DROP && f->has_failed) {
		f->done(f->arg);
	} else if (answer->result != STORE_OK) {
		fail_fetch(f, bytes_of(store_result_name(answer->result)));
		settle_if_complete(f);
	} else if (s->intent.arrive.how == ARRIVE_SETTLE) {
		f->done(f->arg);
	} else if (s->intent.arrive.how == ARRIVE_DROP) {
		f->peer = imap_peer_new(&kept_source_class, f->backend->cfg, f->backend->role->tls_client, f->address,
		                        f);
	} else if (f->peer != NULL) {
		imap_peer_pause(f->peer, f->in_flight >= MAX_IN_FLIGHT);
	} else {
		settle_if_complete(f);
	}
	buffer_fini(&s->parcel);
	arena_fini(&s->arena);
	free(s);
}

void kept_fetch_start(struct kept_fetch *f)
{
	f->archive = move_archive_identity(f->backend);
	drop_remains(f);
}
