/* trace_search.c - there is no index: writing is frequent and searching rare. With few terms, only lines that hold one
 * of them are parsed. */
#include "trace_search.h"

#include <stdlib.h>

#include "mime.h"
#include "percent.h"
#include "trace_files.h"
#include "trace_sender.h"

#define TRACE_FOUND_MAX (4u << 20)
#define MAX_FOUND_REFUSALS 200 /* more would bury the user's mail */

struct trace_term {
	enum term_kind { TERM_NAME, TERM_MAILBOX, TERM_USER, TERM_FROM, TERM_RECORDING } kind;
	uint64_t uid;                  /* 0: all of the mailbox */
	const struct trace_term *next; /* of the same value */
};

static bool read_term_kind(struct bytes word, enum term_kind *kind_r)
{
	static const char *const words[] = { [TERM_NAME] = "name",
		                             [TERM_MAILBOX] = "mailbox",
		                             [TERM_USER] = "user",
		                             [TERM_FROM] = "from",
		                             [TERM_RECORDING] = "recording" };

	for (size_t i = 0; i < sizeof(words) / sizeof(words[0]); i++) {
		if (bytes_equal_str(word, words[i])) {
			*kind_r = (enum term_kind)i;
			return true;
		}
	}
	return false;
}

static bool add_exact_term(struct trace_search *s, struct bytes kind, struct bytes value, struct bytes rest)
{
	struct trace_term read = { .kind = TERM_MAILBOX }, *t;
	const bool ok = bytes_equal_str(kind, "message") ? bytes_to_u64(rest, UINT32_MAX, &read.uid)
	                                                 : rest.n == 0 && read_term_kind(kind, &read.kind);

	if (!ok)
		return false;
	s->wants_refusals |= read.kind == TERM_USER;
	s->wants_recording |= read.kind == TERM_RECORDING;
	t = arena_alloc(&s->arena, sizeof(*t));
	*t = read;
	t->next = map_put(&s->terms, value, t);
	if (s->exact_count < TRACE_FEW_TERMS)
		s->first[s->exact_count] = arena_copy(&s->arena, value);
	s->exact_count++;
	return true;
}

static void add_address_term(struct trace_search *s, struct map *addresses, struct bytes value)
{
	struct buffer folded = { 0 };

	trace_sender_fold(percent_decode(value, &s->arena), &folded);
	(void)map_put(addresses, buffer_bytes(&folded), s);
	buffer_fini(&folded);
}

static void add_subject_term(struct trace_search *s, struct bytes value)
{
	struct buffer folded = { 0 };

	mime_casemap(percent_decode(value, &s->arena), &folded);
	s->subject = arena_adopt(&s->arena, &folded);
}

bool trace_search_add(struct trace_search *s, struct bytes term)
{
	const struct bytes kind = bytes_cut(&term, ' '), value = bytes_cut(&term, ' ');

	if (value.n == 0 || s->count == TRACE_TERMS_MAX)
		return false;
	if (term.n == 0 && bytes_equal_str(kind, "sender"))
		add_address_term(s, &s->senders, value);
	else if (term.n == 0 && bytes_equal_str(kind, "judged"))
		add_address_term(s, &s->judged, value);
	else if (term.n == 0 && bytes_equal_str(kind, "recipient"))
		add_address_term(s, &s->recipients, value);
	else if (term.n == 0 && bytes_equal_str(kind, "subject") && s->subject.n == 0)
		add_subject_term(s, value);
	else if (!add_exact_term(s, kind, value, term))
		return false;
	s->count++;
	return true;
}

static bool is_line_of_kind(struct bytes text, enum trace_kind kind)
{
	(void)bytes_cut(&text, ' ');
	return bytes_starts(text, bytes_of(trace_events[kind]));
}

/* The folded value of FIELD in the line TEXT. It is valid until the next call. */
static struct bytes folded_field(struct trace_search *s, struct bytes text, enum trace_text field)
{
	struct bytes value = trace_line_field(text, field);
	struct arena a = { 0 };

	if (bytes_find(value, '%') < value.n)
		value = percent_decode(value, &a);
	buffer_clear(&s->folded);
	if (field == TRACE_SUBJECT)
		mime_casemap(value, &s->folded);
	else
		trace_sender_fold(value, &s->folded);
	arena_fini(&a);
	return buffer_bytes(&s->folded);
}

static bool has_address_in(struct trace_search *s, struct bytes text, enum trace_text field,
                           const struct map *addresses)
{
	if (addresses->n == 0)
		return false;
	for (struct bytes rest = folded_field(s, text, field); rest.n > 0; rest = trace_sender_widen(rest)) {
		if (map_get(addresses, rest) != NULL)
			return true;
	}
	return false;
}

static bool matches_folded_term(struct trace_search *s, struct bytes text)
{
	struct bytes subject;

	if (has_address_in(s, text, TRACE_FROM, &s->senders) || has_address_in(s, text, TRACE_AUTHOR, &s->senders))
		return true;
	if (s->judged.n > 0 && is_line_of_kind(text, TRACE_JUDGED) && has_address_in(s, text, TRACE_AUTHOR, &s->judged))
		return true;
	if (has_address_in(s, text, TRACE_TO, &s->recipients))
		return true;
	if (s->subject.n == 0)
		return false;
	subject = folded_field(s, text, TRACE_SUBJECT);
	return bytes_search(subject, s->subject) < subject.n;
}

static bool may_match(const struct trace_search *s, struct bytes text)
{
	if (s->exact_count > TRACE_FEW_TERMS)
		return true;
	for (size_t i = 0; i < s->exact_count; i++) {
		if (bytes_search(text, s->first[i]) < text.n)
			return true;
	}
	return is_line_of_kind(text, TRACE_GAP);
}

static bool field_matches(const struct trace_search *s, const struct trace_line *l, enum trace_text field,
                          enum term_kind kind)
{
	if (l->text[field].n == 0)
		return false;
	for (const struct trace_term *t = map_get(&s->terms, l->text[field]); t != NULL; t = t->next) {
		if (t->kind == kind && (t->uid == 0 || trace_is_of_mailbox(l) ||
		                        trace_uid_position(l, field == TRACE_OLD_MBOX, t->uid) != 0))
			return true;
	}
	return false;
}

static bool line_matches(const struct trace_search *s, const struct trace_line *l)
{
	static const struct {
		enum trace_text field;
		enum term_kind kind;
	} fields[] = {
		{ TRACE_ID, TERM_NAME },   { TRACE_MSGID, TERM_NAME },   { TRACE_QUEUE, TERM_NAME },
		{ TRACE_JOB, TERM_NAME },  { TRACE_MBOX, TERM_MAILBOX }, { TRACE_OLD_MBOX, TERM_MAILBOX },
		{ TRACE_USER, TERM_USER }, { TRACE_FROM, TERM_FROM },    { TRACE_RCPT_ID, TERM_NAME },
	};

	for (size_t i = 0; i < sizeof(fields) / sizeof(fields[0]); i++) {
		if (field_matches(s, l, fields[i].field, fields[i].kind))
			return true;
	}
	return l->kind == TRACE_GAP || field_matches(s, l, TRACE_ACCOUNT, TERM_RECORDING);
}

static void search_line(void *arg, struct bytes text)
{
	struct trace_search *s = arg;
	const bool has_folded_term = matches_folded_term(s, text);
	struct trace_line l;

	if (s->oldest_us != 0 && !has_folded_term && !may_match(s, text))
		return;
	if (!trace_line_read(text, NULL, &l))
		return;
	if (s->oldest_us == 0)
		s->oldest_us = l.time_us;
	if (!has_folded_term && !line_matches(s, &l))
		return;
	if (s->found.n > TRACE_FOUND_MAX) {
		const size_t half = s->found.n / 2;

		buffer_drop_front(&s->found, half + bytes_find(bytes_from(buffer_bytes(&s->found), half), '\n') + 1);
		s->is_cut = true;
	}
	buffer_add(&s->found, text);
	buffer_add_str(&s->found, "\r\n");
}

static bool search_trace_record(struct trace_search *s, const char *dir, enum trace_record record, struct fault *why)
{
	char *path = trace_files_directory(dir, record);
	const bool ok = trace_files_read(path, search_line, s, why);

	free(path);
	return ok;
}

static struct bytes last_found_lines(struct bytes lines, size_t count)
{
	struct bytes older = lines;

	for (size_t i = 0; i <= count; i++) {
		const size_t end = bytes_rfind(older, '\n');

		if (end >= older.n)
			return lines;
		older.n = end;
	}
	return bytes_from(lines, older.n + 1);
}

/* The search for refusals borrows the terms, and changes nothing that was found about mail. */
static bool add_found_refusals(struct trace_search *s, const char *dir, struct fault *why)
{
	struct trace_search refusals = *s;
	bool ok;

	refusals.found = refusals.folded = (struct buffer){ 0 };
	ok = search_trace_record(&refusals, dir, TRACE_OF_REFUSALS, why);
	buffer_add(&s->found, last_found_lines(buffer_bytes(&refusals.found), MAX_FOUND_REFUSALS));
	s->oldest_us = refusals.oldest_us;
	buffer_fini(&refusals.found);
	buffer_fini(&refusals.folded);
	return ok;
}

bool trace_search_run(struct trace_search *s, const char *dir, struct fault *why)
{
	if (s->wants_recording)
		return search_trace_record(s, dir, TRACE_OF_RECORDINGS, why);
	if (!search_trace_record(s, dir, TRACE_OF_MAIL, why))
		return false;
	return !s->wants_refusals || add_found_refusals(s, dir, why);
}

void trace_search_fini(struct trace_search *s)
{
	map_fini(&s->terms);
	map_fini(&s->senders);
	map_fini(&s->judged);
	map_fini(&s->recipients);
	buffer_fini(&s->folded);
	arena_fini(&s->arena);
	buffer_fini(&s->found);
	*s = (struct trace_search){ 0 };
}
