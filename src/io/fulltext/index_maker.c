/* index_maker.c - chooses the terms of a message. That choice is part of FULLTEXT_FORMAT. */
#include "index_maker.h"

#include <stdlib.h>
#include <string.h>

#include "alloc.h"
#include "mime_loose.h"

/* Longer runs of ASCII are mostly random tokens, which a filter stores in less space. Other scripts may have no spaces,
 * so their runs are terms up to MAX_TERM_BYTES. */
#define MAX_ASCII_WORD 24
/* The size of one message's terms. The filters cover the rest. */
#define MAX_LIST_BYTES (128u << 10)
/* Few headers of real mail need less, so it costs little to give short ones fewer false hits. */
#define MIN_HEADER_WIDTH 5
#define ALL_LISTED ((1u << TERM_FIELDS) - 1)

struct index_maker {
	struct filter_maker *filters[FILTER_PARTS];
	uint64_t *last_users; /* for each term of the set, the serial number of the last message that had it */
	size_t last_user_cap;

	/* The current message. */
	struct entry_set *set;
	uint64_t serial;
	size_t first_use, term_bytes;
	unsigned unlisted;      /* the bits that the message lacks in LISTED */
	struct buffer rest;     /* the words of the body that are not terms */
	struct buffer prepared; /* a copy of the current text */
};

static const struct bytes term_field_names[TERM_FIELDS] = {
	[TERM_SUBJECT] = BYTES_LIT("Subject"), [TERM_FROM] = BYTES_LIT("From"), [TERM_TO] = BYTES_LIT("To"),
	[TERM_CC] = BYTES_LIT("Cc"),           [TERM_BCC] = BYTES_LIT("Bcc"),
};

enum term_field term_field_named(struct bytes name)
{
	enum term_field field = TERM_SUBJECT;

	while (field < TERM_FIELDS && !bytes_equal_nocase(name, term_field_names[field]))
		field++;
	return field;
}

struct index_maker *index_maker_new(void)
{
	struct index_maker *m = must_calloc(1, sizeof(*m));

	for (size_t i = 0; i < FILTER_PARTS; i++)
		m->filters[i] = filter_maker_new();
	return m;
}

void index_maker_free(struct index_maker **mp)
{
	struct index_maker *m = *mp;

	if (m == NULL)
		return;
	for (size_t i = 0; i < FILTER_PARTS; i++)
		free(m->filters[i]);
	free(m->last_users);
	buffer_fini(&m->rest);
	buffer_fini(&m->prepared);
	free(m);
	*mp = NULL;
}

void index_maker_begin(struct index_maker *m, struct entry_set *set)
{
	m->set = set;
	m->serial++;
	m->first_use = set->use_count;
	m->term_bytes = m->unlisted = 0;
	buffer_clear(&m->rest);
}

static void copy_folded(struct index_maker *m, struct bytes text, bool is_ascii)
{
	buffer_clear(&m->prepared);
	buffer_add(&m->prepared, text);
	if (is_ascii)
		bytes_lower(m->prepared.p, buffer_bytes(&m->prepared));
}

/* The filters ignore case and white space, so ASCII needs no preparation. */
static void add_to_filter(struct index_maker *m, enum filter_part part, struct bytes text, bool is_ascii)
{
	if (!is_ascii) {
		buffer_clear(&m->prepared);
		mime_simplify(text, &m->prepared);
		text = buffer_bytes(&m->prepared);
	}
	filter_add_text(m->filters[part], text);
}

static void grow_last_users(struct index_maker *m, size_t cap)
{
	m->last_users = must_realloc(m->last_users, cap, sizeof(*m->last_users));
	memset(m->last_users + m->last_user_cap, 0, (cap - m->last_user_cap) * sizeof(*m->last_users));
	m->last_user_cap = cap;
}

/* False: it exceeds a limit. */
static bool add_term(struct index_maker *m, enum term_field field, struct bytes text)
{
	uint32_t term;

	if (text.n > MAX_TERM_BYTES || m->term_bytes > MAX_LIST_BYTES) {
		m->unlisted |= 1u << field;
		return false;
	}
	term = term_table_add(&m->set->terms, field, text);
	if (term >= m->last_user_cap)
		grow_last_users(m, 2 * (size_t)term + 1);
	if (m->last_users[term] == m->serial)
		return true;
	m->last_users[term] = m->serial;
	m->term_bytes += text.n + 1;
	*entry_set_extend_uses(m->set, 1) = term;
	return true;
}

static void add_body_word(struct index_maker *m, struct bytes word)
{
	const bool is_token = word.n > MAX_ASCII_WORD && bytes_is_ascii(word);

	if (!is_token && add_term(m, TERM_BODY, word))
		return;
	buffer_add(&m->rest, word);
	buffer_add_u8(&m->rest, ' ');
}

void index_maker_add_body(struct index_maker *m, struct bytes text, bool is_ascii)
{
	const uint8_t *p, *end;

	if (text.n == 0)
		return;
	copy_folded(m, text, is_ascii);
	buffer_add_u8(&m->prepared, ' '); /* ends the last word */
	end = m->prepared.p + m->prepared.n;
	for (p = m->prepared.p; p < end; p++) {
		const uint8_t *word = p;

		while (is_word_byte(*p))
			p++;
		if (p > word)
			add_body_word(m, (struct bytes){ word, (size_t)(p - word) });
	}
}

void index_maker_add_header(struct index_maker *m, struct bytes text, bool is_ascii)
{
	add_to_filter(m, FILTER_HEADER, text, is_ascii);
}

void index_maker_add_value(struct index_maker *m, enum term_field field, struct bytes text, bool is_ascii)
{
	if (text.n == 0)
		return;
	copy_folded(m, text, is_ascii);
	mime_squeeze(&m->prepared, 0);
	(void)add_term(m, field, buffer_bytes(&m->prepared));
}

static void finish_filter(struct index_maker *m, enum filter_part part, uint8_t min_width, struct filter_entry *e)
{
	e->at[part] = (uint32_t)m->set->bits.n;
	e->width[part] = filter_finish(m->filters[part], e->seed, min_width, &m->set->bits);
	e->stride[part] = e->width[part];
}

struct filter_entry *index_maker_finish(struct index_maker *m, uint32_t uid, uint64_t body)
{
	const struct bytes rest = buffer_bytes(&m->rest);
	struct filter_entry *e = entry_set_extend(m->set, 1);

	*e = (struct filter_entry){ .body = body,
		                    .uid = uid,
		                    .seed = (uint8_t)body,
		                    .first_use = (uint32_t)m->first_use,
		                    .use_count = (uint32_t)(m->set->use_count - m->first_use) };
	finish_filter(m, FILTER_HEADER, MIN_HEADER_WIDTH, e);
	if (rest.n > 0) {
		add_to_filter(m, FILTER_BODY, rest, bytes_is_ascii(rest));
		finish_filter(m, FILTER_BODY, 1, e);
		if (e->width[FILTER_BODY] == 0)
			m->unlisted |= 1u << TERM_BODY;
	}
	e->listed = (uint8_t)(ALL_LISTED & ~m->unlisted);
	return e;
}
