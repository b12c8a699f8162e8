/* fe_imap_copy.c - COPY and MOVE to a mailbox on another server: each message is fetched from the one and appended to
 * the other, then (MOVE) marked deleted and expunged; the answer carries COPYUID as if it had been one server.
 *
 * The steps: FETCH (UID) of the set; for each UID, FETCH (FLAGS INTERNALDATE BODY.PEEK[]) here and APPEND there; then,
 * for MOVE, UID STORE +FLAGS.SILENT (\Deleted) and UID EXPUNGE, a few ranges at a time. If a step fails or the client
 * leaves, the copies are removed again, except those whose originals may already be marked \Deleted. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "admin_audit.h"
#include "alloc.h"
#include "cyrus_ids.h"
#include "domain_usage.h"
#include "fe_imap.h"
#include "fe_imap_command.h"
#include "fe_imap_link.h"
#include "fe_imap_operation.h"
#include "fe_imap_replies.h"
#include "fe_imap_retract.h"
#include "imap_lex.h"
#include "imap_writer.h"
#include "seqset.h"
#include "words.h"

enum copy_step { COPY_LIST, COPY_IDENTIFY, COPY_FETCH, COPY_ANNOTATIONS, COPY_APPEND, COPY_STORE, COPY_EXPUNGE };

struct copy {
	struct fe_operation operation;
	enum copy_step step;
	struct fe_copies *copies;
	uint32_t *uids;
	size_t count, cap, at;
	size_t removed, step_end; /* MOVE: the originals before REMOVED are gone; those up to STEP_END are next */
	size_t marked;            /* the originals before this one may be marked or gone: their copies must stay */
	bool lacks_uids;          /* the target has not reported the UID of a copy */
	struct buffer flags, date, message;
	bool has_message;
	bool stays_in_quota; /* a MOVE within a domain that has a quota */
	bool asks_ids;       /* all servers have OBJECTID */
	bool has_cyrus_ids;
	struct cyrus_ids ids;    /* only the thread is set */
	const char *annotations; /* which go along; NULL: not all servers know of them */
	struct buffer annotated; /* as they stand in APPEND, with a blank behind; or nothing */
	char limit[64];          /* MOVE: the code that tells that a limit left some out */
	uint64_t told_ms;        /* when the client was last told how far it is, or the beginning */
	bool was_told;
};

static struct copy *copy_of(const struct fe_imap *s)
{
	return LIST_OBJECT(s->cmd.operation, struct copy, operation);
}

static void copy_fini(struct fe_operation *op)
{
	struct copy *j = LIST_OBJECT(op, struct copy, operation);

	free(j->uids);
	buffer_fini(&j->flags);
	buffer_fini(&j->date);
	buffer_fini(&j->message);
	buffer_fini(&j->annotated);
}

static void begin_copy_step(struct fe_imap *s, enum copy_step step)
{
	struct copy *j = copy_of(s);

	j->step = step;
	if (step == COPY_APPEND || step == COPY_IDENTIFY)
		fe_operation_ask(s, j->copies->internal, j->copies->server);
	else
		fe_operation_ask_selected(s);
}

static void fail_copy(struct fe_imap *s, const char *text)
{
	struct copy *j = copy_of(s);

	if (j->marked > 0)
		text = arena_printf(&s->cmd.arena, "%s; %zu messages were copied and may also be in this mailbox", text,
		                    j->marked);
	else if (j->lacks_uids)
		text = arena_printf(&s->cmd.arena, "%s; some messages may have been copied", text);
	fe_copies_keep(j->copies, j->marked);
	fe_retract_and_fail(s, j->copies, "NO", text);
}

/* MOVE: remove the next originals. */
static void begin_removal(struct fe_imap *s)
{
	struct copy *j = copy_of(s);
	size_t ranges = 0, i;

	for (i = j->removed; i < j->count; i++) {
		if ((i == j->removed || j->uids[i] != j->uids[i - 1] + 1) && ranges++ == FE_MAX_RANGES)
			break;
	}
	j->step_end = i;
	begin_copy_step(s, COPY_STORE);
}

/* The UIDs as ranges that stand in a command. */
static void add_uids(struct buffer *to, const uint32_t *uids, size_t count)
{
	for (size_t i = 0; i < count;) {
		size_t end = i + 1;
		struct seq_range r = { uids[i], uids[i] };

		while (end < count && uids[end] == uids[end - 1] + 1)
			r.last = uids[end++];
		if (i > 0)
			buffer_add_u8(to, ',');
		seqset_write(to, &r, 1);
		i = end;
	}
}

static void add_number(struct buffer *to, uint32_t n)
{
	if (n == SEQ_STAR)
		buffer_add_u8(to, '*');
	else
		buffer_add_u64(to, n);
}

/* The set as the client gave it: "*" and "$" are the server's to know. */
static void add_set(struct buffer *to, const struct seqset *set)
{
	if (set->is_saved)
		buffer_add_u8(to, '$');
	for (size_t i = 0; i < set->count; i++) {
		if (i > 0)
			buffer_add_u8(to, ',');
		add_number(to, set->ranges[i].first);
		if (set->ranges[i].last == set->ranges[i].first)
			continue;
		buffer_add_u8(to, ':');
		add_number(to, set->ranges[i].last);
	}
}

static void copy_write(struct fe_imap *s, struct buffer *out)
{
	struct copy *j = copy_of(s);

	buffer_add_str(out, FE_TAG " ");
	switch (j->step) {
	case COPY_LIST:
		j->count = 0;
		buffer_add_str(out, s->cmd.c.is_uid ? "UID FETCH " : "FETCH ");
		add_set(out, &s->cmd.c.set);
		buffer_add_str(out, " (UID)");
		break;
	case COPY_IDENTIFY:
		buffer_add_str(out, "STATUS ");
		imap_write_astring(out, s->cmd.c.target, true);
		buffer_add_str(out, " (MAILBOXID)");
		break;
	case COPY_FETCH:
		buffer_addf(out, "UID FETCH %u (FLAGS INTERNALDATE %sBODY.PEEK[])", j->uids[j->at],
		            j->asks_ids ? "EMAILID THREADID " : "");
		j->has_message = false;
		break;
	case COPY_ANNOTATIONS:
		buffer_addf(out, "UID FETCH %u (ANNOTATION (/* %s))", j->uids[j->at], j->annotations);
		break;
	case COPY_APPEND:
		j->operation.adds_messages = true;
		j->operation.cause = j->stays_in_quota ? "MOVE" : "COPY";
		buffer_add_str(out, "APPEND ");
		imap_write_astring(out, s->cmd.c.target, true);
		buffer_addf(out, " (%.*s) %.*s ", BYTES_FMT(buffer_bytes(&j->flags)),
		            BYTES_FMT(buffer_bytes(&j->date)));
		buffer_add(out, buffer_bytes(&j->annotated));
		if (j->has_cyrus_ids && s->cmd.link->takes_cyrus_ids)
			cyrus_ids_write_append(out, &j->ids);
		if (s->cmd.link->can_resume) /* a Roost backend keeps the line ends of a literal8 */
			buffer_add_u8(out, '~');
		imap_write_literal_head(out, j->message.n, true);
		buffer_add(out, buffer_bytes(&j->message));
		break;
	case COPY_STORE:
		j->marked = j->step_end;
		j->operation.cause = "NONE";
		buffer_add_str(out, "UID STORE ");
		add_uids(out, j->uids + j->removed, j->step_end - j->removed);
		buffer_add_str(out, " +FLAGS.SILENT (\\Deleted)");
		break;
	case COPY_EXPUNGE:
		buffer_add_str(out, "UID EXPUNGE ");
		add_uids(out, j->uids + j->removed, j->step_end - j->removed);
		break;
	}
	buffer_add_str(out, "\r\n");
}

/* The answer to COPY_LIST. */
static bool note_uid(struct copy *j, struct bytes response)
{
	uint32_t uid;

	if (!fe_take_uid(response, &uid))
		return false;
	j->uids = must_grow(j->uids, j->count, &j->cap, sizeof(*j->uids));
	j->uids[j->count++] = uid;
	return true;
}

/* The answer to COPY_IDENTIFY. A STATUS that NOTIFY causes has no MAILBOXID. */
static bool note_id(struct fe_imap *s, struct bytes response)
{
	const struct bytes word = BYTES_LIT("(MAILBOXID (");
	struct bytes id = bytes_from(response, bytes_rfind(response, '(') + 1);

	if (!bytes_starts_nocase(response, BYTES_LIT("* STATUS ")) || response.n - id.n < word.n ||
	    !bytes_starts_nocase(bytes_from(response, response.n - id.n - word.n), word))
		return false;
	copy_of(s)->copies->id = arena_copy(&s->cmd.arena, bytes_sub(id, 0, bytes_find(id, ')')));
	return true;
}

/* What stands behind WORD in RESPONSE, whose literal has LITERAL bytes from AT on: WORD is looked for in front of that
 * and behind it, never within. Empty: it is not there. */
static struct bytes behind(struct bytes response, size_t at, size_t literal, struct bytes word)
{
	struct bytes part = bytes_sub(response, 0, at);

	if (bytes_search(part, word) == part.n)
		part = bytes_from(response, at + literal);
	return bytes_from(part, bytes_search(part, word) + word.n);
}

/* FLAGS, separated by blanks, without what only a server sets. */
static void note_flags(struct copy *j, struct bytes flags)
{
	struct bytes word;

	buffer_clear(&j->flags);
	while (words_next(&flags, &word)) {
		if (!bytes_equal_nocase_str(word, "\\Recent")) {
			buffer_add_str(&j->flags, j->flags.n > 0 ? " " : "");
			buffer_add(&j->flags, word);
		}
	}
}

/* "* 3 FETCH (FLAGS (...) INTERNALDATE "..." BODY[] {n}CRLF...)", in whatever order; false: it is something else. */
static bool note_message(struct copy *j, struct bytes response)
{
	struct bytes flags, date, thread;
	bool has_literal;
	uint64_t n;
	size_t at;

	if (!fe_is_fetch(response) || !imap_response_segment(response, &at, &has_literal, &n) ||
	    bytes_search(response, BYTES_LIT("BODY[] ")) == response.n)
		return false;
	buffer_clear(&j->message);
	buffer_add(&j->message, bytes_sub(response, at, (size_t)n));
	j->operation.held = j->message.n;
	flags = behind(response, at, (size_t)n, BYTES_LIT("FLAGS ("));
	note_flags(j, bytes_sub(flags, 0, bytes_find(flags, ')')));
	date = behind(response, at, (size_t)n, BYTES_LIT("INTERNALDATE \""));
	buffer_clear(&j->date);
	if (date.n > 0)
		buffer_addf(&j->date, "\"%.*s\"", BYTES_FMT(bytes_sub(date, 0, bytes_find(date, '"'))));
	j->has_cyrus_ids = behind(response, at, (size_t)n, BYTES_LIT("EMAILID (M")).n > 0;
	thread = behind(response, at, (size_t)n, BYTES_LIT("THREADID (T"));
	j->ids.thread = cyrus_thread_read(bytes_sub(thread, 0, bytes_find(thread, ')')));
	j->has_message = true;
	return true;
}

/* "entry (attribute value attribute value)" to FOUND as APPEND has it, but for literals, and without values of NIL,
 * which stand for what is not there (Cyrus tells of all that there could be). False: it is something else. */
static bool take_annotation(struct cursor *c, struct arena *a, struct buffer *found)
{
	const uint8_t *start = c->p;
	struct bytes entry, name, value;
	struct buffer values = { 0 };
	struct fault why;
	bool ok = imap_take_astring(c, a, &entry, &why);

	entry = bytes_make(start, (size_t)(c->p - start));
	ok = ok && cursor_take(c, ' ') && cursor_take(c, '(');
	while (ok && !cursor_take(c, ')')) {
		(void)cursor_take(c, ' ');
		ok = imap_take_astring(c, a, &name, &why) && cursor_take(c, ' ');
		start = c->p;
		(void)cursor_take(c, '~');
		ok = ok && imap_take_nstring(c, a, &value, &why);
		if (!ok || value.p == NULL)
			continue;
		buffer_add_u8(&values, values.n == 0 ? '(' : ' ');
		buffer_add(&values, name);
		buffer_add_u8(&values, ' ');
		buffer_add(&values, bytes_make(start, (size_t)(c->p - start)));
	}
	if (ok && values.n > 0) {
		buffer_add_u8(found, found->n == 0 ? '(' : ' ');
		buffer_add(found, entry);
		buffer_add_u8(found, ' ');
		buffer_add(found, buffer_bytes(&values));
		buffer_add_u8(found, ')');
	}
	buffer_fini(&values);
	return ok;
}

/* "* 3 FETCH (UID 7 ANNOTATION (...))". */
static bool note_annotations(struct copy *j, struct bytes response)
{
	const struct bytes word = BYTES_LIT("ANNOTATION (");
	struct cursor c = cursor_of(bytes_trim(response));
	struct buffer found = { 0 };
	struct arena a = { 0 };
	bool ok = fe_is_fetch(response) && bytes_search(cursor_rest(&c), word) < cursor_left(&c);

	if (ok)
		c.p += bytes_search(cursor_rest(&c), word) + word.n;
	while (ok && !cursor_take(&c, ')')) {
		(void)cursor_take(&c, ' ');
		ok = take_annotation(&c, &a, &found);
	}
	if (ok) {
		buffer_clear(&j->annotated);
		if (found.n > 0) {
			buffer_add_str(&j->annotated, "ANNOTATION ");
			imap_framer_add_non_sync(&j->annotated, buffer_bytes(&found));
			buffer_add_str(&j->annotated, ") ");
		}
	}
	buffer_fini(&found);
	arena_fini(&a);
	return ok;
}

static void write_copyuid(struct fe_imap *s, struct bytes tag, const char *text)
{
	const struct copy *j = copy_of(s);
	struct buffer out = { 0 };

	buffer_add(&out, tag);
	buffer_add_str(&out, " OK ");
	if (!j->lacks_uids) {
		buffer_addf(&out, "[COPYUID %u ", j->copies->uidvalidity);
		add_uids(&out, j->uids, j->count);
		buffer_add_u8(&out, ' ');
		seqset_write(&out, j->copies->uids, j->copies->count);
		buffer_add_str(&out, "] ");
	}
	buffer_addf(&out, "%s\r\n", text);
	fe_imap_write(s, buffer_bytes(&out));
	buffer_fini(&out);
}

/* RFC 9585: as a backend tells it (inprogress.h). */
static void tell_progress(struct fe_imap *s)
{
	struct copy *j = copy_of(s);
	uint64_t wait_ms = fe_imap_frontend(s)->progress_ms, now = loop_now_ms(s->base.shard->loop);
	struct buffer tag = { 0 };

	if (j->at == j->count || now - j->told_ms < (j->was_told ? 5 : 1) * wait_ms)
		return;
	j->told_ms = now;
	j->was_told = true;
	imap_write_progress_tag(&tag, s->cmd.c.tag);
	fe_imap_say(s, "* OK [INPROGRESS (%.*s %zu %zu)] messages were copied", BYTES_FMT(buffer_bytes(&tag)), j->at,
	            j->count);
	buffer_fini(&tag);
}

/* CODE is "APPENDUID uidvalidity uid" (RFC 4315 section 3). False: the copy is in another mailbox than the others. */
static bool note_copy(struct fe_imap *s, struct bytes code)
{
	struct copy *j = copy_of(s);
	struct fe_copies *c = j->copies, *other;
	const struct bytes text = bytes_from(code, bytes_find(code, ' ') + 1);

	(void)snprintf(c->server, sizeof(c->server), "%s", s->cmd.server);
	if (bytes_starts_nocase(code, BYTES_LIT("APPENDUID "))) {
		if (fe_copies_add(s, c, text))
			return true;
		other = fe_copies_new(s, c->name, c->internal, c->server);
		if (fe_copies_add(s, other, text)) {
			c->next = other;
			return false;
		}
	}
	j->lacks_uids = true;
	return true;
}

static void appended(struct fe_imap *s, const struct imap_response *r)
{
	struct copy *j = copy_of(s);

	buffer_fini(&j->message);
	j->operation.held = 0;
	if (!note_copy(s, r->code)) {
		fail_copy(s, "[INUSE] the target was replaced by another mailbox meanwhile");
		return;
	}
	j->at++;
	tell_progress(s);
	if (j->at < j->count) {
		begin_copy_step(s, COPY_FETCH);
	} else if (s->cmd.c.verb == IMAP_MOVE) {
		begin_removal(s);
	} else {
		write_copyuid(s, s->cmd.c.tag, "done");
		fe_trace_answer(s, s->cmd.text, "OK", "done");
		admin_audit_answer(&s->cmd.arena, s->cmd.audit, true, BYTES_NONE);
		fe_imap_done(s);
	}
}

static int by_value(const void *a, const void *b)
{
	uint32_t x = *(const uint32_t *)a, y = *(const uint32_t *)b;

	return x < y ? -1 : x > y;
}

static bool is_offered(struct fe_imap *s, const char *capability)
{
	struct buffer offered = { 0 };
	bool is;

	(void)capabilities_write(fe_imap_frontend(s)->capabilities, true, &offered);
	is = words_have(buffer_bytes(&offered), bytes_of(capability));
	buffer_fini(&offered);
	return is;
}

/* All UIDs are known. */
static void listed(struct fe_imap *s, const struct imap_response *r)
{
	struct copy *j = copy_of(s);

	if (bytes_starts_nocase(r->code, BYTES_LIT("MESSAGELIMIT ")))
		(void)snprintf(j->limit, sizeof(j->limit), "[%.*s]", BYTES_FMT(bytes_sub(r->code, 0, 40)));
	if (j->limit[0] != '\0' && s->cmd.c.verb == IMAP_COPY) {
		fe_imap_end(s, "NO", arena_printf(&s->cmd.arena, "%s too many messages for one command", j->limit));
		return;
	}
	if (bytes_equal_nocase_str(r->code, "EXPUNGEISSUED") && !s->cmd.c.is_uid &&
	    (s->cmd.c.verb == IMAP_COPY || j->count == 0)) {
		fe_imap_end(s, "NO", "[EXPUNGEISSUED] a message was expunged meanwhile");
		return;
	}
	if (j->count == 0) {
		fe_imap_end(s, "OK", "no such messages");
		return;
	}
	qsort(j->uids, j->count, sizeof(*j->uids), by_value);
	j->asks_ids = is_offered(s, "OBJECTID");
	begin_copy_step(s, j->count > 1 && j->asks_ids ? COPY_IDENTIFY : COPY_FETCH);
}

/* MOVE is over. */
static void expunged(struct fe_imap *s, const struct imap_response *r)
{
	const struct copy *j = copy_of(s);
	const char *code = "";

	if (j->limit[0] != '\0' && r->code.n > 0)
		fe_imap_say(s, "* NO %s not all: too many messages for one command", j->limit);
	else if (j->limit[0] != '\0')
		code = arena_printf(&s->cmd.arena, "%s ", j->limit);
	if (bytes_starts_nocase(r->code, BYTES_LIT("HIGHESTMODSEQ ")))
		code = arena_printf(&s->cmd.arena, "[%.*s] ", BYTES_FMT(bytes_sub(r->code, 0, 40)));
	fe_imap_end(s, "OK", arena_printf(&s->cmd.arena, "%sdone", code));
}

static void copy_tagged(struct fe_imap *s, const struct imap_response *r)
{
	struct copy *j = copy_of(s);

	/* A user who may not read the target does not learn its id. */
	if (!bytes_equal_nocase_str(r->word, "OK") && j->step != COPY_IDENTIFY) {
		if (j->step == COPY_STORE && s->cmd.losses == 0)
			j->marked = j->removed;
		fail_copy(s, fe_failure_text(s, r));
		return;
	}
	if (s->orphan != NULL && j->step < COPY_APPEND) {
		fail_copy(s, "the client has left");
		return;
	}
	switch (j->step) {
	case COPY_LIST:
		listed(s, r);
		return;
	case COPY_IDENTIFY:
		begin_copy_step(s, COPY_FETCH);
		return;
	case COPY_FETCH:
		buffer_clear(&j->annotated);
		if (!j->has_message)
			fail_copy(s, "a message was removed meanwhile");
		else
			begin_copy_step(s, j->annotations != NULL ? COPY_ANNOTATIONS : COPY_APPEND);
		return;
	case COPY_ANNOTATIONS:
		begin_copy_step(s, COPY_APPEND);
		return;
	case COPY_APPEND:
		appended(s, r);
		return;
	case COPY_STORE:
		if (j->removed == 0) /* before the first EXPUNGE (RFC 6851 section 4.3) */
			write_copyuid(s, BYTES_LIT("*"), "copied");
		begin_copy_step(s, COPY_EXPUNGE);
		return;
	case COPY_EXPUNGE:
		j->removed = j->step_end;
		if (j->removed < j->count)
			begin_removal(s);
		else
			expunged(s, r);
		return;
	}
}

/* An answer to the present step. */
static bool copy_untagged(struct fe_imap *s, struct bytes response)
{
	struct copy *j = copy_of(s);

	return (j->step == COPY_LIST && note_uid(j, response)) || (j->step == COPY_IDENTIFY && note_id(s, response)) ||
	       (j->step == COPY_FETCH && note_message(j, response)) ||
	       (j->step == COPY_ANNOTATIONS && note_annotations(j, response));
}

static void copy_lost(struct fe_imap *s, const char *why)
{
	(void)why;
	if (copy_of(s)->operation.adds_messages) /* the APPEND was sent, and its outcome is not known */
		copy_of(s)->lacks_uids = true;
	fail_copy(s, "[UNAVAILABLE] a server was lost");
}

static const struct fe_operation_kind copy_kind = { .size = sizeof(struct copy),
	                                            .outlives_client = true,
	                                            .write = copy_write,
	                                            .untagged = copy_untagged,
	                                            .tagged = copy_tagged,
	                                            .lost = copy_lost,
	                                            .fini = copy_fini };

/* Which annotations go along (RFC 5257 section 4.6): the user's own, and what is shared where he may set that. */
static const char *annotations_of(struct fe_imap *s, struct bytes target)
{
	struct place place;

	if (!is_offered(s, "ANNOTATE-EXPERIMENT-1"))
		return NULL;
	return locations_find(fe_imap_locations(s), target, &s->cmd.arena, &place) == LOCATIONS_FOUND &&
	                       (fe_imap_rights(s, target, place.acl) & ACL_ANNOTATE) != 0
	               ? "value"
	               : "value.priv";
}

void fe_copy_begin(struct fe_imap *s, struct bytes target, const char *target_server)
{
	struct copy *j = fe_operation_begin(s, &copy_kind);

	j->told_ms = loop_now_ms(s->base.shard->loop);
	j->annotations = annotations_of(s, target);
	j->stays_in_quota = s->cmd.c.verb == IMAP_MOVE &&
	                    domain_quota_is_shared(fe_imap_frontend(s)->config, buffer_bytes(&s->selected.name),
	                                           target);
	j->copies = fe_copies_new(s, s->cmd.c.target, target, target_server);
	begin_copy_step(s, COPY_LIST);
}
