/* fe_imap_esearch.c - ESEARCH (RFC 7377) over several servers: which mailboxes are meant is found in the mailbox list
 * (and where a client's subscriptions are, by LSUB at the INBOX's server), then each mailbox is searched in a step of
 * its own, under the client's tag, so that the answers are the client's as they are. What lies on one server only is
 * forwarded as it came.
 *
 * A mailbox has at most one result, so a step that is sent again repeats nothing. When a server refuses, or stays
 * unreachable, the command ends with NO after the results so far. */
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
#include "location.h"
#include "mailbox_filter.h"

struct target {
	struct bytes name, internal; /* in the command's arena; none: the selected mailbox */
	const char *server;
};

struct esearch {
	struct fe_operation operation;
	bool wants_subscriptions;
	bool is_asking;         /* mailboxes are searched; before: the subscriptions are read */
	struct target *targets; /* owned */
	size_t count, cap, at;
	bool has_result;  /* the client has the result of the target AT */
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

	if (map_get(&j->known, internal) != NULL)
		return;
	if (j->count >= config_number(fe_imap_frontend(s)->config, "imap_max_search_mailboxes")) {
		j->is_over = true;
		return;
	}
	(void)map_put(&j->known, internal, j);
	j->targets = must_grow(j->targets, j->count, &j->cap, sizeof(*j->targets));
	j->targets[j->count++] =
		(struct target){ external, external.n > 0 ? arena_copy(&s->cmd.arena, internal) : BYTES_NONE, server };
}

static void add_place(struct fe_imap *s, struct bytes internal, struct bytes location, struct bytes acl, bool is_named)
{
	struct buffer external = { 0 };

	if (!access_allows(IMAP_ESEARCH, is_named ? ACCESS_NAMED : ACCESS_FOUND, fe_imap_rights(s, internal, acl),
	                   NULL) ||
	    !names_is_visible(&s->names, internal))
		return;
	names_to_external(&s->names, internal, &external);
	/* Few servers, many mailboxes: one copy of each name would do, but the arena goes with the command. */
	add_target(s, internal, arena_adopt(&s->cmd.arena, &external),
	           arena_str(&s->cmd.arena, location_of(location).server));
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

static int by_server(const void *a, const void *b)
{
	const struct target *x = a, *y = b;
	int order = strcmp(x->server, y->server);

	return order != 0 ? order : bytes_compare(x->name, y->name);
}

static void search_next(struct fe_imap *s)
{
	struct esearch *j = esearch_of(s);

	j->has_result = false;
	if (j->at == j->count)
		fe_imap_end(s, "OK", "done");
	else if (j->targets[j->at].name.n == 0)
		fe_operation_ask_selected(s);
	else
		fe_operation_ask(s, j->targets[j->at].internal, j->targets[j->at].server);
}

/* A server refuses a filter that names a tree which has just left it, even if the user may search nothing there. */
static bool are_all_on(struct fe_imap *s, const char *server)
{
	const struct esearch *j = esearch_of(s);
	char other[LOCATIONS_SERVER_MAX];

	for (size_t i = 0; i < j->count; i++) {
		if (strcmp(j->targets[i].server, server) != 0)
			return false;
	}
	for (size_t i = 0; i < s->cmd.c.filter_count; i++) {
		for (size_t k = 0; k < s->cmd.c.filters[i].name_count; k++) {
			if (fe_moved_locate_near(s, s->cmd.c.filters[i].names[k], other) && strcmp(other, server) != 0)
				return false;
		}
	}
	return true;
}

static void forward_search(struct fe_imap *s)
{
	const struct esearch *j = esearch_of(s);
	struct bytes *names = arena_array(&s->cmd.arena, j->count, sizeof(*names));

	(void)fe_imap_choose_for(s, j->targets[0].internal, j->targets[0].server);
	for (size_t i = 0; i < j->count; i++) {
		names[i] = j->targets[i].internal;
		s->cmd.is_for_selected = s->cmd.is_for_selected || names[i].n == 0;
	}
	fe_imap_choose_with(s, names, j->count);
	fe_operation_end(s);
	fe_imap_try(s);
}

/* All are known: ask the servers, or the one that has them all. Only the INBOX's server knows subscriptions. */
static void collected(struct fe_imap *s)
{
	struct esearch *j = esearch_of(s);

	if (j->is_over) {
		fe_imap_end(s, "NO", "[LIMIT] too many mailboxes");
	} else if (!locations_has_scope(fe_imap_locations(s), j->scope)) {
		fe_imap_end(s, "NO", FE_LIST_INCOMPLETE);
	} else if (j->count == 0) {
		fe_imap_end(s, "OK", "no such mailboxes");
	} else if (!j->wants_subscriptions && are_all_on(s, j->targets[0].server)) {
		forward_search(s);
	} else {
		j->is_asking = true;
		j->operation.tag = s->cmd.c.tag;
		qsort(j->targets, j->count, sizeof(*j->targets), by_server);
		search_next(s);
	}
}

static void esearch_write(struct fe_imap *s, struct buffer *out)
{
	const struct esearch *j = esearch_of(s);

	if (!j->is_asking) {
		buffer_add_str(out, FE_TAG " LSUB \"\" *\r\n");
		return;
	}
	buffer_add(out, s->cmd.c.tag);
	if (j->targets[j->at].name.n == 0) {
		buffer_add_str(out, " ESEARCH IN (selected) ");
	} else {
		buffer_add_str(out, " ESEARCH IN (mailboxes (");
		imap_write_astring(out, j->targets[j->at].name, true);
		buffer_add_str(out, ")) ");
	}
	buffer_add(out, s->cmd.c.rest);
	buffer_add_str(out, "\r\n");
}

/* Whether RESPONSE is the result of this command, and not an update of an earlier search. */
static bool is_result(const struct fe_imap *s, struct bytes response)
{
	struct cursor c = cursor_of(response);

	return cursor_take_nocase(&c, BYTES_LIT("* ESEARCH (TAG \"")) && cursor_take_nocase(&c, s->cmd.c.tag) &&
	       cursor_take(&c, '"');
}

static bool esearch_untagged(struct fe_imap *s, struct bytes response)
{
	struct esearch *j = esearch_of(s);
	struct bytes external, internal;

	if (!j->is_asking) {
		if (!fe_take_lsub(s, response, &external))
			return false;
		internal = fe_internal_name(&s->names, external, &s->cmd.arena);
		if (internal.n > 0)
			add_named(s, internal, false);
		return true;
	}
	if (!j->has_result || !is_result(s, response))
		fe_imap_write(s, response);
	j->has_result = j->has_result || is_result(s, response);
	return true;
}

static void esearch_lost(struct fe_imap *s, const char *why)
{
	(void)why;
	fe_imap_end(s, "NO", "[UNAVAILABLE] a server cannot be reached now; not all mailboxes were searched");
}

static void esearch_tagged(struct fe_imap *s, const struct imap_response *r)
{
	struct esearch *j = esearch_of(s);

	if (!bytes_equal_nocase_str(r->word, "OK")) {
		fe_imap_end(s, j->is_asking && bytes_equal_nocase_str(r->word, "BAD") ? "BAD" : "NO",
		            fe_failure_text(s, r));
	} else if (j->is_asking) {
		j->at++;
		search_next(s);
	} else {
		collected(s);
	}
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
	if (has_selected)
		add_target(s, buffer_bytes(&s->selected.name), BYTES_NONE, s->selected.server);
	j->scope = locations_scope_of(fe_imap_locations(s), &s->names, &s->cmd.arena);
	for (size_t i = 0; i < c->filter_count; i++)
		mailbox_filter_resolve(&c->filters[i], &s->names, &s->cmd.arena);
	mailbox_filter_unite(c, &s->names, &s->cmd.arena, &j->filters);
	for (size_t i = 0; i < j->filters.count; i++) {
		const struct mailbox_filter *f = &j->filters.at[i];

		j->filter = f;
		mailbox_filter_each_prefix(f, &s->names, add_prefix, s);
	}
	if (wants_subscriptions && fe_imap_find_inbox(s, &place) == LOCATIONS_FOUND)
		fe_operation_ask(s, fe_imap_inbox(s), place.server);
	else
		collected(s);
	return FE_WAITS;
}
