/* sieve_variables.c - variables (RFC 5229), also those that scripts share (RFC 6609 section 3.4). */
#include <string.h>

#include "sieve_run_private.h"
#include "utf8.h"

#define VARIABLE_OVERHEAD 80 /* bytes of an entry in a map */

/* The variable NAME of SCOPE. If there is none, SHARED becomes it, or without that an empty one. */
static struct bytes *variable_in(struct sieve_state *r, struct map *scope, struct bytes name, struct bytes *shared)
{
	struct buffer key = { 0 };
	struct bytes *value;

	buffer_add(&key, name);
	bytes_lower(key.p, name);
	sieve_spend(r, 8 + name.n / 8);
	value = map_get(scope, buffer_bytes(&key));
	if (value == NULL) {
		sieve_reserve(r, VARIABLE_OVERHEAD + name.n);
		value = shared != NULL ? shared : arena_zalloc(r->arena, sizeof(*value));
		map_put(scope, buffer_bytes(&key), value);
	}
	buffer_fini(&key);
	return value;
}

struct bytes *sieve_variable(struct sieve_state *r, struct bytes name)
{
	size_t dot = bytes_find(name, '.');
	uint64_t number;

	if (bytes_to_u64(name, SIEVE_CAPTURES - 1, &number))
		return &r->frame->captures[number];
	if (dot < name.n)
		return variable_in(r, &r->globals, bytes_from(name, dot + 1), NULL);
	return variable_in(r, &r->frame->variables, name, NULL);
}

static size_t max_value_size(const struct sieve_state *r)
{
	return r->longest_constant > SIEVE_VALUE_MAX ? r->longest_constant : SIEVE_VALUE_MAX;
}

/* The values that are put in have max_value_size() bytes together. */
static struct bytes expand(struct sieve_state *r, struct bytes text)
{
	size_t room = max_value_size(r);
	struct buffer b = { 0 };
	struct bytes before, name;

	sieve_spend(r, text.n / 4);
	while (sieve_spend(r, 4) && sieve_next_reference(&text, &before, &name)) {
		struct bytes value = mime_cut(*sieve_variable(r, name), room);

		room -= value.n;
		buffer_add(&b, before);
		buffer_add(&b, value);
	}
	buffer_add(&b, text);
	return sieve_settle(r, &b);
}

static struct sieve_list expand_all(struct sieve_state *r, const struct sieve_argument *a)
{
	struct bytes *all;
	struct fault why;

	if (!sieve_reserve(r, a->strings.count * sizeof(*all)))
		return (struct sieve_list){ 0 };
	all = arena_array(r->arena, a->strings.count, sizeof(*all));
	for (size_t i = 0; i < a->strings.count && sieve_is_ok(r); i++) {
		all[i] = expand(r, a->strings.at[i]);
		if (!sieve_value_check(a->type, all[i], &why))
			sieve_fail(r, why.kind, "%s", why.what);
	}
	return (struct sieve_list){ all, sieve_is_ok(r) ? a->strings.count : 0 };
}

struct sieve_list sieve_strings(struct sieve_state *r, const struct sieve_argument *a)
{
	if (a == NULL)
		return (struct sieve_list){ 0 };
	return a->has_variables ? expand_all(r, a) : a->strings;
}

/* Whoever asks for one string goes through it, which is counted here. */
struct bytes sieve_string(struct sieve_state *r, const struct sieve_argument *a)
{
	struct sieve_list all = sieve_strings(r, a);

	return all.count > 0 && sieve_spend(r, all.at[0].n / 2) ? all.at[0] : BYTES_LIT("");
}

struct bytes sieve_tag_string(struct sieve_state *r, const struct sieve_node *n, enum sieve_tag tag)
{
	return sieve_string(r, sieve_tagged(n, tag));
}

static void add_modified_byte(struct buffer *to, const struct sieve_node *n, uint8_t c)
{
	if (HAS_TAG(n, ENCODEURL) && !ascii_is_alnum(c) && (c == 0 || strchr("-._~", c) == NULL))
		mime_encode_escape(to, '%', c);
	else
		buffer_add_u8(to, c);
}

/* In the order of their precedence. */
static struct bytes modify(struct sieve_state *r, const struct sieve_node *n, struct bytes value)
{
	const char *quoted = HAS_TAG(n, QUOTEWILDCARD) ? "*?\\" : HAS_TAG(n, QUOTEREGEX) ? "\\^$.|?*+()[]{}" : "";
	struct buffer b = { 0 };
	size_t length = 0;

	for (size_t i = 0; i < value.n && sieve_spend(r, 0); i++) {
		uint8_t c = value.p[i];

		c = HAS_TAG(n, LOWER) ? ascii_lower(c) : HAS_TAG(n, UPPER) ? ascii_upper(c) : c;
		if (i == 0)
			c = HAS_TAG(n, LOWERFIRST) ? ascii_lower(c) : HAS_TAG(n, UPPERFIRST) ? ascii_upper(c) : c;
		if (c != 0 && strchr(quoted, c) != NULL)
			add_modified_byte(&b, n, '\\');
		add_modified_byte(&b, n, c);
	}
	if (HAS_TAG(n, LENGTH)) {
		for (struct bytes rest = buffer_bytes(&b); rest.n > 0; rest = bytes_from(rest, utf8_length(rest)))
			length++;
		buffer_clear(&b);
		buffer_add_u64(&b, length);
	}
	return sieve_settle(r, &b);
}

bool sieve_assign(struct sieve_state *r, const struct sieve_node *n, struct bytes value)
{
	if ((n->tags & TAGS_MODIFIER) != 0)
		value = modify(r, n, mime_cut(value, max_value_size(r)));
	*sieve_variable(r, n->at[0]->strings.at[0]) = mime_cut(value, max_value_size(r));
	return true;
}

static bool run_set(struct sieve_state *r, const struct sieve_node *n)
{
	if (n->at[1]->strings.at[0].n > r->longest_constant)
		r->longest_constant = n->at[1]->strings.at[0].n;
	return sieve_assign(r, n, sieve_string(r, n->at[1]));
}

static bool run_global(struct sieve_state *r, const struct sieve_node *n)
{
	for (size_t i = 0; i < n->at[0]->strings.count && sieve_is_ok(r); i++) {
		struct bytes name = n->at[0]->strings.at[i], *shared = variable_in(r, &r->globals, name, NULL);

		if (!sieve_is_identifier(name))
			return sieve_fail(r, FAULT_CLIENT, "global takes names without a namespace");
		if (variable_in(r, &r->frame->variables, name, shared) != shared)
			return sieve_fail(r, FAULT_CLIENT, "\"%.*s\" is used before it is made global",
			                  SIEVE_SHOWN(name));
	}
	return true;
}

static bool run_string(struct sieve_state *r, const struct sieve_node *n)
{
	struct sieve_list values = sieve_strings(r, n->at[0]);
	struct sieve_match m = sieve_match_begin(r, n);

	for (size_t i = 0; i < values.count && sieve_spend(r, 0); i++) {
		if ((values.at[i].n > 0 || !HAS_TAG(n, COUNT)) && sieve_match_offer(&m, values.at[i]))
			break;
	}
	return sieve_match_end(&m);
}

const struct sieve_row sieve_variable_rows[] = {
	{ "set", SHAPE_COMMAND, EXT(VARIABLES), "vs", TAGS_MODIFIER, 0, run_set },
	{ "global", SHAPE_COMMAND, EXT(INCLUDE), "V", 0, 0, run_global },
	{ "string", SHAPE_TEST, EXT(VARIABLES), "SK", TAGS_MATCH, 0, run_string },
	{ 0 },
};
