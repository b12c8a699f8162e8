/* copy_across.c - a batch is put together on the session's loop, and its bytes are read on a pool thread. */
#include "copy_across.h"

#include "answer.h"
#include "arena_grow.h"
#include "crossing.h"
#include "event_script.h"
#include "inprogress.h"
#include "quota.h"
#include "selected.h"

#define ACROSS_MESSAGES 4000
#define ACROSS_BYTES (32u << 20)
#define ACROSS_BATCHES 250 /* the steps of a command are counted in a byte */
#define GATE_RETRY_MS 5

/* In the command's arena. */
struct copying {
	struct crossing *crossing;
	struct bytes target; /* internal name */
	uint32_t *uids;
	size_t count, at; /* those before AT are done with */
	uint64_t batch_bytes;
	struct submission *replacement; /* of REPLACE, until it is submitted */
	struct timer *timer;            /* while it waits at the move gate */
	copy_done_fn *done;
};

/* In its submission's arena. */
struct crossing_batch {
	struct submission *sub;
	struct place_message *messages;
	struct body_handle *bodies; /* only their ids are set before find_bodies() */
	size_t count, read, origin_cap;
	uint64_t bytes;
	enum body_result result;
	struct fault why;
};

static enum cmd_step next_batch(struct session *s, struct command *cmd);

/* ---- the end ---- */

static enum cmd_step settle(struct session *s, struct command *cmd)
{
	const struct copying *x = cmd->state;

	if (crossing_settle(x->crossing))
		return CMD_WANT_COMMIT;
	if (x->crossing->state == CROSSING_DONE)
		return x->done(s, cmd, &x->crossing->sum);
	return cmd->has_answer ? CMD_DONE : answer_no(cmd, NULL, "not all could be copied, so nothing was");
}

/* The command's refusal is set. */
static enum cmd_step abandon_crossing(struct session *s, struct command *cmd)
{
	const struct copying *x = cmd->state;

	x->crossing->state = CROSSING_FAILED;
	return settle(s, cmd);
}

static enum cmd_step finish_crossing(struct session *s, struct command *cmd)
{
	const struct copying *x = cmd->state;

	x->crossing->state = CROSSING_COPIED;
	return settle(s, cmd);
}

static enum cmd_step after_change(struct session *s, struct command *cmd, const struct submission *sub)
{
	const struct copying *x = cmd->state;
	const struct intent_answer *a = &sub->request.answer;
	const enum crossing_state state = x->crossing->state;

	if (a->result == STORE_NOT_MASTER || a->result == STORE_FAILED)
		return answer_result(s, cmd, sub); /* the next master continues */
	if (state == CROSSING_COPYING || state == CROSSING_COPIED)
		return next_batch(s, cmd);
	if (state == CROSSING_ENDED && a->result != STORE_OK && a->result != STORE_NO_MAILBOX)
		return answer_no(cmd, NULL, "not all could be copied, and the other copies could not be removed");
	if (state == CROSSING_FAILED && !cmd->has_answer)
		(void)(a->no_target || a->result == STORE_OK ? answer_no(cmd, "TRYCREATE", "no such mailbox")
		                                             : answer_result(s, cmd, sub));
	return settle(s, cmd);
}

static void crossing_changed(struct client *c, struct submission *sub)
{
	struct session *s = (struct session *)c;

	session_resume(s, after_change(s, s->cmd, sub));
}

/* ---- the bytes ---- */

/* Find the bodies of the batch, and copy their structures. */
static enum body_result find_bodies(struct crossing_batch *b)
{
	struct store_view *v = store_set_view(b->sub->shard->server->stores, &b->why);
	enum body_result result = v == NULL ? BODY_FAILED : BODY_OK;

	for (size_t i = 0; result == BODY_OK && i < b->count; i++) {
		struct bytes structure;

		result = body_find(v, b->bodies[i].id, &b->bodies[i], &b->why);
		if (result == BODY_OK)
			result = body_result_of(store_view_structure(v, b->bodies[i].id, &structure, &b->why));
		if (result == BODY_OK)
			b->messages[i].structure = arena_copy(&b->sub->arena, structure);
	}
	store_view_close(&v);
	return result;
}

/* loop_fn on a pool thread. */
static void read_batch(void *arg)
{
	struct crossing_batch *b = arg;
	struct buffer *to = &b->sub->body;

	(void)buffer_reserve(to, b->bytes + 1);
	b->result = find_bodies(b);
	while (b->result == BODY_OK && b->read < b->count)
		b->result = body_read_blocking(&b->bodies[b->read++], BODY_ALL, to, &b->why);
	for (size_t i = 0, at = 0; b->result == BODY_OK && i < b->count; at += b->bodies[i++].size)
		b->messages[i].body = bytes_make(to->p + at, b->bodies[i].size);
}

static void original_repaired(struct client *c, bool is_repaired, void *arg)
{
	struct session *s = (struct session *)c;

	(void)arg;
	if (c == NULL)
		return;
	if (!is_repaired)
		(void)answer_no(s->cmd, "CORRUPTION", "a message is damaged");
	session_resume(s, is_repaired ? next_batch(s, s->cmd) : abandon_crossing(s, s->cmd));
}

static void batch_read(struct client *c, void *arg)
{
	struct crossing_batch *b = arg;
	struct session *s = (struct session *)c;

	if (c != NULL && b->result == BODY_OK) {
		const struct copying *x = s->cmd->state;

		event_script_mark(s, s->cmd, b->sub);
		crossing_place(x->crossing, b->sub);
		return;
	}
	if (c != NULL && b->result == BODY_DAMAGED) {
		client_repair(c, b->bodies[b->read - 1].id, original_repaired, NULL);
	} else if (c != NULL) {
		(void)(b->result == BODY_GONE ? answer_expunged(s->cmd) : answer_fault(s, s->cmd, &b->why));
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
	const struct copying *x = s->cmd->state;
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
		b->bodies[b->count].id = msg.body;
		b->bytes += msg.size;
		in->count = ++b->count;
		crossing_add_range(a, &in->origins, &in->origin_count, &b->origin_cap,
		                   (struct uid_range){ msg.uid, msg.uid });
	}
	return STORE_OK;
}

/* Before the first batch: whether all can be expected to be copied. False: answered. */
static bool may_cross(struct session *s, struct command *cmd, struct store_view *v, struct bytes target)
{
	const struct copying *x = cmd->state;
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
		(void)answer_store_result(s, cmd, STORE_OVER_QUOTA);
	else
		return true;
	return false;
}

static enum cmd_step begin_batch_across(struct session *s, struct command *cmd, struct store_view *v)
{
	const struct copying *x = cmd->state;
	struct crossing_batch *b;
	struct submission *sub;
	const struct bytes target = x->target;
	struct mailbox m;
	acl_rights_t rights;
	enum store_result result;
	enum cmd_step step;

	if (!session_mailbox(s, cmd, v, target, MAY_INSERT, &m, &rights) ||
	    (x->crossing->operation.step == 0 && !may_cross(s, cmd, v, target)))
		return abandon_crossing(s, cmd);
	sub = submission_new(&s->client);
	sub->intent.op = INTENT_PLACE;
	sub->intent.place.target = arena_copy(&sub->arena, target);
	sub->intent.place.reader = arena_copy(&sub->arena, mail_reader(&s->user, target));
	b = arena_zalloc(&sub->arena, sizeof(*b));
	b->sub = sub;
	result = fill_batch(s, v, rights, b);
	if (result != STORE_OK) {
		(void)(result == STORE_FAILED ? answer_fault(s, cmd, &b->why) : answer_store_result(s, cmd, result));
		step = abandon_crossing(s, cmd);
	} else if (b->count == 0) {
		step = finish_crossing(s, cmd);
	} else if (x->crossing->operation.step >= ACROSS_BATCHES ||
	           !conn_charge(s->client.conn, &sub->share, b->bytes)) {
		(void)answer_no(cmd, "LIMIT",
		                sub->share.refusal != NULL ? sub->share.refusal
		                                           : "too many messages at once, try later");
		step = abandon_crossing(s, cmd);
	} else {
		(void)client_read(&s->client, read_batch, batch_read, b);
		return CMD_WANT_COMMIT;
	}
	submission_free(sub);
	return step;
}

static void retry_gate(void *arg)
{
	struct session *s = arg;
	struct copying *x = s->cmd->state;

	timer_free(&x->timer);
	s->client.waiting--;
	session_resume(s, next_batch(s, s->cmd));
}

/* A move of either mailbox in the middle would take half of the command to another server. */
static enum cmd_step pass_gate(struct session *s, struct command *cmd)
{
	struct copying *x = cmd->state;
	const enum move_gate_state state = crossing_enter(x->crossing);

	if (state == MOVE_GATE_OPEN)
		return next_batch(s, cmd);
	if (state == MOVE_GATE_MOVED || s->client.is_leaving || !backend_may_serve(s->backend)) {
		x->crossing->state = CROSSING_ENDED;
		return answer_store_result(s, cmd, STORE_NOT_MASTER);
	}
	x->timer = timer_new(s->client.shard->loop, retry_gate, s);
	timer_start(x->timer, GATE_RETRY_MS, 0);
	s->client.waiting++;
	return CMD_WANT_COMMIT;
}

/* Ask for the answer that an earlier attempt got for the next step. */
static enum cmd_step repeat_step(struct session *s, struct crossing *crossing)
{
	struct submission *sub = submission_new(&s->client);

	sub->intent.op = INTENT_PLACE;
	sub->intent.only_repeats = true;
	crossing_place(crossing, sub);
	return CMD_WANT_COMMIT;
}

static enum cmd_step begin_step(struct session *s, struct command *cmd, struct store_view *v)
{
	struct copying *x = cmd->state;
	const struct intent_answer *sum = &x->crossing->sum;

	/* A move may be over, and its gate open, before a busy loop has notified the session. */
	if (store_view_is_stale(v, s->selected->id)) {
		x->crossing->state = CROSSING_ENDED;
		return answer_store_result(s, cmd, STORE_NOT_MASTER);
	}
	if (x->replacement != NULL) {
		crossing_place(x->crossing, x->replacement);
		x->replacement = NULL;
		return CMD_WANT_COMMIT;
	}
	while (x->at < x->count && sum->uid_count > 0 && x->uids[x->at] <= sum->uids[sum->uid_count - 1].last)
		x->at++;
	/* A command that was complete leaves alone what its set has gained since. */
	if (x->at == x->count || x->crossing->state == CROSSING_COPIED)
		return finish_crossing(s, cmd);
	inprogress_tell(s, cmd, x->at, x->count); /* a failed write also reveals that the client has left */
	return begin_batch_across(s, cmd, v);
}

static enum cmd_step next_batch(struct session *s, struct command *cmd)
{
	const struct copying *x = cmd->state;
	struct crossing *crossing = x->crossing;
	enum operation_state state = OPERATION_NEW;
	struct store_view *v;
	struct fault why;
	enum cmd_step step;

	if (s->state != SESSION_SELECTED)
		return CMD_DONE;
	if (crossing_is_resent(s))
		return answer_store_result(s, cmd, STORE_NOT_MASTER);
	if ((v = session_view(s, cmd)) == NULL)
		return abandon_crossing(s, cmd);
	if (s->client.is_repeated && store_view_operation(v, &crossing->operation, &state, &why) != STORE_OK) {
		(void)answer_fault(s, cmd, &why);
		step = abandon_crossing(s, cmd);
	} else if (state == OPERATION_DONE) {
		step = repeat_step(s, crossing);
	} else if (crossing->state == CROSSING_COPIED && cmd->c.verb == IMAP_COPY) {
		step = settle(s, cmd);
	} else if (crossing->is_admitted) {
		step = begin_step(s, cmd, v);
	} else {
		store_view_close(&v);
		step = pass_gate(s, cmd);
	}
	store_view_close(&v);
	return step;
}

static void copying_fini(void *arg)
{
	struct copying *x = arg;

	timer_free(&x->timer);
	if (x->replacement != NULL)
		submission_free(x->replacement);
}

static struct copying *copying_new(struct session *s, struct command *cmd, struct bytes target, copy_done_fn *done)
{
	struct copying *x = cmd->state = arena_alloc(&cmd->arena, sizeof(*x));

	*x = (struct copying){ .crossing = crossing_new(s, cmd, target, crossing_changed), .done = done };
	arena_on_free(&cmd->arena, copying_fini, x);
	return x;
}

enum cmd_step copy_across(struct session *s, struct command *cmd, const uint32_t *index, size_t count,
                          copy_done_fn *done)
{
	const uint64_t share = atomic_load(&s->backend->mail.inflight.max) / 4;
	struct copying *x;
	struct bytes target;

	if (!session_name(s, cmd, cmd->c.target, &target))
		return CMD_DONE;
	x = copying_new(s, cmd, target, done);
	x->target = target;
	x->uids = arena_array(&cmd->arena, count, sizeof(*x->uids));
	x->count = count;
	x->batch_bytes = share < ACROSS_BYTES ? share : ACROSS_BYTES;
	for (size_t i = 0; i < count; i++)
		x->uids[i] = s->selected->uids[index[i]];
	return next_batch(s, cmd);
}

enum cmd_step copy_across_replace(struct session *s, struct command *cmd, struct submission *sub, copy_done_fn *done)
{
	copying_new(s, cmd, sub != NULL ? sub->intent.place.target : BYTES_NONE, done)->replacement = sub;
	return next_batch(s, cmd);
}
