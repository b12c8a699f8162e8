/* fe_imap_output.c - what goes to the client: whole responses, one after the other, whichever server they are from. */
#include <stdarg.h>
#include <string.h>

#include "fe_imap.h"
#include "fe_imap_link.h"
#include "imap_refusal.h"
#include "imap_writer.h"

void fe_imap_write(struct fe_imap *s, struct bytes b)
{
	if (s->output.from == NULL && !s->output.is_cut)
		conn_write(s->conn, b);
	else
		buffer_add(&s->output.held, b);
}

bool fe_imap_is_held(const struct fe_imap *s, const struct imap_link *l)
{
	return s->output.is_cut ? s->cmd.link != l : s->output.from != NULL && s->output.from != l;
}

void fe_imap_passed(struct fe_imap *s, struct imap_link *l, bool has_more)
{
	bool has_ended = (s->output.from == l || s->output.is_cut) && !has_more;

	s->output.is_cut = false;

	if (has_more)
		s->output.from = l;
	if (!has_ended)
		return;
	s->output.from = NULL;
	if (!s->output.is_awaited && s->output.held.n == 0)
		return;
	s->output.is_awaited = false;
	conn_write_buffer(s->conn, &s->output.held);
	LIST_EACH(m, &s->links)
	{
		struct imap_link *other = LIST_OBJECT(m, struct imap_link, in_session);

		if (other != l)
			conn_pause(other->base.conn, false);
	}
	conn_kick(s->conn);
}

bool fe_imap_is_news(const struct fe_imap *s, const struct imap_link *l)
{
	return l == s->selected.link || s->notify != NULL;
}

void fe_imap_say(struct fe_imap *s, const char *fmt, ...)
{
	struct buffer out = { 0 };
	va_list ap;

	va_start(ap, fmt);
	buffer_vaddf(&out, fmt, ap);
	va_end(ap);
	buffer_add_str(&out, "\r\n");
	fe_imap_write(s, buffer_bytes(&out));
	buffer_fini(&out);
}

void fe_imap_answer(struct fe_imap *s, struct bytes tag, const char *status, const char *text)
{
	const struct bytes all = bytes_of(text);
	const size_t code_end = text[0] == '[' && strcmp(status, "NO") == 0 ? bytes_find(all, ']') : all.n;
	struct buffer out = { 0 };

	buffer_add(&out, tag);
	buffer_addf(&out, " %s ", status);
	imap_write_text(&out, bytes_sub(all, 0, code_end + 2));
	if (code_end + 2 < all.n)
		imap_write_refusal(&out, bytes_sub(all, 1, code_end - 1), bytes_from(all, code_end + 2));
	buffer_add_str(&out, "\r\n");
	fe_imap_write(s, buffer_bytes(&out));
	buffer_fini(&out);
}

void fe_imap_bye(struct fe_imap *s, const char *text)
{
	if (s->is_dead)
		return;
	fe_trace_note(s, "(disconnected)", text);
	s->is_leaving = true;
	fe_imap_say(s, "* BYE %s", text);
	conn_close(s->conn);
}
