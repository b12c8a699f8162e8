/* fe_imap_watch.c - what a client hears without asking (NOTIFY) goes on when a server is lost.
 *
 * The session dials the next master by itself, puts the selected mailbox back if that was there, and asks anew for what
 * the client wants to hear of, with the STATUS of each mailbox: so the client knows what happened meanwhile. If no
 * master comes in time it is told NOTIFICATIONOVERFLOW. */
#include <stdlib.h>

#include "fe_imap.h"
#include "fe_imap_link.h"
#include "fe_imap_notify.h"
#include "words.h"

static void look(void *arg);

static void wait_more(struct fe_imap *s)
{
	uint64_t now = loop_now_ms(s->base.shard->loop);

	if (s->watch.timer == NULL)
		s->watch.timer = timer_new(s->base.shard->loop, look, s);
	timer_start(s->watch.timer, fe_wait_ms(&s->watch.wait, s->watch.deadline_ms, now), 0);
}

/* A server that the watched mailboxes have left is not waited for. */
static void forget_unwatched(struct fe_imap *s)
{
	struct buffer watched = { 0 };
	struct bytes rest = buffer_bytes(&s->watch.lost), word;

	while (words_next(&rest, &word)) {
		if (fe_notify_watches(s, word) && !bytes_has_word(buffer_bytes(&watched), word))
			buffer_addf(&watched, "%.*s ", BYTES_FMT(word));
	}
	buffer_fini(&s->watch.lost);
	s->watch.lost = watched;
}

/* Dial the servers that were lost; those that cannot be yet stay in the list. */
static void look(void *arg)
{
	struct fe_imap *s = arg;
	struct buffer lost = { 0 };
	struct bytes rest, word;
	bool is_late = loop_now_ms(s->base.shard->loop) >= s->watch.deadline_ms;

	fe_moved_follow(s);
	forget_unwatched(s);
	if (fe_has_selected(s) && s->selected.link == NULL &&
	    !bytes_has_word(buffer_bytes(&s->watch.lost), bytes_of(s->selected.server))) {
		buffer_add_str(&s->watch.lost, s->selected.server);
		buffer_add_u8(&s->watch.lost, ' ');
	}
	buffer_add(&lost, buffer_bytes(&s->watch.lost));
	rest = buffer_bytes(&lost);
	while (!s->is_leaving && words_next(&rest, &word)) {
		char *server = bytes_to_str(word);
		const char *why;
		struct imap_link *l = imap_link_get(s, server, &why);

		if (l == NULL && locations_is_down(fe_imap_locations(s), server))
			is_late = true;
		/* One that was there already: the selected mailbox has moved to it. */
		if (l != NULL && fe_link_is_ready(&l->base) && !s->is_leaving) {
			fe_watch_dialled(s, l);
			fe_imap_link_ready(s, l);
		}
		free(server);
	}
	buffer_fini(&lost);
	if (s->is_leaving || s->watch.lost.n == 0)
		return;
	if (!is_late) {
		wait_more(s);
		return;
	}
	if (fe_has_selected(s) && s->selected.link == NULL &&
	    bytes_has_word(buffer_bytes(&s->watch.lost), bytes_of(s->selected.server)))
		fe_imap_selected_lost(s, "no other member has become its master");
	else
		fe_notify_overflow(s);
	buffer_fini(&s->watch.lost);
}

void fe_watch_lost(struct fe_imap *s, const char *server)
{
	if (!fe_notify_is_wanted(s))
		return;
	if (s->watch.lost.n == 0)
		s->watch.deadline_ms = loop_now_ms(s->base.shard->loop) + FRONTEND_PATIENCE_MS;
	buffer_add_str(&s->watch.lost, server);
	buffer_add_u8(&s->watch.lost, ' ');
	wait_more(s);
}

void fe_watch_dialled(struct fe_imap *s, struct imap_link *l)
{
	struct buffer others = { 0 };
	struct bytes rest = buffer_bytes(&s->watch.lost), word;

	while (words_next(&rest, &word)) {
		if (bytes_equal_str(word, l->base.server)) {
			l->is_watching = l->wants_status = true;
			continue;
		}
		buffer_add(&others, word);
		buffer_add_u8(&others, ' ');
	}
	buffer_fini(&s->watch.lost);
	s->watch.lost = others;
}

void fe_watch_end(struct fe_imap *s)
{
	timer_free(&s->watch.timer);
	buffer_fini(&s->watch.lost);
}
