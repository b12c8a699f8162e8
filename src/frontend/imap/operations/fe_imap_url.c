/* fe_imap_url.c - commands with URLs (RFC 4467, 4469) whose mailboxes are on several servers. Where all are on one
 * server that is asked as it stands. Else the servers are asked URL by URL:
 *
 * GENURLAUTH: the answers are put together. URLFETCH: each answer is passed on as it comes; what cannot be had is NIL.
 * CATENATE: what lies on another server than the target is fetched there and takes its URL's place as TEXT, then the
 * command goes on as any other. RESETKEY of all mailboxes: each server in turn; all have done it, or the client is told
 * NO and asks again.
 *
 * A URL that names no mailbox that is known goes to the target as it is, whose answer is BADURL. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "domain.h"
#include "fe_imap.h"
#include "fe_imap_command.h"
#include "fe_imap_link.h"
#include "fe_imap_operation.h"
#include "fe_imap_replies.h"
#include "imap_url.h"
#include "imap_writer.h"
#include "login_admins.h"
#include "policy.h"

struct url_item {
	struct bytes url, mechanism;
	char server[LOCATIONS_SERVER_MAX]; /* empty: not known */
	struct bytes mailbox;              /* internal, in the command's arena; empty: not known */
	bool is_relative;                  /* to the selected mailbox */
	bool is_malformed;
	struct cat_part *part; /* CATENATE */
	bool has_bytes;        /* the server has answered for it; the answer to a retry is ignored */
	struct buffer bytes;
};

struct urls {
	struct fe_operation operation;
	struct url_item *items; /* in the command's arena, but for their bytes */
	size_t count, at;
	struct buffer out;
	char target[LOCATIONS_SERVER_MAX]; /* CATENATE */
};

static struct urls *urls_of(const struct fe_imap *s)
{
	return LIST_OBJECT(s->cmd.operation, struct urls, operation);
}

static void urls_fini(struct fe_operation *op)
{
	struct urls *j = LIST_OBJECT(op, struct urls, operation);

	for (size_t i = 0; i < j->count; i++)
		buffer_fini(&j->items[i].bytes);
	buffer_fini(&j->out);
}

static bool is_catenate(const struct fe_imap *s)
{
	return s->cmd.c.verb == IMAP_APPEND || s->cmd.c.verb == IMAP_REPLACE;
}

/* The names that the user of a URL has for mailboxes, whatever the capitals of his own are. */
static struct names names_of_owner(struct fe_imap *s, struct bytes user)
{
	struct frontend *fe = fe_imap_frontend(s);
	struct names n = frontend_names(fe, user, auth_is_admin(fe->config, user));
	struct buffer name = { 0 };

	names_stored_user(&n, user, &name);
	n.user = arena_adopt(&s->cmd.arena, &name);
	domain_allow_admin(&n, login_may_act_as);
	if (s->names.keeps_user_names)
		names_keep_user_names(&n);
	return n;
}

/* Where ITEM has to be asked for. */
static void locate_url(struct fe_imap *s, struct url_item *item)
{
	const struct imap_command_limits limits = fe_imap_limits(s);
	struct names names = s->names;
	struct imap_url u;
	struct fault why;

	item->is_malformed = !imap_url_parse(item->url, &limits, &s->cmd.arena, &u, &why);
	if (item->is_malformed)
		return;
	/* What is not authorized a backend would read for its user, as CATENATE needs it. */
	if (s->cmd.c.verb == IMAP_URLFETCH && u.verifier.p == NULL)
		return;
	/* Whoever had it authorized named it. */
	if (s->cmd.c.verb == IMAP_URLFETCH && u.user.p != NULL)
		names = names_of_owner(s, u.user);
	names.is_utf8 = true;
	if (u.mailbox.p != NULL) {
		item->mailbox = fe_internal_name(&names, u.mailbox, &s->cmd.arena);
		/* The target would refuse a missing mailbox in a tree that has just left it. */
		if (!fe_moved_locate(s, item->mailbox, item->server) && is_catenate(s) && s->cmd.has_synced)
			(void)fe_moved_locate_near(s, item->mailbox, item->server);
	} else if (fe_has_selected(s) && s->cmd.c.verb != IMAP_URLFETCH) {
		item->is_relative = true;
		item->mailbox = arena_copy(&s->cmd.arena, buffer_bytes(&s->selected.name));
		(void)snprintf(item->server, LOCATIONS_SERVER_MAX, "%s", s->selected.server);
	}
}

static void add_item(struct fe_imap *s, struct urls *j, struct bytes url, struct bytes mechanism, struct cat_part *part)
{
	j->items[j->count] = (struct url_item){ .url = url, .mechanism = mechanism, .part = part };
	locate_url(s, &j->items[j->count++]);
}

static void collect_items(struct fe_imap *s, struct urls *j)
{
	const struct imap_command *c = &s->cmd.c;
	size_t n = c->word_count, step = c->verb == IMAP_GENURLAUTH ? 2 : 1;

	for (size_t i = 0; i < c->message_count; i++)
		n += c->messages[i].part_count;
	j->items = arena_array(&s->cmd.arena, n, sizeof(*j->items));
	for (size_t i = 0; i < c->word_count; i += step)
		add_item(s, j, c->words[i], step == 2 ? c->words[i + 1] : BYTES_NONE, NULL);
	for (size_t i = 0; i < c->message_count; i++) {
		for (size_t k = 0; k < c->messages[i].part_count; k++) {
			if (c->messages[i].parts[k].is_url)
				add_item(s, j, c->messages[i].parts[k].bytes, BYTES_NONE, &c->messages[i].parts[k]);
		}
	}
}

void fe_urls_read_places(struct fe_imap *s)
{
	const struct arena kept = s->cmd.arena;

	s->cmd.arena = (struct arena){ 0 };
	collect_items(s, &(struct urls){ 0 });
	arena_fini(&s->cmd.arena);
	s->cmd.arena = kept;
}

static void ask_next(struct fe_imap *s);

static void write_nil(struct fe_imap *s, struct bytes url)
{
	struct buffer line = { 0 };

	buffer_add_str(&line, "* URLFETCH ");
	imap_write_string(&line, url, false);
	buffer_add_str(&line, " NIL\r\n");
	fe_imap_write(s, buffer_bytes(&line)); /* another server may be in the midst of its news */
	buffer_fini(&line);
}

/* The item at hand cannot be had. */
static void skip_missing(struct fe_imap *s)
{
	struct urls *j = urls_of(s);
	struct bytes url = j->items[j->at].url;
	struct buffer line = { 0 };

	if (!is_catenate(s)) {
		write_nil(s, url);
		j->at++;
		ask_next(s);
		return;
	}
	buffer_add_str(&line, "[BADURL ");
	imap_url_write_safe(&line, url);
	buffer_add_str(&line, "] the URL names nothing that you may read");
	buffer_add_u8(&line, '\0');
	fe_imap_end(s, "NO", (const char *)line.p);
	buffer_fini(&line);
}

static void urls_write(struct fe_imap *s, struct buffer *out)
{
	struct urls *j = urls_of(s);

	buffer_add_str(out, FE_TAG);
	if (s->cmd.c.verb == IMAP_RESETKEY) {
		buffer_add_str(out, " RESETKEY");
	} else {
		buffer_add_str(out, s->cmd.c.verb == IMAP_GENURLAUTH ? " GENURLAUTH " : " URLFETCH ");
		imap_write_string(out, j->items[j->at].url, true);
	}
	if (s->cmd.c.verb == IMAP_GENURLAUTH) {
		buffer_add_u8(out, ' ');
		buffer_add(out, j->items[j->at].mechanism);
	}
	buffer_add_str(out, "\r\n");
}

/* '* URLFETCH "url" {n}CRLF...', or NIL. */
static void take_bytes(struct url_item *item, struct bytes response)
{
	size_t n;
	bool has_literal;
	uint64_t literal;

	if (!imap_response_segment(response, &n, &has_literal, &literal) || !has_literal || literal > response.n - n)
		return;
	buffer_add(&item->bytes, bytes_sub(response, n, (size_t)literal));
	item->has_bytes = true;
}

static bool urls_relays(struct fe_imap *s, struct bytes segment)
{
	struct urls *j = urls_of(s);

	if (s->cmd.c.verb != IMAP_URLFETCH || !bytes_starts_nocase(segment, BYTES_LIT("* URLFETCH ")))
		return false;
	if (j->items[j->at].has_bytes && !s->output.is_cut)
		return false; /* asked again, but the client has it */
	j->items[j->at].has_bytes = true;
	return true;
}

static bool urls_untagged(struct fe_imap *s, struct bytes response)
{
	struct urls *j = urls_of(s);
	struct imap_response r;
	struct url_item *item = &j->items[j->at];
	const bool is_generating = s->cmd.c.verb == IMAP_GENURLAUTH;

	if (!imap_response_parse(response, &r) || !r.is_untagged ||
	    !bytes_equal_nocase_str(r.word, is_generating ? "GENURLAUTH" : "URLFETCH"))
		return false;
	if (item->has_bytes)
		return true;
	if (is_catenate(s)) {
		take_bytes(item, response);
		return true;
	}
	item->has_bytes = true;
	buffer_add_u8(&j->out, ' ');
	buffer_add(&j->out, bytes_trim(r.rest));
	return true;
}

/* All that lies elsewhere is here: it takes its URLs' places. */
static void splice(struct fe_imap *s)
{
	struct urls *j = urls_of(s);
	struct bytes raw = buffer_bytes(&s->cmd.raw);
	struct buffer out = { 0 };
	size_t at = 0;

	for (size_t i = 0; i < j->count; i++) {
		const struct url_item *item = &j->items[i];
		size_t start = (size_t)(item->part->raw.p - raw.p);

		if (!item->has_bytes)
			continue;
		buffer_add(&out, bytes_sub(raw, at, start - at));
		buffer_add_str(&out, "TEXT ");
		imap_write_literal_head(&out, item->bytes.n, true);
		buffer_add(&out, buffer_bytes(&item->bytes));
		at = start + item->part->raw.n;
	}
	buffer_add(&out, bytes_from(raw, at));
	fe_imap_replace_raw(s, &out);
	fe_imap_reroute(s);
}

/* What was fetched for CATENATE counts like what the client sends. False: the client was told. */
static bool count_bytes(struct fe_imap *s, const struct url_item *item)
{
	struct urls *j = urls_of(s);

	j->operation.held += item->bytes.n;
	if (item->bytes.n > fe_imap_frontend(s)->max_message ||
	    j->operation.held + s->cmd.raw.n > s->limits.messages + s->limits.line + s->limits.command) {
		fe_imap_end(s, "NO", "[TOOBIG] the message would be larger than a message may be");
		return false;
	}
	if (imap_input_hold(&s->input, s->cmd.raw.n + j->operation.held))
		return true;
	fe_imap_end(s, "NO", arena_printf(&s->cmd.arena, "[LIMIT] %s", s->input.share.refusal));
	return false;
}

/* A server has said all about the item at hand. */
static void urls_tagged(struct fe_imap *s, const struct imap_response *r)
{
	struct urls *j = urls_of(s);
	struct url_item *item = &j->items[j->at];
	bool is_ok = bytes_equal_nocase_str(r->word, "OK");

	if (!is_ok && (bytes_equal_str(r->code, "LIMIT") || bytes_equal_str(r->code, "UNAVAILABLE") ||
	               (!is_catenate(s) && s->cmd.c.verb != IMAP_URLFETCH))) {
		fe_imap_end(s, bytes_equal_nocase_str(r->word, "BAD") ? "BAD" : "NO", fe_failure_text(s, r));
	} else if (s->cmd.c.verb != IMAP_GENURLAUTH && s->cmd.c.verb != IMAP_RESETKEY && !item->has_bytes) {
		skip_missing(s);
	} else if (!is_catenate(s) || count_bytes(s, item)) {
		j->at++;
		ask_next(s);
	}
}

static void urls_lost(struct fe_imap *s, const char *why)
{
	struct urls *j = urls_of(s);

	(void)why;
	if (s->cmd.c.verb != IMAP_URLFETCH) {
		fe_imap_end(s, "NO", "[UNAVAILABLE] a server was lost");
	} else if (!j->items[j->at].has_bytes) {
		skip_missing(s);
	} else {
		j->at++;
		ask_next(s);
	}
}

static const struct fe_operation_kind url_kind = { .size = sizeof(struct urls),
	                                           .write = urls_write,
	                                           .untagged = urls_untagged,
	                                           .relays = urls_relays,
	                                           .tagged = urls_tagged,
	                                           .lost = urls_lost,
	                                           .fini = urls_fini };

static void all_asked(struct fe_imap *s)
{
	struct urls *j = urls_of(s);

	if (s->cmd.c.verb == IMAP_GENURLAUTH) {
		fe_imap_write(s, BYTES_LIT("* GENURLAUTH"));
		fe_imap_write(s, buffer_bytes(&j->out));
		fe_imap_write(s, BYTES_LIT("\r\n"));
	}
	if (is_catenate(s))
		splice(s);
	else
		fe_imap_end(s, "OK",
		            s->cmd.c.verb == IMAP_RESETKEY ? "[URLMECH INTERNAL] earlier URLs are void" : "done");
}

/* To the item at hand. */
static void ask_next(struct fe_imap *s)
{
	struct urls *j = urls_of(s);

	/* What the target has itself, or answers for, it reads itself. */
	while (is_catenate(s) && j->at < j->count &&
	       (j->items[j->at].server[0] == '\0' || strcmp(j->items[j->at].server, j->target) == 0))
		j->at++;
	for (; s->cmd.c.verb == IMAP_URLFETCH && j->at < j->count && j->items[j->at].server[0] == '\0'; j->at++)
		write_nil(s, j->items[j->at].url);
	if (j->at == j->count) {
		all_asked(s);
		return;
	}
	if (j->items[j->at].server[0] == '\0') {
		if (j->items[j->at].is_malformed)
			fe_imap_end(s, "BAD", "that is no URL of a message");
		else
			fe_imap_end(s, "NO", "the URL names nothing that you may read");
		return;
	}
	if (j->items[j->at].is_relative)
		fe_operation_ask_selected(s);
	else
		fe_operation_ask(s, j->items[j->at].mailbox, j->items[j->at].server);
}

static bool has_unknown(const struct urls *j)
{
	for (size_t i = 0; i < j->count; i++) {
		if (j->items[i].server[0] == '\0')
			return true;
	}
	return false;
}

/* Whether all items are at one server; the target's, for CATENATE. */
static bool is_at_one(const struct fe_imap *s, const struct urls *j)
{
	const char *server = is_catenate(s) ? j->target : j->count > 0 ? j->items[0].server : "";

	for (size_t i = 0; i < j->count; i++) {
		bool is_left = is_catenate(s) && j->items[i].server[0] == '\0';

		if (!is_left && strcmp(j->items[i].server, server) != 0)
			return false;
	}
	return server[0] != '\0';
}

/* One server reads all URLs itself. */
static enum fe_step forward_urls(struct fe_imap *s)
{
	const struct urls *j = urls_of(s);
	struct bytes *names = arena_array(&s->cmd.arena, j->count + 1, sizeof(*names));
	size_t count = 0;
	enum fe_step step = FE_FORWARD;

	for (; count < j->count; count++)
		names[count] = j->items[count].mailbox;
	if (!is_catenate(s))
		(void)fe_imap_choose_for(s, names[0], j->items[0].server);
	fe_operation_end(s);
	if (is_catenate(s)) {
		names[count++] = fe_internal_name(&s->names, s->cmd.c.mailbox, &s->cmd.arena);
		step = fe_to_message_target(s); /* which says so if the mailbox is not there */
	}
	if (step == FE_FORWARD)
		fe_imap_choose_with(s, names, count);
	return step;
}

enum fe_step fe_cmd_urls(struct fe_imap *s)
{
	struct urls *j = fe_operation_begin(s, &url_kind);
	bool is_there = true;

	collect_items(s, j);
	if (is_catenate(s))
		is_there = fe_moved_locate(s, fe_internal_name(&s->names, s->cmd.c.mailbox, &s->cmd.arena), j->target);
	if (!s->cmd.has_synced && (!is_there || has_unknown(j)))
		return FE_SYNC;
	if (!is_there || is_at_one(s, j))
		return forward_urls(s);
	ask_next(s);
	return FE_WAITS;
}

/* Without a mailbox: at each server that is known. */
enum fe_step fe_cmd_resetkey(struct fe_imap *s)
{
	struct locations *locations = fe_imap_locations(s);
	struct urls *j;
	char server[LOCATIONS_SERVER_MAX] = "";
	size_t cap = 0;

	if (s->cmd.c.mailbox.p != NULL)
		return fe_to_mailbox(s);
	j = fe_operation_begin(s, &url_kind);
	while (locations_next_server(locations, server, server))
		cap++;
	j->items = arena_array(&s->cmd.arena, cap, sizeof(*j->items));
	server[0] = '\0';
	while (j->count < cap && locations_next_server(locations, server, server)) {
		j->items[j->count] = (struct url_item){ .has_bytes = true };
		(void)snprintf(j->items[j->count++].server, LOCATIONS_SERVER_MAX, "%s", server);
	}
	ask_next(s);
	return FE_WAITS;
}

static bool has_urls(const struct imap_command *c)
{
	for (size_t i = 0; i < c->message_count; i++) {
		for (size_t k = 0; k < c->messages[i].part_count; k++) {
			if (c->messages[i].parts[k].is_url)
				return true;
		}
	}
	return false;
}

/* APPEND, REPLACE. */
enum fe_step fe_cmd_append(struct fe_imap *s)
{
	if (imap_has_cyrus_ids(&s->cmd.c) && !s->is_admin)
		return fe_imap_reply(s, "BAD", "XCYRUSIDS is for administrators");
	return has_urls(&s->cmd.c) ? fe_cmd_urls(s) : fe_to_message_target(s);
}
