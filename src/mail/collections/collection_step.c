/* collection_step.c - submits intents for a task. Those of one client keep their order at the writer. */
#include "collection_private.h"

static void end_intent_of_step(struct collection_step *s)
{
	if (--s->open == 0)
		mail_step_end(&s->step, NULL);
}

static void first_intent_answered(struct client *c, struct submission *sub)
{
	struct collection_step *s = mail_step_of(c)->arg;

	(void)mail_request_succeeded(&sub->request, &s->first_error);
	end_intent_of_step(s);
}

static void second_intent_answered(struct client *c, struct submission *sub)
{
	struct collection_step *s = mail_step_of(c)->arg;
	const struct intent_answer *a = &sub->request.answer;

	(void)mail_request_succeeded(&sub->request, &s->step.error);
	s->step.answer = (struct intent_answer){
		.result = a->result, .lsn = a->lsn, .mailbox = a->mailbox, .message_count = a->message_count
	};
	s->first_uid = a->result == STORE_OK && a->new_uid_count > 0 ? a->new_uids[0].first : 0;
	end_intent_of_step(s);
}

static void submit_intent_of_step(struct client *c, const struct intent *in, submission_fn *answered)
{
	struct submission *sub = submission_new(c);

	sub->intent = *in;
	client_submit(c, sub, answered);
}

static void start_collection_step(struct mail_step *step, const struct mail_user *u, mail_done_fn *done)
{
	struct collection_step *s = step->arg;
	const bool has_operation = u->client->has_operation;

	s->open = s->has_first ? 2 : 1;
	u->client->has_operation = false;
	if (s->has_first)
		submit_intent_of_step(u->client, &s->first, first_intent_answered);
	u->client->has_operation = has_operation;
	submit_intent_of_step(u->client, &s->second, second_intent_answered);
}

void collection_step_init(struct collection_step *s, const struct operation_id *operation)
{
	*s = (struct collection_step){ .step = { .start = start_collection_step, .arg = s } };
	if (operation != NULL)
		s->step.operation = *operation;
}

bool collection_run(struct mail_task *t, struct mail_step *s, struct mail_error *e)
{
	if (mail_task_run(t, &s, 1))
		return true;
	*e = s->error;
	return false;
}

bool collection_submit(struct mail_task *t, const struct intent *in, const struct operation_id *operation,
                       struct mail_error *e)
{
	struct collection_step s;

	collection_step_init(&s, operation);
	s.second = *in;
	return collection_run(t, &s.step, e);
}

struct intent collection_attribute_intent(mailbox_id_t mailbox, struct attribute_changes changes)
{
	return (struct intent){ .op = INTENT_ATTRIBUTE,
		                .attribute = { .mailbox = mailbox, .is_of_mailbox = true, .changes = changes } };
}

bool collection_operation_is_done(struct mail_task *t, const struct operation_id *operation, bool *is_done_r,
                                  struct mail_error *e)
{
	enum operation_state state = OPERATION_NEW;
	struct store_view *v;
	struct fault why;
	bool ok;

	*is_done_r = false;
	if (operation == NULL || operation->number == 0)
		return true;
	v = store_set_view(t->user.server->stores, &why);
	ok = v != NULL && store_view_operation(v, operation, &state, &why) == STORE_OK;
	store_view_close(&v);
	*is_done_r = ok && state == OPERATION_DONE;
	return ok || mail_fail_with(e, &why);
}
