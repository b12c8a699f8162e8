/* dir_awaited.c - servers that have yet to tell which mailboxes they have.
 *
 * A directory that begins with nothing, or with an old copy, lacks mailboxes that are there. Until each server has told
 * its own, a name that is not on record may still be one: watchers are sent the names of the servers that are awaited
 * ("* XAWAITED"), and answer "try again later" instead of "no such mailbox".
 *
 *  - A store without any record: all servers that the configuration names are awaited, and that is on record, so that a
 *    restart does not forget it. Where SETTLE_MS after the first has joined nobody who has had a configuration, the
 * murder is taken for new. With new_servers_wait, a server that has not started is still awaited, as it may have mail.
 *  - A member that joins with a newer configuration than the one on record shows that the store is older than its
 * members: the same, and all members are made to join again, since what they told before may have been undone.
 *  - Any other start: Roost's servers are awaited for SETTLE_MS at most, and nothing is on record.
 *
 * A server has told when its master says so (XTOLD). A member of an earlier version, or an account that is nobody's
 * member, has told when it has listed what is on record for its server, written the difference, and then sent something
 * else than a write: NOOP, or LOGOUT, as Cyrus's ctl_mboxlist -m does. A server that never comes back is given up by
 * taking it out of the configuration, or by an administrator's XTOLD. */
#include <string.h>

#include "dir_members.h"
#include "dir_presence.h"
#include "dir_session.h"
#include "location.h"
#include "log.h"
#include "words.h"

#define SETTLE_MS 30000

bool dir_is_configured(const struct directory *d, const char *server)
{
	return words_have(config_words(d->config, "servers"), bytes_of(server)) ||
	       dir_members_has(d->config, bytes_of(server));
}

bool dir_is_awaited(const struct directory *d, const struct server *s)
{
	return (s->is_awaited || s->is_unheard) && dir_is_configured(d, s->name);
}

const struct server *dir_first_awaited(const struct directory *d)
{
	struct bytes name;
	void *server;

	for (struct map_iter it = { 0 }; map_next(&d->nodes.servers, &it, &name, &server);) {
		if (dir_is_awaited(d, server))
			return server;
	}
	return NULL;
}

void dir_awaited_write(const struct directory *d, struct buffer *to)
{
	struct buffer names = { 0 };

	MAP_EACH (entry, &d->nodes.servers) {
		if (!dir_is_awaited(d, entry.value))
			continue;
		buffer_add_str(&names, names.n > 0 ? " " : "");
		buffer_add(&names, entry.key);
	}
	buffer_add_str(to, "* XAWAITED");
	mupdate_add_string(to, buffer_bytes(&names));
	buffer_add_str(to, "\r\n");
	buffer_fini(&names);
}

void dir_awaited_changed(struct directory *d)
{
	struct buffer out = { 0 };

	dir_awaited_write(d, &out);
	dir_tell_watchers(d, buffer_bytes(&out));
	buffer_fini(&out);
	dir_status_changed(d);
}

static void submit_told(struct directory *d, const struct server *s, const char *member)
{
	struct dir_change *c = change_new(CHANGE_TOLD);

	c->server = arena_copy(&c->arena, bytes_of(s->name));
	c->member = arena_copy(&c->arena, bytes_of(member));
	dir_writer_submit(d->writer, c);
}

/* At once for who connects now; on record when the writer has come to it. */
static void await(struct directory *d, struct bytes name, bool is_store_empty)
{
	struct server *s = node_table_server(&d->nodes, name, true);
	struct dir_change *c = change_new(CHANGE_AWAIT);

	s->is_awaited = true;
	c->server = arena_copy(&c->arena, bytes_of(s->name));
	/* Another mupdate server may have found the store empty too, and have received the report since. */
	c->is_for_new = is_store_empty && d->etcd != NULL && !dir_members_has(d->config, name);
	dir_writer_submit(d->writer, c);
}

static void await_all(struct directory *d, bool is_store_empty, const char *why)
{
	const char *name, *value;
	struct bytes word;

	log_event(LOG_WARNING, "directory.servers.awaited", LOG_STR("why", why));
	d->hooks->accounts_forget_reports(d);
	for (size_t i = 0; config_word(d->config, "servers", i, &word); i++)
		await(d, word, is_store_empty);
	for (size_t i = 0; config_family(d->config, "members-", i, &name, &value); i++)
		await(d, bytes_of(name), is_store_empty);
}

/* Nobody who has joined had a configuration, and somebody has: there was none. */
static bool is_new_murder(const struct directory *d)
{
	bool has_members = false;

	MAP_EACH (entry, &d->nodes.servers) {
		const struct server *s = entry.value;

		LIST_EACH(at, &s->members)
		{
			const struct member *m = LIST_OBJECT(at, struct member, in_server);

			if (m->claim_epoch > 0)
				return false;
			has_members = has_members || (m->node.session != 0 && !s->is_foreign);
		}
	}
	return has_members;
}

static bool has_member_ahead(const struct directory *d, const struct server *server)
{
	MAP_EACH (entry, &d->sessions) {
		const struct dir_session *s = entry.value;

		if (s->is_ahead && location_same_server(bytes_of(s->server), bytes_of(server->name)))
			return true;
	}
	return false;
}

static void settled(void *arg)
{
	struct directory *d = arg;
	bool is_new = d->began_empty && is_new_murder(d), has_changed = false;
	const bool awaits_absent = config_switch(d->config, "new_servers_wait");

	MAP_EACH (entry, &d->nodes.servers) {
		struct server *s = entry.value;

		has_changed = has_changed || s->is_unheard;
		/* In both cases the store is old, and may lack mailboxes. */
		s->is_unheard = s->is_unheard && (s->held_epoch != 0 || has_member_ahead(d, s));
		if (is_new && s->is_awaited && (s->epoch > 0 || !awaits_absent))
			submit_told(d, s, "");
	}
	if (has_changed)
		dir_awaited_changed(d);
}

void dir_awaited_begin(struct directory *d)
{
	struct map_iter it = { 0 };
	struct bytes name;
	void *value;
	bool is_known = false, has_servers = false; /* any server; one whose members have joined */

	while (map_next(&d->nodes.servers, &it, &name, &value)) {
		struct server *s = value;

		is_known = is_known || s->epoch > 0 || s->is_awaited;
		has_servers = has_servers || (s->epoch > 0 && !s->is_foreign);
		/* If it is up, its members have reported to another mupdate server with the same store, which has been
		 * running all the time. */
		s->is_unheard = s->epoch > 0 && !s->is_foreign && !dir_server_is_up(s);
		if (s->is_unheard)
			dir_hold_unconfirmed(d, s);
	}
	d->began_empty = !has_servers && atomic_load(&d->records) == 0;
	d->has_members = false;
	if (d->began_empty && !is_known)
		await_all(d, true, "there are no records: the directory is new, or was lost");
	MAP_EACH (entry, &d->nodes.servers) {
		struct server *s = entry.value;

		s->is_lost = s->is_awaited && (s->is_lost || d->began_empty);
	}
	if (d->is_stopping)
		return;
	if (d->settling == NULL)
		d->settling = timer_new(d->loop, settled, d);
	timer_start(d->settling, SETTLE_MS, 0);
}

void dir_awaited_joined(struct directory *d)
{
	/* Until then nobody could say whether the murder is new. */
	if (d->began_empty && !d->has_members && d->settling != NULL)
		timer_start(d->settling, SETTLE_MS, 0);
	d->has_members = true;
}

void dir_awaited_again(struct directory *d, const char *why)
{
	await_all(d, false, why);
	MAP_EACH (entry, &d->sessions) {
		struct dir_session *s = entry.value;

		if (s->has_joined)
			conn_close(s->conn);
	}
	dir_awaited_changed(d);
}

void dir_awaited_done(struct directory *d, const struct dir_change *c)
{
	struct server *s = node_table_server(&d->nodes, c->server, true);

	if (!c->is_ok)
		return;
	if (c->kind == CHANGE_TOLD) {
		s->is_awaited = s->is_unheard = s->is_lost = false;
		log_event(LOG_INFO, "directory.server.told", LOG_STR("server", s->name));
		dir_presence_told(d, s);
	} else if (c->term.is_awaited) {
		/* A term that was decided just before, like a Cyrus server's first, has cleared it here. */
		s->is_awaited = true;
	}
	dir_awaited_changed(d);
}

void dir_awaited_reporting(struct dir_session *s, struct bytes server)
{
	s->is_telling = s->server != NULL && location_same_server(server, bytes_of(s->server));
}

void dir_awaited_listing(struct dir_session *s, const struct mupdate_line *line)
{
	const bool names_server = line->count == 1 && bytes_ends(line->args[0], BYTES_LIT("!"));

	dir_awaited_reporting(s, names_server ? location_of(line->args[0]).server : BYTES_NONE);
}

void dir_awaited_listed(struct dir_session *s)
{
	struct server *server = s->is_telling ? node_table_server(&s->dir->nodes, bytes_of(s->server), false) : NULL;

	if (s->pulse != NULL)
		return; /* it knows XTOLD, and its NOOP may only say that it lives */
	s->is_telling = false;
	if (server != NULL && !s->was_refused && (server->is_awaited || server->is_unheard))
		submit_told(s->dir, server, s->member != NULL ? s->member : "");
}

void dir_told(struct dir_session *s, const struct mupdate_line *line)
{
	struct server *server = node_table_server(&s->dir->nodes, line->args[0], false);
	struct dir_change *c;

	if (server == NULL ||
	    (!s->is_admin && (!s->has_joined || !location_same_server(bytes_of(s->server), line->args[0])))) {
		dir_answer(s, line->tag, "NO",
		           server == NULL ? "no such server"
		                          : "only the server's master or an administrator may say that");
		return;
	}
	s->is_telling = false;
	if (line->count > 1 && bytes_equal_str(line->args[1], "failed")) {
		dir_answer(s, line->tag, "OK", "the report is not complete");
		return;
	}
	c = change_new(CHANGE_TOLD);
	c->session = s->id;
	c->tag = arena_copy(&c->arena, line->tag);
	c->server = arena_copy(&c->arena, bytes_of(server->name));
	c->is_partial = line->count > 1;
	if (!s->is_admin)
		c->member = arena_copy(&c->arena, bytes_of(s->member));
	else
		s->dir->hooks->jobs_give_up(s->dir, server->name);
	s->writes++;
	dir_writer_submit(s->dir->writer, c);
}
