/* lmtp_verdict.c - the last word on a recipient carries the delivery's id. Refusals are logged here; what is stored is
 * logged by the writer. */
#include "lmtp_private.h"
#include "lmtp_route.h"

#include <stdlib.h>
#include <sys/random.h>

#include "clock.h"
#include "deferrals.h"
#include "naming.h"
#include "trace_header.h"

void lmtp_name_delivery(struct lmtp_session *s, const struct lmtp_command *mail)
{
	uint8_t own[LMTP_OP_ID_SIZE] = { 0 };

	if (!mail->has_op_id && getrandom(own, sizeof(own), 0) != (ssize_t)sizeof(own))
		abort(); /* so few bytes always come */
	trace_id_write(mail->has_op_id ? mail->op_id : own, s->id);
	s->began_ns = clock_mono_ns();
	s->from = arena_copy(&s->arena, mail->address);
	s->size = mail->size;
	client_set_peer(&s->client, s->line.identity.is_proxy ? mail->client : BYTES_NONE);
}

void lmtp_describe(const struct client *c, struct intent_origin *o)
{
	const struct lmtp_session *s = (const struct lmtp_session *)c;

	o->id = bytes_of(s->id);
	o->via = BYTES_LIT("LMTP");
	o->began_ns = s->began_ns;
}

const struct intent_origin *lmtp_origin(const struct lmtp_session *s, struct arena *a)
{
	struct intent_origin *o = client_origin(&s->client, a);
	const struct bytes message = bytes_from(buffer_bytes(&s->body), s->body_start);
	const struct trace_header header = trace_header_describe(message, trace_records_subjects(), a);

	o->msgid = header.msgid;
	o->queue = header.queue;
	o->author = header.author;
	o->subject = header.subject;
	o->sender = s->from.n > 0 ? arena_copy(a, s->from) : BYTES_LIT("<>");
	return o;
}

void lmtp_verdict(struct lmtp_session *s, const struct intent_origin *o, struct bytes recipient, const char *text,
                  enum cause cause)
{
	struct buffer user = { 0 };
	struct arena a = { 0 };

	text = naming_guard_reply(s->backend->cfg, text);
	if (o == NULL)
		o = lmtp_origin(s, &a);
	if (text[0] != '2') {
		lmtp_route_user(s->backend, recipient, config_switch(s->backend->cfg, "lmtp_downcase_rcpt"), &user);
		trace_tell(&(struct trace_line){
			.kind = text[0] == '5' ? TRACE_REFUSED : TRACE_DEFERRED,
			.text = { [TRACE_ID] = o->id,
		                  [TRACE_MSGID] = o->msgid,
		                  [TRACE_FROM] = o->sender,
		                  [TRACE_AUTHOR] = o->author,
		                  [TRACE_SUBJECT] = o->subject,
		                  [TRACE_TO] = recipient,
		                  [TRACE_USER] = buffer_bytes(&user),
		                  [TRACE_QUEUE] = o->queue,
		                  [TRACE_CLIENT] = o->client,
		                  [TRACE_VIA] = o->via,
		                  [TRACE_WHY] = bytes_of(text) },
			.number = { [TRACE_SIZE] = s->size, [TRACE_DUR] = (clock_mono_ns() - o->began_ns) / 1000 },
		});
		buffer_fini(&user);
	}
	deferrals_note(recipient, bytes_of(text));
	if (text[0] == '4')
		line_session_report_cause(&s->line, cause);
	lmtp_say(s, trace_reply(&a, text, o->id));
	arena_fini(&a);
}
