/* fe_lmtp_delivery.c - one message to one server: commands in one flight, then the message, then an answer for each
 * recipient; and again from the start with whoever is master, as long as something is unanswered and patience lasts.
 * Recipients whose mailboxes have moved meanwhile get it from where those are, in flights of their own. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "address.h"
#include "alloc.h"
#include "clock.h"
#include "fe_lmtp_pool.h"
#include "lmtp_data.h"
#include "lmtp_turn.h"
#include "log.h"
#include "outcomes.h"
#include "peer_link.h"
#include "reply_outcome.h"
#include "role.h"

/* A larger message waits for the reply to DATA: it may be refused, and the round trip is little of its time. */
#define AT_ONCE_MAX (256u << 10)
#define BACKEND_WANTS_LOGIN 430
#define TARGET_NOT_READY "451 4.3.0 a target of this alias is not ready, try again later"

struct fe_delivery {
	struct fe_shard *shard;
	struct fe_message *message;
	struct fe_recipient **recipients;
	size_t count;
	loop_fn *done;
	void *arg;
	char server[LOCATIONS_SERVER_MAX]; /* of this flight */
	struct lmtp_lease lease;
	struct timer *timer;
	uint64_t deadline_ms;
	struct fe_wait wait;
	unsigned losses; /* backends that had it, and gave no answer for everybody */
	struct master_losses deaths;
	uint64_t epoch; /* of this flight's server */
	uint64_t began_ns;
	struct timed_request request;
	uint64_t user;   /* for the table of outcomes */
	bool is_refused; /* without an attempt */
	bool is_cancelled, is_over, is_waiting, has_given_up;
	bool is_rerouted; /* by bypass_scripts(): the next flight is no retry */
	size_t *sent;     /* which recipients this flight asked for, in order */
	size_t sent_count;
	size_t *accepted; /* of those, which the backend will answer after the message */
	size_t accepted_count;
	size_t replies; /* read in this flight */
	bool is_sent;   /* its commands are out */
	bool has_data;  /* the message is out */
	char why[160];  /* why the last flight failed */
};

struct fe_message *fe_message_new(struct frontend *fe, struct bytes from, bool is_utf8)
{
	struct fe_message *m = must_calloc(1, sizeof(*m));
	struct buffer mail = { 0 };

	m->refs = 1;
	m->fe = fe;
	m->is_utf8 = is_utf8;
	buffer_add_u8(&mail, '<');
	(void)lmtp_address_write(&mail, from);
	buffer_add_u8(&mail, '>');
	m->mail = bytes_to_str(buffer_bytes(&mail));
	buffer_fini(&mail);
	return m;
}

void fe_message_adopt_body(struct fe_message *m, struct buffer *body)
{
	m->size = body->n;
	m->wire = *body;
	*body = (struct buffer){ 0 };
	lmtp_data_convert(&m->wire);
}

void fe_message_unref(struct fe_message *m)
{
	if (--m->refs > 0)
		return;
	(void)inflight_set(&m->fe->inflight, &m->share, 0);
	buffer_fini(&m->wire);
	free(m->mail);
	free(m->origin);
	free(m);
}

void fe_recipient_fini(struct fe_recipient *r)
{
	free(r->address);
	free(r->alias);
	free(r->account);
	free(r->user);
	free(r->folder);
}

static void answer(struct fe_recipient *r, enum outcome outcome, const char *reply)
{
	r->outcome = outcome;
	r->is_answered = true;
	(void)snprintf(r->reply, sizeof(r->reply), "%s", reply);
}

void fe_recipient_defer(struct fe_recipient *r, const char *why)
{
	char reply[256];

	(void)snprintf(reply, sizeof(reply), "451 4.3.0 %s", why);
	answer(r, outcome_of_scope(cause_scope(CAUSE_NOT_READY)), reply);
}

void fe_recipient_discard(struct fe_recipient *r)
{
	(void)snprintf(r->server, sizeof(r->server), "%s", ALIAS_DISCARD); /* for the trace */
	answer(r, OUTCOME_IGNORED, "250 2.1.5 ok");
}

static void free_delivery(struct fe_delivery *d)
{
	lmtp_lease_end(&d->lease, false);
	timer_free(&d->timer);
	fe_message_unref(d->message);
	free(d->sent);
	free(d->accepted);
	free(d->recipients);
	free(d);
}

static void over_now(void *arg)
{
	struct fe_delivery *d = arg;
	loop_fn *done = d->done;
	void *done_arg = d->arg;
	bool is_cancelled = d->is_cancelled;

	free_delivery(d);
	if (!is_cancelled)
		done(done_arg);
}

/* A delivery counts once, so that one message to many recipients cannot speak for many users. */
static void note_delivery_outcome(struct fe_delivery *d)
{
	enum outcome best = OUTCOME_IGNORED;
	struct bytes why = BYTES_NONE;

	for (size_t i = 0; i < d->count; i++) {
		if (d->recipients[i]->outcome < best) {
			best = d->recipients[i]->outcome;
			why = bytes_of(d->recipients[i]->reply);
		}
	}
	timed_request_end(&d->request, d->has_given_up ? OUTCOME_UNANSWERED : best, why);
}

/* Every recipient is answered: tell from the loop. */
static void over(struct fe_delivery *d)
{
	if (d->is_over)
		return;
	d->is_over = true;
	if (d->is_cancelled)
		timed_request_abandon(&d->request);
	else
		note_delivery_outcome(d);
	d->shard->fe->waiting_deliveries -= d->is_waiting;
	histogram_add(&d->shard->fe->role->traffic.durations, (clock_mono_ns() - d->began_ns) / 1000);
	timer_free(&d->timer);
	d->timer = timer_new(d->shard->loop, over_now, d);
	timer_start(d->timer, 0, 0);
}

static bool all_answered(const struct fe_delivery *d)
{
	for (size_t i = 0; i < d->count; i++) {
		if (!d->recipients[i]->is_answered)
			return false;
	}
	return true;
}

/* The server that is to have the next flight: that of the first recipient without an answer. */
static void choose_server(struct fe_delivery *d)
{
	for (size_t i = 0; i < d->count; i++) {
		if (!d->recipients[i]->is_answered) {
			(void)snprintf(d->server, sizeof(d->server), "%s", d->recipients[i]->server);
			return;
		}
	}
}

static void fly(void *arg);

/* A server that has had the message may still store it, and the MTA's next attempt would then double it. Such a
 * delivery keeps all its patience. */
static bool is_delivery_hopeless(const struct fe_delivery *d)
{
	struct frontend *fe = d->shard->fe;

	return d->losses > 0 ? locations_is_down(fe->locations, d->server)
	                     : d->is_refused || outcomes_is_hopeless(fe->outcomes, d->server, TRAFFIC_LMTP);
}

/* This flight is over without an answer for everybody. */
static void again(struct fe_delivery *d, const char *why)
{
	char reply[256];

	(void)snprintf(d->why, sizeof(d->why), "%s", why);
	lmtp_lease_end(&d->lease, false);
	/* Patience is for finding the next master, however long the last one took. */
	if (d->has_data && d->losses++ < FRONTEND_LOSSES_MAX)
		d->deadline_ms = loop_now_ms(d->shard->loop) + FRONTEND_PATIENCE_MS;
	d->has_data = d->is_sent = false;
	if (all_answered(d)) {
		over(d);
		return;
	}
	for (size_t i = 0; i < d->count; i++) {
		if (!d->recipients[i]->is_answered)
			fe_lmtp_follow(d->shard->fe, d->recipients[i]);
	}
	choose_server(d);
	if (d->is_rerouted) {
		d->is_rerouted = false;
		timer_start(d->timer, 0, 0);
		return;
	}
	if (loop_now_ms(d->shard->loop) < d->deadline_ms && !d->is_cancelled && !is_delivery_hopeless(d)) {
		timed_request_retry(&d->request, why);
		(void)atomic_fetch_add(&d->shard->fe->resent, 1);
		d->shard->fe->waiting_deliveries += !d->is_waiting;
		d->is_waiting = true;
		timer_start(d->timer, fe_wait_ms(&d->wait, d->deadline_ms, loop_now_ms(d->shard->loop)), 0);
		return;
	}
	(void)snprintf(reply, sizeof(reply), "451 4.4.1 the server of this mailbox cannot be reached now: %.120s",
	               d->why);
	for (size_t i = 0; i < d->count; i++) {
		if (!d->recipients[i]->is_answered)
			answer(d->recipients[i], OUTCOME_FAILED, reply);
	}
	d->has_given_up = true;
	log_event(LOG_WARNING, "frontend.lmtp.given_up", LOG_STR("server", d->server), LOG_STR("why", d->why));
	over(d);
}

static void send_message(struct fe_delivery *d)
{
	d->has_data = true;
	lmtp_link_write_message(d->lease.link, d->message);
}

/* The next flight takes R to the server of its folder. */
static void bypass_scripts(struct fe_delivery *d, struct fe_recipient *r)
{
	d->is_rerouted = d->is_rerouted || !r->is_unfiltered;
	r->is_unfiltered = true;
}

static void write_in_hex(struct buffer *to, const char *parameter, const char *value)
{
	buffer_addf(to, " %s=", parameter);
	buffer_add_hex(to, bytes_of(value));
}

static void write_rcpt(struct buffer *to, const struct fe_recipient *r, const struct lmtp_extensions *has)
{
	buffer_add_str(to, "RCPT TO:<");
	(void)lmtp_address_write(to, bytes_of(r->address));
	buffer_add_str(to, r->ignores_quota ? "> IGNOREQUOTA" : ">");
	if (r->folder != NULL)
		write_in_hex(to, "XROOST-FOLDER", r->folder);
	if (r->alias != NULL && has->alias)
		write_in_hex(to, "XROOST-ALIAS", r->alias);
	buffer_add_str(to, "\r\n");
}

static void on_ready(void *arg)
{
	struct fe_delivery *d = arg;
	const bool is_at_once = d->lease.link->has.data_at_once && d->message->size <= AT_ONCE_MAX;
	struct buffer out = { 0 };

	buffer_addf(&out, "MAIL FROM:%s SIZE=%zu", d->message->mail, d->message->size);
	/* A backend of the last release takes such mail without the word, and refuses it with it. */
	if (d->message->is_utf8 && d->lease.link->has.utf8)
		buffer_add_str(&out, " SMTPUTF8");
	if (d->lease.link->has.client)
		buffer_addf(&out, " XROOST-CLIENT=%s", d->message->origin);
	if (d->lease.link->has.op)
		buffer_addf(&out, " XROOST-OP=%s", d->message->op_id);
	if (d->lease.link->has.origin && d->message->origin_id[0] != '\0')
		buffer_addf(&out, " XROOST-ORIGIN=%s", d->message->origin_id);
	if (d->lease.link->has.origin && d->message->former_id[0] != '\0')
		buffer_addf(&out, " XROOST-FORMER=%s", d->message->former_id);
	buffer_add_str(&out, "\r\n");
	d->sent_count = d->accepted_count = d->replies = 0;
	d->is_sent = true;
	d->has_data = false;
	for (size_t i = 0; i < d->count; i++) {
		struct fe_recipient *r = d->recipients[i];

		if (r->is_answered || strcmp(r->server, d->server) != 0)
			continue;
		if (fe_recipient_is_outdated(r)) {
			answer(r, outcome_of_scope(cause_scope(CAUSE_NOT_READY)), TARGET_NOT_READY);
			continue;
		}
		if (r->folder != NULL && !d->lease.link->has.folder) {
			bypass_scripts(d, r);
			continue;
		}
		write_rcpt(&out, r, &d->lease.link->has);
		d->sent[d->sent_count++] = i;
	}
	if (d->sent_count == 0) {
		buffer_fini(&out);
		lmtp_lease_end(&d->lease, true);
		again(d, "the folder is on another server");
		return;
	}
	buffer_add_str(&out, is_at_once ? "XROOST-DATA\r\n" : "DATA\r\n");
	fe_link_send_position(&d->lease.link->base);
	conn_write_buffer(d->lease.link->base.conn, &out);
	if (is_at_once)
		send_message(d);
}

static bool is_not_master(const struct lmtp_reply *r)
{
	return r->code == 450 && bytes_search(r->text, BYTES_LIT("[XNOTMASTER]")) < r->text.n;
}

/* Whether a 5xx reply is about the message or its recipient, by the subject of its status (RFC 3463). The size is not,
 * because this frontend has accepted it. Nor is a mailbox that only the backend cannot find. */
static bool justifies_bounce(const struct fe_delivery *d, const struct fe_recipient *rc, const struct lmtp_reply *r)
{
	const bool answers_mail = d->replies == 1;
	const struct bytes subject = bytes_sub(r->text, 0, 4);

	if (r->code < 550 || r->code > 554)
		return false;
	if (answers_mail)
		return bytes_has_word(BYTES_LIT("5.1. 5.6."), subject);
	if (bytes_starts(r->text, BYTES_LIT("5.1.1 ")))
		return !fe_lmtp_is_listed(d->shard->fe, rc);
	return !bytes_has_word(BYTES_LIT("5.3. 5.4. 5.5."), subject);
}

/* An unknown target does not make its alias unknown: it may be renamed just now, or its server may lack XROOST-ALIAS.
 */
static void take_final(struct fe_delivery *d, struct fe_recipient *rc, const struct lmtp_reply *r)
{
	const bool is_site_fault = r->code == BACKEND_WANTS_LOGIN || (r->code >= 500 && !justifies_bounce(d, rc, r));
	enum outcome outcome = OUTCOME_FAILED;
	char reply[256];

	if (rc->alias != NULL && r->code == 550 && bytes_starts(r->text, BYTES_LIT("5.1.1"))) {
		(void)snprintf(reply, sizeof(reply), TARGET_NOT_READY);
		outcome = outcome_of_scope(cause_scope(CAUSE_NOT_READY));
	} else if (is_site_fault) {
		(void)snprintf(reply, sizeof(reply), "451 4.3.5 %.40s refuses mail that the frontend accepts: %u %.*s",
		               d->server, r->code, BYTES_FMT(bytes_sub(r->text, 0, 150)));
	} else {
		(void)snprintf(reply, sizeof(reply), "%u %.*s", r->code, BYTES_FMT(bytes_sub(r->text, 0, 200)));
		outcome = outcome_of_lmtp(&d->lease.link->base.report, r);
	}
	timed_request_progress(&d->request);
	answer(rc, outcome, reply);
}

static void flight_done(struct fe_delivery *d)
{
	if (!all_answered(d)) {
		(void)master_losses_add(&d->deaths, MASTER_LEFT, d->epoch);
		again(d, "the backend is no longer the master");
		return;
	}
	lmtp_lease_end(&d->lease, true);
	over(d);
}

/* Replies come in the order of what was sent: MAIL, each RCPT, DATA, then one for each recipient that was accepted. */
static void on_reply(void *arg, const struct lmtp_reply *r)
{
	struct fe_delivery *d = arg;
	size_t n = d->replies++;

	/* Waiting for a mailbox that has moved is not this server's fault. */
	if (is_not_master(r) && cause_of_error(&d->lease.link->base.report, lmtp_reply_explanation(r)) == CAUSE_MOVING)
		timed_request_end(&d->request, OUTCOME_IGNORED, BYTES_NONE);
	if (n == 0) {
		if (r->code != 250)
			(void)snprintf(d->why, sizeof(d->why), "MAIL: %u %.*s", r->code,
			               BYTES_FMT(bytes_sub(r->text, 0, 100)));
		if (r->code >= 500 || r->code == BACKEND_WANTS_LOGIN) {
			for (size_t i = 0; i < d->sent_count; i++)
				take_final(d, d->recipients[d->sent[i]], r);
		}
	} else if (n <= d->sent_count) {
		struct fe_recipient *rc = d->recipients[d->sent[n - 1]];

		if (r->code == 250)
			d->accepted[d->accepted_count++] = d->sent[n - 1];
		else if (rc->folder != NULL && r->code == 450 &&
		         bytes_search(r->text, BYTES_LIT("[XUNFILTERED]")) < r->text.n)
			bypass_scripts(d, rc);
		else if (!rc->is_answered && !is_not_master(r) && r->code != 503)
			take_final(d, rc, r);
	} else if (n == d->sent_count + 1) {
		if (r->code == 354 && d->accepted_count > 0) {
			if (!d->has_data)
				send_message(d);
			return;
		}
		d->has_data = false; /* if it is out, the backend drops it */
		if (r->code == 354) {
			again(d, "the backend wants a message for nobody");
		} else if (all_answered(d)) {
			conn_write(d->lease.link->base.conn, BYTES_LIT("RSET\r\n"));
			lmtp_lease_end(&d->lease, false);
			over(d);
		} else {
			again(d, "the backend does not take the message");
		}
	} else {
		struct fe_recipient *rc = d->recipients[d->accepted[n - d->sent_count - 2]];

		if (!is_not_master(r))
			take_final(d, rc, r);
		if (n - d->sent_count - 1 == d->accepted_count)
			flight_done(d);
	}
}

/* The recipients of this flight are deferred. Those of other servers still get their own. */
static void refuse_resend(struct fe_delivery *d, const char *why)
{
	char reply[256];

	(void)snprintf(reply, sizeof(reply), "451 4.3.0 %s", why);
	for (size_t i = 0; i < d->sent_count; i++) {
		if (!d->recipients[d->sent[i]]->is_answered)
			answer(d->recipients[d->sent[i]], OUTCOME_FAILED, reply);
	}
	log_event(LOG_WARNING, "frontend.lmtp.not_resent", LOG_STR("server", d->server), LOG_STR("why", why));
}

static void on_lost(void *arg, enum master_end end, const char *why)
{
	struct fe_delivery *d = arg;
	const char *refusal = NULL;

	if (d->lease.is_shed)
		timed_request_refused(&d->request, OUTCOME_SHED);
	if (d->is_sent)
		refusal = master_losses_add(&d->deaths, end, d->epoch);
	if (refusal != NULL)
		refuse_resend(d, refusal);
	again(d, why);
}

static const struct lmtp_lease_events lease_events = { on_ready, on_reply, on_lost };

static void fly(void *arg)
{
	struct fe_delivery *d = arg;
	struct outcomes *outcomes = d->shard->fe->outcomes;
	char address[LOCATIONS_ADDRESS_MAX];

	choose_server(d);
	timed_request_begin(&d->request, outcomes_row(outcomes, d->server, TRAFFIC_LMTP),
	                    (struct outcome_event){ .user = d->user }, d->message->size);
	if (!locations_master(d->shard->fe->locations, d->server, SERVICE_LMTP, address, &d->epoch)) {
		again(d, "the server has no master");
		return;
	}
	d->is_refused = d->losses == 0 && !outcomes_is_worth_trying(outcomes, d->server, TRAFFIC_LMTP, d->user);
	if (d->is_refused) {
		again(d, locations_is_down(d->shard->fe->locations, d->server) ? "the server is down"
		                                                               : "the server has stopped answering");
		return;
	}
	if (peer_link_rests(address)) {
		again(d, "TLS with the server cannot be had");
		return;
	}
	lmtp_lease_begin(&d->lease, d->shard, d->server, address);
}

struct fe_delivery *fe_deliver(struct fe_shard *sh, struct fe_message *m, struct fe_recipient **recipients,
                               size_t count, loop_fn *done, void *arg)
{
	struct fe_delivery *d = must_calloc(1, sizeof(*d));

	d->shard = sh;
	d->began_ns = clock_mono_ns();
	d->message = m;
	m->refs++;
	d->count = count;
	d->user = lmtp_turn_key(bytes_of(recipients[0]->address));
	d->lease = (struct lmtp_lease){ .events = &lease_events, .arg = d, .recipient = d->user };
	d->recipients = must_calloc(count, sizeof(*d->recipients));
	memcpy(d->recipients, recipients, count * sizeof(*recipients));
	d->sent = must_calloc(count, sizeof(*d->sent));
	d->accepted = must_calloc(count, sizeof(*d->accepted));
	d->done = done;
	d->arg = arg;
	d->deadline_ms = loop_now_ms(sh->loop) + FRONTEND_PATIENCE_MS;
	d->timer = timer_new(sh->loop, fly, d);
	fly(d);
	return d;
}

void fe_delivery_cancel(struct fe_delivery *d)
{
	d->is_cancelled = true;
	lmtp_lease_end(&d->lease, false);
	over(d);
}
