/* fe_imap_notify.c - NOTIFY (RFC 5465) through the frontend: each server that has some of the mailboxes asked for is
 * told, and says by itself what happens to them; that goes to the client as it comes, one response after the other. A
 * connection that is made later, as for a mailbox that is selected elsewhere, is told before its first command.
 *
 * Subscriptions are the INBOX's server's to know: the others are told the names that are subscribed to now.
 *
 * A server that is lost, or has another master, may have had news that nobody hears any more: its next master is asked
 * for the STATUS of all mailboxes with the rest (fe_imap_watch.c). Where that cannot be, the client is told
 * NOTIFICATIONOVERFLOW, as the RFC has it, and NOTIFY is as good as NONE everywhere; a client that wants to goes on
 * from a new one, with STATUS.
 *
 * When a watched tree has moved, the servers are determined again and asked in the same way.
 *
 * BUGS: a mailbox that is created on a server where nothing was asked for, or is subscribed to there, is heard of from
 * the next NOTIFY on. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "alloc.h"
#include "arena_grow.h"
#include "fe_imap.h"
#include "fe_imap_command.h"
#include "fe_imap_link.h"
#include "fe_imap_notify.h"
#include "fe_imap_operation.h"
#include "fe_imap_replies.h"
#include "imap_writer.h"
#include "location.h"
#include "mailbox_filter.h"
#include "words.h"

#define NAMES_BYTES_MAX 8000 /* of subscriptions in one command */
/* What a session has that never used NOTIFY, nearly. */
#define AS_BEFORE "NOTIFY SET (selected-delayed (MessageNew MessageExpunge FlagChange))\r\n"

struct subscription {
	struct bytes external, internal; /* in the arena */
	const char *server;
};

/* What the client wants to hear of. */
struct fe_notify {
	struct arena arena;
	struct imap_command cmd; /* its groups as they were written; filters are resolved */
	char inbox_server[LOCATIONS_SERVER_MAX];
	bool wants_inbox, wants_subscribed;
	struct subscription *subscribed; /* in the arena */
	size_t subscribed_count, subscribed_cap;
	struct buffer servers; /* that have something to report, each followed by a space */
};

struct target {
	char server[LOCATIONS_SERVER_MAX];
	bool has_mailboxes;
};

/* The NOTIFY command under way. */
struct notify_update {
	struct fe_operation operation;
	struct fe_notify *next; /* owned until all have taken it */
	bool is_asking;
	bool has_seen_move;     /* the servers are determined again when the command has ended */
	bool is_overtaken;      /* by an overflow: servers that had taken it were told otherwise */
	struct target *targets; /* owned */
	size_t count, at;
	unsigned rounds; /* how often servers were asked again */
};

static void free_wishes(struct fe_notify **np)
{
	struct fe_notify *n = *np;

	*np = NULL;
	if (n == NULL)
		return;
	buffer_fini(&n->servers);
	arena_fini(&n->arena);
	free(n);
}

static struct notify_update *update_of(const struct fe_imap *s)
{
	return LIST_OBJECT(s->cmd.operation, struct notify_update, operation);
}

static void notify_fini(struct fe_operation *op)
{
	struct notify_update *j = LIST_OBJECT(op, struct notify_update, operation);

	free_wishes(&j->next);
	free(j->targets);
}

void fe_notify_free(struct fe_imap *s)
{
	free_wishes(&s->notify);
}

/* "(mailboxes (a b) events)", of what is subscribed to on SERVER. False: nothing is. */
static bool write_subscribed(const struct fe_notify *n, const struct notify_group *g, const char *server,
                             struct buffer *to)
{
	size_t before = to->n;
	const char *blank = " (mailboxes (";

	for (size_t i = 0; i < n->subscribed_count; i++) {
		if (strcmp(n->subscribed[i].server, server) != 0)
			continue;
		buffer_add_str(to, blank);
		imap_write_astring(to, n->subscribed[i].external, true);
		blank = " ";
	}
	if (to->n == before)
		return false;
	buffer_add_str(to, ") ");
	buffer_add(to, g->event_bytes);
	buffer_add_u8(to, ')');
	return true;
}

static void write_notify(const struct fe_notify *n, const char *server, bool wants_status, struct buffer *to)
{
	size_t begin = to->n;
	bool has_one = false;

	buffer_add_str(to, wants_status ? "NOTIFY SET STATUS" : "NOTIFY SET");
	for (size_t i = 0; i < n->cmd.group_count; i++) {
		const struct notify_group *g = &n->cmd.groups[i];

		if (g->filter.kind == FILTER_SUBSCRIBED && strcmp(server, n->inbox_server) != 0) {
			has_one = write_subscribed(n, g, server, to) || has_one;
			continue;
		}
		buffer_add_u8(to, ' ');
		buffer_add(to, g->bytes);
		has_one = true;
	}
	if (!has_one) {
		to->n = begin;
		buffer_add_str(to, "NOTIFY NONE");
	}
	buffer_add_str(to, "\r\n");
}

void fe_notify_link(struct imap_link *l)
{
	struct fe_imap *s = l->session;
	struct buffer out = { 0 };

	/* One that idles takes no command: it is told before the next. */
	if (l->notify_version == s->notify_version || !fe_link_is_ready(&l->base) ||
	    (s->cmd.is_idling && s->cmd.is_sent && l == s->cmd.link))
		return;
	l->notify_version = s->notify_version;
	l->notify_awaited++;
	buffer_add_str(&out, "FN ");
	if (s->notify == NULL)
		buffer_add_str(&out, AS_BEFORE);
	else
		write_notify(s->notify, l->base.server, l->wants_status, &out);
	l->wants_status = false;
	fe_link_send_position(&l->base);
	conn_write_buffer(l->base.conn, &out);
}

bool fe_notify_is_answer(struct imap_link *l, struct bytes segment)
{
	struct imap_response r;

	if (l->notify_awaited == 0 || !bytes_starts(segment, BYTES_LIT("FN ")))
		return false;
	l->notify_awaited--;
	/* A former master ends the connection next, and its successor is asked. */
	if (!imap_response_parse(segment, &r) ||
	    (!bytes_equal_nocase_str(r.word, "OK") && !bytes_starts(r.code, BYTES_LIT("XNOTMASTER"))))
		fe_notify_overflow(l->session);
	return true;
}

bool fe_notify_is_wanted(const struct fe_imap *s)
{
	return s->notify != NULL && s->notify->cmd.group_count > 0 && !s->is_dead && !s->is_leaving;
}

void fe_notify_overflow(struct fe_imap *s)
{
	struct fe_notify *n;

	if (!fe_notify_is_wanted(s))
		return;
	fe_imap_say(s, "* OK [NOTIFICATIONOVERFLOW] a server was lost or has too much: nothing more is told");
	n = must_calloc(1, sizeof(*n));
	free_wishes(&s->notify);
	s->notify = n;
	s->notify_version++;
	if (s->cmd.operation != NULL && s->cmd.operation->kind->fini == notify_fini)
		update_of(s)->is_overtaken = true;
	LIST_EACH(m, &s->links)
	{
		struct imap_link *l = LIST_OBJECT(m, struct imap_link, in_session);

		l->is_watching = false;
		fe_notify_link(l);
	}
}

/* Which servers are watched. */

struct server_search {
	struct fe_imap *s;
	struct fe_notify *n;
	const struct grants_scope *scope;
	const struct mailbox_filter *filter;
};

static void add_server(struct fe_notify *n, struct bytes server)
{
	if (server.n > 0 && !bytes_has_word(buffer_bytes(&n->servers), server))
		buffer_addf(&n->servers, "%.*s ", BYTES_FMT(server));
}

static bool add_server_of(void *arg, struct bytes name, struct bytes location, struct bytes acl)
{
	const struct server_search *f = arg;

	if (mailbox_filter_has(f->filter, &f->s->names, name) &&
	    access_allows(IMAP_NOTIFY, ACCESS_FOUND, fe_imap_rights(f->s, name, acl), NULL))
		add_server(f->n, location_of(location).server);
	return true;
}

static void add_prefix(void *arg, struct bytes prefix)
{
	struct server_search *f = arg;
	char server[LOCATIONS_SERVER_MAX];

	if (f->filter->kind != FILTER_MAILBOXES)
		locations_each_within(fe_imap_locations(f->s), f->scope, prefix, BYTES_NONE, add_server_of, f);
	else if (fe_moved_locate(f->s, prefix, server))
		add_server(f->n, bytes_of(server));
}

/* Update N from the mailbox list. True: the INBOX or a subscribed mailbox is on another server than before. */
static bool find_servers(struct fe_imap *s, struct fe_notify *n)
{
	struct arena a = { 0 };
	struct server_search f = { s, n, locations_scope_of(fe_imap_locations(s), &s->names, &a), NULL };
	struct mailbox_filters filters;
	const struct bytes inbox = names_inbox_in(&a, &s->names, bytes_of(s->user));
	char server[LOCATIONS_SERVER_MAX];
	bool has_changed = false;

	buffer_clear(&n->servers);
	mailbox_filter_unite(&n->cmd, &s->names, &a, &filters);
	for (size_t i = 0; i < filters.count; i++) {
		f.filter = &filters.at[i];
		mailbox_filter_each_prefix(f.filter, &s->names, add_prefix, &f);
	}
	if (fe_moved_locate(s, inbox, server) && strcmp(server, n->inbox_server) != 0) {
		(void)snprintf(n->inbox_server, sizeof(n->inbox_server), "%s", server);
		has_changed = true;
	}
	arena_fini(&a);
	if (n->wants_inbox || n->wants_subscribed)
		add_server(n, bytes_of(n->inbox_server));
	for (size_t i = 0; i < n->subscribed_count; i++) {
		struct subscription *u = &n->subscribed[i];

		if (fe_moved_locate(s, u->internal, server) && strcmp(server, u->server) != 0) {
			u->server = arena_str(&n->arena, bytes_of(server));
			has_changed = true;
		}
		add_server(n, bytes_of(u->server));
	}
	return has_changed;
}

bool fe_notify_watches(const struct fe_imap *s, struct bytes server)
{
	return s->notify != NULL && bytes_has_word(buffer_bytes(&s->notify->servers), server);
}

/* Moves. */

struct overlap {
	struct bytes root;
	bool is_found;
};

static void check_overlap(void *arg, struct bytes name)
{
	struct overlap *o = arg;

	o->is_found = o->is_found || names_is_in_tree(name, o->root) || names_is_below(o->root, name);
}

static bool is_affected(const struct fe_imap *s, struct bytes root)
{
	const struct fe_notify *n = s->notify;
	struct overlap o = { root, false };

	for (size_t i = 0; i < n->cmd.group_count; i++)
		mailbox_filter_each_prefix(&n->cmd.groups[i].filter, &s->names, check_overlap, &o);
	for (size_t i = 0; i < n->subscribed_count; i++)
		check_overlap(&o, n->subscribed[i].internal);
	return o.is_found ||
	       ((n->wants_inbox || n->wants_subscribed) && names_is_inbox(&s->names, root, bytes_of(s->user)));
}

static struct imap_link *link_to(const struct fe_imap *s, struct bytes server)
{
	LIST_EACH(m, &s->links)
	{
		struct imap_link *l = LIST_OBJECT(m, struct imap_link, in_session);

		if (bytes_equal_str(server, l->base.server))
			return l;
	}
	return NULL;
}

/* Ask SERVER again, with the STATUS of all mailboxes: the former server may not have reported its last changes. */
static void watch_again(struct fe_imap *s, struct bytes server)
{
	struct imap_link *l = link_to(s, server);
	char *name;

	if (l != NULL) {
		l->is_watching = l->wants_status = true;
		l->notify_version = s->notify_version - 1;
		fe_notify_link(l);
		return;
	}
	name = bytes_to_str(server);
	fe_watch_lost(s, name);
	free(name);
}

static void follow_move(struct fe_imap *s, struct bytes root)
{
	struct bytes rest, server;
	bool has_changed;

	/* The end of the list counts as a move of everything. */
	if (!fe_notify_is_wanted(s) || (root.n > 0 && !is_affected(s, root)) || !fe_imap_has_scope(s))
		return;
	has_changed = find_servers(s, s->notify) || root.n > 0;
	LIST_EACH(m, &s->links)
	{
		struct imap_link *l = LIST_OBJECT(m, struct imap_link, in_session);

		l->is_watching = l->is_watching && fe_notify_watches(s, bytes_of(l->base.server));
	}
	rest = buffer_bytes(&s->notify->servers);
	while (words_next(&rest, &server)) {
		const struct imap_link *l = link_to(s, server);

		if (has_changed || l == NULL || !l->is_watching)
			watch_again(s, server);
	}
}

void fe_notify_moved(struct fe_session *base, struct bytes root)
{
	struct fe_imap *s = LIST_OBJECT(base, struct fe_imap, base);

	if (s->cmd.operation != NULL && s->cmd.operation->kind->fini == notify_fini)
		update_of(s)->has_seen_move = true;
	else
		follow_move(s, root);
}

/* The command. */

static void add_target(struct fe_imap *s, struct bytes server, bool has_mailboxes)
{
	struct notify_update *j = update_of(s);

	for (size_t i = 0; i < j->count; i++) {
		if (bytes_equal_str(server, j->targets[i].server)) {
			j->targets[i].has_mailboxes = j->targets[i].has_mailboxes || has_mailboxes;
			return;
		}
	}
	j->targets = must_realloc(j->targets, j->count + 1, sizeof(*j->targets));
	j->targets[j->count].has_mailboxes = has_mailboxes;
	(void)snprintf(j->targets[j->count++].server, LOCATIONS_SERVER_MAX, "%.*s", BYTES_FMT(server));
}

static void end_update(struct fe_imap *s, const char *status, const char *text)
{
	const bool has_seen_move = update_of(s)->has_seen_move;

	fe_imap_end(s, status, text);
	if (has_seen_move)
		follow_move(s, BYTES_NONE);
}

/* Some have taken what the others have not: they are told again what holds. */
static void fail_job(struct fe_imap *s, const char *status, const char *text)
{
	struct notify_update *j = update_of(s);

	if (j->is_asking && s->notify == NULL)
		s->notify_version++;
	LIST_EACH(m, &s->links)
	{
		struct imap_link *l = LIST_OBJECT(m, struct imap_link, in_session);

		for (size_t i = 0; j->is_asking && i <= j->at && i < j->count; i++) {
			if (strcmp(j->targets[i].server, l->base.server) != 0)
				continue;
			l->notify_version = s->notify_version - 1;
			fe_notify_link(l);
		}
	}
	end_update(s, status, text);
}

/* The first that has something to tell, has taken it, and is not there any more; COUNT: none. */
static size_t lost_target(const struct fe_imap *s, const struct notify_update *j)
{
	for (size_t i = 0; i < j->count; i++) {
		if (j->targets[i].has_mailboxes && link_to(s, bytes_of(j->targets[i].server)) == NULL)
			return i;
	}
	return j->count;
}

static void tell_next_server(struct fe_imap *s)
{
	struct notify_update *j = update_of(s);

	/* Its next master is told, too. */
	if (j->at == j->count && lost_target(s, j) < j->count && j->rounds++ < FRONTEND_LOSSES_MAX)
		j->at = lost_target(s, j);
	if (j->at < j->count) {
		fe_operation_ask(s, BYTES_NONE, j->targets[j->at].server);
		return;
	}
	if (lost_target(s, j) < j->count || j->is_overtaken) {
		fail_job(s, "NO", "[UNAVAILABLE] a server was lost meanwhile, try again");
		return;
	}
	free_wishes(&s->notify);
	s->notify = j->next;
	j->next = NULL;
	s->notify_version++;
	LIST_EACH(m, &s->links)
	{
		struct imap_link *l = LIST_OBJECT(m, struct imap_link, in_session);

		l->is_watching = false;
		for (size_t i = 0; i < j->count; i++) {
			if (strcmp(j->targets[i].server, l->base.server) != 0)
				continue;
			l->notify_version = s->notify_version;
			l->is_watching = j->targets[i].has_mailboxes;
		}
	}
	end_update(s, "OK", "done");
}

static void begin_asking(struct fe_imap *s)
{
	struct notify_update *j = update_of(s);
	struct bytes rest, server;
	size_t bytes = 0;

	(void)find_servers(s, j->next);
	if (!fe_imap_has_scope(s)) {
		end_update(s, "NO", FE_LIST_INCOMPLETE);
		return;
	}
	for (size_t i = 0; i < j->next->subscribed_count; i++) {
		if (strcmp(j->next->subscribed[i].server, j->next->inbox_server) != 0)
			bytes += j->next->subscribed[i].external.n;
	}
	if (bytes > NAMES_BYTES_MAX) {
		end_update(s, "NO", "[NOTIFICATIONOVERFLOW] too many subscriptions on other servers than the INBOX's");
		return;
	}
	rest = buffer_bytes(&j->next->servers);
	while (words_next(&rest, &server))
		add_target(s, server, true);
	if (fe_has_selected(s))
		add_target(s, bytes_of(s->selected.server), false);
	LIST_EACH(m, &s->links)
	add_target(s, bytes_of(LIST_OBJECT(m, struct imap_link, in_session)->base.server), false);
	j->is_asking = true;
	tell_next_server(s);
}

static void notify_write(struct fe_imap *s, struct buffer *out)
{
	struct notify_update *j = update_of(s);

	buffer_add_str(out, FE_TAG " ");
	if (j->is_asking) {
		write_notify(j->next, s->cmd.server, s->cmd.c.wants_status, out);
	} else {
		buffer_add_str(out, "LSUB \"\" *\r\n");
		j->next->subscribed_count = 0; /* all come again */
	}
}

static void take_subscription(struct fe_imap *s, struct bytes external)
{
	struct fe_notify *n = update_of(s)->next;
	const struct bytes internal = fe_internal_name(&s->names, external, &n->arena);

	if (internal.n == 0)
		return;
	n->subscribed = arena_grow(&n->arena, n->subscribed, n->subscribed_count, &n->subscribed_cap,
	                           sizeof(*n->subscribed));
	n->subscribed[n->subscribed_count++] = (struct subscription){ arena_copy(&n->arena, external), internal, "" };
}

static bool notify_untagged(struct fe_imap *s, struct bytes response)
{
	struct bytes external;

	if (update_of(s)->is_asking || !fe_take_lsub(s, response, &external))
		conn_write(s->conn, response);
	else
		take_subscription(s, external);
	return true;
}

static void notify_tagged(struct fe_imap *s, const struct imap_response *r)
{
	struct notify_update *j = update_of(s);

	if (bytes_equal_nocase_str(r->word, "OK")) {
		if (!j->is_asking) {
			begin_asking(s);
			return;
		}
		j->at++;
		tell_next_server(s);
	} else {
		fail_job(s, "NO", arena_str(&s->cmd.arena, r->rest));
	}
}

static void notify_lost(struct fe_imap *s, const char *why)
{
	(void)why;
	fail_job(s, "NO", "[UNAVAILABLE] a server cannot be reached now");
}

/* What is wanted, from the command at hand. False: it is answered. */
static bool take_wishes(struct fe_imap *s, struct fe_notify *n)
{
	const struct imap_command_limits limits = fe_imap_limits(s);
	struct fault why;

	if (imap_command_parse(arena_copy(&n->arena, buffer_bytes(&s->cmd.raw)), &limits, &n->arena, &n->cmd, &why) !=
	    IMAP_PARSE_OK) {
		fe_imap_end(s, "BAD", why.what); /* it was parsed once */
		return false;
	}
	for (size_t i = 0; i < n->cmd.group_count; i++) {
		struct notify_group *g = &n->cmd.groups[i];

		if ((g->events & NOTIFY_UNKNOWN) != 0) {
			fe_imap_end(s, "NO", "[BADEVENT (" NOTIFY_SUPPORTED ")] there is no such event here");
			return false;
		}
		n->wants_subscribed = n->wants_subscribed || g->filter.kind == FILTER_SUBSCRIBED;
		n->wants_inbox = n->wants_inbox ||
		                 (g->events & (NOTIFY_SUBSCRIPTION_CHANGE | NOTIFY_SERVER_METADATA)) != 0;
		mailbox_filter_resolve(&g->filter, &s->names, &n->arena);
	}
	return true;
}

enum fe_step fe_cmd_notify(struct fe_imap *s)
{
	static const struct fe_operation_kind kind = { .size = sizeof(struct notify_update),
		                                       .write = notify_write,
		                                       .untagged = notify_untagged,
		                                       .tagged = notify_tagged,
		                                       .lost = notify_lost,
		                                       .fini = notify_fini };
	struct fe_notify *n;
	struct notify_update *j;
	struct place place;

	if (!s->cmd.has_synced) /* which servers are asked is for the list to say, with the newest rights */
		return FE_SYNC;
	j = fe_operation_begin(s, &kind);
	j->next = n = must_calloc(1, sizeof(*n));
	if (!take_wishes(s, n))
		return FE_WAITS; /* it is over */
	if (n->wants_subscribed && fe_imap_find_inbox(s, &place) == LOCATIONS_FOUND)
		fe_operation_ask(s, fe_imap_inbox(s), place.server);
	else
		begin_asking(s);
	return FE_WAITS;
}
