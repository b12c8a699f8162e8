/* dir_hold.c - records that may be older than their servers, from which no term must be granted.
 *
 * An old record may name a member as in sync that has since fallen behind, and its next epochs have been granted
 * before. A record is held by an import, and all records are held when one daemon knows a term that the store lacks.
 * dir_first.c ends a hold.
 *
 * A store that was replaced by an old copy looks like one that was restarted. So after a start, a server with a missing
 * member gets no term until a daemon that was running before has confirmed its epoch, for CONFIRM_MS at most. */
#include "dir_session.h"
#include "known_epochs.h"
#include "location.h"
#include "log.h"
#include "option_words.h"

/* Longer than a running daemon pauses between two attempts to connect. */
#define CONFIRM_MS 6000
/* Members repeat a refused request immediately, so the refusal is delayed. Shorter than any peer_timeout_ms. */
#define REFUSAL_DELAY_MS 500

/* SHOWN is what a daemon knows; epoch 0: hold the record in any case. */
static void submit_hold(struct directory *d, const struct server *s, const struct term *shown)
{
	struct dir_change *c = change_new(CHANGE_HOLD);

	c->server = arena_copy(&c->arena, bytes_of(s->name));
	c->wanted.epoch = shown->epoch;
	c->wanted.master = arena_copy(&c->arena, shown->master);
	c->wanted.in_sync = arena_copy(&c->arena, shown->in_sync);
	dir_writer_submit(d->writer, c);
}

static bool must_wait(const struct directory *d, const struct server *s)
{
	return server_awaits_members(s) ||
	       (loop_now_ms(d->loop) < s->unconfirmed_until_ms && !server_has_all_members(s));
}

/* Pass on the deferred requests that need not wait any longer. The others are refused if IS_DUE. */
static void resume(struct directory *d, bool is_due)
{
	struct dir_change *c = d->deferred, *next;

	for (d->deferred = NULL; c != NULL; c = next) {
		struct dir_session *s = dir_session_find(d, c->session);

		next = c->next;
		c->next = NULL;
		if (s == NULL) {
			change_free(&c);
		} else if (!must_wait(d, node_table_server(&d->nodes, c->server, true))) {
			dir_writer_submit(d->writer, c);
		} else if (is_due) {
			dir_answer(s, c->tag, "NO", MUPDATE_HELD "the server waits for all its members");
			change_free(&c);
			s->writes--;
			dir_session_resume(s);
		} else {
			c->next = d->deferred;
			d->deferred = c;
		}
	}
}

static void refusals_due(void *arg)
{
	resume(arg, true);
}

void dir_hold_submit(struct directory *d, struct dir_change *c)
{
	if (d->is_stopping || !must_wait(d, node_table_server(&d->nodes, c->server, true))) {
		dir_writer_submit(d->writer, c);
		return;
	}
	if (d->refusals == NULL)
		d->refusals = timer_new(d->loop, refusals_due, d);
	if (d->deferred == NULL)
		timer_start(d->refusals, REFUSAL_DELAY_MS, 0);
	c->next = d->deferred;
	d->deferred = c;
}

void dir_hold_stop(struct directory *d)
{
	timer_free(&d->refusals);
	while (d->deferred != NULL) {
		struct dir_change *c = d->deferred;

		d->deferred = c->next;
		change_free(&c);
	}
}

static void log_hold(const struct server *s)
{
	log_event(LOG_WARNING, "directory.server.held", LOG_STR("server", s->name), LOG_U64("epoch", s->epoch),
	          LOG_U64("known", s->held_epoch));
}

void dir_hold_unconfirmed(struct directory *d, struct server *s)
{
	/* Records of etcd arrive as changes, which are logged. */
	if (s->held_epoch != 0 && d->etcd == NULL)
		log_hold(s);
	s->unconfirmed_until_ms = loop_now_ms(d->loop) + CONFIRM_MS;
}

/* True: SHOWN is the epoch on record, or a hold has been submitted, which is decided before any later request. */
static bool compare(struct directory *d, const struct server *s, const struct term *shown)
{
	const struct term now = server_term(s);

	if (s->epoch == 0 || s->is_foreign)
		return false;
	if (!term_is_behind(&now, shown))
		return shown->epoch == s->epoch;
	submit_hold(d, s, shown);
	return true;
}

void dir_hold_joined(struct directory *d, const struct node *n)
{
	struct bytes known = option_words_find(bytes_of(n->options), KNOWN_EPOCHS_OPTION), name;
	struct term shown = { 0 };

	while (known_epochs_next(&known, &name, &shown.epoch)) {
		struct server *s = node_table_server(&d->nodes, name, false);

		if (s != NULL && compare(d, s, &shown))
			s->unconfirmed_until_ms = 0;
	}
	if (node_is_member(n)) {
		const struct member *m = member_of(n);

		/* A journal confirms nothing: the member may have been down when the terms after it were granted. */
		shown = (struct term){ .epoch = m->claim_epoch,
			               .master = bytes_of(m->claim_master),
			               .in_sync = bytes_of(m->claim_in_sync) };
		(void)compare(d, node_table_server(&d->nodes, bytes_of(n->server), true), &shown);
	}
	resume(d, false);
}

void dir_hold_done(struct directory *d, const struct dir_change *c)
{
	const struct term unknown = { 0 };
	struct server *behind = node_table_server(&d->nodes, c->server, true);

	if (c->is_changed)
		dir_term_done(d, c);
	if (!c->is_ok || !c->is_old)
		return;
	MAP_EACH (entry, &d->nodes.servers) {
		const struct server *s = entry.value;

		if (s != behind && s->epoch > 0 && !s->is_foreign)
			submit_hold(d, s, &unknown);
	}
	if (!behind->is_awaited)
		dir_awaited_again(d, "a daemon knows a term that is not on record");
}

void dir_hold_changed(struct directory *d, struct server *server, bool was_held)
{
	if (server->held_epoch != 0 && !was_held && !server->is_foreign) {
		log_hold(server);
		/* Its members join again, as their claims may be long out of date. One that is ahead of the record is
		 * not. */
		LIST_EACH(at, &server->members)
		{
			const struct member *m = LIST_OBJECT(at, struct member, in_server);
			struct dir_session *s = dir_session_find(d, m->node.session);

			if (s == NULL || m->claim_epoch > server->epoch)
				continue;
			dir_nodes_left(s);
			conn_close(s->conn);
		}
		dir_status_changed(d);
	}
	if (server->held_epoch != 0)
		dir_try_first(d, server);
	resume(d, false);
}
