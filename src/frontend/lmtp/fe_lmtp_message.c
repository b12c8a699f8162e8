/* fe_lmtp_message.c - DATA at the frontend: reads the message, starts a delivery to each server, and replies for each
 * RCPT. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "alloc.h"
#include "fe_lmtp_session.h"
#include "fe_waiting_mail.h"
#include "trace.h"
#include "trace_header.h"

struct fe_lmtp_waiter {
	struct fe_lmtp *session;
	size_t at;
};

static void name_message(struct fe_lmtp *s)
{
	struct arena a = { 0 };
	const struct trace_header header = trace_header_describe(buffer_bytes(&s->body), trace_records_subjects(), &a);

	buffer_add(&s->msgid, header.msgid);
	buffer_add(&s->queue, header.queue);
	buffer_add(&s->author, header.author);
	buffer_add(&s->subject, header.subject);
	arena_fini(&a);
	if (!s->is_over_size && s->no_room == NULL)
		s->size = s->body.n;
}

/* All servers have answered. */
static void finish(struct fe_lmtp *s)
{
	line_session_enter(&s->line, LINE_COMMAND);
	for (size_t i = 0, count; i < s->rcpt_count; i += count) {
		const struct fe_recipient *r;

		count = fe_recipients_of_rcpt(&s->rcpts[i], s->rcpt_count - i);
		r = fe_recipients_verdict(&s->rcpts[i], count);
		for (const struct fe_recipient *other = &s->rcpts[i]; other < &s->rcpts[i + count]; other++) {
			if (other != r)
				fe_waiting_note_reply(s, bytes_of(other->address), other, other->reply);
		}
		(void)atomic_fetch_add(r->reply[0] == '2' ? &s->fe->accepted : &s->fe->refused, 1);
		if (r->reply[0] != '4')
			fe_lmtp_finish_rcpt(s, r);
		fe_lmtp_verdict(s, fe_recipient_rcpt(r), r, r->reply);
	}
	free(s->deliveries);
	free(s->waiters);
	s->deliveries = NULL;
	s->waiters = NULL;
	s->delivery_count = 0;
	fe_lmtp_reset(s);
	if (s->is_leaving)
		fe_lmtp_say_notice(s);
	else
		conn_pause(s->line.conn, false);
}

static void delivered(void *arg)
{
	struct fe_lmtp_waiter *w = arg;
	struct fe_lmtp *s = w->session;

	s->deliveries[w->at] = NULL;
	if (--s->deliveries_left == 0)
		finish(s);
}

static void deliver(struct fe_lmtp *s)
{
	struct fe_message *m = fe_message_new(s->fe, buffer_bytes(&s->from), s->is_utf8);
	struct fe_recipient **group = must_calloc(s->rcpt_count, sizeof(*group));
	bool *taken = must_calloc(s->rcpt_count, sizeof(*taken));

	fe_lmtp_identify(s, m);
	m->share = s->share;
	s->share = (struct inflight_share){ 0 };
	m->origin = must_strdup(conn_peer(s->line.conn));
	fe_message_adopt_body(m, &s->body);
	s->deliveries = must_calloc(s->rcpt_count, sizeof(*s->deliveries));
	s->waiters = must_calloc(s->rcpt_count, sizeof(*s->waiters));
	line_session_enter(&s->line, FLMTP_DELIVERING);
	conn_pause(s->line.conn, true);
	s->deliveries_left = 0;
	for (size_t i = 0; i < s->rcpt_count; i++) {
		struct fe_lmtp_waiter *w;
		size_t count = 0;

		if (taken[i] || s->rcpts[i].is_answered)
			continue;
		for (size_t k = i; k < s->rcpt_count; k++) {
			if (!taken[k] && !s->rcpts[k].is_answered &&
			    strcmp(s->rcpts[k].server, s->rcpts[i].server) == 0) {
				taken[k] = true;
				group[count++] = &s->rcpts[k];
			}
		}
		w = &s->waiters[s->delivery_count];
		*w = (struct fe_lmtp_waiter){ s, s->delivery_count };
		s->deliveries_left++;
		s->deliveries[s->delivery_count++] = fe_deliver(s->base.shard, m, group, count, delivered, w);
	}
	fe_message_unref(m);
	free(group);
	free(taken);
	if (s->delivery_count == 0)
		finish(s); /* all recipients discard the message */
}

static void end_of_data(struct fe_lmtp *s)
{
	char text[160] = "552 5.3.4 the message is larger than maxmessagesize";

	line_session_enter(&s->line, LINE_COMMAND);
	if (s->probe_id[0] != '\0') {
		fe_lmtp_probe_end(s);
		return;
	}
	lmtp_data_replace_nuls(&s->body);
	name_message(s);
	if (s->no_room != NULL) {
		(void)snprintf(text, sizeof(text), "452 4.3.1 %s", s->no_room);
	} else if (!s->is_over_size) {
		deliver(s);
		return;
	}
	for (size_t i = 0; i < s->rcpt_count; i++) {
		if (!s->rcpts[i].shares_rcpt)
			fe_lmtp_verdict(s, fe_recipient_rcpt(&s->rcpts[i]), &s->rcpts[i], text);
	}
	fe_lmtp_reset(s);
}

void fe_lmtp_cmd_data(struct line_session *line, const struct lmtp_command *cmd)
{
	struct fe_lmtp *s = fe_lmtp_of(line);

	(void)cmd;
	if (!s->has_mail || (s->rcpt_count == 0 && s->probe_id[0] == '\0')) {
		line_session_reply(&s->line, s->has_mail ? "503 5.5.1 no recipient is valid" : "503 5.5.1 MAIL first");
		return;
	}
	line_session_enter(line, FLMTP_BODY);
	s->data = (struct lmtp_data){ 0 };
	line_session_reply(&s->line, "354 go ahead");
}

bool fe_lmtp_read_body(struct fe_lmtp *s)
{
	struct bytes in = conn_input(s->line.conn);
	size_t before = s->body.n, used;
	enum lmtp_data_result result;

	result = lmtp_data_take(&s->data, in, &s->body,
	                        s->is_over_size || s->no_room != NULL ? 0 : (size_t)s->fe->max_message,
	                        &s->is_over_size, &used);
	if (s->body.n > before && !inflight_set(&s->fe->inflight, &s->share, s->body.n)) {
		s->no_room = s->share.refusal;
		buffer_fini(&s->body);
		(void)inflight_set(&s->fe->inflight, &s->share, 0);
	}
	conn_consume(s->line.conn, used);
	if (result == LMTP_DATA_END)
		end_of_data(s);
	else
		fe_lmtp_await_turn(s);
	return result == LMTP_DATA_END;
}

void fe_lmtp_cancel_deliveries(struct fe_lmtp *s)
{
	for (size_t i = 0; i < s->delivery_count; i++) {
		if (s->deliveries[i] != NULL)
			fe_delivery_cancel(s->deliveries[i]);
	}
	free(s->deliveries);
	free(s->waiters);
}
