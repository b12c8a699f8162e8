/* fe_imap_resume.c - a client's session outlives the connection where its mailbox is selected.
 *
 * Backends tell with the news of the selected mailbox what the client knows once it has them: a ticket, of which the
 * frontend reads only the mailbox's name. The news go to the client when all of them are there, so it knows exactly
 * what the ticket says. When the connection is lost the next master is given the ticket (XRESUME) before any other
 * command. Backends of earlier versions give none: then the client is told BYE. */
#include <stdlib.h>
#include <string.h>

#include "base64.h"
#include "fe_imap.h"
#include "fe_imap_command.h"
#include "fe_imap_link.h"
#include "fe_imap_notify.h"
#include "log.h"
#include "words.h"

#define TICKET "* XTICKET ("
#define SAVED "* XSAVED ("
#define TAG "FR "

/* What stands between the parentheses, HEAD before it. */
static struct bytes inside(struct bytes segment, struct bytes head)
{
	struct bytes rest = bytes_from(segment, head.n);

	return bytes_sub(rest, 0, bytes_find(rest, ')'));
}

/* Whether that is, or becomes, the session's mailbox; not one that it has left meanwhile. */
static bool is_about_selected(const struct imap_link *l)
{
	const struct fe_imap *s = l->session;

	return s->selected.link == l || (s->cmd.link == l && s->cmd.is_sent && !fe_has_selected(s));
}

/* The encoded name in TICKET, "2 id name ..."; empty if it has none. */
static struct bytes name_in(struct bytes ticket)
{
	struct bytes version, id, name;

	return words_next(&ticket, &version) && bytes_equal_str(version, "2") && words_next(&ticket, &id) &&
	                       words_next(&ticket, &name)
	               ? name
	               : BYTES_NONE;
}

/* TICKET is about to replace the session's: a different name in it means that the mailbox was renamed. */
static void note_rename(struct fe_imap *s, struct bytes ticket)
{
	const struct bytes encoded = name_in(ticket);
	struct buffer name = { 0 };

	if (fe_has_selected(s) && encoded.n > 0 && !bytes_equal(encoded, name_in(buffer_bytes(&s->selected.ticket))) &&
	    base64_decode(&name, encoded)) {
		buffer_clear(&s->selected.name);
		buffer_add(&s->selected.name, buffer_bytes(&name));
		s->selected.renamed_in = s->cmd.number;
	}
	buffer_fini(&name);
}

static void keep_ticket(struct imap_link *l)
{
	struct buffer *ticket = &l->session->selected.ticket;

	if (is_about_selected(l)) {
		note_rename(l->session, buffer_bytes(&l->ticket));
		buffer_clear(ticket);
		buffer_add(ticket, buffer_bytes(&l->ticket));
	}
	buffer_clear(&l->ticket);
}

bool fe_resume_is_ticket(struct imap_link *l, struct bytes segment, bool has_news)
{
	if (bytes_starts(segment, BYTES_LIT(TICKET))) {
		buffer_clear(&l->ticket);
		buffer_add(&l->ticket, inside(segment, BYTES_LIT(TICKET)));
		buffer_clear(&l->collect);
		l->has_news = has_news;
		if (!has_news)
			keep_ticket(l);
		return true;
	}
	if (!bytes_starts(segment, BYTES_LIT(SAVED)))
		return false;
	if (is_about_selected(l)) {
		buffer_clear(&l->session->selected.saved);
		buffer_add(&l->session->selected.saved, inside(segment, BYTES_LIT(SAVED)));
	}
	return true;
}

void fe_resume_pass_news(struct imap_link *l)
{
	struct fe_imap *s = l->session;

	l->has_news = false;
	keep_ticket(l);
	if (fe_imap_is_news(s, l))
		fe_imap_write(s, buffer_bytes(&l->collect));
	buffer_fini(&l->collect);
}

bool fe_resume_may(const struct fe_imap *s)
{
	return s->selected.ticket.n > 0;
}

static bool is_awaited_at(const struct fe_imap *s, const struct imap_link *l)
{
	return fe_has_selected(s) && s->selected.link == NULL && strcmp(s->selected.server, l->base.server) == 0;
}

bool fe_resume_begin(struct fe_imap *s, struct imap_link *l)
{
	struct buffer out = { 0 };

	if (!is_awaited_at(s, l))
		return false;
	if (!l->can_resume) {
		fe_imap_selected_lost(s, "its new master cannot go on with a session");
		return true;
	}
	if (l->is_resuming)
		return true;
	l->is_resuming = true;
	imap_link_enable(l);
	buffer_addf(&out, TAG "XRESUME {%zu+}\r\n", s->selected.ticket.n);
	buffer_add(&out, buffer_bytes(&s->selected.ticket));
	buffer_addf(&out, " {%zu+}\r\n", s->selected.saved.n);
	buffer_add(&out, buffer_bytes(&s->selected.saved));
	buffer_add_str(&out, "\r\n");
	imap_link_command(l, buffer_bytes(&out));
	buffer_fini(&out);
	return true;
}

static void resume_refused(struct fe_imap *s, struct imap_link *l, const struct imap_response *r)
{
	const bool is_missing = bytes_equal_nocase_str(r->code, "NONEXISTENT");
	char *why;

	if (!is_awaited_at(s, l)) {
		fe_imap_link_ready(s, l);
		return;
	}
	if ((is_missing || bytes_starts(r->code, BYTES_LIT("XNOTMASTER"))) && fe_moved_search(s, is_missing)) {
		fe_watch_lost(s, s->selected.server);
		if (s->cmd.link == l)
			fe_imap_link_deposed(s, l);
		else
			imap_link_drop(l);
		return;
	}
	why = bytes_to_str(r->rest);
	if (is_missing || bytes_equal_nocase_str(r->code, "NOPERM"))
		fe_imap_bye(s, why);
	else
		fe_imap_selected_lost(s, why);
	free(why);
}

bool fe_resume_is_answer(struct imap_link *l, struct bytes segment)
{
	struct fe_imap *s = l->session;
	struct imap_response r = { 0 };

	if (!l->is_resuming || !bytes_starts(segment, BYTES_LIT(TAG)))
		return false;
	l->is_resuming = false;
	if (!imap_response_parse(segment, &r) || !bytes_equal_nocase_str(r.word, "OK")) {
		resume_refused(s, l, &r);
		return true;
	}
	if (is_awaited_at(s, l))
		fe_selected_opened(s, l);
	else
		imap_link_unselect(l); /* the client has left it meanwhile, or it has moved */
	log_event(LOG_DEBUG, "frontend.imap.resumed", LOG_U64("conn", s->id), LOG_STR("server", l->base.server),
	          LOG_STR("backend", l->base.address));
	fe_imap_link_ready(s, l);
	return true;
}
