/* job_mail.c - sends scheduling messages through the MTA. A repetition has the same Message-ID. */
#include "job_pass.h"

#include <string.h>

#include "account_login.h"
#include "clock.h"
#include "imip.h"
#include "move_gate.h"
#include "move_source.h"
#include "send_limit.h"
#include "sending.h"
#include "submission_private.h"
#include "trace.h"
#include "trace_header.h"

#define JOB_MAIL_MAX_RECIPIENTS 50

/* Recipients of the same message. */
struct job_mailing {
	struct job_run *run;
	struct job_slot *slots[JOB_MAIL_MAX_RECIPIENTS];
	struct bytes recipients[JOB_MAIL_MAX_RECIPIENTS];
	struct recipient_result results[JOB_MAIL_MAX_RECIPIENTS];
	size_t count;
	struct buffer text;
	bool has_tried_mta;
};

/* Another master may have the job by now. */
static bool still_owns_mailing(void *arg)
{
	const struct job_pass *p = arg;

	return backend_may_serve(p->backend) && !move_gate_has_moved(p->backend, p->root) &&
	       move_source_confirm_sending(p->backend->move_source, p->sender);
}

static const char *state_of_mail_attempt(enum attempt result)
{
	return result == ATTEMPT_DONE ? JOB_SENT : result == ATTEMPT_REFUSED ? JOB_REJECTED : JOB_WAITS;
}

/* Only recipients that the MTA has accepted count against the hourly limit. */
static enum attempt send_within_limit(struct job_mailing *m, uint64_t max)
{
	struct job_run *r = m->run;
	struct job_pass *p = r->pass;
	const struct outbox_job envelope = { .sender = r->job.sender,
		                             .recipients = m->recipients,
		                             .recipient_count = m->count };
	const struct outgoing mail = { &envelope,  buffer_bytes(&m->text),  still_owns_mailing, p,
		                       m->results, p->task.user.names.user, r->job.id,          NULL,
		                       false };
	const struct bytes user = p->task.user.names.user;
	const uint64_t now_ms = clock_mono_ms();
	struct sending_charge charge;
	enum attempt result;
	uint32_t unsent = 0;

	if (!sending_charge(p->backend->cfg, user, (uint32_t)m->count, SENDING_BY_USER, &charge, &r->why))
		return ATTEMPT_LATER;
	if (max > 0 && !send_limit_take(p->outbox->send_limit, user, (uint32_t)m->count, max, now_ms)) {
		sending_refund(&charge, (uint32_t)m->count);
		atomic_fetch_add(&p->backend->counters.limits_hit, 1);
		(void)fault_set(&r->why, FAULT_LIMIT, "%s",
		                limit_hit_text(&(struct limit_hit){ "the user has sent too much mail",
		                                                    "sieve_max_sent_per_hour", max },
		                               &r->arena));
		return ATTEMPT_LATER;
	}
	m->has_tried_mta = true;
	result = outbox_send(p->outbox, &mail, &r->arena, &r->why);
	for (size_t i = 0; i < m->count; i++)
		unsent += (m->results[i].reply != NULL ? m->results[i].attempt : result) != ATTEMPT_DONE;
	sending_refund(&charge, unsent);
	if (max > 0 && unsent > 0)
		send_limit_refund(p->outbox->send_limit, user, unsent, now_ms);
	return result;
}

/* Returns the state of the recipients that got no individual reply from the MTA. */
static const char *attempt_mailing(struct job_mailing *m, uint64_t max)
{
	struct job_run *r = m->run;
	struct job_pass *p = r->pass;
	const struct imip_letter letter = { .id = arena_printf(&r->arena, "%.*s.%td", BYTES_FMT(r->job.id),
		                                               m->slots[0] - r->slots),
		                            .date = r->created,
		                            .sender = r->job.sender,
		                            .recipients = m->recipients,
		                            .recipient_count = m->count,
		                            .text = r->job.messages[m->slots[0]->message].text,
		                            .news = r->job.messages[m->slots[0]->message].news };
	enum attempt allowed;

	if (!outbox_has_mta(p->backend->cfg)) {
		(void)fault_set(&r->why, FAULT_OPERATOR, "there is no MTA; set sendmail or smtp_host");
		return JOB_NO_ROUTE;
	}
	if (!imip_write(&m->text, &letter)) {
		(void)fault_set(&r->why, FAULT_CLIENT, "the event or its sender's address cannot be put into a mail");
		return JOB_NO_ROUTE;
	}
	if (account_name_withholds(p->backend->cfg, p->task.user.names.user, r->created)) {
		(void)fault_set(&r->why, FAULT_CLIENT, ACCOUNT_WITHHELD_TEXT);
		return ITIP_NO_AUTHORITY;
	}
	/* The address was the user's when the job was made, so it is good until somebody else has it. */
	allowed = submission_check_sender(p->backend, p->root, p->task.user.names.user, r->job.sender, r->job.sender,
	                                  BYTES_NONE, &r->arena, &r->why);
	if (allowed != ATTEMPT_DONE)
		return allowed == ATTEMPT_REFUSED ? ITIP_NO_AUTHORITY : JOB_WAITS;
	return state_of_mail_attempt(send_within_limit(m, max));
}

void job_trace_mail(const struct job_run *r, struct bytes recipient, struct bytes mail, bool is_sent)
{
	struct trace_line l = { .kind = is_sent ? TRACE_SENT : TRACE_UNSENT,
		                .text = { [TRACE_FROM] = r->job.sender,
		                          [TRACE_TO] = recipient,
		                          [TRACE_USER] = r->pass->task.user.names.user,
		                          [TRACE_JOB] = r->job.id,
		                          [TRACE_VIA] = bytes_of(r->pass->task.via),
		                          [TRACE_WHY] = is_sent ? BYTES_NONE : trace_censor(bytes_of(r->why.what)) },
		                .number[TRACE_SIZE] = mail.n };

	l.text[TRACE_MSGID] = trace_header_msgid(mail);
	trace_tell(&l);
}

static void settle_mailing(struct job_mailing *m, const char *common)
{
	struct job_run *r = m->run;
	const struct fault common_why = r->why;
	/* The text of a reply may hold addresses in any form. */
	const int reply_length = config_switch(r->pass->backend->cfg, "log_addresses") ? FAULT_WHAT_MAX : 3;
	size_t deferred = 0;

	for (size_t i = 0; i < m->count; i++) {
		const char *reply = m->results[i].reply;
		const char *state = reply != NULL ? state_of_mail_attempt(m->results[i].attempt) : common;

		r->why = common_why;
		if (reply != NULL)
			(void)fault_set(&r->why, FAULT_TRANSIENT, "%.*s", reply_length, reply);
		if (strcmp(state, JOB_WAITS) != 0)
			job_trace_mail(r, m->recipients[i], buffer_bytes(&m->text), strcmp(state, JOB_SENT) == 0);
		else if (reply == NULL)
			r->pass->has_mta_failed = true;
		job_settle(r, m->slots[i], state);
		deferred += strcmp(state, JOB_WAITS) == 0;
	}
	r->pass->deferred_mailings += deferred > 0;
	if (m->has_tried_mta)
		job_turn_note_attempt(r->pass->turn, deferred < m->count);
}

/* Attempts are not stored, but a pass goes from old to new, so it first meets the mailings that the last one has
 * deferred. The brake allows one of them in each retry. They rotate, since the MTA may defer only some recipients. */
static bool hold_back_mailing(const struct job_mailing *m)
{
	struct job_pass *p = m->run->pass;
	const struct job_turn *t = p->turn;
	const size_t position = p->mailings++;

	if (!job_turn_is_braked(t) || position >= t->deferred_count ||
	    (t->type == TURN_RETRY && position == t->retry_count % t->deferred_count))
		return false;
	for (size_t i = 0; i < m->count; i++)
		job_block(p, m->recipients[i]);
	p->deferred_mailings++;
	return true;
}

void job_send_mail(struct job_run *r)
{
	const uint64_t max = config_number(r->pass->backend->cfg, "sieve_max_sent_per_hour");
	const size_t allowed = sending_max_recipients(r->pass->backend->cfg, r->pass->task.user.names.user);
	size_t room = max > 0 && max < JOB_MAIL_MAX_RECIPIENTS ? (size_t)max : JOB_MAIL_MAX_RECIPIENTS;
	struct job_slot *s = r->slots, *const end = s + r->slot_count;

	if (room > allowed)
		room = allowed;
	while (s < end && !r->pass->has_mta_failed && !job_turn_is_over(r->pass)) {
		struct job_mailing m = { .run = r };

		for (const size_t message = s->message; s < end && s->message == message && m.count < room; s++) {
			if (job_slot_waits(r, s) && !job_is_blocked(r->pass, s->recipient)) {
				m.slots[m.count] = s;
				m.recipients[m.count++] = s->recipient;
			}
		}
		if (m.count > 0 && !hold_back_mailing(&m))
			settle_mailing(&m, attempt_mailing(&m, max));
		buffer_fini(&m.text);
	}
}
