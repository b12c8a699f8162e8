/* mime_params.c - the parameters of Content-Type and Content-Disposition (RFC 2045 section 5.1, RFC 2231), also where
 * quotes or semicolons are missing. A value in pieces becomes one, with its charset and percent codes if it has any:
 * that is what BODYSTRUCTURE shows (RFC 2231 section 6). */
#include <stdlib.h>

#include "mime_private.h"
#include "percent.h"

#define PARAMS_MAX 128 /* pieces count one by one */

struct param {
	struct bytes name, value; /* NAME is empty: it is part of another one by now */
	uint64_t number;
	bool is_piece; /* NAME is without "*number" then, and without the last "*" */
	bool is_coded;
};

/* Whether a word and "=" come next. */
static bool is_at_param(struct cursor c)
{
	return mime_take_token(&c).n > 0 && cursor_peek(&c) == '=';
}

/* Whether a comment comes next, and nothing else of this value. Behind it. */
static bool take_last_comment(struct cursor *c)
{
	if (cursor_peek(c) != '(')
		return false;
	mime_skip_cfws(c);
	return cursor_at_end(c) || *c->p == ';';
}

/* More than a token: many write unquoted what would need quotes. Names of files and boundaries may have blanks. */
static struct bytes take_unquoted(struct cursor *c, struct arena *a, struct bytes name)
{
	struct bytes base = bytes_sub(name, 0, bytes_find(name, '*'));
	bool is_free = bytes_equal_nocase_str(base, "name") || bytes_equal_nocase_str(base, "filename") ||
	               bytes_equal_nocase_str(base, "boundary");
	const uint8_t *start = c->p, *end;

	do {
		while (!cursor_at_end(c) && *c->p != ';' && !mime_is_space(*c->p) && (is_free || *c->p != '('))
			c->p++;
		end = c->p;
		while (!cursor_at_end(c) && mime_is_space(*c->p))
			c->p++;
	} while (is_free && !cursor_at_end(c) && *c->p != ';' && !is_at_param(*c) && !take_last_comment(c));
	return mime_unfold(bytes_make(start, (size_t)(end - start)), a);
}

static bool take_param(struct cursor *c, struct arena *a, struct param *p)
{
	struct bytes number;
	size_t star;

	*p = (struct param){ .name = mime_take_token(c) };
	if (p->name.n == 0) {
		if (!mime_take_quoted(c, a, &p->value))
			c->p++;
		return false;
	}
	mime_skip_cfws(c);
	if (!cursor_take(c, '='))
		return false;
	mime_skip_cfws(c);
	if (!mime_take_quoted(c, a, &p->value))
		p->value = take_unquoted(c, a, p->name);
	star = bytes_find(p->name, '*');
	p->is_coded = p->name.p[p->name.n - 1] == '*';
	number = bytes_from(bytes_sub(p->name, 0, p->name.n - p->is_coded), star + 1);
	p->is_piece = star > 0 && bytes_to_u64(number, UINT32_MAX, &p->number);
	if (p->is_piece)
		p->name.n = star;
	return true;
}

static int by_piece_number(const void *a, const void *b)
{
	const struct param *x = *(struct param *const *)a, *y = *(struct param *const *)b;

	return x->number != y->number ? (x->number > y->number) - (x->number < y->number) : (x > y) - (x < y);
}

static void add_percent_coded(struct buffer *to, struct bytes value)
{
	percent_encode(to, value, ".-_");
}

/* Make FIRST of all the pieces of its name among the COUNT from it on. */
static void join_pieces(struct param *first, size_t count, struct arena *a)
{
	struct param *pieces[PARAMS_MAX];
	struct bytes name = first->name;
	struct buffer value = { 0 };
	bool is_coded = false;
	size_t n = 0;

	for (size_t i = 0; i < count; i++) {
		if (first[i].is_piece && bytes_equal_nocase(first[i].name, name)) {
			pieces[n++] = &first[i];
			is_coded = is_coded || first[i].is_coded;
			first[i].name.n = 0;
		}
	}
	qsort(pieces, n, sizeof(*pieces), by_piece_number);
	for (size_t i = 0; i < n; i++) {
		if (pieces[i]->is_coded == is_coded) {
			buffer_add(&value, pieces[i]->value);
			continue;
		}
		buffer_add_str(&value, i == 0 ? "''" : "");
		add_percent_coded(&value, pieces[i]->value);
	}
	first->name = bytes_make(name.p, name.n + is_coded); /* a star follows it in the field */
	first->value = value.n > 0 ? arena_copy(a, buffer_bytes(&value)) : BYTES_LIT("");
	buffer_fini(&value);
}

void mime_take_params(struct cursor *c, struct arena *a, struct mime_params *p_r)
{
	struct param all[PARAMS_MAX];
	size_t count = 0;

	for (mime_skip_cfws(c); !cursor_at_end(c) && count < PARAMS_MAX; mime_skip_cfws(c))
		count += take_param(c, a, &all[count]);
	*p_r = (struct mime_params){ .at = arena_array(a, count * 2, sizeof(*p_r->at)) };
	for (size_t i = 0; i < count; i++) {
		if (all[i].name.n == 0)
			continue;
		if (all[i].is_piece)
			join_pieces(&all[i], count - i, a);
		p_r->has_rfc2231 = p_r->has_rfc2231 || all[i].is_piece || all[i].is_coded;
		p_r->at[p_r->count * 2] = all[i].name;
		p_r->at[p_r->count++ * 2 + 1] = all[i].value;
	}
}

/* "charset'language'text" as UTF-8. */
static struct bytes decode_coded(struct bytes value, struct arena *a)
{
	struct bytes charset = bytes_sub(value, 0, bytes_find(value, '\'')), rest = bytes_from(value, charset.n + 1);
	struct buffer raw = { 0 }, utf8 = { 0 };
	size_t language = bytes_find(rest, '\'');
	bool has_charset = language < rest.n;

	mime_decode_escapes(has_charset ? bytes_from(rest, language + 1) : value, '%', false, &raw);
	charset_to_utf8(has_charset ? charset : BYTES_NONE, buffer_bytes(&raw), &utf8);
	buffer_fini(&raw);
	return arena_adopt(a, &utf8);
}

struct bytes mime_param(const struct mime_params *p, const char *name, struct arena *a)
{
	struct bytes wanted = bytes_of(name), plain = BYTES_NONE;

	for (size_t i = 0; i < p->count; i++) {
		struct bytes has = p->at[2 * i];

		if (has.n == wanted.n + 1 && has.p[wanted.n] == '*' && bytes_starts_nocase(has, wanted))
			return decode_coded(p->at[2 * i + 1], a);
		if (plain.p == NULL && bytes_equal_nocase(has, wanted))
			plain = p->at[2 * i + 1];
	}
	return plain;
}
