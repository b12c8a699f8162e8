/* trace_search.c - there is no index: writing is frequent and searching rare. With few terms, only lines that hold one
 * of them are parsed. */
#include "trace_search.h"

#include "trace_files.h"

#define TRACE_FOUND_MAX (4u << 20)

struct trace_term {
	enum term_kind { TERM_NAME, TERM_MAILBOX, TERM_USER, TERM_FROM } kind;
	uint64_t uid;                  /* 0: all of the mailbox */
	const struct trace_term *next; /* of the same value */
};

bool trace_search_add(struct trace_search *s, struct bytes term)
{
	const struct bytes kind = bytes_cut(&term, ' '), value = bytes_cut(&term, ' ');
	struct trace_term read = { .kind = bytes_equal_str(kind, "name")   ? TERM_NAME
		                           : bytes_equal_str(kind, "user") ? TERM_USER
		                           : bytes_equal_str(kind, "from") ? TERM_FROM
		                                                           : TERM_MAILBOX },
			  *t;
	const bool ok = bytes_equal_str(kind, "message")
	                        ? bytes_to_u64(term, UINT32_MAX, &read.uid)
	                        : term.n == 0 && (read.kind != TERM_MAILBOX || bytes_equal_str(kind, "mailbox"));

	if (!ok || value.n == 0 || s->count == TRACE_TERMS_MAX)
		return false;
	t = arena_alloc(&s->arena, sizeof(*t));
	*t = read;
	t->next = map_put(&s->terms, value, t);
	if (s->count < TRACE_FEW_TERMS)
		s->first[s->count] = arena_copy(&s->arena, value);
	s->count++;
	return true;
}

static bool may_match(const struct trace_search *s, struct bytes text)
{
	if (s->count > TRACE_FEW_TERMS)
		return true;
	for (size_t i = 0; i < s->count; i++) {
		if (bytes_search(text, s->first[i]) < text.n)
			return true;
	}
	(void)bytes_cut(&text, ' ');
	return bytes_starts(text, bytes_of(trace_events[TRACE_GAP]));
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
	return l->kind == TRACE_GAP;
}

static void search_line(void *arg, struct bytes text)
{
	struct trace_search *s = arg;
	struct trace_line l;

	if ((s->oldest_us != 0 && !may_match(s, text)) || !trace_line_read(text, NULL, &l))
		return;
	if (s->oldest_us == 0)
		s->oldest_us = l.time_us;
	if (!line_matches(s, &l))
		return;
	if (s->found.n > TRACE_FOUND_MAX) {
		const size_t half = s->found.n / 2;

		buffer_drop_front(&s->found, half + bytes_find(bytes_from(buffer_bytes(&s->found), half), '\n') + 1);
		s->is_cut = true;
	}
	buffer_add(&s->found, text);
	buffer_add_str(&s->found, "\r\n");
}

bool trace_search_run(struct trace_search *s, const char *dir, struct fault *why)
{
	return trace_files_read(dir, search_line, s, why);
}

void trace_search_fini(struct trace_search *s)
{
	map_fini(&s->terms);
	arena_fini(&s->arena);
	buffer_fini(&s->found);
	*s = (struct trace_search){ 0 };
}
