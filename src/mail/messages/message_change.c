/* message_change.c - the session decides whether a change is an event, because a writer sees one partition only, and
 * the server's entry may be on another. */
#include "message_change.h"

#include "event_script.h"

/* In the submission's arena. */
struct awaited_arrival {
	struct message_arrival arrival;
	struct bytes user;
};

const struct uid_range *message_set_copy_uids(const struct message_set *set, struct arena *a)
{
	return (const void *)arena_copy(a, bytes_make(set->uids, set->uid_count * sizeof(*set->uids))).p;
}

const struct bytes *message_keywords_copy(const struct bytes *keywords, size_t count, struct arena *a)
{
	struct bytes *copies = count > 0 ? arena_array(a, count, sizeof(*copies)) : NULL;

	for (size_t i = 0; i < count; i++)
		copies[i] = arena_copy(a, keywords[i]);
	return copies;
}

void message_change_mark_event(const struct mail_user *u, struct store_view *v, const struct mailbox *m,
                               enum event_cause cause, struct submission *sub)
{
	/* Imports and restores bring mail that has been filtered before. */
	if (u->is_operator || u->client->cause == CAUSE_NONE || event_script_of(u->server, v, m).name.n == 0)
		return;
	sub->intent.event = (struct intent_event){
		.cause = cause == EVENT_APPEND && u->client->cause != CAUSE_AS_USUAL ? EVENT_COPY : cause,
		.user = arena_copy(&sub->arena, u->names.user),
	};
}

static void arrival_committed(struct client *c, struct submission *sub)
{
	const struct awaited_arrival *x = sub->state;
	struct mail_server *server = c->shard->server;
	struct mail_result r = mail_result_of(sub);

	r.tag = x->arrival.tag;
	if (r.error.code == MAIL_OK)
		server->driver->arrived(server, x->user, x->arrival.from, x->arrival.is_move, r.answer);
	else if (r.error.code == MAIL_NO_MAILBOX && sub->intent.op == INTENT_APPEND)
		r.error.code = MAIL_NO_TARGET;
	else if (r.error.code == MAIL_IN_USE && x->arrival.replaces)
		(void)mail_fail(&r.error, MAIL_ABORTED, "the message to be replaced is gone");
	sub->done(c, &r);
}

void message_change_submit(const struct mail_user *u, struct submission *sub, const struct message_arrival *arrival,
                           mail_done_fn *done)
{
	struct awaited_arrival *x = arena_alloc(&sub->arena, sizeof(*x));

	*x = (struct awaited_arrival){ *arrival, arena_copy(&sub->arena, u->names.user) };
	sub->state = x;
	sub->done = done;
	client_submit(u->client, sub, arrival_committed);
}

void message_change_repeat(const struct mail_user *u, enum intent_op op, const struct message_arrival *arrival,
                           mail_done_fn *done)
{
	struct submission *sub = submission_new(u->client);

	sub->intent.op = op;
	sub->intent.only_repeats = true;
	message_change_submit(u, sub, arrival, done);
}
