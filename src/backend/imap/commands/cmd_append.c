/* APPEND (RFC 3501 section 6.3.11, RFC 4315), of several messages (RFC 3502) or put together from others (RFC 4469),
 * and REPLACE (RFC 8508).
 *
 * The messages are copied, then their structures are made, on the pool if they are large. One that is appended is an
 * entry with its delivery; several, or what takes another's place, take effect together (intent_place). Bare LFs become
 * CR LF, except in a message that is sent as a literal8: that is also how stored mail is copied unchanged. */
#include <string.h>

#include "annotation.h"
#include "answer.h"
#include "new_message.h"
#include "selected.h"
#include "clock.h"
#include "copy_across.h"
#include "dispatch.h"
#include "event_script.h"
#include "learner.h"
#include "limit.h"
#include "imap_flags.h"
#include "move_gate.h"
#include "operation.h"
#include "policy.h"
#include "pool.h"
#include "url.h"

#define PACE_CHECK_MS 100 /* how soon a waiting command notices that its session is leaving */

/* The progress of copying the messages into the submission's buffer. A URL may have to wait for a read. */
struct assembly {
	size_t message, part; /* that are next */
	size_t start;         /* of that message in the buffer */
	struct body_reader reader;
	struct part_reader url;
	enum { URL_CLOSED, URL_MEASURING, URL_COPYING } url_phase;
	struct arena input; /* after a wait: the parts that the connection's input held */
};

struct appending {
	struct submission *sub;
	struct place_message *messages; /* in the submission's arena, as all they point to; the bodies in its buffer */
	struct message_form *forms;     /* of each message; in the same arena */
	size_t count;
	uint32_t replaced; /* UID; 0: none */
	struct url_reader reader;
	struct assembly assembly;
	uint64_t due_ms;     /* by imap_append_rate */
	struct timer *timer; /* while it waits for that */
};

static void free_unsent(void *arg)
{
	struct appending *ap = arg;

	timer_free(&ap->timer);
	part_close(&ap->assembly.url);
	arena_fini(&ap->assembly.input);
	if (ap->sub != NULL)
		submission_free(ap->sub);
}

static void write_append_uid(struct buffer *to, const struct intent_answer *a)
{
	const struct uid_range *r = &a->new_uids[0];

	buffer_addf(to, "APPENDUID %u %u", a->uidvalidity, r->first);
	if (r->last > r->first)
		buffer_addf(to, ":%u", r->last);
}

static enum cmd_step answer_replaced(struct session *s, struct command *cmd, const struct intent_answer *a)
{
	struct buffer line = { 0 };

	/* Before the EXPUNGE (RFC 8508 section 4.3). */
	buffer_add_str(&line, "* OK [");
	write_append_uid(&line, a);
	buffer_add_str(&line, "] the replacement is kept\r\n");
	session_write(s, buffer_bytes(&line));
	buffer_fini(&line);
	cmd->tells_modseq = true;
	return answer_ok(cmd, "replaced");
}

/* copy_done_fn */
static enum cmd_step replaced_across(struct session *s, struct command *cmd, const struct intent_answer *a)
{
	if (a->new_uid_count == 0) /* the earlier attempt's record has expired */
		return answer_store_result(s, cmd, STORE_CONFLICT);
	learner_note_arrival(s, cmd, a);
	return answer_replaced(s, cmd, a);
}

static void placed(struct client *c, struct submission *sub)
{
	struct session *s = (struct session *)c;
	struct command *cmd = s->cmd;
	const struct intent_answer *a = &sub->request.answer;

	if (a->result == STORE_OK)
		learner_note_arrival(s, cmd, a);
	if (a->result == STORE_NO_MAILBOX && a->no_target) {
		session_resume(s, answer_no(cmd, "TRYCREATE", "no such mailbox"));
	} else if (a->result == STORE_CONFLICT) {
		session_resume(s, answer_no(cmd, NULL, "the message to be replaced is gone"));
	} else if (a->result != STORE_OK) {
		session_resume(s, answer_result(s, cmd, sub));
	} else if (cmd->c.verb == IMAP_REPLACE) {
		session_resume(s, answer_replaced(s, cmd, a));
	} else {
		(void)answer_ok(cmd, "kept");
		write_append_uid(answer_code(cmd), a);
		session_resume(s, CMD_DONE);
	}
}

static void appended(struct client *c, struct submission *sub)
{
	struct session *s = (struct session *)c;
	struct command *cmd = session_command_of(s, sub);
	const struct append_target *t = &sub->intent.append.targets[0];
	enum store_result result = sub->request.answer.result;

	if (result == STORE_OK) {
		learner_note_arrival(s, cmd, &sub->request.answer);
		(void)answer_ok(cmd, "kept");
		buffer_addf(answer_code(cmd), "APPENDUID %u %u", t->uidvalidity, t->uid);
	} else if (result == STORE_NO_MAILBOX) {
		(void)answer_no(cmd, "TRYCREATE", "no such mailbox");
	} else {
		(void)answer_result(s, cmd, sub);
	}
	session_done_in_order(s, cmd);
}

/* Flags that RIGHTS do not allow are left out (RFC 4314 section 4). */
static void set_flags(struct place_message *to, const struct append_message *m, acl_rights_t rights, struct arena *a)
{
	to->flags = m->flags & access_flags(rights);
	if ((rights & ACL_WRITE) != 0 && m->keyword_count > 0) {
		struct bytes *keywords = arena_array(a, m->keyword_count, sizeof(*keywords));

		for (size_t i = 0; i < m->keyword_count; i++)
			keywords[i] = arena_copy(a, m->keywords[i]);
		to->keywords = keywords;
		to->keyword_count = m->keyword_count;
	}
}

/* As of a delivery, by which a master that was lost with it, and comes back, finds that it was sent again. */
static struct bytes message_id(const struct client *c, struct arena *a)
{
	struct buffer id = { 0 };
	struct bytes kept;

	if (!c->has_operation)
		return BYTES_NONE;
	buffer_add(&id, bytes_make(c->operation.session, SESSION_ID_SIZE));
	buffer_add_u32le(&id, c->operation.number);
	kept = arena_copy(a, buffer_bytes(&id));
	buffer_fini(&id);
	return kept;
}

static enum cmd_step submit(struct session *s, struct command *cmd, struct appending *ap)
{
	const struct move_gate *gate = s->backend->move_gate;
	struct submission *sub = ap->sub;
	struct place_message *m = &ap->messages[0];
	struct append_target *t;

	ap->sub = NULL;
	if (ap->count > 1 || ap->replaced != 0) {
		sub->intent.place.messages = ap->messages;
		sub->intent.place.count = ap->count;
		event_script_mark(s, cmd, sub);
		if (sub->intent.place.origin_count > 0)
			return copy_across_replace(s, cmd, sub, replaced_across);
		client_submit(&s->client, sub, placed);
		return CMD_WANT_COMMIT;
	}
	t = arena_zalloc(&sub->arena, sizeof(*t));
	*t = (struct append_target){ .mailbox = sub->intent.place.target,
		                     .internaldate = m->internaldate,
		                     .flags = m->flags,
		                     .keywords = m->keywords,
		                     .keyword_count = m->keyword_count,
		                     .attributes = m->attributes,
		                     .reader = sub->intent.place.reader };
	sub->intent = (struct intent){ .op = INTENT_APPEND,
		                       .append = { .targets = t,
		                                   .target_count = 1,
		                                   .op_id = message_id(&s->client, &sub->arena),
		                                   .body = m->body,
		                                   .structure = m->structure } };
	event_script_mark(s, cmd, sub);
	cmd->awaited = sub;
	/* An intent that waits at the gate could be overtaken when the gate opens. */
	cmd->shares_commit = move_gate_is_idle(gate);
	client_submit(&s->client, sub, appended);
	cmd->shares_commit = cmd->shares_commit && move_gate_is_idle(gate);
	return CMD_WANT_COMMIT;
}

/* Whether M has the parts that its annotations are of (RFC 5257 section 3.2.1). */
static bool has_parts(struct command *cmd, const struct place_message *m)
{
	bool has = true;

	for (size_t i = 0; has && i < m->attributes.count; i++) {
		const struct annotation an = { .entry = m->attributes.at[i].name };

		has = annotation_has_parts(&an, 1, m->structure, &cmd->arena);
	}
	return has;
}

/* Count N bytes more of messages. False: the tagged answer is set. */
static bool take_room(struct session *s, struct command *cmd, struct appending *ap, size_t n)
{
	struct backend *b = s->backend;

	if (conn_charge(s->client.conn, &ap->sub->share, ap->sub->share.bytes + n))
		return true;
	atomic_fetch_add(&b->counters.limits_hit, 1);
	(void)answer_no(cmd, "LIMIT", ap->sub->share.refusal);
	return false;
}

static bool too_big(struct session *s, struct command *cmd)
{
	atomic_fetch_add(&s->backend->counters.limits_hit, 1);
	(void)answer_no(cmd, "TOOBIG", "the message would be larger than a message may be");
	return false;
}

static enum cmd_step check_and_submit(struct session *s, struct command *cmd)
{
	struct appending *ap = cmd->state;
	size_t total = 0;

	for (size_t i = 0; i < ap->count; i++) {
		total += ap->messages[i].body.n;
		if (ap->messages[i].body.n > s->backend->limits->max_message ||
		    total > s->backend->limits->frame.messages) {
			(void)too_big(s, cmd); /* with the CRs that were added */
			return CMD_DONE;
		}
		if (!has_parts(cmd, &ap->messages[i]))
			return answer_bad(cmd, "a message has not the part that an annotation is of");
	}
	if (total > ap->sub->body.n && !take_room(s, cmd, ap, total))
		return CMD_DONE;
	return submit(s, cmd, ap);
}

/* In the submission's arena. It owns the submission, since the session may end while a pool thread works on it. */
struct parse_job {
	struct submission *sub;
	struct place_message *next, *end;
	const struct message_form *form; /* of NEXT */
};

static void parse_message(struct submission *sub, struct place_message *m, const struct message_form *form)
{
	const struct new_message made = new_message_prepare(sub->shard->server, m->body, form, &sub->arena);

	m->body = made.body;
	m->structure = made.structure;
}

/* loop_fn on a pool thread. */
static void parse_some(void *arg)
{
	const uint64_t until = clock_mono_ns() + POOL_SLICE_NS;
	struct parse_job *job = arg;

	do
		parse_message(job->sub, job->next++, job->form++);
	while (job->next < job->end && clock_mono_ns() < until);
}

/* client_worked_fn. */
static void parsed_some(struct client *c, void *arg)
{
	struct session *s = (struct session *)c;
	struct parse_job *job = arg;

	if (c == NULL) {
		submission_free(job->sub);
		return;
	}
	if (job->next < job->end && s->state != SESSION_ENDING && !s->client.is_leaving) {
		client_work(c, parse_some, parsed_some, job);
		return;
	}
	((struct appending *)s->cmd->state)->sub = job->sub;
	if (s->state == SESSION_ENDING)
		session_resume(s, CMD_DONE);
	else if (s->client.is_leaving) /* the mailbox may have moved, or have another name */
		session_resume(s, answer_store_result(s, s->cmd, STORE_NOT_MASTER));
	else
		session_resume(s, check_and_submit(s, s->cmd));
}

static enum cmd_step parse_when_due(struct session *s, struct command *cmd);

static void check_pace(void *arg)
{
	struct session *s = arg;
	struct appending *ap = s->cmd->state;

	timer_free(&ap->timer);
	s->client.waiting--;
	session_resume(s, parse_when_due(s, s->cmd));
}

static enum cmd_step parse_when_due(struct session *s, struct command *cmd)
{
	const uint64_t now = loop_now_ms(s->client.shard->loop);
	struct appending *ap = cmd->state;
	struct parse_job *job;

	if (s->state == SESSION_ENDING)
		return CMD_DONE;
	if (now < ap->due_ms && !s->client.is_leaving) {
		ap->timer = timer_new(s->client.shard->loop, check_pace, s);
		timer_start(ap->timer, ap->due_ms - now < PACE_CHECK_MS ? ap->due_ms - now : PACE_CHECK_MS, 0);
		s->client.waiting++;
		return CMD_WANT_COMMIT;
	}
	job = arena_alloc(&ap->sub->arena, sizeof(*job));
	*job = (struct parse_job){ ap->sub, ap->messages, ap->messages + ap->count, ap->forms };
	ap->sub = NULL;
	client_work(&s->client, parse_some, parsed_some, job);
	return CMD_WANT_COMMIT;
}

/* Make the structures, then submit all messages. */
static enum cmd_step parse_messages(struct session *s, struct command *cmd, struct appending *ap)
{
	struct backend *b = s->backend;

	if (ap->sub->body.n <= NEW_MESSAGE_MAX_ON_LOOP) {
		for (size_t i = 0; i < ap->count; i++)
			parse_message(ap->sub, &ap->messages[i], &ap->forms[i]);
		return check_and_submit(s, cmd);
	}
	if (!s->identity.is_admin && (s->identity.is_proxy || !auth_is_admin(b->cfg, bytes_of(s->identity.authcid))))
		ap->due_ms = upload_pace_charge(&b->mail.upload_pace, bytes_of(s->identity.user), ap->sub->body.n,
		                                config_number(b->cfg, "imap_append_rate"), b->limits->max_message,
		                                loop_now_ms(s->client.shard->loop));
	return parse_when_due(s, cmd);
}

static bool has_literal8(const struct append_message *m)
{
	bool is = m->is_binary;

	for (size_t i = 0; i < m->part_count; i++)
		is = is || m->parts[i].is_binary;
	return is;
}

/* Whether message M, OCTETS when it is put together, can be kept. False: the tagged answer is set. */
static bool check_bytes(struct session *s, struct command *cmd, const struct append_message *m, struct bytes bytes)
{
	if (bytes.n == 0) {
		(void)answer_no(cmd, "CANNOT", "a message of no octets");
		return false;
	}
	if (bytes_find(bytes, '\0') == bytes.n)
		return true;
	if (has_literal8(m) || (s->features & IMAP_F_UTF8) != 0)
		(void)answer_no(cmd, "UNKNOWN-CTE", "NUL octets are not kept: encode the part");
	else
		(void)answer_no(cmd, "CANNOT", "the message holds NUL octets");
	return false;
}

/* The message that REPLACE takes out. False: the tagged answer is set. */
static bool find_replaced(struct session *s, struct command *cmd, uint32_t *uid_r)
{
	uint32_t *index;
	size_t count;

	if (!selected_resolve(s->selected, &cmd->c.set, cmd->c.is_uid, &cmd->arena, &index, &count)) {
		(void)answer_bad(cmd, "no message of that number");
		return false;
	}
	if (s->selected->is_readonly) {
		(void)answer_no(cmd, "READ-ONLY", "the mailbox was opened read-only");
		return false;
	}
	if (!session_allows(s, cmd, MAY_TAKE, s->selected->rights))
		return false;
	if (count == 0) {
		(void)answer_no(cmd, NULL, "there is no such message to replace");
		return false;
	}
	*uid_r = s->selected->uids[index[0]];
	return true;
}

/* The mailbox that the messages go to. False: the tagged answer is set. */
static bool find_target(struct session *s, struct command *cmd, struct bytes *internal_r, struct mailbox *m_r,
                        acl_rights_t *rights_r)
{
	struct store_view *v;
	bool is_found;

	if (!session_name(s, cmd, cmd->c.mailbox, internal_r) || (v = session_view(s, cmd)) == NULL)
		return false;
	is_found = session_mailbox(s, cmd, v, *internal_r, MAY_INSERT, m_r, rights_r);
	store_view_close(&v);
	return is_found;
}

static bool refuse_url(struct command *cmd, struct bytes text)
{
	(void)answer_no(cmd, NULL, "the URL names nothing that you may read");
	buffer_add_str(answer_code(cmd), "BADURL ");
	imap_url_write_safe(answer_code(cmd), text);
	return false;
}

/* False: the tagged answer is set. */
static bool open_url_part(struct session *s, struct command *cmd, struct appending *ap, struct bytes text)
{
	struct store_view *v = session_view(s, cmd);
	enum url_result result = URL_BAD;
	struct imap_url url;
	struct fault why;

	if (v == NULL)
		return false;
	if (imap_url_parse(arena_copy(&cmd->arena, text), &s->backend->limits->command, &cmd->arena, &url, &why) &&
	    url_is_here(s->backend->cfg, &url) && url.access == URL_ACCESS_NONE &&
	    (url.user.p == NULL || bytes_equal(url.user, ap->reader.user)))
		result = url_open(v, &ap->reader, &url, &ap->assembly.reader, &ap->assembly.url, &why);
	store_view_close(&v);
	switch (result) {
	case URL_READ:
		return true;
	case URL_TOO_BIG:
		return too_big(s, cmd);
	case URL_FAILED:
		(void)answer_fault(s, cmd, &why);
		return false;
	case URL_BAD:
		break;
	}
	return refuse_url(cmd, text);
}

/* Append what the URL TEXT names, at most LIMIT bytes (RFC 4469 section 3). False: the tagged answer is set, or a read
 * is pending. */
static bool add_url(struct session *s, struct command *cmd, struct appending *ap, struct bytes text, size_t limit)
{
	struct assembly *a = &ap->assembly;
	enum body_result result = BODY_OK;
	struct fault why;

	if (a->url_phase == URL_CLOSED) {
		if (!open_url_part(s, cmd, ap, text))
			return false;
		a->url_phase = URL_MEASURING;
	}
	while (result == BODY_OK && !a->url.has_size)
		result = part_measure(&a->url, &why);
	if (result == BODY_OK && a->url_phase == URL_MEASURING) {
		if (a->url.size > limit)
			return too_big(s, cmd);
		if (!take_room(s, cmd, ap, (size_t)a->url.size))
			return false;
		(void)buffer_reserve(&ap->sub->body, (size_t)a->url.size);
		a->url_phase = URL_COPYING;
	}
	while (result == BODY_OK && a->url.left > 0)
		result = part_read(&a->url, part_piece_size(&a->url), &ap->sub->body, &why);
	if (result == BODY_PENDING)
		return false;
	part_close(&a->url);
	a->url_phase = URL_CLOSED;
	if (result == BODY_GONE)
		return refuse_url(cmd, text);
	if (result != BODY_OK)
		(void)answer_fault(s, cmd, &why);
	return result == BODY_OK;
}

/* Append the rest of message M to the buffer. False: as above. */
static bool add_bytes(struct session *s, struct command *cmd, struct appending *ap, const struct append_message *m)
{
	struct assembly *a = &ap->assembly;
	const size_t all = s->backend->limits->frame.messages, one = (size_t)s->backend->limits->max_message;
	const size_t end = a->start + one < all ? a->start + one : all;

	if (ap->sub->body.n + m->bytes.n > end)
		return too_big(s, cmd);
	buffer_add(&ap->sub->body, m->bytes);
	for (; a->part < m->part_count; a->part++) {
		const struct cat_part *part = &m->parts[a->part];

		if (ap->sub->body.n + (part->is_url ? 0 : part->bytes.n) > end)
			return too_big(s, cmd);
		if (!part->is_url)
			buffer_add(&ap->sub->body, part->bytes);
		else if (!add_url(s, cmd, ap, part->bytes, end - ap->sub->body.n))
			return false;
	}
	return check_bytes(s, cmd, m, bytes_from(buffer_bytes(&ap->sub->body), a->start));
}

/* Copy the remaining messages, all into one buffer. False: the tagged answer is set. A read may be pending otherwise.
 */
static bool copy_messages(struct session *s, struct command *cmd, struct appending *ap)
{
	struct assembly *a = &ap->assembly;

	for (; a->message < ap->count; a->message++) {
		if (!add_bytes(s, cmd, ap, &cmd->c.messages[a->message]))
			return body_read_is_pending(&a->reader);
		ap->messages[a->message].body.n = ap->sub->body.n - a->start;
		a->start = ap->sub->body.n;
		a->part = 0;
	}
	return true;
}

/* Set all of the messages but their bytes. False: the tagged answer is set. */
static bool describe_messages(struct session *s, struct command *cmd, struct appending *ap, acl_rights_t rights)
{
	struct arena *arena = &ap->sub->arena;
	const int64_t now = clock_wall_s();

	for (size_t i = 0; i < ap->count; i++) {
		const struct append_message *from = &cmd->c.messages[i];
		struct place_message *to = &ap->messages[i];

		to->internaldate = from->has_date ? from->internaldate : now;
		ap->forms[i] = (struct message_form){ has_literal8(from), from->has_cyrus_ids, from->cyrus_thread };
		set_flags(to, from, rights, arena);
		if (from->annotation_count > 0 && !annotation_changes(s, cmd, rights, from->annotations,
		                                                      from->annotation_count, arena, &to->attributes))
			return false;
	}
	return true;
}

static void keep_bytes(struct assembly *a, struct bytes *b)
{
	*b = arena_copy(&a->input, *b);
	a->reader.held += b->n;
}

/* The connection's input is freed when the handler returns: keep the parts that have not been copied yet. */
static void keep_input(struct command *cmd, struct assembly *a)
{
	for (size_t i = a->message; i < cmd->c.message_count; i++) {
		struct append_message *m = &cmd->c.messages[i];

		keep_bytes(a, &m->bytes);
		for (size_t k = i == a->message ? a->part : 0; k < m->part_count; k++)
			keep_bytes(a, &m->parts[k].bytes);
	}
}

static enum cmd_step finish_assembly(struct session *s, struct command *cmd)
{
	struct appending *ap = cmd->state;

	cmd->resume = finish_assembly;
	if (!copy_messages(s, cmd, ap))
		return CMD_DONE;
	if (ap->assembly.message < ap->count)
		return CMD_WANT_BODY;
	arena_fini(&ap->assembly.input);
	/* The buffer stays where it is from now on. */
	for (size_t i = 0, at = 0; i < ap->count; at += ap->messages[i++].body.n)
		ap->messages[i].body.p = ap->sub->body.p + at;
	return parse_messages(s, cmd, ap);
}

/* Bytes of messages that came with the command. */
static size_t size_in_bytes(const struct command *cmd)
{
	size_t total = 0;

	for (size_t i = 0; i < cmd->c.message_count; i++) {
		const struct append_message *m = &cmd->c.messages[i];

		total += m->bytes.n;
		for (size_t k = 0; k < m->part_count; k++)
			total += m->parts[k].is_url ? 0 : m->parts[k].bytes.n;
	}
	return total;
}

static void set_replaced(struct appending *ap, mailbox_id_t source, mailbox_id_t target)
{
	struct intent_place *in = &ap->sub->intent.place;

	if (partition_of(source) == partition_of(target)) {
		in->source = source;
		in->replaced = ap->replaced;
		return;
	}
	in->origins = arena_alloc(&ap->sub->arena, sizeof(*in->origins));
	in->origins[0] = (struct uid_range){ ap->replaced, ap->replaced };
	in->origin_count = 1;
}

enum cmd_step cmd_append(struct session *s, struct command *cmd)
{
	struct backend *b = s->backend;
	struct appending *ap = arena_zalloc(&cmd->arena, sizeof(*ap));
	struct bytes internal;
	struct mailbox m;
	acl_rights_t rights;
	size_t total = size_in_bytes(cmd);

	if (s->client.is_repeated && cmd->c.verb == IMAP_REPLACE && b->stores->count > 1) /* it may be half done */
		return copy_across_replace(s, cmd, NULL, replaced_across);
	if (s->client.is_repeated)
		return operation_repeat(s, INTENT_PLACE, placed);
	if (imap_has_cyrus_ids(&cmd->c) && !s->identity.is_proxy && !s->identity.is_admin)
		return answer_bad(cmd, "XCYRUSIDS is for administrators");
	cmd->state = ap;
	if (b->limits->message_limit > 0 &&
	    cmd->c.message_count > b->limits->message_limit) /* RFC 9738 section 3.1: all or nothing */
		return limit_refuse(s, cmd);
	ap->reader = url_reader_of(s);
	if (!find_target(s, cmd, &internal, &m, &rights) ||
	    (cmd->c.verb == IMAP_REPLACE && !find_replaced(s, cmd, &ap->replaced)))
		return CMD_DONE;
	ap->count = cmd->c.message_count;
	ap->sub = submission_new(&s->client);
	arena_on_free(&cmd->arena, free_unsent, ap);
	(void)imap_input_hold(&s->input, 0); /* the input is freed once it is copied */
	if (!take_room(s, cmd, ap, total))
		return CMD_DONE;
	(void)buffer_reserve(&ap->sub->body, total);
	ap->messages = arena_array(&ap->sub->arena, ap->count, sizeof(*ap->messages));
	ap->forms = arena_array(&ap->sub->arena, ap->count, sizeof(*ap->forms));
	ap->assembly.reader = session_body_reader(s);
	if (!copy_messages(s, cmd, ap) || !describe_messages(s, cmd, ap, rights))
		return CMD_DONE;
	keep_input(cmd, &ap->assembly);
	ap->sub->intent.op = INTENT_PLACE;
	ap->sub->intent.place.target = arena_copy(&ap->sub->arena, internal);
	ap->sub->intent.place.reader = arena_copy(&ap->sub->arena, mail_reader(&s->user, internal));
	if (ap->replaced != 0)
		set_replaced(ap, s->selected->id, m.id);
	return finish_assembly(s, cmd);
}
