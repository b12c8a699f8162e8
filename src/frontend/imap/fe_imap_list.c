/* fe_imap_list.c - LIST from the frontend's own mailbox list (RFC 3501 section 6.3.8, RFC 5258, 6154, 8440). Which rows
 * there are is lister.h's.
 *
 * What only backends know is asked for, in phases: the subscriptions, where they matter, of the server with the user's
 * INBOX; what his mailboxes are for, of each server that has some; STATUS (RFC 5819) and METADATA (RFC
 * 9590) of each row's server, many mailboxes at a time: such a row waits, as its answers follow it at once. Each
 * waits for a failover or a move. A server that stays unreachable for the first makes the command fail; for the second
 * its mailboxes are for what their names say; for the last they are told without, as the RFCs allow.
 *
 * The names are gone through some milliseconds at a time, and as the client takes the rows; what is renamed meanwhile
 * may be told by both of its names, or neither. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "alloc.h"
#include "clock.h"
#include "fe_imap.h"
#include "fe_imap_command.h"
#include "fe_imap_link.h"
#include "fe_imap_operation.h"
#include "fe_imap_replies.h"
#include "imap_writer.h"
#include "list_ranges.h"
#include "lister.h"
#include "location.h"
#include "loop_step.h"
#include "words.h"

#define STATUS_AT_ONCE 50 /* mailboxes that are asked about at one server */
#define MAX_WANTS 1000    /* questions that are collected before the servers are asked */

/* One STATUS or GETMETADATA command. Its bytes are in the listing's BATCH. */
struct status_want {
	struct bytes name, internal;
	const char *server;
	struct bytes row; /* precedes the answer; empty: it was sent, or belongs to the question before this one */
	bool is_metadata;
	bool is_asked, is_done;
};

/* A server with mailboxes of the user's own. */
struct use_server {
	struct use_server *next;
	const char *name;
	struct bytes mailbox; /* the first of them, internal: the question follows it if it moves */
};

struct listing {
	struct fe_operation operation;
	struct list_source source;
	struct lister lister;
	struct list_ranges ranges;        /* that are still to be read */
	const struct grants_scope *scope; /* in the command's arena */
	struct special_uses uses;
	struct buffer out;
	enum { ASK_SUBSCRIPTIONS, ASK_USES, TELL_ROWS, ASK_STATUS } phase;
	struct buffer from; /* TELL_ROWS: where the next turn goes on; empty: at the beginning, or all are told */
	uint64_t until_ns;  /* of this turn */
	struct loop_step step;
	bool has_all_rows;
	bool waits_for_client;
	struct use_server *servers; /* still to be asked; in the command's arena */
	bool is_use_unknown;        /* one could not be asked */
	struct status_want *wants;  /* owned */
	size_t want_count, want_cap;
	size_t first;   /* all before this one are done */
	size_t current; /* the one whose answer comes next; a retry begins with it */
	struct arena batch;
	struct buffer unreachable; /* servers that were given up, each followed by a space */
};

static struct listing *listing_of(const struct fe_imap *s)
{
	return LIST_OBJECT(s->cmd.operation, struct listing, operation);
}

static void listing_fini(struct fe_operation *op)
{
	struct listing *j = LIST_OBJECT(op, struct listing, operation);

	loop_step_cancel(&j->step);
	lister_fini(&j->lister);
	special_uses_fini(&j->uses);
	buffer_fini(&j->out);
	buffer_fini(&j->from);
	free(j->wants);
	arena_fini(&j->batch);
	buffer_fini(&j->unreachable);
}

/* The names. */

static bool is_there_for(struct fe_imap *s, struct bytes internal, enum imap_verb verb, enum access_part part)
{
	struct arena a = { 0 };
	struct place place;
	bool is = locations_find(fe_imap_locations(s), internal, &a, &place) == LOCATIONS_FOUND && place.is_active &&
	          access_allows(verb, part, fe_imap_rights(s, internal, place.acl), NULL);

	arena_fini(&a);
	return is;
}

static bool exists(void *arg, struct bytes internal)
{
	return is_there_for(arg, internal, IMAP_LIST, ACCESS_FOUND);
}

static bool is_selectable(void *arg, struct bytes internal)
{
	return is_there_for(arg, internal, IMAP_SELECT, ACCESS_NAMED);
}

struct child_search {
	struct fe_imap *s;
	bool is_found;
};

static bool find_child(void *arg, struct bytes name, struct bytes location, struct bytes acl)
{
	struct child_search *f = arg;

	(void)location;
	f->is_found = access_allows(IMAP_LIST, ACCESS_FOUND, fe_imap_rights(f->s, name, acl), NULL);
	return !f->is_found;
}

static bool has_children(void *arg, struct bytes internal)
{
	struct child_search f = { .s = arg };
	struct buffer prefix = { 0 };

	buffer_add(&prefix, internal);
	buffer_add_u8(&prefix, '.');
	locations_each_within(fe_imap_locations(f.s), listing_of(f.s)->scope, buffer_bytes(&prefix), BYTES_NONE,
	                      find_child, &f);
	buffer_fini(&prefix);
	return f.is_found;
}

/* Its row is what the output has from START on. */
static void want_status(struct listing *j, struct bytes external, struct bytes internal, const char *server,
                        size_t start, bool is_metadata)
{
	j->wants = must_grow(j->wants, j->want_count, &j->want_cap, sizeof(*j->wants));
	j->wants[j->want_count++] = (struct status_want){ .name = arena_copy(&j->batch, external),
		                                          .internal = arena_copy(&j->batch, internal),
		                                          .server = arena_str(&j->batch, bytes_of(server)),
		                                          .row = arena_copy(&j->batch,
		                                                            bytes_from(buffer_bytes(&j->out), start)),
		                                          .is_metadata = is_metadata };
	j->out.n = start;
}

static void tell_held_row(struct fe_imap *s, struct status_want *w)
{
	fe_imap_write(s, w->row);
	w->row.n = 0;
}

static void tell_row(void *arg, struct bytes row, struct bytes external, struct bytes internal)
{
	struct fe_imap *s = arg;
	struct listing *j = listing_of(s);
	unsigned options = s->cmd.c.list_options;
	struct arena a = { 0 };
	struct place place;
	size_t start = j->out.n;

	buffer_add(&j->out, row);
	if (internal.n > 0 && (options & (LIST_RETURN_MYRIGHTS | LIST_RETURN_STATUS | LIST_RETURN_METADATA)) != 0 &&
	    locations_find(fe_imap_locations(s), internal, &a, &place) == LOCATIONS_FOUND) {
		acl_rights_t rights = fe_imap_rights(s, internal, place.acl);

		if ((options & LIST_RETURN_MYRIGHTS) != 0) {
			buffer_add_str(&j->out, "* MYRIGHTS ");
			imap_write_mailbox(&j->out, external, s->names.is_utf8);
			buffer_add_u8(&j->out, ' ');
			acl_rights_show(&j->out, s->names.config, rights);
			buffer_add_str(&j->out, "\r\n");
		}
		/* Who may see which is the server's to say. */
		if ((options & LIST_RETURN_STATUS) != 0 && access_allows(IMAP_STATUS, ACCESS_NAMED, rights, NULL))
			want_status(j, external, internal, place.server, start, false);
		if ((options & LIST_RETURN_METADATA) != 0)
			want_status(j, external, internal, place.server, start, true);
	}
	arena_fini(&a);
	if (j->out.n > 32 * 1024) {
		conn_write(s->conn, buffer_bytes(&j->out));
		buffer_clear(&j->out);
	}
}

static bool may_continue(struct fe_imap *s)
{
	return clock_mono_ns() < listing_of(s)->until_ns && conn_pending(s->conn) < CONN_OUTPUT_HIGH &&
	       listing_of(s)->want_count < MAX_WANTS;
}

static bool tell_name(void *arg, struct bytes name, struct bytes location, struct bytes acl)
{
	struct fe_imap *s = arg;
	struct listing *j = listing_of(s);

	(void)location;
	if (list_ranges_is_beyond(&j->ranges, name))
		return false;
	if (names_is_visible(&s->names, name) &&
	    access_allows(IMAP_LIST, ACCESS_FOUND, fe_imap_rights(s, name, acl), NULL))
		lister_name(&j->lister, name);
	if (may_continue(s))
		return true;
	/* The first key behind it. */
	buffer_add(&j->from, name);
	buffer_add_u8(&j->from, '\0');
	return false;
}

/* Whether a pattern could match outside of the user's own tree. */
static bool looks_elsewhere(const struct fe_imap *s)
{
	struct bytes others = bytes_of(names_others_prefix(&s->names)),
		     shared = bytes_of(names_shared_prefix(&s->names));

	if (s->is_admin || !s->names.alt)
		return true;
	for (size_t i = 0; i < s->cmd.c.pattern_count; i++) {
		struct bytes p = lister_prefix(&listing_of(s)->lister, i);

		if (bytes_starts(others, bytes_sub(p, 0, others.n)) || bytes_starts(shared, bytes_sub(p, 0, shared.n)))
			return true;
	}
	return false;
}

static void ask_status(struct fe_imap *s);

static void tell_rows(struct fe_imap *s);

static void next_turn(void *arg)
{
	tell_rows(arg);
}

static void await_turn(struct fe_imap *s)
{
	struct listing *j = listing_of(s);

	j->waits_for_client = conn_pending(s->conn) >= CONN_OUTPUT_HIGH;
	if (j->waits_for_client)
		return; /* listing_drained() follows */
	loop_step_queue(s->base.shard->loop, &j->step, s->user, next_turn, s);
}

/* Continue in the first range, and drop that at its end. */
static void list_first_range(struct fe_imap *s)
{
	struct listing *j = listing_of(s);
	struct buffer from = j->from;

	j->from = (struct buffer){ 0 };
	locations_each_within(fe_imap_locations(s), j->scope, looks_elsewhere(s) ? BYTES_NONE : fe_imap_inbox(s),
	                      list_ranges_start(&j->ranges, buffer_bytes(&from)), tell_name, s);
	buffer_fini(&from);
	if (j->from.n == 0)
		list_ranges_drop_first(&j->ranges);
}

/* Some milliseconds of it, and as the client takes it: each turn goes on behind the name that was the last one's last.
 */
static void tell_rows(struct fe_imap *s)
{
	struct listing *j = listing_of(s);

	j->until_ns = clock_mono_ns() + loop_slice_ns();
	for (bool may = true; may && j->ranges.count > 0; may = may_continue(s))
		list_first_range(s);
	while (j->ranges.count == 0 && !(j->has_all_rows = lister_finish_step(&j->lister)) && may_continue(s))
		continue;
	conn_write(s->conn, buffer_bytes(&j->out));
	buffer_clear(&j->out);
	if (!locations_has_scope(fe_imap_locations(s), j->scope)) {
		fe_imap_end(s, "NO", FE_LIST_INCOMPLETE);
	} else if (j->has_all_rows || j->want_count >= MAX_WANTS) {
		j->phase = ASK_STATUS;
		ask_status(s);
	} else {
		await_turn(s);
	}
}

static void listing_drained(struct fe_imap *s)
{
	struct listing *j = listing_of(s);

	if (!j->waits_for_client)
		return;
	j->waits_for_client = false;
	tell_rows(s);
}

static void answer_rows(struct fe_imap *s)
{
	struct listing *j = listing_of(s);

	if (lister_wants_names(&j->lister))
		j->ranges = list_ranges_of(&j->lister, locations_find_domains, fe_imap_locations(s), &s->cmd.arena);
	s->cmd.link = NULL; /* nothing is asked of a backend meanwhile */
	j->phase = TELL_ROWS;
	tell_rows(s);
}

/* The backends. */

/* Continue with the first open question, then with the remaining rows. */
static void ask_status(struct fe_imap *s)
{
	struct listing *j = listing_of(s);

	for (; j->first < j->want_count; j->first++) {
		struct status_want *w = &j->wants[j->first];

		if (!w->is_done && !bytes_has_word(buffer_bytes(&j->unreachable), bytes_of(w->server))) {
			j->current = j->first;
			fe_operation_ask(s, w->internal, w->server);
			return;
		}
		tell_held_row(s, w);
	}
	if (j->has_all_rows) {
		fe_imap_end(s, "OK", "done");
		return;
	}
	j->first = j->want_count = 0;
	s->cmd.place = BYTES_NONE;
	s->cmd.link = NULL;
	arena_fini(&j->batch);
	j->phase = TELL_ROWS;
	await_turn(s);
}

static void add_status_items(struct buffer *out, unsigned items)
{
	static const char *const names[] = { "MESSAGES",    "RECENT",        "UIDNEXT",        "UIDVALIDITY",
		                             "UNSEEN",      "HIGHESTMODSEQ", "SIZE",           "DELETED",
		                             "APPENDLIMIT", "MAILBOXID",     "DELETED-STORAGE" };
	const char *before = " (";

	for (size_t i = 0; i < sizeof(names) / sizeof(names[0]); i++) {
		if ((items & 1u << i) == 0)
			continue;
		buffer_add_str(out, before);
		buffer_add_str(out, names[i]);
		before = " ";
	}
	buffer_add_str(out, ")\r\n");
}

static void add_metadata_entries(struct buffer *out, const struct metadata_args *m)
{
	const char *before = " (";

	for (size_t i = 0; i < m->count; i++) {
		buffer_add_str(out, before);
		imap_write_astring(out, m->entries[i].name, true);
		before = " ";
	}
	buffer_add_str(out, ")\r\n");
}

static void ask_about(struct fe_imap *s, const struct status_want *w, struct buffer *out)
{
	buffer_add_str(out, w->is_metadata ? FE_TAG " GETMETADATA " : FE_TAG " STATUS ");
	imap_write_astring(out, w->name, true);
	if (w->is_metadata)
		add_metadata_entries(out, s->cmd.c.metadata);
	else
		add_status_items(out, s->cmd.c.status_items);
}

/* The current question, and further ones whose mailboxes are on the same server now. */
static void write_questions(struct fe_imap *s, struct buffer *out)
{
	struct listing *j = listing_of(s);
	size_t count = 0;

	for (size_t i = j->current; i < j->want_count; i++) {
		struct status_want *w = &j->wants[i];
		char server[LOCATIONS_SERVER_MAX];

		w->is_asked = i == j->current ||
		              (!w->is_done && count < STATUS_AT_ONCE &&
		               strcmp(w->server, j->wants[j->current].server) == 0 &&
		               fe_moved_locate(s, w->internal, server) && strcmp(server, s->cmd.server) == 0);
		if (w->is_asked) {
			ask_about(s, w, out);
			count++;
		}
	}
}

static void listing_write(struct fe_imap *s, struct buffer *out)
{
	const struct listing *j = listing_of(s);

	if (j->phase == ASK_SUBSCRIPTIONS)
		buffer_add_str(out, FE_TAG " LSUB \"\" *\r\n");
	else if (j->phase == ASK_USES)
		buffer_add_str(out, FE_TAG " LIST (SPECIAL-USE) \"\" *\r\n");
	else
		write_questions(s, out);
}

static bool take_lsub(struct fe_imap *s, struct bytes response)
{
	struct bytes name;

	if (!fe_take_lsub(s, response, &name))
		return false;
	if (name.n > 0)
		lister_subscription_external(&listing_of(s)->lister, name);
	return true;
}

/* "* LIST (attributes) "/" name" of a mailbox with a special use. False: it is something else. */
static bool take_use(struct fe_imap *s, struct bytes response)
{
	struct buffer internal = { 0 };
	struct bytes attributes, name, word;
	unsigned uses = 0;

	if (!fe_take_listed(s, response, BYTES_LIT("* LIST ("), &attributes, &name))
		return false;
	while (name.n > 0 && words_next(&attributes, &word)) {
		unsigned use;

		if (special_use_parse(word, &use))
			uses |= use;
	}
	if (uses != 0 && names_to_internal(&s->names, name, &internal, NULL))
		special_uses_add(&listing_of(s)->uses, buffer_bytes(&internal), uses);
	buffer_fini(&internal);
	return true;
}

static bool note_server(void *arg, struct bytes name, struct bytes location, struct bytes acl)
{
	struct fe_imap *s = arg;
	struct bytes server = location_of(location).server;
	struct use_server *u = listing_of(s)->servers;

	(void)acl;
	if (!names_is_owner(&s->names, name, bytes_of(s->user)))
		return true;
	while (u != NULL && !bytes_equal_str(server, u->name))
		u = u->next;
	if (u != NULL)
		return true;
	u = arena_alloc(&s->cmd.arena, sizeof(*u));
	*u = (struct use_server){ listing_of(s)->servers, arena_str(&s->cmd.arena, server),
		                  arena_copy(&s->cmd.arena, name) };
	listing_of(s)->servers = u;
	return true;
}

/* Ask the next server; at the end go on with the rows. */
static void ask_uses(struct fe_imap *s)
{
	struct listing *j = listing_of(s);
	struct use_server *u = j->servers;

	j->phase = ASK_USES;
	if (u == NULL) {
		/* They have said what is used by its name, too. */
		j->uses.is_whole = !j->is_use_unknown;
		answer_rows(s);
		return;
	}
	j->servers = u->next;
	fe_operation_ask(s, u->mailbox, u->name);
}

static void begin_uses(struct fe_imap *s)
{
	if (!s->is_admin)
		locations_each_within(fe_imap_locations(s), listing_of(s)->scope, fe_imap_inbox(s), BYTES_NONE,
		                      note_server, s);
	ask_uses(s);
}

static bool is_of_status(struct bytes response)
{
	return bytes_starts_nocase(response, BYTES_LIT("* STATUS ")) ||
	       bytes_starts_nocase(response, BYTES_LIT("* METADATA "));
}

static bool listing_untagged(struct fe_imap *s, struct bytes response)
{
	switch (listing_of(s)->phase) {
	case ASK_SUBSCRIPTIONS:
		return take_lsub(s, response);
	case ASK_USES:
		return take_use(s, response);
	case TELL_ROWS:
		return false;
	case ASK_STATUS:
		if (!is_of_status(response))
			return false;
		tell_held_row(s, &listing_of(s)->wants[listing_of(s)->current]);
		fe_imap_write(s, response);
		return true;
	}
	return false;
}

static void status_answered(struct fe_imap *s)
{
	struct listing *j = listing_of(s);

	tell_held_row(s, &j->wants[j->current]);
	j->wants[j->current].is_done = true;
	while (++j->current < j->want_count) {
		if (j->wants[j->current].is_asked) {
			fe_moved_set_place(s, j->wants[j->current].internal);
			return;
		}
	}
	ask_status(s);
}

static void listing_tagged(struct fe_imap *s, const struct imap_response *r)
{
	struct listing *j = listing_of(s);
	bool is_ok = bytes_equal_nocase_str(r->word, "OK");

	if (j->phase == ASK_USES) {
		j->is_use_unknown = j->is_use_unknown || !is_ok;
		ask_uses(s);
	} else if (j->phase == ASK_STATUS) {
		status_answered(s);
	} else if (is_ok) {
		begin_uses(s);
	} else {
		fe_imap_end(s, "NO", "[UNAVAILABLE] the subscriptions cannot be read now");
	}
}

static void listing_lost(struct fe_imap *s, const char *why)
{
	struct listing *j = listing_of(s);

	(void)why;
	buffer_addf(&j->unreachable, "%s ", s->cmd.server);
	if (j->phase == ASK_USES) {
		j->is_use_unknown = true;
		ask_uses(s);
		return;
	}
	if (j->phase == ASK_SUBSCRIPTIONS) {
		fe_imap_end(s, "NO", "[UNAVAILABLE] the subscriptions cannot be read now");
		return;
	}
	/* Its mailboxes have none of it now. */
	j->wants[j->current].is_done = true;
	ask_status(s);
}

enum fe_step fe_cmd_list(struct fe_imap *s)
{
	static const struct fe_operation_kind kind = { .size = sizeof(struct listing),
		                                       .write = listing_write,
		                                       .untagged = listing_untagged,
		                                       .tagged = listing_tagged,
		                                       .lost = listing_lost,
		                                       .drained = listing_drained,
		                                       .fini = listing_fini };
	struct listing *j;
	enum locations_result inbox;
	struct place place;
	bool is_awaited;

	if (lister_wants_separator(&s->cmd.c)) {
		fe_imap_say(s, "* %s (\\Noselect) \"%c\" \"\"", lister_response_name(&s->cmd.c), s->names.sep);
		return fe_imap_reply(s, "OK", "done");
	}
	if (locations_is_being_repaired(fe_imap_locations(s)))
		return FE_LATER;
	is_awaited = fe_imap_awaits_inbox(s);
	inbox = fe_imap_find_inbox(s, &place);
	/* A mail program that is told of no mailboxes may forget what it has of them. */
	if (inbox == LOCATIONS_UNKNOWN && locations_has_awaited(fe_imap_locations(s)) && !s->is_admin) {
		return fe_imap_reply(
			s, "NO",
			"[UNAVAILABLE] your mailboxes are not known now: a server has yet to tell the directory what it has");
	}
	if (is_awaited)
		return fe_imap_missing(s, FE_INBOX_AWAITED);
	j = fe_operation_begin(s, &kind);
	j->scope = locations_scope_of(fe_imap_locations(s), &s->names, &s->cmd.arena);
	j->source = (struct list_source){ s,
		                          exists,
		                          has_children,
		                          is_selectable,
		                          tell_row,
		                          &j->uses,
		                          imap_is_like_cyrus(s->names.config, s->features) };
	lister_init(&j->lister, &s->names, &s->cmd.c, &j->source);
	if (lister_wants_subscriptions(&j->lister) && inbox == LOCATIONS_FOUND)
		fe_operation_ask(s, fe_imap_inbox(s), place.server);
	else
		begin_uses(s); /* a user without INBOX has no subscriptions */
	return FE_WAITS;
}
