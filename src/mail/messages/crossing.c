/* crossing.c - of an original and its copy, one is removed only while the other exists. If the outcome of a change is
 * unknown, nothing more is removed. */
#include "crossing.h"

#include <stdlib.h>

#include "alloc.h"
#include "arena_grow.h"

void crossing_add_range(struct arena *a, struct uid_range **at, size_t *count, size_t *cap, struct uid_range more)
{
	if (*count > 0 && (*at)[*count - 1].last + 1 == more.first) {
		(*at)[*count - 1].last = more.last;
		return;
	}
	*at = arena_grow(a, *at, *count, cap, sizeof(**at));
	(*at)[(*count)++] = more;
}

/* The answer may be that of an earlier attempt. */
static void note_batch(struct crossing *x, const struct intent_answer *a)
{
	struct intent_answer *sum = &x->sum;

	if (x->operation.step++ > 0 && a->uidvalidity != sum->uidvalidity) {
		x->stray_mailbox = a->mailbox;
		x->stray_uids = a->new_uids[0];
		x->state = CROSSING_FAILED;
		return;
	}
	sum->mailbox = a->mailbox;
	sum->uidvalidity = a->uidvalidity;
	sum->message_count += a->message_count;
	for (size_t i = 0; i < a->uid_count; i++)
		crossing_add_range(&x->arena, &sum->uids, &sum->uid_count, &x->uid_cap, a->uids[i]);
	for (size_t i = 0; i < a->new_uid_count; i++)
		crossing_add_range(&x->arena, &sum->new_uids, &sum->new_uid_count, &x->new_uid_cap, a->new_uids[i]);
	if (!a->has_more || a->uid_count == 0)
		x->state = CROSSING_COPIED;
}

static void note_answer(struct crossing *x, enum intent_op op, const struct intent_answer *a)
{
	const bool is_ok = a->result == STORE_OK;

	if (a->result == STORE_NOT_MASTER || a->result == STORE_FAILED) {
		x->state = CROSSING_ENDED;
	} else if (!x->is_numbered) { /* the originals, or a stray batch */
		if (x->state == CROSSING_COPIED)
			x->state = is_ok || a->result == STORE_NO_MAILBOX ? CROSSING_DONE : CROSSING_FAILED;
	} else if (is_ok && (a->new_uid_count > 0 || x->operation.step == 0)) {
		note_batch(x, a); /* even in place of a removal: another attempt got further */
	} else {
		x->state = is_ok || op == INTENT_EXPUNGE ? CROSSING_ENDED : CROSSING_FAILED;
	}
}

static void settle_or_free(struct crossing *x)
{
	if (!x->is_resent && crossing_settle(x))
		return;
	if (x->is_admitted)
		x->shard->server->driver->leave_gate(x->shard->server, &x->pass);
	arena_fini(&x->arena);
	free(x);
}

static struct client *waiting_client(const struct crossing *x)
{
	return x->call != NULL ? x->call->user.client : NULL;
}

static void change_answered(void *arg)
{
	struct crossing *x = arg;
	struct submission *sub = x->sub;

	x->sub = NULL;
	sub->request = x->request;
	note_answer(x, sub->intent.op, &sub->request.answer);
	if (waiting_client(x) != NULL) {
		submission_answer(sub);
		return;
	}
	submission_free(sub);
	if (x->call != NULL)
		mail_call_end(x->call);
	else
		settle_or_free(x);
}

/* All changes use one request, by which the gate recognizes them. */
static void submit_change(struct crossing *x, struct submission *sub, bool is_numbered)
{
	if (is_numbered)
		sub->intent.operation = x->operation;
	sub->intent.origin = x->origin;
	sub->answered = x->answered;
	sub->state = x->call;
	x->sub = sub;
	x->is_numbered = is_numbered;
	x->request = (struct member_request){
		.intent = &sub->intent, .arena = &sub->arena, .done = change_answered, .arg = x
	};
	if (waiting_client(x) != NULL)
		waiting_client(x)->waiting++;
	x->shard->server->driver->submit(x->shard->server, &x->request);
}

void crossing_place(struct crossing *x, struct submission *sub)
{
	submit_change(x, sub, true);
}

static void submit_expunge(struct crossing *x, mailbox_id_t mailbox, const struct uid_range *uids, size_t count,
                           bool is_numbered)
{
	struct client absent = { .shard = x->shard };
	struct submission *sub = submission_new(waiting_client(x) != NULL ? waiting_client(x) : &absent);

	sub->intent.op = INTENT_EXPUNGE;
	sub->intent.expunge = (struct intent_expunge){
		.mailbox = mailbox, .uids = uids, .uid_count = count, .most = x->sum.message_count
	};
	submit_change(x, sub, is_numbered);
}

/* Set *UIDS_R to the copies whose originals exist. False: one of those copies is gone, or the index is unreadable. */
static bool find_doubles(struct crossing *x, struct uid_range **uids_r, size_t *count_r)
{
	const struct intent_answer *sum = &x->sum;
	struct store_view *v = store_set_view(x->shard->server->stores, NULL);
	bool is_whole = v != NULL;
	size_t cap = 0, range = 0;
	uint32_t offset = 0;

	*uids_r = NULL;
	*count_r = 0;
	for (size_t i = 0; v != NULL && i < sum->uid_count; i++) {
		for (uint64_t uid = sum->uids[i].first; uid <= sum->uids[i].last && range < sum->new_uid_count; uid++) {
			const uint32_t copy = sum->new_uids[range].first + offset++;
			struct message msg;
			const enum store_result original = store_view_message(v, x->source, (uint32_t)uid, &msg, NULL);

			if (copy == sum->new_uids[range].last) {
				range++;
				offset = 0;
			}
			if (original == STORE_OK && store_view_message(v, sum->mailbox, copy, &msg, NULL) == STORE_OK)
				crossing_add_range(&x->arena, uids_r, count_r, &cap, (struct uid_range){ copy, copy });
			else if (original == STORE_OK || original == STORE_FAILED)
				is_whole = false;
		}
	}
	store_view_close(&v);
	return is_whole;
}

static bool take_back(struct crossing *x)
{
	struct uid_range *uids = x->sum.new_uids;
	size_t count = x->sum.new_uid_count;
	const mailbox_id_t stray = x->stray_mailbox;

	x->state = CROSSING_FAILED;
	if (stray != 0) {
		x->stray_mailbox = 0;
		submit_expunge(x, stray, &x->stray_uids, 1, false);
		return true;
	}
	if (x->removes_originals)
		(void)find_doubles(x, &uids, &count);
	if (count > 0)
		submit_expunge(x, x->sum.mailbox, uids, count, true);
	else
		x->state = CROSSING_ENDED;
	return count > 0;
}

bool crossing_settle(struct crossing *x)
{
	struct uid_range *uids;
	size_t count;

	if (x->state == CROSSING_COPIED && (!x->removes_originals || x->sum.uid_count == 0))
		x->state = CROSSING_DONE;
	if (x->state == CROSSING_DONE || x->state == CROSSING_ENDED)
		return false;
	/* A full disk does not record that an earlier attempt took its copies back. */
	if (x->state != CROSSING_COPIED || (x->is_repeated && !find_doubles(x, &uids, &count)))
		return take_back(x);
	submit_expunge(x, x->source, x->sum.uids, x->sum.uid_count, false); /* harmless if it is done twice */
	return true;
}

static void call_ended(void *arg)
{
	struct crossing *x = arg;

	x->is_resent = x->call->is_resent;
	x->call = NULL;
	settle_or_free(x);
}

enum move_gate_state crossing_enter(struct crossing *x)
{
	const enum move_gate_state state = x->shard->server->driver->enter_gate(x->shard->server, &x->pass);

	x->is_admitted = state == MOVE_GATE_OPEN;
	return state;
}

struct crossing *crossing_new(struct mail_call *call, mailbox_id_t source, struct bytes target, bool removes_originals,
                              submission_fn *answered)
{
	struct client *c = call->user.client;
	struct crossing *x = must_alloc(sizeof(*x));

	*x = (struct crossing){ .shard = c->shard,
		                .call = call,
		                .answered = answered,
		                .source = source,
		                .removes_originals = removes_originals,
		                .is_repeated = c->is_repeated,
		                .pass = { .intents = x->mailboxes, .count = 2, .request = &x->request } };
	x->operation = client_next_operation(c);
	x->origin = client_origin(c, &x->arena);
	x->mailboxes[0] = (struct intent){ .op = INTENT_PLACE, .place.target = arena_copy(&x->arena, target) };
	x->mailboxes[1] = (struct intent){ .op = INTENT_EXPUNGE, .expunge.mailbox = x->source };
	arena_on_free(&call->arena, call_ended, x);
	return x;
}
