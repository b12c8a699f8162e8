/* sieve_parse.c - the grammar that all commands share (RFC 5228 section 8.2). */
#include <stdlib.h>
#include <string.h>

#include "alloc.h"
#include "sieve_script_private.h"
#include "suspect.h"

#define NESTING_MAX 500 /* of blocks and tests together */
/* A short expression can compile to a long one, so all of them get room in proportion to the script. */
#define REGEX_ROOM (1024 * 1024)
#define REGEX_ROOM_PER_BYTE 128
#define REGEX_RANGE_ROOM (16 * 1000 * 1000)

void *sieve_script_alloc(struct sieve_parser *p, size_t size)
{
	return arena_zalloc(&p->script->arena, size);
}

static bool expected(struct sieve_parser *p, const char *what)
{
	struct bytes rest = cursor_rest(&p->in), line = mime_take_line(&rest, NULL);

	if (bytes_starts(line, BYTES_LIT("/*")))
		return SIEVE_REFUSE(p, "the comment does not end");
	if (line.n == 0)
		return SIEVE_REFUSE(p, "expected %s at the end", what);
	return SIEVE_REFUSE(p, "expected %s before: %.*s", what, SIEVE_SHOWN(line));
}

static void set_strings(struct sieve_parser *p, struct sieve_argument *a, const void *strings, size_t size)
{
	a->strings.at = memcpy(sieve_script_alloc(p, size), strings, size);
	a->strings.count = size / sizeof(struct bytes);
}

static bool parse_strings(struct sieve_parser *p, struct sieve_argument *a)
{
	struct buffer all = { 0 };
	struct bytes one = BYTES_NONE;
	bool is_ok;

	a->kind = sieve_lex_take(p, '[') ? ARGUMENT_LIST : ARGUMENT_STRING;
	do {
		is_ok = sieve_lex_string(p, &one);
		buffer_add(&all, bytes_make(&one, sizeof(one)));
	} while (is_ok && a->kind == ARGUMENT_LIST && sieve_lex_take(p, ','));
	set_strings(p, a, all.p, all.n);
	buffer_fini(&all);
	return is_ok && (a->kind == ARGUMENT_STRING || sieve_lex_take(p, ']') || expected(p, "',' or ']'"));
}

static bool parse_tag(struct sieve_parser *p, struct sieve_argument *a)
{
	struct bytes name = sieve_lex_identifier(p);

	a->kind = ARGUMENT_TAG;
	set_strings(p, a, &name, sizeof(name));
	return name.n > 0 || expected(p, "the name of a tag");
}

static bool parse_arguments(struct sieve_parser *p, struct sieve_argument **link)
{
	for (;; link = &(*link)->next) {
		int c = sieve_lex_peek(p);
		bool is_number = c >= '0' && c <= '9', is_ok;

		if (!is_number && c != ':' && c != '[' && !sieve_lex_is_at_string(p))
			return true;
		*link = sieve_script_alloc(p, sizeof(**link));
		if (is_number) {
			(*link)->kind = ARGUMENT_NUMBER;
			is_ok = sieve_lex_number(p, &(*link)->number);
		} else {
			is_ok = sieve_lex_take(p, ':') ? parse_tag(p, *link) : parse_strings(p, *link);
		}
		if (!is_ok)
			return false;
	}
}

/* The name and the arguments. */
static bool parse_head(struct sieve_parser *p, struct sieve_node *n, bool is_test)
{
	struct sieve_argument *arguments = NULL;
	struct bytes name;

	(void)sieve_lex_peek(p); /* for the line */
	n->line = p->line;
	n->loop = p->loop;
	name = sieve_lex_identifier(p);
	if (name.n == 0)
		return expected(p, is_test ? "a test" : "a command");
	if (!parse_arguments(p, &arguments))
		return false;
	p->is_past_require = p->is_past_require || !bytes_equal_nocase_str(name, "require");
	if (sieve_bind(p, n, name, is_test, arguments) && sieve_apply_rules(p, n))
		return true;
	/* What is unknown may be meant for another server (RFC 5463 section 4). */
	if ((p->script->required & EXT(IHAVE)) != 0 && n->row == NULL) {
		n->error = arena_str(&p->script->arena, bytes_of(p->why->what));
		return true;
	}
	p->line = n->line;
	return false;
}

static bool parse_node(struct sieve_parser *p, struct sieve_node **node_r, bool is_test);

static bool parse_test_list(struct sieve_parser *p, struct sieve_node **link)
{
	if (!sieve_lex_take(p, '('))
		return expected(p, "'('");
	do {
		if (!parse_node(p, link, true))
			return false;
		link = &(*link)->next;
	} while (sieve_lex_take(p, ','));
	return sieve_lex_take(p, ')') || expected(p, "',' or ')'");
}

static bool has_shape(const struct sieve_node *n, enum sieve_shape shape)
{
	return n != NULL && n->row != NULL && n->row->shape == shape;
}

static bool is_condition(const struct sieve_node *n)
{
	return has_shape(n, SHAPE_IF) || has_shape(n, SHAPE_ELSIF);
}

static bool parse_tests(struct sieve_parser *p, struct sieve_node *n)
{
	int c = sieve_lex_peek(p);

	if (has_shape(n, SHAPE_TESTS) || (n->row == NULL && c == '('))
		return parse_test_list(p, &n->tests);
	if (is_condition(n) || has_shape(n, SHAPE_NOT) || (n->row == NULL && ascii_is_alpha((uint8_t)c)))
		return parse_node(p, &n->tests, true);
	return true;
}

static bool parse_commands(struct sieve_parser *p, struct sieve_node **link)
{
	const struct sieve_node *before = NULL;

	while (sieve_lex_peek(p) >= 0 && *p->in.p != '}') {
		if (!parse_node(p, link, false))
			return false;
		if ((has_shape(*link, SHAPE_ELSIF) || has_shape(*link, SHAPE_ELSE)) && !is_condition(before)) {
			p->line = (*link)->line;
			return SIEVE_REFUSE(p, "%s has no if before it", (*link)->row->name);
		}
		before = *link;
		link = &(*link)->next;
	}
	return true;
}

static bool parse_end(struct sieve_parser *p, struct sieve_node *n)
{
	const struct sieve_node *outer = p->loop;

	if (has_shape(n, SHAPE_COMMAND) || (n->row == NULL && sieve_lex_peek(p) != '{'))
		return sieve_lex_take(p, ';') || expected(p, "';'");
	if (!sieve_lex_take(p, '{'))
		return expected(p, "'{'");
	if (has_shape(n, SHAPE_LOOP))
		p->loop = n;
	if (!parse_commands(p, &n->block))
		return false;
	p->loop = outer;
	return sieve_lex_take(p, '}') || expected(p, "'}'");
}

static bool parse_node(struct sieve_parser *p, struct sieve_node **node_r, bool is_test)
{
	struct sieve_node *n = *node_r = sieve_script_alloc(p, sizeof(*n));

	if (p->depth++ > NESTING_MAX)
		return SIEVE_REFUSE(p, "blocks and tests are nested more than %d deep", NESTING_MAX);
	if (!parse_head(p, n, is_test) || !parse_tests(p, n) || (!is_test && !parse_end(p, n)))
		return false;
	p->depth--;
	return true;
}

static bool is_utf16(struct bytes text)
{
	return bytes_starts(text, BYTES_LIT("\xff\xfe")) || bytes_starts(text, BYTES_LIT("\xfe\xff")) ||
	       (text.n >= 4 && ((text.p[0] | text.p[2]) == 0) != ((text.p[1] | text.p[3]) == 0));
}

static bool parse_script(struct sieve_parser *p, struct bytes text)
{
	size_t nul = bytes_find(text, 0);

	if (is_utf16(text))
		return SIEVE_REFUSE(p, "the script is in UTF-16: save it as UTF-8");
	if (nul < text.n) {
		for (size_t i = 0; i < nul; i++)
			p->line += text.p[i] == '\n';
		return SIEVE_REFUSE(p, "the script has a NUL byte");
	}
	p->in = cursor_of(bytes_from(text, bytes_starts(text, BYTES_LIT("\xef\xbb\xbf")) ? 3 : 0));
	return parse_commands(p, &p->script->commands) && (cursor_at_end(&p->in) || expected(p, "a command"));
}

static struct sieve_script *compile_sieve_text(struct bytes text, sieve_extensions_t allowed, struct fault *why)
{
	struct sieve_script *s = must_calloc(1, sizeof(*s));
	struct fault fault = { 0 };
	struct sieve_parser p = { .line = 1, .script = s, .why = &fault, .range_room = REGEX_RANGE_ROOM };

	p.regex_room = REGEX_ROOM + REGEX_ROOM_PER_BYTE * text.n;
	s->required = EXT(OCTET) | EXT(CASEMAP);
	s->allowed = allowed | s->required;
	if (text.n > 0 && !parse_script(&p, text)) {
		fault_set(why, FAULT_CLIENT, "line %u: %s", p.line, fault.what);
		sieve_script_free(&s);
	}
	buffer_fini(&p.text);
	return s;
}

void sieve_script_free(struct sieve_script **s)
{
	if (*s == NULL)
		return;
	arena_fini(&(*s)->arena);
	free(*s);
	*s = NULL;
}

size_t sieve_script_size(const struct sieve_script *s)
{
	return sizeof(*s) + arena_size(&s->arena) + s->regex_bytes;
}

struct sieve_script *sieve_compile(struct bytes text, sieve_extensions_t allowed, struct fault *why)
{
	const struct suspect suspect = { .key = suspect_hash(SUSPECT_SCRIPT, text),
		                         .kind = SUSPECT_SCRIPT,
		                         .size = text.n,
		                         .user = suspect_current().user,
		                         .what = BYTES_LIT("compilation") };
	struct suspect_scope scope;
	struct sieve_script *script;

	if (suspect_is_left_out(suspect.key)) {
		(void)fault_set(why, FAULT_CLIENT, "this script " SUSPECT_REFUSAL);
		return NULL;
	}
	suspect_enter(&scope, &suspect, WAITS_NEVER);
	script = compile_sieve_text(text, allowed, why);
	suspect_leave(&scope);
	if (script != NULL)
		script->hash = suspect.key;
	return script;
}

uint64_t sieve_script_hash(const struct sieve_script *s)
{
	return s->hash;
}
