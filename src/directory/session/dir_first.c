/* dir_first.c - the next configuration of a server whose record is missing or held (dir_hold.c): by term_first(), or by
 * an operator's order.
 *
 * A master of a released version does not report that it is serving. So that a lost directory does not cut such a
 * master off, a server without a record waits only PATIENCE_MS for members outside the newest in-sync set if all
 * connected members are of a released version. That is longer than a running daemon pauses between two attempts. */
#include "dir_claim.h"
#include "dir_session.h"
#include "log.h"
#include "option_words.h"

#define PATIENCE_MS 7000

/* The epoch of M's newest journal entry, as text; empty: M is of a released version. */
static struct bytes journal_epoch(const struct member *m)
{
	return m->node.options == NULL ? BYTES_NONE : option_words_find(bytes_of(m->node.options), "journal");
}

static bool has_only_released_members(const struct server *s)
{
	LIST_EACH(at, &s->members)
	{
		const struct member *m = LIST_OBJECT(at, struct member, in_server);

		if (m->node.session != 0 && journal_epoch(m).n > 0)
			return false;
	}
	return true;
}

static void try_all(void *arg)
{
	struct directory *d = arg;

	MAP_EACH (entry, &d->nodes.servers)
		dir_try_first(d, entry.value);
}

void dir_first_begin(struct directory *d)
{
	d->patience = timer_new(d->loop, try_all, d);
}

/* Whether S waits for members that may know better; if so it is tried again. */
static bool is_patient(struct directory *d, struct server *s)
{
	uint64_t now = loop_now_ms(d->loop);

	if (server_has_all_members(s) || d->patience == NULL)
		return false;
	/* One that ended long ago was for others. */
	if (s->patient_until_ms == 0 || now > s->patient_until_ms + PATIENCE_MS)
		s->patient_until_ms = now + PATIENCE_MS;
	if (now >= s->patient_until_ms)
		return false;
	timer_start(d->patience, s->patient_until_ms - now, 0);
	return true;
}

static struct dir_change *first_term_change(const struct server *s, const struct term *next)
{
	struct dir_change *c = change_new(CHANGE_FIRST_TERM);

	c->server = arena_copy(&c->arena, bytes_of(s->name));
	c->wanted.epoch = next->epoch;
	c->wanted.master = arena_copy(&c->arena, next->master);
	c->wanted.in_sync = arena_copy(&c->arena, next->in_sync);
	c->wanted.partitions = dir_claim_first(&c->arena, s);
	c->wanted.held_epoch = s->held_epoch;
	return c;
}

bool dir_awaits_first_members(const struct directory *d, const struct server *s)
{
	struct term_claim claims[SERVER_MEMBERS_MAX];
	size_t count;

	if (s->epoch != 0 || !config_switch(d->config, "new_servers_wait"))
		return false;
	count = server_claims(s, claims);
	return term_may_hide_data(claims, count);
}

void dir_try_first(struct directory *d, struct server *s)
{
	struct term_claim claims[SERVER_MEMBERS_MAX];
	struct term now = server_term(s), next;
	size_t count = server_claims(s, claims);
	bool has_deadline = s->epoch == 0 && has_only_released_members(s);

	if (count == 0 || (s->epoch > 0 && s->held_epoch == 0) || dir_awaits_first_members(d, s))
		return;
	for (size_t i = 0; has_deadline && i < count; i++)
		claims[i].members = 0;
	if (term_first(&now, claims, count, &next) && !(has_deadline && next.epoch > 1 && is_patient(d, s)))
		dir_writer_submit(d->writer, first_term_change(s, &next));
}

static const char *force_refusal(const struct dir_session *s, struct server *server, struct bytes member)
{
	const struct member *m = server == NULL ? NULL : server_member(server, member, false);

	if (server == NULL)
		return "no such server";
	if (!dir_may_promote(s, server))
		return "only an administrator or the server's own account may do that";
	if (dir_awaits_first_members(s->dir, server))
		return m == NULL || m->node.session == 0 ? "that member is not connected" : NULL;
	if (!server_awaits_members(server) && !server_has_lost_in_sync_set(server))
		return "a member that has all mail is connected, so there is nothing to override: leave out --yes";
	if (m == NULL || m->node.session == 0)
		return "that member is not connected";
	if ((m->claim_epoch == 0 || bytes_equal_str(journal_epoch(m), "0")) &&
	    option_words_find(bytes_of(m->node.options), "replaces").n == 0)
		return "that member is empty or still lacks old mail. If it has received new mail, keep its disk and run "
		       "\"roost restore --fill\" there. Otherwise restore a backup on it, or run \"roost replace --yes\" there";
	if (option_words_find(bytes_of(m->node.options), "incomplete").n > 0)
		return "that member is incomplete: it has an unfinished snapshot, an empty partition or a missing journal file. "
		       "If it only lacks old mail, run \"roost restore --fill\" there";
	return NULL;
}

void dir_force(struct dir_session *s, const struct mupdate_line *line)
{
	struct server *server = node_table_server(&s->dir->nodes, line->args[0], false);
	const char *refusal = force_refusal(s, server, line->args[1]);
	struct term_claim claims[SERVER_MEMBERS_MAX];
	struct term now, next;
	struct dir_change *c;

	if (refusal != NULL) {
		dir_answer(s, line->tag, "NO", refusal);
		return;
	}
	now = server_term(server);
	next = term_forced(&now, claims, server_claims(server, claims), line->args[1]);
	/* An empty member may serve only in the first term, which also loses against any history that returns. */
	if (dir_awaits_first_members(s->dir, server))
		next.epoch = 1;
	log_event(LOG_WARNING, "directory.reign.forced", LOG_STR("server", server->name),
	          LOG_BYTES("master", next.master), LOG_STR("account", s->account));
	c = first_term_change(server, &next);
	c->session = s->id;
	c->tag = arena_copy(&c->arena, line->tag);
	s->writes++;
	dir_writer_submit(s->dir->writer, c);
}
