/* ticket.c - writing tickets; cmd_xresume.c reads them. */
#include "ticket.h"

#include <string.h>

#include "base64.h"
#include "context.h"
#include "move_target.h"
#include "selected.h"
#include "seqset.h"
#include "store.h"

static bool wants_tickets(const struct session *s)
{
	return (s->features & IMAP_F_RESUME) != 0 && s->state == SESSION_SELECTED;
}

static void add_set(struct buffer *to, const uint32_t *uids, size_t count)
{
	struct arena a = { 0 };
	size_t ranges;
	const struct seq_range *at = selected_uid_ranges(uids, count, &a, &ranges);

	if (ranges == 0)
		buffer_add_u8(to, '-');
	else
		seqset_write(to, at, ranges);
	arena_fini(&a);
}

static void add_recent(struct buffer *to, const struct selected *selected)
{
	for (size_t i = 0; i < selected->recent_count; i++)
		buffer_addf(to, "%s%u:%u", i == 0 ? "" : ",", selected->recents[i].first - 1,
		            selected->recents[i].last);
	if (selected->recent_count == 0)
		buffer_add_u8(to, '-');
}

/* Which mailbox it is: by its number here, or, once all members know that form, by the id that it keeps at another
 * server, and by its name, under which it is found there. */
static void add_mailbox(struct buffer *to, struct session *s)
{
	struct store_view *v = NULL;
	struct mailbox m;

	if (store_set_level(s->backend->stores) >= STORE_LEVEL_ARRIVE)
		v = backend_view(s->backend, NULL);
	if (v != NULL && selected_mailbox(s->selected, v, &m, NULL) == STORE_OK) {
		buffer_add_str(to, "2 ");
		mail_mailbox_id(s->user.server, &m, to);
		buffer_add_u8(to, ' ');
		base64_encode(to, m.name);
	} else {
		buffer_addf(to, "1 %llu", (unsigned long long)s->selected->id);
	}
	store_view_close(&v);
}

static void add_ticket(struct buffer *to, struct session *s)
{
	const struct selected *selected = s->selected;

	add_mailbox(to, s);
	buffer_addf(to, " %u %u %u %llu %u %zu %llu %u ", selected->uidvalidity,
	            (selected->is_examine ? 1u : 0) | (selected->hears_annotations ? 2u : 0), selected->last_uid,
	            (unsigned long long)selected->modseq, selected->modseq_uid, selected->count,
	            (unsigned long long)selected->sum, selected->keyword_stamp);
	add_set(to, selected->gone, selected->gone_count);
	buffer_add_u8(to, ' ');
	add_recent(to, selected);
	contexts_write_tags(selected, to);
}

/* "$", if it is another than before. */
static void send_saved(struct session *s)
{
	struct buffer out = { 0 };

	if (!s->selected->saved_is_new)
		return;
	s->selected->saved_is_new = false;
	buffer_add_str(&out, "* XSAVED (");
	add_set(&out, s->selected->saved, s->selected->saved_count);
	if (out.n > TICKET_MOST)
		out.n = strlen("* XSAVED (");
	buffer_add_str(&out, ")\r\n");
	session_send(s, &out);
}

static bool is_due(const struct session *s)
{
	const struct selected *selected = s->selected;
	const struct ticket_sent *t = &selected->sent;

	/* What else there is changes with one of these. */
	return selected->tags_are_new || t->modseq != selected->modseq || t->modseq_uid != selected->modseq_uid ||
	       t->sum != selected->sum || t->last_uid != selected->last_uid;
}

void ticket_begin_news(struct session *s)
{
	s->collects_news = wants_tickets(s);
}

void ticket_give_up(struct session *s)
{
	struct buffer news = s->news;

	s->news = (struct buffer){ 0 };
	s->collects_news = false;
	session_send(s, &news);
}

void ticket_send(struct session *s)
{
	struct selected *selected = s->selected;
	struct buffer out = { 0 };

	if (!wants_tickets(s)) {
		ticket_give_up(s);
		return;
	}
	s->collects_news = false;
	send_saved(s);
	if (is_due(s) || s->news.n > 0) {
		buffer_add_str(&out, "* XTICKET (");
		add_ticket(&out, s);
		if (out.n > TICKET_MOST)
			out.n = strlen("* XTICKET (");
		buffer_add_u8(&out, ')');
		if (s->news.n > 0)
			buffer_addf(&out, " {%zu}", s->news.n);
		buffer_add_str(&out, "\r\n");
		if (s->news.n > 0) {
			buffer_add(&out, buffer_bytes(&s->news));
			buffer_add_str(&out, "\r\n");
		}
		session_send(s, &out);
		selected->tags_are_new = false;
		selected->sent = (struct ticket_sent){ selected->modseq, selected->sum, selected->modseq_uid,
			                               selected->last_uid };
	}
	buffer_fini(&s->news);
}
