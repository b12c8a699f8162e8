/* lmtp_delivery.c - DATA: the body is read, parsed (on the pool if it is large), and handed to the writer as one intent
 * for all recipients; when that is committed each recipient gets its own answer. */
#include "lmtp_private.h"

#include <assert.h>
#include <string.h>

#include "alert_bounces.h"
#include "backend_wing.h"
#include "clock.h"
#include "crash.h"
#include "filtered_delivery.h"
#include "lmtp_duplicate.h"
#include "lmtp_quota.h"
#include "lmtp_suspect.h"
#include "lmtp_trace.h"
#include "log.h"
#include "message_identity.h"
#include "mime_line_ends.h"
#include "new_message.h"
#include "pool.h"
#include "role.h"
#include "spam.h"
#include "trace_header.h"

#define REJECTION_MAX 250 /* bytes of a reply that frontends pass on */

void lmtp_drop_body(struct lmtp_session *s)
{
	buffer_fini(&s->body);
	(void)inflight_set(&s->backend->mail.inflight, &s->share, 0);
	s->data = (struct lmtp_data){ 0 };
	s->body_start = s->bare_lfs = 0;
	s->is_over = s->is_tight = s->is_refused = false;
}

void lmtp_cmd_data(struct line_session *line, const struct lmtp_command *cmd)
{
	struct lmtp_session *s = lmtp_session_of(line);

	(void)cmd;
	if (!s->has_mail || (s->recipient_count == 0 && !s->is_probe)) {
		lmtp_say(s, "503 5.5.1 no valid recipients");
		return;
	}
	lmtp_drop_body(s);
	lmtp_trace_write(&s->body, s->from, s->helo, s->client.conn, s->origin, s->backend->server,
	                 s->line.identity.user != NULL, s->is_utf8, s->origin_id);
	s->body_start = s->body.n;
	line_session_enter(&s->line, LMTP_BODY);
	lmtp_say(s, "354 go ahead");
}

/* The sender reads no reply before the last, so all leave in one write. */
void lmtp_cmd_data_at_once(struct line_session *line, const struct lmtp_command *cmd)
{
	lmtp_cmd_data(line, cmd);
	conn_hold(line->conn, true);
	if (line->state == LINE_COMMAND) {
		lmtp_session_of(line)->is_refused = true;
		line_session_enter(line, LMTP_BODY);
	}
}

static void await_command(struct lmtp_session *s)
{
	conn_hold(s->client.conn, false);
	line_session_enter(&s->line, LINE_COMMAND);
}

/* The same reply for every recipient: CODES such as "552 5.3.4 ...". */
static void reply_all(struct lmtp_session *s, enum cause cause, const char *text)
{
	const struct intent_origin *origin = lmtp_origin(s, &s->arena);

	for (size_t i = 0; i < s->recipient_count; i++)
		lmtp_verdict(s, origin, s->recipients[i].address, text, cause);
	atomic_fetch_add(&s->backend->counters.lmtp_refused, s->recipient_count);
}

static const char *result_text(const struct lmtp_session *s, struct submission *sub, const struct append_target *target)
{
	switch (append_target_result(target, sub->request.answer.result)) {
	case STORE_OK:
		return target->was_done ? "250 2.1.5 ok, it is there already" : "250 2.1.5 ok";
	case STORE_NO_MAILBOX:
		return "550 5.1.1 user unknown";
	case STORE_LIMIT:
		return arena_printf(&sub->arena, "552 5.2.3 %s",
		                    limit_hit_text(&sub->request.answer.limit, &sub->arena));
	case STORE_OVER_QUOTA:
		return lmtp_quota_text(s->backend);
	case STORE_NO_SPACE:
		return "452 4.3.1 no space left";
	case STORE_FEW_COPIES:
		return "451 4.3.0 too few copies of the message can be stored, try again later";
	case STORE_NOT_MASTER:
		return s->line.identity.is_proxy ? "450 4.3.2 [XNOTMASTER] not the master any more"
		                                 : "450 4.3.2 try again later";
	default:
		return "451 4.3.0 the mail store has a problem";
	}
}

static enum cause cause_of_target(const struct submission *sub, const struct append_target *target)
{
	const enum store_result result = append_target_result(target, sub->request.answer.result);

	return result == STORE_OVER_QUOTA ? CAUSE_USER_LIMIT : store_result_cause(result);
}

/* One line of ASCII, whatever the script has (RFC 5429 section 2.1.1). */
static const char *rejection_text(struct arena *a, struct bytes reason)
{
	struct buffer text = { 0 };
	const char *line;

	buffer_add_str(&text, "550 5.7.1 ");
	if (!bytes_is_ascii(reason) || bytes_trim(reason).n == 0)
		reason = BYTES_LIT("the recipient's filter refuses this message");
	for (size_t i = 0; i < reason.n && text.n < REJECTION_MAX; i++) {
		const uint8_t c = reason.p[i];

		if (c > ' ' && c != 0x7f)
			buffer_add_u8(&text, c);
		else if (text.p[text.n - 1] != ' ')
			buffer_add_u8(&text, ' ');
	}
	line = arena_str(a, bytes_trim(buffer_bytes(&text)));
	buffer_fini(&text);
	return line;
}

/* submission_fn: the delivery is committed, or it is not. */
static void delivered(struct client *c, struct submission *sub)
{
	struct lmtp_session *s = (struct lmtp_session *)c;
	const struct intent_append *in = &sub->intent.append;
	size_t done = 0;

	assert(s->line.state == LMTP_COMMITTING || s->line.state == LINE_ENDING);
	for (size_t i = 0; i < in->target_count; i++) {
		const char *text = result_text(s, sub, &in->targets[i]);
		enum cause cause = cause_of_target(sub, &in->targets[i]);

		if (s->filtered != NULL && s->filtered[i].is_rejected) {
			text = rejection_text(&sub->arena, s->filtered[i].reason);
		} else if (s->filtered != NULL && s->filtered[i].is_deferred) {
			text = "451 4.4.3 the recipient's groups cannot be looked up, try again later";
			cause = CAUSE_LOOKUP;
		}
		done += text[0] == '2';
		traffic_answered(&backend_of(c->shard)->role->traffic, text);
		if (sub->request.answer.result != STORE_NOT_MASTER && in->targets[i].result == STORE_OVER_QUOTA)
			client_over_quota(c, "lmtp", "", in->targets[i].mailbox);
		if (text[0] == '2' && in->targets[i].was_done)
			atomic_fetch_add(&backend_of(c->shard)->counters.lmtp_duplicates, 1);
		lmtp_verdict(s, sub->intent.origin, in->targets[i].recipient, text, cause);
	}
	histogram_add(&backend_of(c->shard)->role->traffic.durations, (clock_mono_ns() - sub->began_ns) / 1000);
	atomic_fetch_add(&backend_of(c->shard)->counters.lmtp_accepted, done);
	atomic_fetch_add(&backend_of(c->shard)->counters.lmtp_refused, in->target_count - done);
	log_event(LOG_DEBUG, "lmtp.deliver.done", LOG_U64("conn", c->id), LOG_U64("lsn", sub->request.answer.lsn),
	          LOG_STR("result", store_result_name(sub->request.answer.result)), LOG_U64("size", in->body.n),
	          LOG_U64("recipients", in->target_count), LOG_U64("done", done));
	c->is_awaited = false;
	c->suspect = (struct suspect){ 0 };
	if (s->line.state == LINE_ENDING)
		return;
	await_command(s);
	if (c->is_leaving) {
		lmtp_say_notice(s);
		return;
	}
	conn_pause(c->conn, false);
	conn_kick(c->conn);
}

/* Take out of the received header a Return-Path that a proxy before us put first: there is one, and it is ours. */
static void drop_first_return_path(struct lmtp_session *s)
{
	struct bytes got = bytes_from(buffer_bytes(&s->body), s->body_start);
	size_t n = 0;

	if (!bytes_starts_nocase(got, BYTES_LIT("Return-Path:")))
		return;
	do {
		size_t line = bytes_find(bytes_from(got, n), '\n');

		n += line;
		if (n >= got.n)
			return;
		n++;
	} while (n < got.n && (got.p[n] == ' ' || got.p[n] == '\t'));
	memmove(s->body.p + n, s->body.p, s->body_start);
	buffer_drop_front(&s->body, n);
	s->body_start = 0;
}

/* NULL: none of them has a script, or gets the message as spam. */
static struct filtered_recipient *filtered_recipients(const struct lmtp_session *s, struct submission *sub)
{
	struct filtered_recipient *all = NULL;
	struct arena *a = &sub->arena;
	struct spam_check check;

	spam_check_init(&check, s->backend->cfg, sub->intent.append.body, s->from, sub->intent.origin, a);
	for (size_t i = 0; i < s->recipient_count; i++) {
		const struct lmtp_recipient *r = &s->recipients[i];
		const struct bytes spam_user = r->spam_user;
		const bool is_spam = spam_user.n > 0 &&
		                     spam_is_for(&check, spam_user, r->alias.n > 0 ? r->alias : r->address);

		if (!is_spam && s->recipients[i].filtering_user.n == 0)
			continue;
		if (all == NULL)
			all = arena_array(a, s->recipient_count, sizeof(*all));
		all[i].user = arena_copy(a, is_spam ? spam_user : s->recipients[i].filtering_user);
		all[i].is_spam = is_spam;
		all[i].folder = arena_copy(a, s->recipients[i].folder);
		all[i].address = arena_copy(a, s->recipients[i].address);
		all[i].alias = arena_copy(a, s->recipients[i].alias);
	}
	return all;
}

/* Empty: it is shared. */
static struct bytes owner_of_target(const struct backend *b, struct bytes mailbox, struct arena *a)
{
	const struct names names = mail_names(&b->mail, BYTES_NONE, false);
	struct buffer user = { 0 };
	const struct bytes owner = names_owner(&names, mailbox, &user) ? arena_copy(a, buffer_bytes(&user))
	                                                               : BYTES_NONE;

	buffer_fini(&user);
	return owner;
}

/* In the submission's arena. It owns the submission, since the session may end while a pool thread works on it. */
struct unparsed_delivery {
	struct submission *sub;
	struct bytes sender;
	bool has_origin; /* a frontend names it once no older daemon is left */
};

/* loop_fn on any thread. */
static void parse_delivery(void *arg)
{
	struct submission *sub = ((struct unparsed_delivery *)arg)->sub;
	struct crash_scope scope;
	struct arena a = { 0 };
	struct new_message m;

	crash_enter(&scope, sub->shard, sub->client, &sub->request.suspect);
	m = new_message_prepare(sub->shard->server, buffer_bytes(&sub->body), &message_as_text, &a);
	/* A converted message replaces the original, since the share of max_inflight covers only one of them. */
	if (m.body.p != sub->body.p) {
		buffer_fini(&sub->body);
		buffer_add(&sub->body, m.body);
		sub->intent.append.body = buffer_bytes(&sub->body);
	}
	sub->intent.append.structure = arena_copy(&sub->arena, m.structure);
	BACKEND_WINGS_EACH (wing, backend_of(sub->shard), add_to_delivery)
		wing->add_to_delivery(backend_of(sub->shard), &sub->intent.append, &sub->arena);
	arena_fini(&a);
	crash_leave(&scope);
}

/* loop_fn on the session's loop. */
static void submit_delivery(void *arg)
{
	const struct unparsed_delivery *d = arg;
	struct lmtp_session *s = map_get_u64(&d->sub->shard->clients, d->sub->client);
	struct crash_scope scope;

	if (s == NULL) {
		submission_free(d->sub); /* the sender has no reply, and tries again */
		return;
	}
	crash_enter_client(&scope, &s->client);
	if (s->filtered != NULL)
		filtered_delivery_submit(&s->client, d->sub, d->sender, d->has_origin, s->filtered, delivered);
	else
		client_submit(&s->client, d->sub, delivered);
	crash_leave(&scope);
}

static void parse_and_submit(struct lmtp_session *s, struct submission *sub)
{
	struct unparsed_delivery *d = arena_alloc(&sub->arena, sizeof(*d));

	*d = (struct unparsed_delivery){ sub, arena_copy(&sub->arena, s->from), s->origin_id.n > 0 };
	if (sub->body.n > NEW_MESSAGE_MAX_ON_LOOP) {
		(void)pool_run(s->client.shard->loop, POOL_DELIVERY, sub->intent.append.targets[0].owner,
		               parse_delivery, submit_delivery, d);
		return;
	}
	parse_delivery(d);
	submit_delivery(d);
}

/* A hash of what tells the routes to one address apart. An MTA may have expanded several aliases to it. And several
 * users may redirect a message to it, so that each copy has a queue id of its own. */
static uint64_t route_of_message(const struct submission *sub, bool is_redirected)
{
	const struct bytes header = mime_header_of(buffer_bytes(&sub->body));
	struct buffer text = { 0 };
	uint64_t hash;

	message_add_route_fields(header, &text);
	if (is_redirected)
		buffer_add(&text, sub->intent.origin->queue);
	hash = entry_hash(buffer_bytes(&text));
	buffer_fini(&text);
	return hash;
}

static struct bytes route_of_recipient(const struct lmtp_recipient *r, uint64_t of_message, struct arena *a)
{
	const struct bytes address = r->alias.n > 0 ? r->alias : r->address;

	return bytes_of(arena_printf(a, "%.*s %llx", BYTES_FMT(address), (unsigned long long)of_message));
}

/* The mailbox that has the memories of the scripts that run for T. */
static struct bytes inbox_of_target(const struct backend *b, const struct append_target *t, struct arena *a)
{
	const struct names names = mail_names(&b->mail, BYTES_NONE, false);

	return t->owner.n > 0 ? names_inbox_in(a, &names, t->owner) : t->mailbox;
}

static void deliver(struct lmtp_session *s)
{
	struct client *c = &s->client;
	struct backend *b = backend_of(c->shard);
	struct submission *sub;
	struct intent_append *in;
	int64_t now = clock_wall_s();
	uint64_t route;
	const bool is_redirected = mime_field(mime_header_of(buffer_bytes(&s->body)), REDIRECT_FIELD).p != NULL;

	sub = submission_new(c);
	c->suspect = sub->request.suspect; /* that copy outlives the envelope */
	sub->intent.origin = lmtp_origin(s, &sub->arena);
	drop_first_return_path(s);
	in = &sub->intent.append;
	sub->intent.op = INTENT_APPEND;
	sub->intent.min_copies = (unsigned)config_number(b->cfg, "min_copies");
	sub->body = s->body;
	sub->share = s->share;
	s->body = (struct buffer){ 0 };
	s->share = (struct inflight_share){ 0 };
	in->body = buffer_bytes(&sub->body);
	in->op_id = s->has_op_id ? arena_copy(&sub->arena, bytes_make(s->op_id, sizeof(s->op_id))) : BYTES_NONE;
	in->also_id = arena_copy(&sub->arena, s->former_id);
	if (config_switch(b->cfg, "duplicatesuppression"))
		lmtp_duplicate_name(in, &sub->arena);
	route = route_of_message(sub, is_redirected);
	in->target_count = s->recipient_count;
	in->targets = arena_array(&sub->arena, in->target_count, sizeof(*in->targets));
	for (size_t i = 0; i < in->target_count; i++) {
		const struct lmtp_recipient *r = &s->recipients[i];

		in->targets[i].mailbox = arena_copy(&sub->arena, r->mailbox);
		in->targets[i].recipient = arena_copy(&sub->arena, r->address);
		in->targets[i].route = route_of_recipient(r, route, &sub->arena);
		in->targets[i].is_redirected = is_redirected;
		in->targets[i].owner = owner_of_target(b, r->mailbox, &sub->arena);
		in->targets[i].inbox = inbox_of_target(b, &in->targets[i], &sub->arena);
		in->targets[i].internaldate = now;
		in->targets[i].quota = lmtp_quota_check(b, r->ignores_quota);
	}
	atomic_fetch_add(&b->counters.lmtp_bytes, in->body.n);
	s->filtered = filtered_recipients(s, sub);
	parse_and_submit(s, sub);
	lmtp_reset(s);
	line_session_enter(&s->line, LMTP_COMMITTING);
	conn_pause(c->conn, true);
}

/* False: the delivery is left out. */
static bool name_delivery(struct lmtp_session *s, struct bytes message)
{
	const struct suspect suspect = lmtp_suspect(message, s->recipients[0].address);

	if (suspect_is_left_out(suspect.key))
		return false;
	s->client.suspect = suspect;
	return true;
}

void lmtp_body_ended(struct lmtp_session *s)
{
	struct bytes got = bytes_from(buffer_bytes(&s->body), s->body_start);

	if (!s->is_over && !s->is_tight)
		s->size = got.n;
	lmtp_data_replace_nuls(&s->body);
	if (s->is_refused) {
		/* It has had its reply. */
	} else if (s->is_probe) {
		lmtp_say(s, !backend_may_serve(s->backend) ? "450 4.3.2 not the master any more"
		            : s->is_over || s->is_tight    ? "452 4.3.1 no room for the probe"
		                                           : "250 2.0.0 the probe is discarded");
	} else if (s->is_over) {
		atomic_fetch_add(&s->backend->counters.limits_hit, 1);
		reply_all(s, CAUSE_UNNAMED, "552 5.3.4 the message is larger than maxmessagesize");
	} else if (s->is_tight) {
		atomic_fetch_add(&s->backend->counters.limits_hit, 1);
		reply_all(s, inflight_cause(s->share.refusal),
		          arena_printf(&s->arena, "452 4.3.1 %s", s->share.refusal));
	} else if (!backend_may_serve(s->backend)) {
		reply_all(s, CAUSE_UNNAMED,
		          s->line.identity.is_proxy ? "450 4.3.2 [XNOTMASTER] not the master any more"
		                                    : "450 4.3.2 try again later");
	} else if (conn_is_hung_up(s->client.conn, s->has_op_id)) {
		/* The sender has given up, and will send the message again. Only a frontend sends an operation id, and
		 * unlike other clients it never ends its direction while it waits for a reply. */
		reply_all(s, CAUSE_UNNAMED, "451 4.4.2 the sender has closed the connection");
	} else if (!name_delivery(s, got)) {
		reply_all(s, CAUSE_SUSPECT, "451 4.6.0 this message " SUSPECT_REFUSAL);
	} else {
		alert_bounces_examine(s->backend->cfg, s->from, got);
		deliver(s);
		return;
	}
	lmtp_reset(s);
	await_command(s);
}

/* The log names a message that is too large, too. */
static void keep_header_only(struct lmtp_session *s)
{
	struct buffer kept = { 0 };

	buffer_add(&kept, bytes_sub(buffer_bytes(&s->body), 0, TRACE_HEADER_MAX));
	buffer_fini(&s->body);
	s->body = kept;
}

/* The bare LFs of the body from the offset FROM on. The trace lines come first, so a byte precedes it. */
static size_t count_new_bare_lfs(const struct lmtp_session *s, size_t from)
{
	return mime_count_bare_lf(bytes_from(buffer_bytes(&s->body), from - 1)) - (s->body.p[from - 1] == '\n');
}

bool lmtp_take_body(struct lmtp_session *s)
{
	struct backend *b = s->backend;
	struct bytes in = conn_input(s->client.conn);
	bool keeps = !s->is_over && !s->is_tight && !s->is_refused;
	const size_t before = s->body.n, limit = s->body_start + (size_t)b->limits->max_message;
	size_t used;
	enum lmtp_data_result result;

	result = lmtp_data_take(&s->data, in, &s->body, keeps ? limit : 0, &s->is_over, &used);
	if (keeps) {
		s->bare_lfs += count_new_bare_lfs(s, before);
		s->is_over = s->is_over || s->body.n + s->bare_lfs > limit;
	}
	if (s->is_over && keeps)
		keep_header_only(s);
	if (keeps && !inflight_set(&b->mail.inflight, &s->share, s->body.n + (s->is_over ? 0 : s->bare_lfs))) {
		s->is_tight = true;
		buffer_fini(&s->body);
		(void)inflight_set(&b->mail.inflight, &s->share, 0);
	}
	if (s->is_tight)
		s->is_over = false;
	conn_consume(s->client.conn, used);
	return result == LMTP_DATA_END;
}
