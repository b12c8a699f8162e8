/* fe_imap_slowed.c - lists or clears slowed addresses in the process that checks this frontend's passwords. */
#include "fe_imap_slowed.h"

#include "imap_writer.h"
#include "login_channel.h"
#include "login_counts.h"

static void write_slowed(struct fe_imap *s, struct bytes json)
{
	struct buffer line = { 0 };

	buffer_add_str(&line, "* XSLOWED ");
	imap_write_string(&line, json, false);
	buffer_add_str(&line, "\r\n");
	fe_imap_write(s, buffer_bytes(&line));
	buffer_fini(&line);
}

static void on_slowed_answer(void *session, const struct login_message *answer)
{
	struct fe_imap *s = session;

	if (s->is_leaving)
		return;
	if (answer == NULL) {
		fe_imap_end(s, "NO", "[UNAVAILABLE] " LOGIN_CHANNEL_SILENT);
	} else if (answer->data.n == 0) {
		fe_imap_end(s, "NO", "[UNAVAILABLE] the login process is of an earlier release");
	} else {
		write_slowed(s, answer->data);
		fe_imap_end(s, "OK", "done");
	}
}

static void cancel_slowed_call(void *call)
{
	login_call_cancel(call);
}

static enum fe_step ask_login_process_for_slowed(struct fe_imap *s, struct bytes address)
{
	struct login_call *call = arena_alloc(&s->cmd.arena, sizeof(*call));

	*call = (struct login_call){ .answered = on_slowed_answer, .arg = s };
	arena_on_free(&s->cmd.arena, cancel_slowed_call, call);
	login_call_send(call, (struct login_message){ .kind = WIRE_PING, .flags = WIRE_ASKS_SLOWED, .peer = address });
	return FE_WAITS;
}

static enum fe_step list_or_clear_slowed(struct fe_imap *s, struct bytes address)
{
	struct buffer json = { 0 };
	struct fault why;

	if (login_channel_is_used())
		return ask_login_process_for_slowed(s, address);
	if (!login_service_list_or_clear(fe_imap_frontend(s)->login_service, address, &json, &why))
		return fe_imap_reply(s, "BAD", why.what);
	write_slowed(s, buffer_bytes(&json));
	buffer_fini(&json);
	return fe_imap_reply(s, "OK", "done");
}

enum fe_step fe_imap_list_slowed(struct fe_imap *s)
{
	return list_or_clear_slowed(s, BYTES_NONE);
}

enum fe_step fe_imap_unblock(struct fe_imap *s, struct bytes address)
{
	struct throttle_address parsed;
	struct fault why;

	if (!throttle_address_parse(address, &parsed, &why))
		return fe_imap_reply(s, "BAD", why.what);
	return list_or_clear_slowed(s, address);
}
