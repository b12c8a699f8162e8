/* mailbox_call.c - the steps that changes of the mailbox list have in common. */
#include "mailbox_call.h"

#include "hidden_mailbox.h"

static void free_answer(void *arg)
{
	struct member_directory_request *r = arg;

	buffer_fini(&r->found_name);
	buffer_fini(&r->found_server);
	buffer_fini(&r->found_acl);
}

void *mailbox_call_new(size_t size, const struct mail_user *u, struct bytes name, mail_done_fn *done)
{
	struct mailbox_call *c = mail_call_new(size, u, done);

	c->user = &c->call.user;
	c->error = &c->call.result.error;
	c->name = arena_copy(&c->call.arena, name);
	arena_on_free(&c->call.arena, free_answer, &c->question);
	return c;
}

void mailbox_call_run(struct mailbox_call *c, mailbox_step_fn *step)
{
	if (!mail_call_is_wanted(&c->call) || !step(c))
		mail_call_end(&c->call);
}

static bool use_answer(struct mailbox_call *c)
{
	if (c->question.is_not_master)
		return mail_store_succeeded(STORE_NOT_MASTER, c->error);
	if (c->question.outcome != MUPDATE_OUTCOME_OK)
		return mail_unavailable(c->error, CAUSE_DIRECTORY, MAILBOX_OP_UNREACHABLE);
	return c->answered(c);
}

static void question_answered(void *arg)
{
	struct mailbox_call *c = arg;

	timer_free(&c->patience);
	mailbox_call_run(c, use_answer);
}

static void question_is_late(void *arg)
{
	struct mailbox_call *c = arg;

	(void)mail_unavailable(c->error, CAUSE_DIRECTORY, MAILBOX_OP_UNREACHABLE);
	mail_call_abandon(&c->call);
}

bool mailbox_call_ask(struct mailbox_call *c, enum member_directory_verb verb, struct bytes name,
                      mailbox_step_fn *answered)
{
	struct mail_server *server = c->user->server;

	free_answer(&c->question);
	c->question =
		(struct member_directory_request){ .verb = verb, .name = name, .done = question_answered, .arg = c };
	c->answered = answered;
	c->patience = timer_new(c->call.loop, question_is_late, c);
	timer_start(c->patience, DIRECTORY_PATIENCE_MS, 0);
	server->driver->call_directory(server, &c->question);
	return true;
}

static bool refuse_scattered_tree(struct mailbox_call *c)
{
	const struct member_directory_request *r = &c->question;
	const struct bytes name = buffer_bytes(&r->found_name);
	struct buffer external = { 0 }, why = { 0 };

	if (mail_may(c->user, MAY_LIST, name, buffer_bytes(&r->found_acl)))
		names_to_external(&c->user->names, name, &external);
	access_write_elsewhere(&why, buffer_bytes(&external), buffer_bytes(&r->found_server));
	(void)mail_fail(c->error, MAIL_CANNOT, "%.*s", BYTES_FMT(buffer_bytes(&why)));
	buffer_fini(&external);
	buffer_fini(&why);
	return false;
}

bool mailbox_call_has_tree_here(struct mailbox_call *c)
{
	return !c->question.is_found || refuse_scattered_tree(c);
}

bool mailbox_call_has_tree(struct mailbox_call *c, struct store_view *v)
{
	return mailbox_call_has_tree_here(c) &&
	       (__builtin_popcount(store_view_partitions_below(v, c->name)) <= 1 ||
	        mail_fail(c->error, MAIL_CANNOT, "mailboxes below it are on another partition"));
}

static void orphans_deleted(const struct mailbox_op *op, void *arg)
{
	struct mailbox_call *c = arg;

	mail_call_end(&c->call);
}

/* The hidden mailboxes of a shared tree go with its last other mailbox on this server. If that fails, the call has
 * still succeeded, and the expiry of uploads deletes them. False: there are none. */
static bool delete_orphans(struct mailbox_call *c, struct shard *shard)
{
	struct store_view *v = store_set_view(shard->server->stores, NULL);
	struct bytes *names = NULL;
	const size_t count = v != NULL ? hidden_mailbox_orphans(v, c->name, &c->call.arena, &names) : 0;
	struct mailbox_op *op;

	store_view_close(&v);
	if (count == 0)
		return false;
	op = mailbox_op_for_server(shard, orphans_deleted, c);
	op->keeps_nothing = true;
	mailbox_op_delete(op, names, count);
	mailbox_op_start(op);
	return true;
}

static void operation_ended(const struct mailbox_op *op, void *arg)
{
	struct mailbox_call *c = arg;

	if (!mailbox_op_succeeded(op, c->error) || op->remove_count == 0 || !delete_orphans(c, op->shard))
		mail_call_end(&c->call);
}

struct mailbox_op *mailbox_call_op(struct mailbox_call *c)
{
	return mailbox_op_new(c->user->client, operation_ended, c);
}

static struct mailbox_op *repeating_op(struct mailbox_call *c, const struct rename_pair *pairs, size_t count)
{
	struct store_view *v = mail_call_view(&c->call);
	struct mailbox_op *op;

	if (v == NULL)
		return NULL;
	op = mailbox_call_op(c);
	mailbox_op_repeat(op, v, pairs, count);
	store_view_close(&v);
	return op;
}

bool mailbox_call_repeat(struct mailbox_call *c, const struct rename_pair *pairs, size_t count)
{
	struct mailbox_op *op = repeating_op(c, pairs, count);

	if (op != NULL)
		mailbox_op_start(op);
	return op != NULL;
}

bool mailbox_call_repeat_creation(struct mailbox_call *c, bool may_precede_record)
{
	struct mailbox_op *op = repeating_op(c, &(struct rename_pair){ .to = c->name }, 1);

	if (op == NULL)
		return false;
	op->must_activate = true;
	op->may_precede_record = may_precede_record;
	mailbox_op_start(op);
	return true;
}
