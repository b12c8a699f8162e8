/* fe_imap_esearch.c - ESEARCH (RFC 7377) over several servers: which mailboxes are meant is found in the mailbox list
 * (and where a client's subscriptions are, by LSUB at his INBOX's server), then each server with some of them is asked
 * in turn, under the client's own tag, so that its answers are the client's as they are. What lies on one server only
 * is forwarded as it came.
 *
 * A server that is lost, or has another master, is asked again as long as the client was told nothing that it answered;
 * so a failover is not noticed. When one refuses, or is lost in the midst of its answer or for too long, the others are
 * not asked any more, and the command ends with NO: what was told stays told. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "alloc.h"
#include "fe_imap.h"
#include "fe_imap_command.h"
#include "fe_imap_link.h"
#include "fe_imap_operation.h"
#include "fe_imap_replies.h"
#include "imap_writer.h"
#include "mailbox_filter.h"

#define NAMES_BYTES_MAX 900 /* of mailboxes in one command, but for one that is longer: a line has its limit */

struct target {
	struct bytes name; /* external, in the command's arena; none: the selected mailbox */
	const char *server;
};

struct esearch {
	struct fe_operation operation;
	bool wants_subscriptions;
	bool is_asking;         /* mailboxes are searched; before: the subscriptions are read */
	struct target *targets; /* owned */
	size_t count, cap, at;
	size_t from;      /* those of the server at hand: FROM up to AT */
	bool has_told;    /* the client was told something that it answered */
	struct map known; /* internal names */
	bool is_over;
	const struct grants_scope *scope; /* in the command's arena */
	struct mailbox_filters filters;
	const struct mailbox_filter *filter; /* that is being looked through */
};

static struct esearch *esearch_of(const struct fe_imap *s)
{
	return LIST_OBJECT(s->cmd.operation, struct esearch, operation);
}

static void esearch_fini(struct fe_operation *op)
{
	struct esearch *j = LIST_OBJECT(op, struct esearch, operation);

	map_fini(&j->known);
	free(j->targets);
}

static void add_target(struct fe_imap *s, struct bytes internal, struct bytes external, const char *server)
{
	struct esearch *j = esearch_of(s);

	if (internal.n > 0 && map_get(&j->known, internal) != NULL)
		return;
	if (j->count >= config_number(fe_imap_frontend(s)->config, "imap_max_search_mailboxes")) {
		j->is_over = true;
		return;
	}
	if (internal.n > 0)
		(void)map_put(&j->known, internal, j);
	if (j->count == j->cap) {
		j->cap = j->cap == 0 ? 16 : 2 * j->cap;
		j->targets = must_realloc(j->targets, j->cap, sizeof(*j->targets));
	}
	j->targets[j->count++] = (struct target){ external, server };
}

static const char *server_of(struct fe_imap *s, struct bytes location)
{
	/* Few servers, many mailboxes: one copy of each name would do, but the arena goes with the command. */
	return arena_str(&s->cmd.arena, fe_server_of(location));
}

static void add_place(struct fe_imap *s, struct bytes internal, struct bytes location, struct bytes acl, bool is_named)
{
	struct buffer external = { 0 };

	if (!access_allows(IMAP_ESEARCH, is_named ? ACCESS_NAMED : ACCESS_FOUND, fe_imap_rights(s, internal, acl),
	                   NULL) ||
	    !names_is_visible(&s->names, internal))
		return;
	names_to_external(&s->names, internal, &external);
	add_target(s, internal, arena_copy(&s->cmd.arena, buffer_bytes(&external)), server_of(s, location));
	buffer_fini(&external);
}

static bool add_if_wanted(void *arg, struct bytes name, struct bytes location, struct bytes acl)
{
	struct fe_imap *s = arg;

	if (mailbox_filter_has(esearch_of(s)->filter, &s->names, name))
		add_place(s, name, location, acl, mailbox_filter_names(esearch_of(s)->filter, name));
	return !esearch_of(s)->is_over;
}

static void add_named(struct fe_imap *s, struct bytes internal, bool is_named)
{
	struct place place;

	if (locations_find(fe_imap_locations(s), internal, &s->cmd.arena, &place) == LOCATIONS_FOUND && place.is_active)
		add_place(s, internal, place.location, place.acl, is_named);
}

static void add_prefix(void *arg, struct bytes prefix)
{
	struct fe_imap *s = arg;

	if (esearch_of(s)->filter->kind == FILTER_MAILBOXES)
		add_named(s, prefix, true);
	else
		locations_each_within(fe_imap_locations(s), esearch_of(s)->scope, prefix, BYTES_NONE, add_if_wanted, s);
}

static void ask_next_server(struct fe_imap *s);

/* All are known: ask the servers, or the one that has them all. */
static void collected(struct fe_imap *s)
{
	struct esearch *j = esearch_of(s);
	bool is_one = !j->wants_subscriptions; /* which only the INBOX's server knows */

	for (size_t i = 1; i < j->count; i++)
		is_one = is_one && strcmp(j->targets[i].server, j->targets[0].server) == 0;
	if (j->is_over) {
		fe_imap_end(s, "NO", "[LIMIT] too many mailboxes");
	} else if (j->count == 0) {
		fe_imap_end(s, "OK", "no such mailboxes");
	} else if (is_one) {
		const char *server = j->targets[0].server;

		fe_operation_end(s);
		fe_imap_forward_to(s, server);
	} else {
		j->is_asking = true;
		j->operation.tag = s->cmd.c.tag;
		ask_next_server(s);
	}
}

static int by_server(const void *a, const void *b)
{
	const struct target *x = a, *y = b;
	int order = strcmp(x->server, y->server);

	return order != 0 ? order : bytes_compare(x->name, y->name);
}

static void ask_next_server(struct fe_imap *s)
{
	struct esearch *j = esearch_of(s);

	if (j->at == 0)
		qsort(j->targets, j->count, sizeof(*j->targets), by_server);
	if (j->at == j->count) {
		fe_imap_end(s, "OK", "done");
		return;
	}
	j->has_told = false;
	j->from = j->at;
	s->cmd.deadline_ms = loop_now_ms(s->base.shard->loop) + FRONTEND_PATIENCE_MS;
	fe_imap_forward_to(s, j->targets[j->at].server);
}

static void esearch_write(struct fe_imap *s, struct buffer *out)
{
	struct esearch *j = esearch_of(s);
	struct buffer names = { 0 };
	bool has_selected = false;

	if (!j->is_asking) {
		buffer_add_str(out, FE_TAG " LSUB \"\" *\r\n");
	} else {
		for (; j->at < j->count && strcmp(j->targets[j->at].server, s->cmd.server) == 0; j->at++) {
			const struct target *t = &j->targets[j->at];

			if (names.n > 0 && names.n + t->name.n > NAMES_BYTES_MAX)
				break;
			if (t->name.n == 0) {
				has_selected = true;
				continue;
			}
			if (names.n > 0)
				buffer_add_u8(&names, ' ');
			imap_write_astring(&names, t->name, true);
		}
		buffer_add(out, s->cmd.c.tag);
		buffer_add_str(out, has_selected ? " ESEARCH IN (selected" : " ESEARCH IN (");
		if (names.n > 0) {
			buffer_add_str(out, has_selected ? " mailboxes (" : "mailboxes (");
			buffer_add(out, buffer_bytes(&names));
			buffer_add_u8(out, ')');
		}
		buffer_add_str(out, ") ");
		buffer_add(out, s->cmd.c.rest);
		buffer_add_str(out, "\r\n");
	}
	buffer_fini(&names);
}

/* False: it is too late, or the client would be told something twice. */
static bool ask_again(struct fe_imap *s, const char *why)
{
	struct esearch *j = esearch_of(s);

	if (j->has_told || fe_imap_is_late(s))
		return false;
	j->at = j->from;
	fe_imap_try_later(s, why);
	return true;
}

static bool esearch_untagged(struct fe_imap *s, struct bytes response)
{
	struct esearch *j = esearch_of(s);
	struct buffer internal = { 0 };
	struct bytes external;
	struct imap_response r;
	struct fault why;

	if (!j->is_asking) {
		if (!fe_take_lsub(s, response, &external))
			return false;
		if (external.n > 0 && names_to_internal(&s->names, external, &internal, &why))
			add_named(s, buffer_bytes(&internal), false);
		buffer_fini(&internal);
		return true;
	}
	/* How far it is may be told once more. */
	if (!(imap_response_parse(response, &r) && bytes_starts_nocase(r.code, BYTES_LIT("INPROGRESS "))))
		j->has_told = true;
	conn_write(s->conn, response);
	return true;
}

static void esearch_refused(struct fe_imap *s, const struct imap_response *r)
{
	struct esearch *j = esearch_of(s);
	bool is_deposed = bytes_starts(r->code, BYTES_LIT("XNOTMASTER"));

	if (is_deposed && !j->has_told) {
		imap_link_drop(s->cmd.link);
		if (ask_again(s, "it is not the master"))
			return;
	}
	if (j->is_asking && !is_deposed)
		fe_imap_end(s, bytes_equal_nocase_str(r->word, "BAD") ? "BAD" : "NO",
		            arena_str(&s->cmd.arena, r->rest));
	else
		fe_imap_end(s, "NO", "[UNAVAILABLE] a server is not there now; not all mailboxes were searched");
}

static void esearch_tagged(struct fe_imap *s, const struct imap_response *r)
{
	if (!bytes_equal_nocase_str(r->word, "OK"))
		esearch_refused(s, r);
	else if (esearch_of(s)->is_asking)
		ask_next_server(s);
	else
		collected(s);
}

static void esearch_lost(struct fe_imap *s, const char *why)
{
	if (!ask_again(s, why))
		fe_imap_end(s, "NO", "[UNAVAILABLE] a server was lost; not all mailboxes were searched");
}

enum fe_step fe_cmd_esearch(struct fe_imap *s)
{
	static const struct fe_operation_kind kind = { .size = sizeof(struct esearch),
		                                       .write = esearch_write,
		                                       .untagged = esearch_untagged,
		                                       .tagged = esearch_tagged,
		                                       .lost = esearch_lost,
		                                       .fini = esearch_fini };
	const struct imap_command *c = &s->cmd.c;
	bool only_selected = true, has_selected = c->filter_count == 0, wants_subscriptions = false;
	struct esearch *j;
	struct place place;

	for (size_t i = 0; i < c->filter_count; i++) {
		has_selected = has_selected || c->filters[i].kind == FILTER_SELECTED;
		only_selected = only_selected && c->filters[i].kind == FILTER_SELECTED;
		wants_subscriptions = wants_subscriptions || c->filters[i].kind == FILTER_SUBSCRIBED;
	}
	if (!fe_has_selected(s) && (has_selected || (c->return_options & SEARCH_RETURN_UPDATE) != 0)) {
		return fe_imap_reply(s, "BAD", "no mailbox is selected");
	}
	if (!only_selected && (c->return_options & SEARCH_RETURN_SAVE) != 0) {
		return fe_imap_reply(s, "BAD", "only what is found in the selected mailbox can be saved");
	}
	if (only_selected)
		return fe_to_selected(s);
	j = fe_operation_begin(s, &kind);
	j->wants_subscriptions = wants_subscriptions;
	j->scope = locations_scope_of(fe_imap_locations(s), &s->names, &s->cmd.arena);
	for (size_t i = 0; i < c->filter_count; i++)
		mailbox_filter_resolve(&c->filters[i], &s->names, &s->cmd.arena);
	mailbox_filter_unite(c, &s->names, &s->cmd.arena, &j->filters);
	for (size_t i = 0; i < j->filters.count; i++) {
		const struct mailbox_filter *f = &j->filters.at[i];

		if (f->kind == FILTER_SELECTED)
			add_target(s, BYTES_NONE, BYTES_NONE, s->selected.server);
		j->filter = f;
		mailbox_filter_each_prefix(f, &s->names, add_prefix, s);
	}
	if (wants_subscriptions && fe_imap_find_inbox(s, &place) == LOCATIONS_FOUND)
		fe_imap_forward_for_inbox(s, place.server);
	else
		collected(s);
	return FE_WAITS;
}
