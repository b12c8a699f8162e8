/* dir_terms.c - who is master: terms and promotions, as commands that begin with X (docs/internals/formats.md,
 * "MUPDATE"). Whoever watches hears of every change, members before the configuration that names them, and before
 * anybody is answered. */
#include <stdlib.h>
#include <string.h>

#include "alloc.h"
#include "dir_members.h"
#include "dir_presence.h"
#include "dir_session.h"
#include "location.h"
#include "log.h"
#include "record_store.h"

#define PROMOTE_MS 30000
#define PROMOTE_REPEAT_MS 1000 /* a master refuses a successor that has not yet connected to it */

/* Somebody waits for a server to change its master. */
struct dir_promotion {
	struct list in_dir;
	struct directory *dir;
	uint64_t session;
	char *tag, *server, *member; /* MEMBER empty: any other than BEFORE */
	char *before;
	struct timer *deadline, *repeat;
};

static void tell_server(struct directory *d, const struct server *server)
{
	struct buffer out = { 0 };

	node_table_write_server(&out, server);
	dir_tell_watchers(d, buffer_bytes(&out));
	buffer_fini(&out);
	dir_status_changed(d);
}

/* The names of S's members, as a configuration has them: nobody here knows which of them is in sync. */
static struct bytes foreign_members(struct arena *a, const struct server *s)
{
	struct buffer all = { 0 };

	LIST_EACH(at, &s->members)
	{
		buffer_add_str(&all, all.n > 0 ? " " : "");
		buffer_add_str(&all, LIST_OBJECT(at, struct member, in_server)->node.name);
	}
	return arena_adopt(a, &all);
}

static void load_one(void *arg, struct bytes name, const struct term *term)
{
	struct directory *d = arg;

	server_set_term(node_table_server(&d->nodes, name, true), term);
}

/* The members of a server with a row, and the first of them as master if it has none yet. */
static void load_foreign(struct directory *d, const char *name, const char *value)
{
	struct server *s = node_table_server(&d->nodes, bytes_of(name), true);
	struct bytes row = bytes_of(value), member, first = BYTES_NONE;
	struct dir_change *c;

	s->is_foreign = true;
	while (dir_members_next(&row, &member)) {
		(void)server_member(s, member, true);
		first = first.n == 0 ? member : first;
	}
	if (s->epoch > 0)
		return;
	c = change_new(CHANGE_FIRST_TERM);
	c->server = arena_copy(&c->arena, bytes_of(s->name));
	c->wanted.epoch = 1;
	c->wanted.in_sync = foreign_members(&c->arena, s);
	c->wanted.master = arena_copy(&c->arena, first);
	dir_writer_submit(d->writer, c);
}

void dir_terms_foreign(struct directory *d)
{
	const char *name, *value;

	for (size_t i = 0; !d->is_follower && config_family(d->config, "members-", i, &name, &value); i++)
		load_foreign(d, name, value);
}

bool dir_terms_load(struct directory *d, struct fault *why)
{
	struct kv_txn *t = kv_read(d->kv, why);
	bool ok = t != NULL;

	if (ok) {
		ok = term_each(t, load_one, d) ||
		     fault_set(why, FAULT_OPERATOR, "the directory's servers cannot be read: see the line before");
		atomic_store(&d->records, record_count(t));
		kv_end(&t);
	}
	if (!ok)
		return false;
	dir_terms_foreign(d);
	dir_status_changed(d);
	return true;
}

/* XREIGN server epoch master in-sync */
void dir_term(struct dir_session *s, const struct mupdate_line *line)
{
	struct dir_change *c;
	uint64_t epoch;

	if (!bytes_to_u64(line->args[1], UINT64_MAX, &epoch)) {
		dir_answer(s, line->tag, "BAD", "the epoch is not a number");
		return;
	}
	if (!s->has_joined || !location_same_server(bytes_of(s->server), line->args[0])) {
		dir_answer(s, line->tag, "NO", "only a joined member of the server may ask");
		return;
	}
	c = change_new(CHANGE_TERM);
	c->session = s->id;
	c->tag = arena_copy(&c->arena, line->tag);
	c->server = arena_copy(&c->arena, bytes_of(s->server));
	c->member = arena_copy(&c->arena, bytes_of(s->member));
	c->has_joined = true;
	c->asked_epoch = epoch;
	c->wanted.master = arena_copy(&c->arena, line->args[2]);
	c->wanted.in_sync = arena_copy(&c->arena, line->args[3]);
	s->writes++;
	dir_hold_submit(s->dir, c);
}

static void promotion_over(struct dir_promotion *p, const char *status, const char *text)
{
	struct dir_session *s = dir_session_find(p->dir, p->session);

	if (s != NULL && text != NULL) {
		s->is_promoting = false;
		dir_answer(s, bytes_of(p->tag), status, text);
	}
	list_remove(&p->in_dir);
	timer_free(&p->deadline);
	timer_free(&p->repeat);
	free(p->tag);
	free(p->server);
	free(p->member);
	free(p->before);
	free(p);
}

static void promotion_late(void *arg)
{
	promotion_over(arg, "NO", "the master did not change in time; see the members' logs");
}

static void repeat_promotion(void *arg)
{
	const struct dir_promotion *p = arg;
	struct server *server = node_table_server(&p->dir->nodes, bytes_of(p->server), true);
	const struct bytes name = bytes_of(p->member);
	const struct member *m = server_member(server, name, false);

	/* Asking a later master would cause a second hand-over. */
	if (strcmp(p->before, server->master) != 0)
		return;
	if (term_has_member(bytes_of(server->in_sync), name) || (m != NULL && member_is_remote(m)))
		(void)dir_presence_hand_over(p->dir, server, name);
}

void dir_repeat_promotions(struct directory *d, const struct server *server)
{
	LIST_EACH(at, &d->promotions)
	{
		struct dir_promotion *p = LIST_OBJECT(at, struct dir_promotion, in_dir);

		if (strcmp(p->server, server->name) == 0)
			timer_start(p->repeat, PROMOTE_REPEAT_MS, 0);
	}
}

/* S has told its mailboxes before it was on record as the master, and will not do so again unless it joins again. */
static void have_told_again(const struct dir_session *s, const struct server *server)
{
	if (s != NULL && s->was_refused && s->has_joined && strcmp(s->member, server->master) == 0)
		conn_close(s->conn);
}

void dir_refused(struct dir_session *s)
{
	if (s->pulse != NULL)
		return; /* one that knows XTOLD tells its mailboxes when it is on record */
	s->was_refused = true;
	/* It may be on record by now: a batch of changes is told configurations first. */
	have_told_again(s, node_table_server(&s->dir->nodes, bytes_of(s->server), true));
}

static void term_changed(struct directory *d, struct server *server, const struct term *term)
{
	uint64_t old_epoch = server->epoch;
	bool was_awaited = server->is_awaited, was_held = server->held_epoch != 0;

	server_set_term(server, term);
	if (server->epoch != old_epoch) {
		log_event(LOG_INFO, "directory.reign.granted", LOG_STR("server", server->name),
		          LOG_U64("epoch", server->epoch), LOG_STR("master", server->master),
		          LOG_STR("in_sync", server->in_sync));
		tell_server(d, server);
		dir_repeat_promotions(d, server);
		LIST_EACH(at, &server->members)
		have_told_again(dir_session_find(d, LIST_OBJECT(at, struct member, in_server)->node.session), server);
	}
	if (server->is_awaited != was_awaited)
		dir_awaited_changed(d);
	if (server->epoch < old_epoch)
		dir_awaited_again(d, "the store has gone back to an older configuration");
	dir_hold_changed(d, server, was_held);
}

void dir_term_done(struct directory *d, const struct dir_change *c)
{
	struct server *server = node_table_server(&d->nodes, c->server, true);

	if (c->is_changed) {
		term_changed(d, server, &c->term);
	} else if (c->kind == CHANGE_TERM && !c->is_ok) {
		struct dir_session *s = dir_session_find(d, c->session);
		struct buffer out = { 0 };

		node_table_write_server(&out, server);
		if (s != NULL)
			conn_write(s->conn, buffer_bytes(&out));
		buffer_fini(&out);
		log_event(LOG_INFO, "directory.reign.refused", LOG_STR("server", server->name),
		          LOG_BYTES("member", c->member), LOG_U64("asked", c->asked_epoch), LOG_STR("why", c->text));
	}
	if (!c->is_changed)
		return;
	LIST_EACH(m, &d->promotions)
	{
		struct dir_promotion *p = LIST_OBJECT(m, struct dir_promotion, in_dir);

		if (strcmp(p->server, server->name) != 0)
			continue;
		if (p->member[0] != '\0' ? strcmp(p->member, server->master) == 0
		                         : strcmp(p->before, server->master) != 0)
			promotion_over(p, "OK", "promoted");
	}
}

/* A server whose members do not join: the record alone decides. */
static void promote_foreign(struct dir_session *s, const struct mupdate_line *line, const struct server *server,
                            struct bytes member)
{
	struct dir_change *c = change_new(CHANGE_FORCE_TERM);

	c->session = s->id;
	c->tag = arena_copy(&c->arena, line->tag);
	c->server = arena_copy(&c->arena, bytes_of(server->name));
	c->wanted.master = arena_copy(&c->arena, member);
	c->wanted.in_sync = foreign_members(&c->arena, server);
	s->writes++;
	dir_writer_submit(s->dir->writer, c);
}

bool dir_may_promote(const struct dir_session *s, const struct server *server)
{
	return s->is_admin || (s->server != NULL && location_same_server(bytes_of(s->server), bytes_of(server->name)));
}

static const char *promote_refusal(struct dir_session *s, struct server *server, struct bytes member)
{
	const struct member *m = server == NULL ? NULL : server_member(server, member, false);

	if (server != NULL && dir_awaits_first_members(s->dir, server))
		return "the server waits for all its members before its first start: start them, or override that with \"roost promote SERVER MEMBER --yes\"";
	if (server == NULL)
		return "no such server";
	if (server->epoch == 0 && !server_awaits_members(server))
		return dir_is_awaited(s->dir, server) ? "the server has no master yet; try again later"
		                                      : "no such server";
	if (!dir_may_promote(s, server))
		return "only an administrator or the server's own account may do that";
	if (server_awaits_members(server))
		return "the directory may be out of date, so the server waits for all its members: start them, or override that with \"roost promote SERVER MEMBER --yes\"";
	if (server->is_foreign)
		return member.n == 0 || server_member(server, member, false) != NULL ? NULL : "it has no such member";
	if (member.n > 0 && server_has_lost_in_sync_set(server))
		return "no member that has all mail is connected: start one, or override that with \"roost promote SERVER MEMBER --yes\"";
	if (m != NULL && member_is_remote(m))
		return m->node.session != 0 ? NULL : "that member is not connected";
	if (member.n > 0 && !term_has_member(bytes_of(server->in_sync), member))
		return m == NULL ? "the server has no such member, or it has not connected to the mupdate server"
		                 : "that member is not in the in-sync set; wait until it has caught up";
	return NULL;
}

/* Another in-sync member than the master. */
static struct bytes other_member(const struct server *server)
{
	LIST_EACH(at, &server->members)
	{
		struct member *m = LIST_OBJECT(at, struct member, in_server);

		if (strcmp(m->node.name, server->master) == 0)
			continue;
		if (server->is_foreign ||
		    (m->node.session != 0 && term_has_member(bytes_of(server->in_sync), bytes_of(m->node.name))))
			return bytes_of(m->node.name);
	}
	return BYTES_NONE;
}

void dir_ask_master(struct dir_session *to, const struct server *server, struct bytes member)
{
	struct buffer out = { 0 };

	buffer_add_str(&out, "* XPROMOTE");
	mupdate_add_string(&out, bytes_of(server->name));
	mupdate_add_string(&out, member);
	buffer_add_str(&out, "\r\n");
	conn_write_buffer(to->conn, &out);
}

/* XPROMOTE server member */
void dir_promote(struct dir_session *s, const struct mupdate_line *line)
{
	struct directory *d = s->dir;
	struct server *server = node_table_server(&d->nodes, line->args[0], false);
	struct bytes member = line->args[1];
	const char *refusal = promote_refusal(s, server, member);
	struct dir_promotion *p;

	if (refusal == NULL && member.n == 0) {
		member = other_member(server);
		if (member.n == 0)
			refusal = "no other member is in sync and up";
	}
	if (refusal != NULL) {
		dir_answer(s, line->tag, "NO", refusal);
		return;
	}
	if (bytes_equal_str(member, server->master)) {
		dir_answer(s, line->tag, "OK", "it is the master");
		return;
	}
	if (s->is_promoting) {
		dir_answer(s, line->tag, "NO", "this session waits for another hand-over");
		return;
	}
	if (server->is_foreign) {
		promote_foreign(s, line, server, member);
		return;
	}
	if (!dir_presence_hand_over(d, server, member)) {
		dir_answer(s, line->tag, "NO", "the master is not connected; its replica takes over by itself");
		return;
	}
	p = must_calloc(1, sizeof(*p));
	p->dir = d;
	p->session = s->id;
	p->tag = bytes_to_str(line->tag);
	p->server = must_strdup(server->name);
	p->member = bytes_to_str(member);
	p->before = must_strdup(server->master);
	p->deadline = timer_new(d->loop, promotion_late, p);
	p->repeat = timer_new(d->loop, repeat_promotion, p);
	timer_start(p->deadline, PROMOTE_MS, 0);
	list_push(&d->promotions, &p->in_dir);
	s->is_promoting = true;
}

void dir_left(struct dir_session *s)
{
	struct directory *d = s->dir;

	LIST_EACH(at, &d->promotions)
	{
		struct dir_promotion *p = LIST_OBJECT(at, struct dir_promotion, in_dir);

		if (p->session == s->id)
			promotion_over(p, NULL, NULL);
	}
	dir_nodes_left(s);
}
