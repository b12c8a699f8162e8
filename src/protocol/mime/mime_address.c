/* mime_address.c - lists of addresses (RFC 5322 section 3.4, and what is written instead) for ENVELOPE and SEARCH. */
#include <string.h>

#include "mime_private.h"

#define ADDRESSES_MAX 10000
#define ROUTE_MAX 1000

struct address_list {
	struct cursor c;
	struct arena arena;
	bool in_group;
	mime_address_fn *fn;
	struct buffer *to;
};

static void give_address(const struct address_list *l, struct mime_address address)
{
	l->fn(l->to, &address);
}

static bool is_special(uint8_t c)
{
	return c == '\0' || strchr("()<>@,;:\"[]", c) != NULL;
}

enum words_kind {
	WORDS_PHRASE, /* with one blank between them */
	WORDS_DOTTED, /* a local part or domain: it ends at a blank that is not beside a dot */
	WORDS_JOINED, /* the same within angle brackets, where nothing else can follow */
};

/* Words up to a special: atoms, quoted strings and dots. */
static struct bytes take_words(struct cursor *c, struct arena *a, enum words_kind kind)
{
	struct buffer b = { 0 };
	struct bytes quoted;

	for (;;) {
		const uint8_t *start = c->p;

		mime_skip_cfws(c);
		if (cursor_at_end(c) || (is_special(*c->p) && *c->p != '"' && *c->p != '['))
			break;
		if (c->p > start && b.n > 0 && kind == WORDS_PHRASE)
			buffer_add_u8(&b, ' ');
		if (c->p > start && b.n > 0 && kind == WORDS_DOTTED && *c->p != '.' && b.p[b.n - 1] != '.')
			break;
		if (mime_take_quoted(c, a, &quoted)) {
			buffer_add(&b, quoted);
			continue;
		}
		start = c->p++;
		if (*start == '[') {
			while (!cursor_at_end(c) && *c->p != '<' && *c->p++ != ']')
				continue;
		}
		while (!cursor_at_end(c) && !mime_is_space(*c->p) && !is_special(*c->p))
			c->p++;
		buffer_add(&b, bytes_make(start, (size_t)(c->p - start)));
	}
	return arena_adopt(a, &b);
}

/* "<@one,@two:local@host>" behind NAME. */
static void take_angle_address(struct address_list *l, struct bytes name)
{
	struct mime_address address = { .name = name, .host = BYTES_LIT("") };
	struct cursor *c = &l->c;

	c->p++;
	mime_skip_cfws(c);
	if (cursor_peek(c) == '@') {
		struct bytes rest = bytes_sub(cursor_rest(c), 0, ROUTE_MAX);
		size_t colon = bytes_find(rest, ':');

		if (colon < bytes_find(rest, '>')) {
			address.route = bytes_make(c->p, colon);
			c->p += colon + 1;
		}
	}
	address.mailbox = take_words(c, &l->arena, WORDS_JOINED);
	if (cursor_take(c, '@'))
		address.host = take_words(c, &l->arena, WORDS_DOTTED);
	while (!cursor_at_end(c) && *c->p != '>' && *c->p != ',')
		c->p++;
	(void)cursor_take(c, '>');
	give_address(l, address);
}

/* A comment beside a bare address is an old way to name its owner: the first one since START. */
static struct bytes old_name(struct address_list *l, const uint8_t *start)
{
	struct cursor c = cursor_of(bytes_make(start, (size_t)(l->c.p - start)));
	struct bytes quoted;

	while (!cursor_at_end(&c)) {
		if (*c.p == '(')
			return mime_unfold(mime_take_comment(&c), &l->arena);
		if (!mime_take_quoted(&c, &l->arena, &quoted))
			c.p++;
	}
	return BYTES_NONE;
}

/* WORDS, which began at START, are followed by '@': an address, or a name that lacks its quotes. */
static void take_bare_address(struct address_list *l, struct cursor start, struct bytes words)
{
	struct mime_address address = { .mailbox = words };
	struct cursor ahead = start;

	if (bytes_find(words, ' ') < words.n) {
		struct bytes dotted = take_words(&ahead, &l->arena, WORDS_DOTTED);

		address.mailbox = ahead.p == l->c.p ? dotted : words;
	}
	l->c.p++;
	address.host = take_words(&l->c, &l->arena, WORDS_DOTTED);
	ahead = l->c;
	if (cursor_peek(&ahead) != '"') /* that is the name of the next one, behind a missing comma */
		(void)take_words(&ahead, &l->arena, WORDS_PHRASE);
	if (cursor_peek(&ahead) == '<') {
		l->c = ahead;
		take_angle_address(l, mime_unfold(bytes_make(start.p, (size_t)(ahead.p - start.p)), &l->arena));
		return;
	}
	address.name = old_name(l, start.p);
	give_address(l, address);
}

static void end_group(struct address_list *l)
{
	if (l->in_group)
		give_address(l, (struct mime_address){ .mailbox = BYTES_NONE });
	l->in_group = false;
}

static void take_address(struct address_list *l)
{
	const struct cursor start = l->c;
	struct bytes words = take_words(&l->c, &l->arena, WORDS_PHRASE);
	int next = cursor_peek(&l->c);

	if (next == '<') {
		take_angle_address(l, words);
	} else if (next == '@') {
		take_bare_address(l, start, words);
	} else if (next == ':' && !l->in_group) {
		l->c.p++;
		l->in_group = true;
		give_address(l, (struct mime_address){ .mailbox = words });
	} else {
		if (words.n > 0)
			give_address(l, (struct mime_address){ .name = old_name(l, start.p),
			                                       .mailbox = words,
			                                       .host = BYTES_LIT("") });
		if (next == ';')
			end_group(l);
		if (next >= 0)
			l->c.p++;
	}
}

void mime_each_address(struct bytes body, mime_address_fn *fn, struct buffer *to)
{
	struct address_list l = { .c = cursor_of(body), .fn = fn, .to = to };

	for (size_t i = 0; i < ADDRESSES_MAX && !cursor_at_end(&l.c); i++)
		take_address(&l);
	end_group(&l);
	arena_fini(&l.arena);
}
