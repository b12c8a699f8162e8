/* copy_across.c - a batch is put together on the session's loop, and its bytes are read on a pool thread. */
#include "copy_across.h"

#include <string.h>

#include "answer.h"
#include "arena_grow.h"
#include "operation.h"
#include "quota.h"
#include "selected.h"

#define ACROSS_MESSAGES 4000
#define ACROSS_BYTES (32u << 20)
#define ACROSS_BATCHES 250 /* the steps of a command are counted in a byte */

/* In the command's arena. */
struct crossing {
	uint32_t *uids;
	size_t count, at; /* those before AT are done with */
	uint64_t batch_bytes;
	uint8_t batches; /* that are done */
	struct intent_answer sum;
	size_t uid_cap, new_uid_cap;
	copy_done_fn *done;
};

/* In its submission's arena. */
struct crossing_batch {
	struct submission *sub;
	struct place_message *messages;
	lsn_t *bodies;
	size_t count, read, origin_cap;
	uint64_t bytes;
	enum store_result result;
	struct fault why;
};

static enum cmd_step next_batch(struct session *s, struct command *cmd);

static void add_uid_range(struct arena *a, struct uid_range **at, size_t *count, size_t *cap, struct uid_range more)
{
	if (*count > 0 && (*at)[*count - 1].last + 1 == more.first) {
		(*at)[*count - 1].last = more.last;
		return;
	}
	*at = arena_grow(a, *at, *count, cap, sizeof(**at));
	(*at)[(*count)++] = more;
}

/* ---- the end ---- */

static void submit_expunge(struct session *s, struct intent_expunge in, submission_fn *answered)
{
	struct submission *sub = submission_new(&s->client);
	struct uid_range *kept = arena_array(&sub->arena, in.uid_count, sizeof(*kept));

	in.uids = memcpy(kept, in.uids, in.uid_count * sizeof(*kept));
	sub->intent = (struct intent){ .op = INTENT_EXPUNGE, .expunge = in };
	client_submit(&s->client, sub, answered);
}

void copy_across_expunge(struct session *s, const struct uid_range *uids, size_t count, submission_fn *answered)
{
	const struct intent_expunge in = {
		.mailbox = s->selected->id, .uids = uids, .uid_count = count, .most = s->selected->count
	};

	s->client.has_operation = false; /* it is done again without harm, and must not be taken for a batch */
	submit_expunge(s, in, answered);
}

static void crossing_abandoned(struct client *c, struct submission *sub)
{
	struct session *s = (struct session *)c;
	const enum store_result result = sub->request.answer.result;

	session_resume(s, result == STORE_OK || result == STORE_NO_MAILBOX ? CMD_DONE : answer_result(s, s->cmd, sub));
}

/* Whether the mailbox that took the earlier batches is still there. */
static bool has_copies(struct session *s, const struct crossing *x)
{
	struct mailbox m;
	struct fault why;
	struct store_view *v = backend_view(s->client.backend, &why);
	bool has = v != NULL && store_view_mailbox_by_id(v, x->sum.mailbox, &m, &why) == STORE_OK &&
	           !names_is_deleted(m.name, NULL, NULL);

	store_view_close(&v);
	return has;
}

/* The command's refusal is set. No message shall stay in both mailboxes. */
static enum cmd_step abandon_crossing(struct session *s, struct command *cmd)
{
	const struct crossing *x = cmd->state;
	const struct intent_expunge copies = { .mailbox = x->sum.mailbox,
		                               .uids = x->sum.new_uids,
		                               .uid_count = x->sum.new_uid_count,
		                               .most = x->sum.message_count };

	if (x->batches == 0 || s->state != SESSION_SELECTED)
		return CMD_DONE;
	if (cmd->c.verb == IMAP_COPY) {
		/* In the place of the next batch: the next master must not go on behind copies that are gone. */
		s->client.operation.step = x->batches;
		submit_expunge(s, copies, crossing_abandoned);
	} else if (has_copies(s, x)) {
		copy_across_expunge(s, x->sum.uids, x->sum.uid_count, crossing_abandoned);
	} else {
		return CMD_DONE;
	}
	return CMD_WANT_COMMIT;
}

static void originals_expunged(struct client *c, struct submission *sub)
{
	struct session *s = (struct session *)c;
	const struct crossing *x = s->cmd->state;

	session_resume(s, sub->request.answer.result == STORE_OK ? x->done(s, s->cmd, &x->sum)
	                                                         : answer_result(s, s->cmd, sub));
}

static enum cmd_step finish_crossing(struct session *s, struct command *cmd)
{
	const struct crossing *x = cmd->state;

	if (cmd->c.verb != IMAP_MOVE || x->sum.uid_count == 0)
		return x->done(s, cmd, &x->sum);
	copy_across_expunge(s, x->sum.uids, x->sum.uid_count, originals_expunged);
	return CMD_WANT_COMMIT;
}

static enum cmd_step batch_refused(struct session *s, struct command *cmd, const struct submission *sub)
{
	const struct intent_answer *a = &sub->request.answer;

	if (a->result == STORE_NOT_MASTER || a->result == STORE_FAILED)
		return answer_result(s, cmd, sub); /* the next master goes on */
	if (a->result == STORE_OK && a->new_uid_count == 0)
		return answer_no(cmd, NULL, "not all could be copied, so nothing was"); /* by an earlier attempt */
	if (a->no_target || a->result == STORE_OK)
		(void)answer_no(cmd, "TRYCREATE", "no such mailbox");
	else
		(void)answer_result(s, cmd, sub);
	return abandon_crossing(s, cmd);
}

/* The answer says how far it has come: it may be that of an earlier attempt. */
static void batch_placed(struct client *c, struct submission *sub)
{
	struct session *s = (struct session *)c;
	struct command *cmd = s->cmd;
	struct crossing *x = cmd->state;
	const struct intent_answer *a = &sub->request.answer;

	if (a->result != STORE_OK ||
	    (x->batches > 0 && (a->new_uid_count == 0 || a->uidvalidity != x->sum.uidvalidity))) {
		session_resume(s, batch_refused(s, cmd, sub));
		return;
	}
	x->batches++;
	x->sum.mailbox = a->mailbox;
	x->sum.uidvalidity = a->uidvalidity;
	x->sum.message_count += a->message_count;
	for (size_t i = 0; i < a->uid_count; i++)
		add_uid_range(&cmd->arena, &x->sum.uids, &x->sum.uid_count, &x->uid_cap, a->uids[i]);
	for (size_t i = 0; i < a->new_uid_count; i++)
		add_uid_range(&cmd->arena, &x->sum.new_uids, &x->sum.new_uid_count, &x->new_uid_cap, a->new_uids[i]);
	/* A command that was complete leaves alone what its set has gained since. */
	while (x->at < x->count &&
	       (!a->has_more || a->uid_count == 0 || x->uids[x->at] <= a->uids[a->uid_count - 1].last))
		x->at++;
	session_resume(s, next_batch(s, cmd));
}

/* ---- the bytes ---- */

/* loop_fn on a pool thread. */
static void read_batch(void *arg)
{
	struct crossing_batch *b = arg;
	struct buffer *to = &b->sub->body;
	struct store_view *v = backend_view(b->sub->shard->backend, &b->why);

	(void)buffer_reserve(to, b->bytes + 1);
	b->result = v == NULL ? STORE_FAILED : STORE_OK;
	while (b->result == STORE_OK && b->read < b->count) {
		struct place_message *m = &b->messages[b->read];
		const lsn_t body = b->bodies[b->read++];
		const size_t start = to->n;

		b->result = store_view_structure(v, body, &m->structure, &b->why);
		m->structure = arena_copy(&b->sub->arena, m->structure);
		if (b->result == STORE_OK)
			b->result = store_view_body(v, body, 0, SIZE_MAX, to, &b->why);
		m->body.n = to->n - start;
	}
	for (size_t i = 0, at = 0; i < b->read; at += b->messages[i++].body.n)
		b->messages[i].body.p = to->p + at;
	store_view_close(&v);
}

static void original_repaired(struct client *c, bool is_repaired)
{
	struct session *s = (struct session *)c;

	if (!is_repaired)
		(void)answer_no(s->cmd, "CORRUPTION", "a message is damaged");
	session_resume(s, is_repaired ? next_batch(s, s->cmd) : abandon_crossing(s, s->cmd));
}

static void batch_read(struct client *c, void *arg)
{
	struct crossing_batch *b = arg;
	struct session *s = (struct session *)c;

	if (c != NULL && b->result == STORE_OK) {
		client_submit(c, b->sub, batch_placed);
		return;
	}
	if (c != NULL && b->result == STORE_DAMAGED) {
		client_repair(c, b->bodies[b->read - 1], original_repaired);
	} else if (c != NULL) {
		(void)(b->result == STORE_NO_MAILBOX ? answer_expunged(s->cmd) : answer_fault(s, s->cmd, &b->why));
		session_resume(s, abandon_crossing(s, s->cmd));
	}
	submission_free(b->sub);
}

/* ---- a batch ---- */

/* The user's own annotations, and shared ones where he may set them (RFC 5257 section 4.6). */
static struct attribute_changes copy_annotations(struct session *s, struct store_view *v, uint32_t uid,
                                                 acl_rights_t rights, struct arena *a)
{
	const struct bytes users[] = { bytes_of(s->identity.user), BYTES_NONE };
	struct attribute_change *at = NULL;
	size_t count = 0, cap = 0;

	for (size_t i = 0; i < ((rights & ACL_ANNOTATE) != 0 ? 2u : 1u); i++) {
		struct view_attributes it;
		struct attribute of;

		store_view_attributes(v, s->selected->id, uid, users[i], &it);
		while (view_attributes_next(&it, &of)) {
			at = arena_grow(a, at, count, &cap, sizeof(*at));
			at[count++] = (struct attribute_change){ .user = arena_copy(a, of.user),
				                                 .name = arena_copy(a, of.name),
				                                 .value = arena_copy(a, of.value),
				                                 .is_set = true };
		}
		view_attributes_end(&it);
	}
	return (struct attribute_changes){ .at = at, .count = count };
}

/* Flags that RIGHTS do not allow stay behind (RFC 4314 section 4). */
static struct place_message copy_message(const struct mailbox *from, const struct message *msg, acl_rights_t rights,
                                         struct arena *a)
{
	struct bytes *keywords = arena_array(a, (size_t)__builtin_popcountll(msg->keywords), sizeof(*keywords));
	struct place_message m = { .flags = msg->flags & access_flags(rights),
		                   .keywords = keywords,
		                   .internaldate = msg->internaldate };

	for (unsigned i = 0; i < from->keyword_count && (rights & ACL_WRITE) != 0; i++) {
		if ((msg->keywords >> i & 1) != 0)
			keywords[m.keyword_count++] = arena_copy(a, from->keywords[i]);
	}
	return m;
}

/* The next messages that are there. */
static enum store_result fill_batch(struct session *s, struct store_view *v, acl_rights_t rights,
                                    struct crossing_batch *b)
{
	const struct crossing *x = s->cmd->state;
	const size_t most = x->count - x->at < ACROSS_MESSAGES ? x->count - x->at : ACROSS_MESSAGES;
	struct intent_place *in = &b->sub->intent.place;
	struct arena *a = &b->sub->arena;
	struct mailbox from;
	enum store_result result = selected_mailbox(s->selected, v, &from, &b->why);

	if (result != STORE_OK)
		return result;
	if (s->cmd->c.verb == IMAP_MOVE)
		in->moved_from = arena_copy(a, from.name);
	in->messages = b->messages = arena_array(a, most, sizeof(*b->messages));
	b->bodies = arena_array(a, most, sizeof(*b->bodies));
	for (size_t i = x->at; i < x->count && b->count < most && b->bytes < x->batch_bytes; i++) {
		struct message msg;

		in->has_more = i + 1 < x->count;
		result = store_view_message(v, from.id, x->uids[i], &msg, &b->why);
		if (result == STORE_FAILED)
			return result;
		if (result != STORE_OK)
			continue;
		b->messages[b->count] = copy_message(&from, &msg, rights, a);
		b->messages[b->count].attributes = copy_annotations(s, v, msg.uid, rights, a);
		b->bodies[b->count] = msg.body;
		b->bytes += msg.size;
		in->count = ++b->count;
		add_uid_range(a, &in->origins, &in->origin_count, &b->origin_cap,
		              (struct uid_range){ msg.uid, msg.uid });
	}
	return STORE_OK;
}

/* Before the first batch: whether all can be expected to be copied. False: answered. */
static bool may_cross(struct session *s, struct command *cmd, struct store_view *v, struct bytes target)
{
	const struct crossing *x = cmd->state;
	uint64_t more[QUOTA_RESOURCES] = { 0 };
	struct message msg;
	struct quota quota;
	struct fault why;

	for (size_t i = 0; i < x->count; i++) {
		if (store_view_message(v, s->selected->id, x->uids[i], &msg, &why) == STORE_OK) {
			more[QUOTA_MESSAGE]++;
			more[QUOTA_STORAGE] += msg.size;
		}
	}
	if (more[QUOTA_MESSAGE] < x->count && cmd->c.verb == IMAP_COPY && !cmd->c.is_uid)
		(void)answer_expunged(cmd); /* RFC 2180 section 4.4.1 */
	else if (more[QUOTA_MESSAGE] / ACROSS_MESSAGES + more[QUOTA_STORAGE] / x->batch_bytes >= ACROSS_BATCHES)
		(void)answer_no(cmd, "LIMIT", "too much mail at once for another partition");
	else if (store_view_quota_of(v, target, &quota, &why) == STORE_OK && quota_is_exceeded_by(&quota, more))
		(void)answer_store_result(s, cmd, STORE_OVER_QUOTA, true);
	else
		return true;
	return false;
}

static enum cmd_step begin_batch_across(struct session *s, struct command *cmd, struct store_view *v)
{
	const struct crossing *x = cmd->state;
	struct crossing_batch *b;
	struct submission *sub;
	struct bytes target;
	struct mailbox m;
	acl_rights_t rights;
	enum cmd_step step;

	if (!session_name(s, cmd, cmd->c.target, &target) ||
	    !session_mailbox(s, cmd, v, target, ACCESS_TARGET, &m, &rights) ||
	    (x->at == 0 && !may_cross(s, cmd, v, target)))
		return abandon_crossing(s, cmd);
	sub = submission_new(&s->client);
	sub->intent.op = INTENT_PLACE;
	sub->intent.place.target = arena_copy(&sub->arena, target);
	sub->intent.place.reader = arena_copy(&sub->arena, session_reader(s, target));
	b = arena_zalloc(&sub->arena, sizeof(*b));
	b->sub = sub;
	b->result = fill_batch(s, v, rights, b);
	if (b->result != STORE_OK) {
		(void)(b->result == STORE_FAILED ? answer_fault(s, cmd, &b->why)
		                                 : answer_store_result(s, cmd, b->result, true));
		step = abandon_crossing(s, cmd);
	} else if (b->count == 0) {
		step = finish_crossing(s, cmd);
	} else if (x->batches == ACROSS_BATCHES || !conn_charge(s->client.conn, &sub->share, b->bytes)) {
		(void)answer_no(cmd, "LIMIT",
		                sub->share.refusal != NULL ? sub->share.refusal
		                                           : "too many messages at once, try later");
		step = abandon_crossing(s, cmd);
	} else {
		recent_note(&s->client.backend->recent, m.id, m.uidnext);
		client_work(&s->client, read_batch, batch_read, b);
		return CMD_WANT_COMMIT;
	}
	submission_free(sub);
	return step;
}

static enum cmd_step next_batch(struct session *s, struct command *cmd)
{
	const struct crossing *x = cmd->state;
	enum operation_state state = OPERATION_NEW;
	struct store_view *v;
	struct fault why;
	enum cmd_step step;

	if (s->state != SESSION_SELECTED)
		return CMD_DONE;
	/* The mailbox may be another partition's by now. */
	if (s->is_leaving && s->client.has_operation)
		return answer_store_result(s, cmd, STORE_NOT_MASTER, true);
	if ((v = session_view(s, cmd)) == NULL)
		return CMD_DONE;
	if (cmd->is_repeated && store_view_operation(v, &s->client.operation, &state, &why) != STORE_OK)
		step = answer_fault(s, cmd, &why);
	else if (state == OPERATION_DONE)
		step = operation_repeat(s, INTENT_PLACE, batch_placed);
	else
		step = x->at == x->count ? finish_crossing(s, cmd) : begin_batch_across(s, cmd, v);
	store_view_close(&v);
	return step;
}

enum cmd_step copy_across(struct session *s, struct command *cmd, const uint32_t *index, size_t count,
                          copy_done_fn *done)
{
	struct crossing *x = cmd->state = arena_alloc(&cmd->arena, sizeof(*x));
	const uint64_t share = atomic_load(&s->client.backend->inflight.user_max) / 2;

	*x = (struct crossing){ .uids = arena_array(&cmd->arena, count, sizeof(*x->uids)),
		                .count = count,
		                .batch_bytes = share < ACROSS_BYTES ? share : ACROSS_BYTES,
		                .done = done };
	for (size_t i = 0; i < count; i++)
		x->uids[i] = s->selected->uids[index[i]];
	return next_batch(s, cmd);
}
