/* copy_across.c - a batch is put together on the session's loop, and its bytes are read on a pool thread. */
#include "copy_across.h"

#include "arena_grow.h"
#include "body_reader.h"
#include "crossing.h"
#include "message_change.h"
#include "quota.h"
#include "view_keywords.h"

#define ACROSS_MESSAGES 4000
#define ACROSS_BYTES (32u << 20)
#define ACROSS_BATCHES 250 /* the steps of a command are counted in a byte */
#define GATE_RETRY_MS 5

struct copying {
	struct mail_call call;
	struct mail_error *error; /* the call's */
	struct crossing *crossing;
	mailbox_id_t source;
	struct bytes target; /* internal name */
	bool is_move, replaces;
	bool reads_deleted; /* an administrator copies from a mailbox that is kept after its deletion */
	uint32_t *uids;
	size_t count, at; /* those before AT are done with */
	size_t required;
	uint64_t batch_bytes;
	struct submission *replacement; /* until it is submitted */
	struct timer *timer;            /* while it waits at the move gate */
	void (*progress)(struct client *c, uint64_t done, uint64_t total);
};

/* In its submission's arena. */
struct crossing_batch {
	struct copying *copying;
	struct submission *sub;
	struct place_message *messages;
	struct body_handle *bodies; /* only their ids are set before find_bodies() */
	size_t count, read, origin_cap;
	uint64_t bytes;
	bool waits_for_archive;
	enum body_result result;
	struct fault why;
};

static void next_batch(struct copying *x);

/* ---- the end ---- */

static void report_copies(struct copying *x)
{
	const struct mail_user *u = &x->call.user;
	const struct intent_answer *sum = &x->crossing->sum;

	x->error->code = MAIL_OK;
	x->call.result.answer = sum;
	if (x->replaces && sum->new_uid_count == 0) /* the earlier attempt's record has expired */
		(void)mail_store_succeeded(STORE_CONFLICT, x->error);
	else
		u->server->driver->arrived(u->server, u->names.user, x->replaces ? 0 : x->source, x->is_move, sum);
}

static void settle(struct copying *x)
{
	if (crossing_settle(x->crossing))
		return;
	if (x->crossing->state == CROSSING_DONE)
		report_copies(x);
	else if (x->error->code == MAIL_OK)
		(void)mail_fail(x->error, MAIL_ABORTED, "not all could be copied, so nothing was");
	mail_call_end(&x->call);
}

/* The call's error is set. */
static void abandon_crossing(struct copying *x)
{
	x->crossing->state = CROSSING_FAILED;
	settle(x);
}

static void finish_crossing(struct copying *x)
{
	x->crossing->state = CROSSING_COPIED;
	settle(x);
}

static void leave_crossing_to_next_master(struct copying *x)
{
	x->crossing->state = CROSSING_ENDED;
	(void)mail_store_succeeded(STORE_NOT_MASTER, x->error);
	mail_call_end(&x->call);
}

static void crossing_changed(struct client *c, struct submission *sub)
{
	struct copying *x = sub->state;
	const struct intent_answer *a = &sub->request.answer;
	const enum crossing_state state = x->crossing->state;

	(void)c;
	if (a->result == STORE_NOT_MASTER || a->result == STORE_FAILED) { /* the next master continues */
		(void)mail_request_succeeded(&sub->request, x->error);
		mail_call_end(&x->call);
	} else if (state == CROSSING_COPYING || state == CROSSING_COPIED) {
		next_batch(x);
	} else if (state == CROSSING_ENDED && a->result != STORE_OK && a->result != STORE_NO_MAILBOX) {
		(void)mail_fail(x->error, MAIL_ABORTED,
		                "not all could be copied, and the other copies could not be removed");
		mail_call_end(&x->call);
	} else {
		/* A batch that succeeded, and still failed the crossing, went to a new mailbox of the target's name. */
		if (state == CROSSING_FAILED && x->error->code == MAIL_OK &&
		    mail_request_succeeded(&sub->request, x->error))
			(void)mail_allows(MAY_INSERT, 0, x->error);
		settle(x);
	}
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

	(void)buffer_reserve(to, b->bytes + 1 - to->n);
	b->result = b->waits_for_archive ? BODY_OK : find_bodies(b);
	while (b->result == BODY_OK && b->read < b->count)
		b->result = (b->waits_for_archive ? body_read_blocking : body_read_local)(&b->bodies[b->read++],
		                                                                          BODY_ALL, to, &b->why);
	for (size_t i = 0, at = 0; b->result == BODY_OK && i < b->count; at += b->bodies[i++].size)
		b->messages[i].body = bytes_make(to->p + at, b->bodies[i].size);
}

static void original_repaired(struct client *c, bool is_repaired, void *arg)
{
	struct copying *x = arg;

	if (c == NULL || is_repaired) {
		next_batch(x);
		return;
	}
	(void)mail_fail(x->error, MAIL_DAMAGED, "a message is damaged");
	abandon_crossing(x);
}

static void batch_read(struct client *c, void *arg)
{
	struct crossing_batch *b = arg;
	struct copying *x = b->copying;

	if (c != NULL && b->result == BODY_ARCHIVED) {
		b->waits_for_archive = true;
		b->read--;
		(void)client_read_archive(c, read_batch, batch_read, b);
		return;
	}
	if (c != NULL && b->result == BODY_OK) {
		crossing_place(x->crossing, b->sub);
		return;
	}
	if (c == NULL) {
		mail_call_end(&x->call);
	} else if (b->result == BODY_DAMAGED) {
		client_repair(c, b->bodies[b->read - 1].id, original_repaired, x);
	} else {
		(void)(b->result == BODY_GONE ? mail_fail_expunged(x->error) : mail_fail_with(x->error, &b->why));
		abandon_crossing(x);
	}
	submission_free(b->sub);
}

/* ---- a batch ---- */

/* The user's own annotations, and shared ones where he may set them (RFC 5257 section 4.6). */
static struct attribute_changes copy_annotations(const struct copying *x, struct store_view *v, uint32_t uid,
                                                 acl_rights_t rights, struct arena *a)
{
	const struct bytes users[] = { x->call.user.names.user, BYTES_NONE };
	struct attribute_change *at = NULL;
	size_t count = 0, cap = 0;

	for (size_t i = 0; i < ((rights & ACL_ANNOTATE) != 0 ? 2u : 1u); i++) {
		struct view_attributes it;
		struct attribute of;

		store_view_attributes(v, x->source, uid, users[i], &it);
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
static struct place_message copy_message(struct keyword_table keywords, const struct message *msg, acl_rights_t rights,
                                         struct arena *a)
{
	struct place_message m = { .flags = msg->flags & access_flags(rights), .internaldate = msg->internaldate };

	if ((rights & ACL_WRITE) != 0)
		m.keywords = keyword_names(keywords, msg->keywords, a, &m.keyword_count);
	return m;
}

/* The next messages that exist. False: the call's error is set. */
static bool fill_batch(struct copying *x, struct store_view *v, acl_rights_t rights, struct crossing_batch *b)
{
	const size_t max = x->count - x->at < ACROSS_MESSAGES ? x->count - x->at : ACROSS_MESSAGES;
	struct intent_place *in = &b->sub->intent.place;
	struct arena *a = &b->sub->arena;
	struct mailbox from;
	enum store_result result = store_view_mailbox_by_id(v, x->source, &from, &b->why);

	if (result == STORE_FAILED)
		return mail_fail_with(x->error, &b->why);
	if (result != STORE_OK || (names_is_deleted(from.name, NULL, NULL) && !x->reads_deleted))
		return mail_store_succeeded(STORE_NO_MAILBOX, x->error);
	if (x->is_move)
		in->moved_from = arena_copy(a, from.name);
	in->messages = b->messages = arena_array(a, max, sizeof(*b->messages));
	b->bodies = arena_array(a, max, sizeof(*b->bodies));
	for (size_t i = x->at; i < x->count && b->count < max && b->bytes < x->batch_bytes; i++) {
		struct message msg;

		in->has_more = i + 1 < x->count;
		result = store_view_message(v, from.id, x->uids[i], &msg, &b->why);
		if (result == STORE_FAILED)
			return mail_fail_with(x->error, &b->why);
		if (result != STORE_OK)
			continue;
		b->messages[b->count] = copy_message(store_view_keywords(v, &from), &msg, rights, a);
		b->messages[b->count].attributes = copy_annotations(x, v, msg.uid, rights, a);
		b->bodies[b->count].id = msg.body;
		b->bytes += msg.size;
		in->count = ++b->count;
		crossing_add_range(a, &in->origins, &in->origin_count, &b->origin_cap,
		                   (struct uid_range){ msg.uid, msg.uid });
	}
	return true;
}

static bool stays_in_root(const struct copying *x, struct store_view *v, struct bytes root)
{
	struct mailbox from;
	struct quota quota;

	return x->is_move && store_view_mailbox_by_id(v, x->source, &from, NULL) == STORE_OK &&
	       store_view_quota_of(v, from.name, &quota, NULL) == STORE_OK && bytes_equal(quota.root, root);
}

/* Before the first batch: whether all can be expected to be copied. False: the call's error is set. */
static bool may_cross(struct copying *x, struct store_view *v)
{
	uint64_t more[QUOTA_RESOURCES] = { 0 };
	struct message msg;
	struct quota quota;

	for (size_t i = 0; i < x->count; i++) {
		if (store_view_message(v, x->source, x->uids[i], &msg, NULL) == STORE_OK) {
			more[QUOTA_MESSAGE]++;
			more[QUOTA_STORAGE] += msg.size;
		}
	}
	if (more[QUOTA_MESSAGE] < x->required)
		return mail_fail_expunged(x->error);
	if (more[QUOTA_MESSAGE] / ACROSS_MESSAGES + more[QUOTA_STORAGE] / x->batch_bytes >= ACROSS_BATCHES)
		return mail_fail(x->error, MAIL_LIMIT, "too much mail in one copy to another partition");
	if (store_view_quota_of(v, x->target, &quota, NULL) == STORE_OK && quota_is_exceeded_by(&quota, more) &&
	    !stays_in_root(x, v, quota.root))
		return mail_store_succeeded(STORE_OVER_QUOTA, x->error);
	return true;
}

static bool reserve_batch(struct copying *x, struct crossing_batch *b)
{
	if (x->crossing->operation.step >= ACROSS_BATCHES)
		return mail_fail(x->error, MAIL_LIMIT, "too many messages in one copy, try later");
	return client_charge(x->call.user.client, &b->sub->share, b->bytes, x->error);
}

static void begin_batch_across(struct copying *x, struct store_view *v)
{
	const struct mail_user *u = &x->call.user;
	struct crossing_batch *b;
	struct submission *sub;
	struct mailbox m;
	acl_rights_t rights;

	if (!mail_find(u, v, x->target, MAY_INSERT, &m, &rights, x->error) ||
	    (x->crossing->operation.step == 0 && !may_cross(x, v))) {
		abandon_crossing(x);
		return;
	}
	sub = submission_new(u->client);
	sub->intent.op = INTENT_PLACE;
	sub->intent.place.target = arena_copy(&sub->arena, x->target);
	sub->intent.place.reader = arena_copy(&sub->arena, mail_reader(u, x->target));
	message_change_mark_event(u, v, &m, EVENT_COPY, sub);
	b = arena_zalloc(&sub->arena, sizeof(*b));
	b->copying = x;
	b->sub = sub;
	if (!fill_batch(x, v, rights, b) || (b->count > 0 && !reserve_batch(x, b))) {
		abandon_crossing(x);
	} else if (b->count == 0) {
		finish_crossing(x);
	} else {
		(void)client_read(u->client, read_batch, batch_read, b);
		return;
	}
	submission_free(sub);
}

static void retry_gate(void *arg)
{
	struct copying *x = arg;

	timer_free(&x->timer);
	next_batch(x);
}

/* A move of either mailbox in the middle would take half of the command to another server. */
static void pass_gate(struct copying *x)
{
	const struct mail_user *u = &x->call.user;
	const enum move_gate_state state = crossing_enter(x->crossing);

	if (state == MOVE_GATE_OPEN) {
		next_batch(x);
	} else if (state == MOVE_GATE_MOVED || u->client->is_leaving || !u->server->driver->may_serve(u->server)) {
		leave_crossing_to_next_master(x);
	} else {
		x->timer = timer_new(u->client->shard->loop, retry_gate, x);
		timer_start(x->timer, GATE_RETRY_MS, 0);
	}
}

/* Ask for the answer that an earlier attempt got for the next step. */
static void repeat_step(struct copying *x)
{
	struct submission *sub = submission_new(x->call.user.client);

	sub->intent.op = INTENT_PLACE;
	sub->intent.only_repeats = true;
	crossing_place(x->crossing, sub);
}

static void begin_step(struct copying *x, struct store_view *v)
{
	const struct intent_answer *sum = &x->crossing->sum;

	/* A move may be over, and its gate open, before a busy loop has notified the session. */
	if (store_view_is_stale(v, x->source)) {
		leave_crossing_to_next_master(x);
		return;
	}
	if (x->replacement != NULL) {
		crossing_place(x->crossing, x->replacement);
		x->replacement = NULL;
		return;
	}
	while (x->at < x->count && sum->uid_count > 0 && x->uids[x->at] <= sum->uids[sum->uid_count - 1].last)
		x->at++;
	/* A command that was complete leaves alone what its set has gained since. A new one without messages continues,
	 * because its source may have been deleted. */
	if ((x->at == x->count && (x->count > 0 || x->crossing->is_repeated)) ||
	    x->crossing->state == CROSSING_COPIED) {
		finish_crossing(x);
		return;
	}
	if (x->progress != NULL) /* a failed write also reveals that the client has left */
		x->progress(x->call.user.client, x->at, x->count);
	begin_batch_across(x, v);
}

static void next_batch(struct copying *x)
{
	struct crossing *crossing = x->crossing;
	enum operation_state state = OPERATION_NEW;
	struct store_view *v;
	struct fault why;

	if (!mail_call_is_wanted(&x->call) ||
	    (client_will_resend(x->call.user.client) && !mail_store_succeeded(STORE_NOT_MASTER, x->error))) {
		mail_call_end(&x->call);
		return;
	}
	v = mail_view(&x->call.user, &why);
	if (v == NULL ||
	    (crossing->is_repeated && store_view_operation(v, &crossing->operation, &state, &why) != STORE_OK)) {
		(void)mail_fail_with(x->error, &why);
		abandon_crossing(x);
	} else if (state == OPERATION_DONE) {
		repeat_step(x);
	} else if (crossing->state == CROSSING_COPIED && !crossing->removes_originals) {
		settle(x);
	} else if (crossing->is_admitted) {
		begin_step(x, v);
	} else {
		store_view_close(&v);
		pass_gate(x);
	}
	store_view_close(&v);
}

/* ---- the start ---- */

static void copying_fini(void *arg)
{
	struct copying *x = arg;

	if (x->replacement != NULL)
		submission_free(x->replacement);
}

static struct copying *copying_new(const struct mail_user *u, mailbox_id_t source, struct bytes target,
                                   bool removes_originals, mail_done_fn *done)
{
	struct copying *x = mail_call_new(sizeof(*x), u, done);

	x->error = &x->call.result.error;
	x->source = source;
	x->target = arena_copy(&x->call.arena, target);
	x->crossing = crossing_new(&x->call, source, target, removes_originals, crossing_changed);
	arena_on_free(&x->call.arena, copying_fini, x);
	return x;
}

/* False: the call's error is set. */
static bool list_originals(struct copying *x, const struct message_set *set)
{
	struct store_view *v = mail_call_view(&x->call);
	enum store_result result = STORE_OK;
	struct mailbox m;
	size_t cap = 0;

	if (v == NULL)
		return false;
	x->reads_deleted = x->call.user.names.is_admin &&
	                   store_view_mailbox_by_id(v, x->source, &m, NULL) == STORE_OK &&
	                   names_is_deleted(m.name, NULL, NULL);
	for (size_t i = 0; result != STORE_FAILED && i < set->uid_count; i++) {
		struct view_messages it;
		struct message msg;

		store_view_messages(v, x->source, set->uids[i].first, &it);
		while (view_messages_next(&it, &msg) && msg.uid <= set->uids[i].last) {
			x->uids = arena_grow(&x->call.arena, x->uids, x->count, &cap, sizeof(*x->uids));
			x->uids[x->count++] = msg.uid;
		}
		view_messages_end(&it);
		result = it.result;
	}
	store_view_close(&v);
	return result != STORE_FAILED || mail_store_succeeded(result, x->error);
}

void copy_across(const struct mail_user *u, const struct mail_copy *copy, mail_done_fn *done)
{
	const uint64_t share = atomic_load(&u->server->inflight.max) / 4;
	struct copying *x = copying_new(u, copy->source.mailbox.id, copy->target, copy->is_move, done);

	x->is_move = copy->is_move;
	x->required = copy->required;
	x->progress = copy->progress;
	x->batch_bytes = share < ACROSS_BYTES ? share : ACROSS_BYTES;
	if (list_originals(x, &copy->source))
		next_batch(x);
	else
		abandon_crossing(x);
}

void copy_across_replace(const struct mail_user *u, mailbox_id_t source, struct submission *sub, void *tag,
                         mail_done_fn *done)
{
	struct copying *x = copying_new(u, source, sub != NULL ? sub->intent.place.target : BYTES_NONE, true, done);

	x->call.result.tag = tag;
	x->replaces = true;
	x->replacement = sub;
	next_batch(x);
}
