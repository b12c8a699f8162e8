/* mail_append.c - one message becomes the same journal entry as a delivery. Several messages, or a replacement, take
 * effect together as an INTENT_PLACE. */
#include "mail_append.h"

#include "clock.h"
#include "copy_across.h"
#include "message_change.h"
#include "pool.h"

#define PACE_CHECK_MS 100 /* how soon a waiting change notices that its client is leaving */

/* An append whose intent is not submitted yet. All pointers are into the submission. */
struct appending {
	struct submission *sub; /* an INTENT_PLACE */
	struct place_message *messages;
	struct message_form *forms;
	size_t count, prepared;
	mailbox_id_t source; /* of the replaced message */
	uint64_t max_message, max_total;
	void *tag;
	void (*submitted)(struct client *c, void *tag);
};

/* An append that waits for its turn or for the pool. */
struct slow_append {
	struct mail_call call;
	struct appending ap;
	mail_done_fn *done;
	uint64_t due_ms;
	struct timer *timer;
};

/* ---- the intent ---- */

static bool add_message(const struct mail_user *u, struct appending *ap, size_t i, const struct appended_message *from,
                        struct bytes body, acl_rights_t rights, struct mail_error *e)
{
	const size_t keyword_count = (rights & ACL_WRITE) != 0 ? from->keyword_count : 0;
	struct arena *a = &ap->sub->arena;

	if (body.n == 0)
		return mail_fail(e, MAIL_CANNOT, "the message is empty");
	if (bytes_find(body, '\0') < body.n) {
		(void)mail_fail(e, MAIL_HAS_NUL, "the message contains NUL bytes");
		e->at = i;
		return false;
	}
	ap->forms[i] = from->form;
	ap->messages[i] = (struct place_message){ .body = body,
		                                  .flags = from->flags & access_flags(rights),
		                                  .keywords = message_keywords_copy(from->keywords, keyword_count, a),
		                                  .keyword_count = keyword_count,
		                                  .internaldate = from->internaldate };
	return from->annotation_count == 0 ||
	       mail_annotation_changes(u, rights, from->annotations, from->annotation_count, a,
	                               &ap->messages[i].attributes, e);
}

static void set_replaced(struct submission *sub, const struct mail_append *append, mailbox_id_t target)
{
	struct intent_place *in = &sub->intent.place;

	if (partition_of(append->replaced_in.id) == partition_of(target)) {
		in->source = append->replaced_in.id;
		in->replaced = append->replaced;
		return;
	}
	in->origins = arena_alloc(&sub->arena, sizeof(*in->origins));
	in->origins[0] = (struct uid_range){ append->replaced, append->replaced };
	in->origin_count = 1;
}

/* Check the user's rights, and fill in everything except the structures. */
static bool plan_append(const struct mail_user *u, const struct mail_append *append, struct appending *ap,
                        struct mail_error *e)
{
	struct submission *sub = ap->sub;
	struct bytes rest = buffer_bytes(&sub->body);
	struct fault why;
	struct store_view *v = mail_view(u, &why);
	acl_rights_t rights;
	struct mailbox m;
	bool ok;

	if (v == NULL)
		return mail_fail_with(e, &why);
	ok = mail_find(u, v, append->target, MAY_INSERT, &m, &rights, e) &&
	     (append->replaced == 0 || mail_allows(MAY_TAKE, append->replaced_in.rights, e));
	if (ok)
		message_change_mark_event(u, v, &m, EVENT_APPEND, sub);
	store_view_close(&v);
	if (!ok)
		return false;
	ap->messages = arena_array(&sub->arena, ap->count, sizeof(*ap->messages));
	ap->forms = arena_array(&sub->arena, ap->count, sizeof(*ap->forms));
	for (size_t i = 0; i < ap->count; rest = bytes_from(rest, append->messages[i++].size)) {
		if (!add_message(u, ap, i, &append->messages[i], bytes_sub(rest, 0, append->messages[i].size), rights,
		                 e))
			return false;
	}
	sub->intent.op = INTENT_PLACE;
	sub->intent.place = (struct intent_place){ .target = arena_copy(&sub->arena, append->target),
		                                   .messages = ap->messages,
		                                   .count = ap->count,
		                                   .reader = arena_copy(&sub->arena, mail_reader(u, append->target)) };
	if (append->replaced != 0)
		set_replaced(sub, append, m.id);
	return true;
}

static void prepare_next(struct appending *ap)
{
	struct place_message *m = &ap->messages[ap->prepared];
	const struct new_message made = new_message_prepare(ap->sub->shard->server, m->body, &ap->forms[ap->prepared++],
	                                                    &ap->sub->arena);

	m->body = made.body;
	m->structure = made.structure;
}

/* The messages may have grown by their line ends, and their parts are known now. */
static bool check_prepared(const struct mail_user *u, const struct appending *ap, struct mail_error *e)
{
	struct inflight_share *share = &ap->sub->share;
	size_t total = 0;

	for (const struct place_message *m = ap->messages; m < ap->messages + ap->count; m++) {
		total += m->body.n;
		if (m->body.n > ap->max_message || total > ap->max_total)
			return mail_fail_too_big(e);
		for (size_t i = 0; i < m->attributes.count; i++) {
			if (!mail_annotation_has_part(m->attributes.at[i].name, m->structure))
				return mail_fail(e, MAIL_NO_PART, "a message has no such part");
		}
	}
	return total <= ap->sub->body.n || client_charge(u->client, share, share->bytes + total, e);
}

/* By this id a master that was lost with the message, and returns, finds that it was sent again. */
static struct bytes delivery_id(const struct client *c, struct arena *a)
{
	struct buffer id = { 0 };

	if (!c->has_operation)
		return BYTES_NONE;
	buffer_add(&id, bytes_make(c->operation.session, SESSION_ID_SIZE));
	buffer_add_u32le(&id, c->operation.number);
	return arena_adopt(a, &id);
}

static void convert_to_delivery(const struct client *c, struct submission *sub)
{
	const struct intent_place place = sub->intent.place;
	const struct place_message *m = &place.messages[0];
	struct append_target *t = arena_alloc(&sub->arena, sizeof(*t));

	*t = (struct append_target){ .mailbox = place.target,
		                     .internaldate = m->internaldate,
		                     .flags = m->flags,
		                     .keywords = m->keywords,
		                     .keyword_count = m->keyword_count,
		                     .quota = c->cause == CAUSE_MOVE ? QUOTA_CHECK_ROOT : QUOTA_CHECK,
		                     .attributes = m->attributes,
		                     .reader = place.reader };
	sub->intent.op = INTENT_APPEND;
	sub->intent.append = (struct intent_append){ .targets = t,
		                                     .target_count = 1,
		                                     .op_id = delivery_id(c, &sub->arena),
		                                     .body = m->body,
		                                     .structure = m->structure };
}

static void submit_append(const struct mail_user *u, const struct appending *ap, mail_done_fn *done)
{
	struct mail_server *server = u->server;
	struct submission *sub = ap->sub;
	const bool is_single = ap->count == 1 && ap->source == 0;
	/* An intent that waits at the gate could be overtaken when the gate opens. */
	const bool was_idle = server->driver->gate_is_idle(server);

	if (sub->intent.place.origin_count > 0) {
		copy_across_replace(u, ap->source, sub, ap->tag, done);
		return;
	}
	if (is_single)
		convert_to_delivery(u->client, sub);
	message_change_submit(u, sub, &(struct message_arrival){ .replaces = !is_single, .tag = ap->tag }, done);
	if (is_single && ap->submitted != NULL && was_idle && server->driver->gate_is_idle(server))
		ap->submitted(u->client, ap->tag);
}

/* ---- large messages ---- */

static void fail_slow_append(struct slow_append *x)
{
	submission_free(x->ap.sub);
	mail_call_end(&x->call);
}

/* loop_fn on a pool thread. */
static void prepare_some(void *arg)
{
	const uint64_t until = clock_mono_ns() + POOL_SLICE_NS;
	struct appending *ap = &((struct slow_append *)arg)->ap;

	do
		prepare_next(ap);
	while (ap->prepared < ap->count && clock_mono_ns() < until);
}

static void prepared_some(struct client *c, void *arg)
{
	struct slow_append *x = arg;
	struct mail_error *e = &x->call.result.error;

	/* If the client is leaving, the mailbox may have moved, or have another name. */
	if (!mail_call_is_wanted(&x->call) || (c->is_leaving && !mail_store_succeeded(STORE_NOT_MASTER, e))) {
		fail_slow_append(x);
	} else if (x->ap.prepared < x->ap.count) {
		client_work(c, prepare_some, prepared_some, x);
	} else if (!check_prepared(&x->call.user, &x->ap, e)) {
		fail_slow_append(x);
	} else {
		submit_append(&x->call.user, &x->ap, x->done);
		mail_call_drop(&x->call);
	}
}

static void prepare_when_due(void *arg)
{
	struct slow_append *x = arg;
	struct client *c = x->call.user.client;
	const bool has_waited = x->timer != NULL;
	uint64_t now;

	timer_free(&x->timer);
	if (!mail_call_is_wanted(&x->call)) {
		fail_slow_append(x);
		return;
	}
	now = loop_now_ms(c->shard->loop);
	if (now >= x->due_ms || c->is_leaving) {
		if (has_waited)
			client_report_wait(c, CAUSE_UNNAMED);
		client_work(c, prepare_some, prepared_some, x);
		return;
	}
	client_report_wait(c, CAUSE_USER_LIMIT);
	x->timer = timer_new(c->shard->loop, prepare_when_due, x);
	timer_start(x->timer, x->due_ms - now < PACE_CHECK_MS ? x->due_ms - now : PACE_CHECK_MS, 0);
}

static struct slow_append *slow_append_new(const struct mail_user *u, const struct appending *ap, mail_done_fn *done)
{
	struct slow_append *x = mail_call_new(sizeof(*x), u, done);

	x->call.result.tag = ap->tag;
	x->ap = *ap;
	x->done = done;
	return x;
}

static void prepare_on_pool(const struct mail_user *u, const struct appending *ap, mail_done_fn *done)
{
	struct slow_append *x = slow_append_new(u, ap, done);

	if (!u->is_operator)
		x->due_ms = upload_pace_charge(&u->server->upload_pace, u->names.user, ap->sub->body.n,
		                               config_number(u->server->cfg, "imap_append_rate"), ap->max_message,
		                               loop_now_ms(u->client->shard->loop));
	prepare_when_due(x);
}

/* ---- the start ---- */

static bool begin_append(const struct mail_user *u, const struct mail_append *append, struct appending *ap,
                         mail_done_fn *done, struct mail_error *e)
{
	if (!plan_append(u, append, ap, e))
		return false;
	if (ap->sub->body.n > NEW_MESSAGE_MAX_ON_LOOP) {
		prepare_on_pool(u, ap, done);
		return true;
	}
	while (ap->prepared < ap->count)
		prepare_next(ap);
	if (!check_prepared(u, ap, e))
		return false;
	submit_append(u, ap, done);
	return true;
}

void mail_append(const struct mail_user *u, struct mail_append *append, mail_done_fn *done)
{
	struct appending ap = { .sub = submission_new(u->client),
		                .count = append->count,
		                .source = append->replaced != 0 ? append->replaced_in.id : 0,
		                .max_message = append->max_message,
		                .max_total = append->max_total,
		                .tag = append->tag,
		                .submitted = append->submitted };
	struct mail_error e;

	ap.sub->body = append->bytes;
	ap.sub->share = append->share;
	append->bytes = (struct buffer){ 0 };
	append->share = (struct inflight_share){ 0 };
	if (!begin_append(u, append, &ap, done, &e)) {
		struct slow_append *x = slow_append_new(u, &ap, done);

		x->call.result.error = e;
		fail_slow_append(x);
	}
}

void mail_append_repeat(const struct mail_user *u, const struct mail_handle *replaced_in, void *tag, mail_done_fn *done)
{
	if (replaced_in != NULL && u->server->stores->count > 1) /* it may be half done */
		copy_across_replace(u, replaced_in->id, NULL, tag, done);
	else
		message_change_repeat(u, INTENT_PLACE, &(struct message_arrival){ .replaces = true, .tag = tag }, done);
}
