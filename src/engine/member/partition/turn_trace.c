/* turn_trace.c - every change passes the writer, whoever has asked for it and whether or not he still waits, so it is
 * told from here.
 *
 * A few messages get a line each, with the Message-ID from the index. More are told as sets of UIDs, for which no
 * message is read: the work grows with the ranges of the answer, and is a small part of what the change took. */
#include "turn_trace.h"

#include "calendar_job.h"
#include "clock.h"
#include "hidden_names.h"
#include "intent_effect.h"
#include "local_member.h"
#include "mime.h"
#include "names.h"
#include "store_view.h"
#include "trace.h"
#include "trace_header.h"

#define NAMED_OF_TURN 1000
#define SET_BYTES (TRACE_VALUE_MAX - 32) /* one more range fits */

struct turn_tracer {
	struct store *store;
	struct store_view *view; /* opened when it is needed */
	size_t named;
	struct buffer lines;
	const struct intent_answer *answer; /* of the intent at hand */
	struct trace_line common;           /* what all its lines have */
};

/* By ID, or with 0 by NAME. One that this turn has made is not found, and has only the name. */
static struct mailbox mailbox_before(struct turn_tracer *t, mailbox_id_t id, struct bytes name)
{
	struct mailbox m;
	struct fault why;

	if (t->view == NULL)
		t->view = store_view_open(t->store, &why);
	if (t->view == NULL || (id != 0 ? store_view_mailbox_by_id(t->view, id, &m, &why)
	                                : store_view_mailbox(t->view, name, &m, &why)) != STORE_OK)
		return (struct mailbox){ .name = name };
	return m;
}

static struct trace_line line_about(const struct turn_tracer *t, enum trace_kind kind, struct bytes mailbox,
                                    uint32_t uidvalidity)
{
	struct trace_line l = t->common;

	l.kind = kind;
	l.text[TRACE_MBOX] = mailbox;
	l.number[TRACE_UIDVALIDITY] = uidvalidity;
	return l;
}

/* The outboxes and JMAP's hidden mailboxes hold no mail of the user. */
static bool has_traced_messages(struct turn_tracer *t, struct bytes name)
{
	if (bytes_ends(name, hidden_suffix(HIDDEN_UPLOADS)) || bytes_ends(name, hidden_suffix(HIDDEN_SUBMISSIONS)))
		return !hidden_is_mailbox(name, mailbox_before(t, 0, name).acl);
	if (bytes_ends(name, BYTES_LIT(CALENDAR_OUTBOX_SUFFIX)))
		return mailbox_is_mail(mailbox_before(t, 0, name).acl);
	return !bytes_equal_str(name, OUTBOX_NAME);
}

/* ---- messages that come ---- */

static void describe_body(struct trace_line *l, struct bytes body)
{
	l->number[TRACE_SIZE] = body.n;
	if (l->text[TRACE_MSGID].n == 0)
		l->text[TRACE_MSGID] = trace_header_msgid(body);
}

static void trace_target(struct turn_tracer *t, enum trace_kind kind, const struct append_target *target)
{
	struct trace_line l = line_about(t, target->was_done ? TRACE_DUPLICATE : kind, target->mailbox,
	                                 target->uidvalidity);

	/* Of a duplicate, the store may have a script's verdict in place of a UID. */
	l.number[TRACE_UID] = target->was_done ? 0 : target->uid;
	if (has_traced_messages(t, target->mailbox))
		trace_add(&t->lines, &l);
}

static void trace_decision(struct turn_tracer *t, const struct append_target *target)
{
	const struct append_decision *d = target->decision;

	t->common.text[TRACE_OUTCOME] = d->is_spam ? BYTES_LIT("junk") : BYTES_NONE;
	if (d->filing_count == 0 && !d->is_rejected) {
		const struct trace_line l = line_about(t, TRACE_DISCARDED, target->mailbox, 0);

		trace_add(&t->lines, &l);
	}
	for (size_t i = 0; i < d->filing_count; i++)
		trace_target(t, bytes_equal(d->filings[i].mailbox, target->mailbox) ? TRACE_DELIVERED : TRACE_FILED,
		             &d->filings[i]);
	t->common.text[TRACE_OUTCOME] = BYTES_NONE;
}

static void trace_append(struct turn_tracer *t, const struct intent_append *in)
{
	describe_body(&t->common, in->body);
	for (const struct append_target *to = in->targets; to < in->targets + in->target_count; to++) {
		if (to->result != STORE_OK)
			continue;
		t->common.text[TRACE_TO] = to->recipient;
		if (to->recipient.n > 0)
			t->common.text[TRACE_USER] = to->owner;
		if (to->decision != NULL && !to->was_done)
			trace_decision(t, to);
		else if (to->recipient.n > 0)
			trace_target(t, TRACE_DELIVERED, to);
		else if (bytes_equal_str(t->common.text[TRACE_VIA], "notice"))
			trace_target(t, TRACE_RETURNED, to);
		else
			trace_target(t, t->common.text[TRACE_JOB].n > 0 ? TRACE_FILED : TRACE_APPENDED, to);
	}
}

static void trace_added(struct turn_tracer *t, const struct intent_effect *e)
{
	struct trace_line l = line_about(t, TRACE_APPENDED,
	                                 e->mailbox == 0 ? e->name : mailbox_before(t, e->mailbox, e->name).name,
	                                 t->answer->uidvalidity);

	l.number[TRACE_UID] = e->uid;
	describe_body(&l, e->body);
	if (has_traced_messages(t, l.text[TRACE_MBOX]))
		trace_add(&t->lines, &l);
}

/* ---- messages that are there ---- */

static void describe_stored(struct turn_tracer *t, struct trace_line *l, mailbox_id_t mailbox, uint32_t uid)
{
	struct bytes blob, header;
	struct message m;
	struct fault why;
	int64_t sent;

	t->named++;
	if (mailbox == 0 || store_view_message(t->view, mailbox, uid, &m, &why) != STORE_OK)
		return;
	l->number[TRACE_SIZE] = m.size;
	if (store_view_summary(t->view, &m, &blob, &why) == STORE_OK && mime_blob_header(blob, &header, &sent))
		l->text[TRACE_MSGID] = trace_header_msgid(header);
}

/* COPY is the UID of the first copy, which the others follow; 0: there are no copies. */
static void trace_each(struct turn_tracer *t, const struct trace_line *of_all, mailbox_id_t source, uint32_t copy)
{
	for (size_t i = 0; i < t->answer->uid_count; i++) {
		for (uint64_t uid = t->answer->uids[i].first; uid <= t->answer->uids[i].last; uid++) {
			struct trace_line l = *of_all;

			l.number[TRACE_OLD_UID] = copy != 0 ? uid : 0;
			l.number[TRACE_UID] = copy != 0 ? copy++ : uid;
			describe_stored(t, &l, source, (uint32_t)uid);
			trace_add(&t->lines, &l);
		}
	}
}

/* Returns how many UIDs R has. */
static uint32_t add_to_set(struct buffer *set, struct uid_range r)
{
	if (set->n > 0)
		buffer_add_u8(set, ',');
	buffer_add_u64(set, r.first);
	if (r.last > r.first) {
		buffer_add_u8(set, ':');
		buffer_add_u64(set, r.last);
	}
	return r.last - r.first + 1;
}

static void trace_sets(struct turn_tracer *t, struct trace_line *l, uint32_t copy)
{
	const struct intent_answer *a = t->answer;

	for (size_t i = 0; i < a->uid_count;) {
		struct buffer set = { 0 }, copies = { 0 };
		uint32_t count = 0;

		while (i < a->uid_count && set.n < SET_BYTES)
			count += add_to_set(&set, a->uids[i++]);
		if (copy != 0) {
			copy += add_to_set(&copies, (struct uid_range){ copy, copy + count - 1 });
			l->text[TRACE_OLD_UIDS] = buffer_bytes(&set);
		}
		l->text[TRACE_UIDS] = buffer_bytes(copies.n > 0 ? &copies : &set);
		if (i < a->uid_count || l->number[TRACE_PART] > 0)
			l->number[TRACE_PART]++;
		trace_add(&t->lines, l);
		buffer_fini(&set);
		buffer_fini(&copies);
	}
}

/* L has happened to the answer's UIDs in SOURCE. */
static void trace_messages(struct turn_tracer *t, struct trace_line *l, mailbox_id_t source, uint32_t copy)
{
	uint64_t count = 0;

	for (size_t i = 0; i < t->answer->uid_count; i++)
		count += t->answer->uids[i].last - t->answer->uids[i].first + 1;
	if (count <= NAMED_OF_INTENT && t->named < NAMED_OF_TURN) {
		trace_each(t, l, source, copy);
	} else {
		l->number[TRACE_COUNT] = count;
		trace_sets(t, l, copy);
	}
}

static void trace_expunged(struct turn_tracer *t, mailbox_id_t id, struct bytes name)
{
	const struct mailbox m = mailbox_before(t, id, name);
	struct trace_line l = line_about(t, TRACE_EXPUNGED, m.name, m.uidvalidity);

	if (has_traced_messages(t, m.name))
		trace_messages(t, &l, m.id, 0);
}

static void trace_copied(struct turn_tracer *t, enum trace_kind kind, mailbox_id_t id, struct bytes name,
                         struct bytes target)
{
	const struct mailbox m = mailbox_before(t, id, name);
	struct trace_line l = line_about(t, kind, target, t->answer->uidvalidity);

	l.text[TRACE_OLD_MBOX] = m.name;
	l.number[TRACE_OLD_UIDVALIDITY] = m.uidvalidity;
	if (t->answer->new_uid_count > 0)
		trace_messages(t, &l, m.id, t->answer->new_uids[0].first);
}

/* ---- mailboxes ---- */

static void trace_created(struct turn_tracer *t, struct bytes name)
{
	const struct trace_line l = line_about(t, TRACE_CREATED, name, t->answer->uidvalidity);

	trace_add(&t->lines, &l);
}

/* A deleted mailbox that is kept is told under the name that it had. Copies that moves make and leave are nobody's
 * mail. */
static void trace_mailbox(struct turn_tracer *t, enum trace_kind kind, mailbox_id_t id, struct bytes name,
                          struct bytes new_name)
{
	const struct mailbox m = mailbox_before(t, id, name);
	struct trace_line l = line_about(t, kind, m.name, m.uidvalidity);
	struct bytes former;

	if (m.name.n == 0 || names_is_moving(m.name) || names_is_stale(m.name, &former))
		return;
	if (names_is_deleted(m.name, &former, NULL)) {
		l.text[TRACE_MBOX] = former;
		if (kind == TRACE_RENAMED)
			l.text[TRACE_VIA] = BYTES_LIT("undelete");
		else
			l.kind = TRACE_PURGED;
	} else if (kind == TRACE_PURGED) {
		return; /* it was restored in time */
	}
	if (kind == TRACE_RENAMED) {
		if (names_is_deleted(new_name, NULL, NULL))
			return; /* it stays deleted, under its user's new name */
		l.text[TRACE_OLD_MBOX] = l.text[TRACE_MBOX];
		l.text[TRACE_MBOX] = new_name;
	}
	l.number[TRACE_UIDNEXT] = m.uidnext;
	l.number[TRACE_COUNT] = l.kind == TRACE_PURGED ? 0 : m.exists;
	trace_add(&t->lines, &l);
}

/* ---- intents ---- */

static void trace_effect(void *arg, const struct intent_effect *e)
{
	struct turn_tracer *t = arg;

	if (e->is_salvaged)
		t->common.text[TRACE_VIA] = BYTES_LIT("salvage");
	switch (e->kind) {
	case EFFECT_DELIVERED:
		trace_append(t, e->append);
		break;
	case EFFECT_ADDED:
		trace_added(t, e);
		break;
	case EFFECT_EXPUNGED:
		trace_expunged(t, e->mailbox, e->name);
		break;
	case EFFECT_COPIED:
		trace_copied(t, TRACE_COPIED, e->mailbox, e->name, e->target);
		break;
	case EFFECT_RESTORED:
		trace_copied(t, TRACE_RESTORED, e->mailbox, e->name, e->target);
		break;
	case EFFECT_CREATED:
		trace_created(t, e->name);
		break;
	case EFFECT_RENAMED:
		trace_mailbox(t, TRACE_RENAMED, e->mailbox, e->name, e->target);
		break;
	case EFFECT_DELETED:
		trace_mailbox(t, TRACE_DELETED, e->mailbox, e->name, e->target);
		break;
	case EFFECT_DEPARTED:
		trace_mailbox(t, TRACE_DEPARTED, e->mailbox, e->name, e->target);
		break;
	case EFFECT_PURGED:
		trace_mailbox(t, TRACE_PURGED, e->mailbox, e->name, e->target);
		break;
	}
}

static struct trace_line line_of_origin(const struct intent_origin *o)
{
	if (o == NULL)
		return (struct trace_line){ 0 };
	return (struct trace_line){
		.text = { [TRACE_ID] = o->id,
		          [TRACE_MSGID] = o->msgid,
		          [TRACE_FROM] = o->sender,
		          [TRACE_AUTHOR] = o->author,
		          [TRACE_SUBJECT] = o->subject,
		          [TRACE_USER] = o->user,
		          [TRACE_QUEUE] = o->queue,
		          [TRACE_JOB] = o->job,
		          [TRACE_CLIENT] = o->client,
		          [TRACE_VIA] = o->via },
		.number[TRACE_DUR] = (clock_mono_ns() - o->began_ns) / 1000,
	};
}

/* Before the commit, while views still show what the turn removes. */
static struct buffer lines_of_turn(struct store *store, const struct list *requests)
{
	struct turn_tracer t = { .store = store };

	LIST_EACH(at, requests)
	{
		const struct member_request *r = LIST_OBJECT(at, struct member_request, waiting);
		/* A duplicate makes no entry. Neither does a command that is sent again, which was told when it was
		 * done. */
		const bool is_delivery = r->intent->op == INTENT_APPEND && r->intent->operation.number == 0;

		if (!trace_is_on() || r->answer.result != STORE_OK || (r->answer.lsn == 0 && !is_delivery))
			continue;
		t.answer = &r->answer;
		t.common = line_of_origin(r->intent->origin);
		intent_each_effect(r->intent, &r->answer, trace_effect, &t);
	}
	store_view_close(&t.view);
	return t.lines;
}

bool turn_trace_commit(struct store *store, const struct list *requests, lsn_t lsn, struct store_changes *changes_r,
                       struct fault *why)
{
	struct buffer lines = lines_of_turn(store, requests);
	const bool ok = store_turn_commit(store, lsn, changes_r, why) == STORE_OK;

	if (ok)
		trace_send(&lines);
	else
		buffer_fini(&lines);
	return ok;
}
