/* vobject_read.c - reads content lines. Only folded lines and parameters with escapes are copied. */
#include "vobject.h"

#include <string.h>

#include "cursor.h"

struct vreader {
	struct bytes text;
	size_t at;      /* the start of the next line */
	size_t line_at; /* the start of the current line */
	size_t first_line, items;
	struct arena *a;
	struct fault *why;
};

/* How a value of vCard 2.1 continues without a fold. */
enum vencoding { VENCODING_PLAIN, VENCODING_QUOTED, VENCODING_BASE64 };

static bool vreader_fail(struct vreader *r, const char *problem)
{
	size_t line = r->first_line;

	for (size_t i = 0; i < r->line_at; i++)
		line += r->text.p[i] == '\n';
	return fault_set(r->why, FAULT_CLIENT, "line %zu: %s", line, problem);
}

static bool vreader_count_item(struct vreader *r)
{
	return ++r->items <= VOBJECT_MAX_ITEMS || vreader_fail(r, "the object has too many lines and parameters");
}

/* The physical line at *AT without its end. *AT moves past it, and past the empty lines that follow. */
static struct bytes physical_vline(struct bytes text, size_t *at)
{
	struct bytes line = { text.p + *at, text.n - *at };

	line.n = bytes_find(line, '\n');
	*at += line.n;
	while (line.n > 0 && line.p[line.n - 1] == '\r')
		line.n--;
	while (*at < text.n && (text.p[*at] == '\n' || text.p[*at] == '\r'))
		++*at;
	return line;
}

static bool is_vline_fold(struct bytes text, size_t at)
{
	return at < text.n && (text.p[at] == ' ' || text.p[at] == '\t');
}

/* Join the physical lines at *AT into TO, or only measure them if TO is NULL. The value starts at VALUE_AT. */
static size_t join_vlines(struct bytes text, size_t *at, enum vencoding encoding, size_t value_at, uint8_t *to)
{
	for (size_t n = 0;;) {
		size_t start = *at, peek;
		struct bytes part = physical_vline(text, at);
		bool continues = false;

		peek = *at;
		if (encoding == VENCODING_QUOTED && n + part.n > value_at && bytes_ends(part, BYTES_LIT("="))) {
			bool before_empty_line = *at - start - part.n > 2;

			part.n--;
			continues = *at < text.n && !before_empty_line &&
			            !bytes_starts_nocase(bytes_from(text, *at), BYTES_LIT("END:V"));
		}
		if (!continues && is_vline_fold(text, *at)) {
			++*at;
			continues = true;
		} else if (encoding == VENCODING_BASE64 && *at < text.n) {
			struct bytes next = physical_vline(text, &peek);

			continues = bytes_find(next, ':') == next.n;
		}
		if (to != NULL)
			memcpy(to + n, part.p, part.n);
		n += part.n;
		if (!continues)
			return n;
	}
}

static struct bytes unfold_vline(struct vreader *r, enum vencoding encoding, size_t value_at)
{
	size_t at = r->line_at, n = join_vlines(r->text, &at, encoding, value_at, NULL);
	uint8_t *to = arena_alloc(r->a, n + 1);

	r->at = r->line_at;
	return bytes_make(to, join_vlines(r->text, &r->at, encoding, value_at, to));
}

static struct bytes read_vname(struct cursor *c)
{
	const uint8_t *start = c->p;

	for (; c->p < c->end; c->p++) {
		uint8_t b = *c->p, letter = b | 0x20;

		if (!((letter >= 'a' && letter <= 'z') || (b >= '-' && b <= '9') || b == '_' || b == ' ' || b >= 0x80))
			break;
	}
	return (struct bytes){ start, (size_t)(c->p - start) };
}

/* RFC 6868. */
static struct bytes undo_carets(struct bytes value, struct arena *a)
{
	uint8_t *to;
	size_t n = 0;

	if (bytes_find(value, '^') == value.n)
		return value;
	to = arena_alloc(a, value.n);
	for (size_t i = 0; i < value.n; i++) {
		uint8_t escaped = value.p[i] == '^' && i + 1 < value.n ? value.p[i + 1] : 0;

		to[n++] = escaped == 'n' ? '\n' : escaped == '\'' ? '"' : value.p[i];
		i += escaped == 'n' || escaped == '\'' || escaped == '^';
	}
	return bytes_make(to, n);
}

static bool ends_vparameter_value(int c)
{
	return c == ',' || c == ';' || c == ':';
}

/* A quote only closes the value if a separator follows it, because devices write quotes within quotes. */
static bool read_vparameter_value(struct cursor *c, struct bytes *value_r)
{
	bool is_quoted = cursor_take(c, '"');
	const uint8_t *start = c->p;

	for (; c->p < c->end; c->p++) {
		if (is_quoted ? *c->p == '"' && c->p + 1 < c->end && ends_vparameter_value(c->p[1])
		              : ends_vparameter_value(*c->p)) {
			*value_r = (struct bytes){ start, (size_t)(c->p - start) };
			c->p += is_quoted;
			return true;
		}
	}
	return false;
}

static enum vencoding vencoding_named(struct bytes name)
{
	if (bytes_equal_nocase(name, BYTES_LIT("QUOTED-PRINTABLE")))
		return VENCODING_QUOTED;
	return bytes_equal_nocase(name, BYTES_LIT("BASE64")) ? VENCODING_BASE64 : VENCODING_PLAIN;
}

static bool read_vparameter(struct vreader *r, struct cursor *c, struct vproperty *p)
{
	struct cursor start = *c;
	struct bytes name = read_vname(c), value;

	if (!cursor_take(c, '=')) {
		bool is_encoding = vencoding_named(name) != VENCODING_PLAIN || bytes_equal_nocase_str(name, "8BIT") ||
		                   bytes_equal_nocase_str(name, "7BIT");

		*c = start;
		if (cursor_peek(c) == ';' || cursor_peek(c) == ':')
			return true;
		name = is_encoding ? BYTES_LIT("ENCODING") : BYTES_LIT("TYPE");
	}
	if (name.n > VOBJECT_MAX_PARAMETER_NAME) /* each value repeats it */
		return vreader_fail(r, "the name of a parameter is too long");
	do {
		if (!read_vparameter_value(c, &value))
			return vreader_fail(r, "a parameter does not end");
		if (!vreader_count_item(r))
			return false;
		vproperty_add_parameter(p, "", undo_carets(value, r->a), r->a);
		p->last_parameter->name = name;
	} while (cursor_take(c, ','));
	return true;
}

/* Read the line at r->at. */
static bool read_vline(struct vreader *r, struct vproperty *p)
{
	struct bytes line, name;
	struct cursor c;
	enum vencoding encoding;
	size_t dot;

	r->line_at = r->at;
	line = physical_vline(r->text, &r->at);
	if (is_vline_fold(r->text, r->at))
		line = unfold_vline(r, VENCODING_PLAIN, 0);
	c = cursor_of(line);
	name = bytes_trim(read_vname(&c));
	dot = bytes_rfind(name, '.');
	*p = (struct vproperty){ .name = name };
	if (dot < name.n) {
		p->group = bytes_sub(name, 0, dot);
		p->name = bytes_trim(bytes_from(name, dot + 1));
	}
	while (cursor_take(&c, ';'))
		if (!read_vparameter(r, &c, p))
			return false;
	if (p->name.n == 0 || !cursor_take(&c, ':'))
		return vreader_fail(r, "a name and a colon are expected");
	p->value = cursor_rest(&c);
	encoding = p->parameters == NULL ? VENCODING_PLAIN : vencoding_named(vproperty_parameter(p, "ENCODING"));
	if (encoding != VENCODING_PLAIN) {
		size_t value_at = line.n - p->value.n;

		p->value = bytes_from(unfold_vline(r, encoding, value_at), value_at);
	}
	p->source = (struct bytes){ r->text.p + r->line_at, r->at - r->line_at };
	return vreader_count_item(r);
}

static bool is_vline_named(const struct vproperty *p, struct bytes name)
{
	return p->name.n == name.n && p->group.n == 0 && bytes_equal_nocase(p->name, name);
}

/* Read the rest of the component that the line BEGIN has opened. */
static struct vcomponent *read_vcomponent(struct vreader *r, const struct vproperty *begin, unsigned depth)
{
	struct vcomponent *c = arena_alloc(r->a, sizeof(*c)), *child;
	struct vproperty line;
	size_t children = 0;

	*c = (struct vcomponent){ .name = bytes_trim(begin->value), .begin = begin->source };
	if (c->name.n == 0 || depth > VOBJECT_MAX_DEPTH) {
		vreader_fail(r, c->name.n == 0 ? "BEGIN has no name" : "the components are nested too deeply");
		return NULL;
	}
	while (r->at < r->text.n || vreader_fail(r, "the text ends before the END of a component")) {
		if (!read_vline(r, &line))
			break;
		if (is_vline_named(&line, BYTES_LIT("END"))) {
			c->end = line.source;
			if (bytes_equal_nocase(bytes_trim(line.value), c->name))
				return c;
			vreader_fail(r, "END does not match the last BEGIN");
			break;
		}
		if (is_vline_named(&line, BYTES_LIT("BEGIN"))) {
			if ((child = read_vcomponent(r, &line, depth + 1)) == NULL)
				break;
			vobject_add_child(c, child);
			children++;
		} else {
			vobject_add_property(c, memcpy(arena_alloc(r->a, sizeof(line)), &line, sizeof(line)));
			c->last_property->children_before = children;
		}
	}
	return NULL;
}

static struct vcomponent *read_top_component(struct bytes *text, size_t first_line, struct arena *a, struct fault *why)
{
	struct vreader r = { .text = *text, .first_line = first_line, .a = a, .why = why };
	struct vproperty begin;
	struct vcomponent *c;

	if (why != NULL) {
		why->kind = FAULT_NONE;
		why->what[0] = '\0';
	}
	if (bytes_starts(*text, BYTES_LIT("\xef\xbb\xbf")))
		r.at = 3;
	while (is_vline_fold(*text, r.at) || (r.at < text->n && (text->p[r.at] == '\r' || text->p[r.at] == '\n')))
		r.at++;
	if (r.at == text->n || !read_vline(&r, &begin))
		return NULL;
	if (!is_vline_named(&begin, BYTES_LIT("BEGIN"))) {
		vreader_fail(&r, "BEGIN is expected");
		return NULL;
	}
	begin.source = bytes_sub(*text, 0, r.at);
	c = read_vcomponent(&r, &begin, 1);
	if (c != NULL)
		*text = bytes_from(*text, r.at);
	return c;
}

struct vcomponent *vobject_next(struct bytes *text, struct arena *a, struct fault *why)
{
	return read_top_component(text, 1, a, why);
}

struct vcomponent *vobject_parse(struct bytes text, struct arena *a, struct fault *why)
{
	return vobject_parse_part(text, 1, a, why);
}

struct vcomponent *vobject_parse_part(struct bytes text, size_t first_line, struct arena *a, struct fault *why)
{
	struct bytes rest = text;
	struct fault own;
	struct vcomponent *c;

	if (why == NULL)
		why = &own;
	c = read_top_component(&rest, first_line, a, why);
	if (c == NULL && why->kind == FAULT_NONE)
		fault_set(why, FAULT_CLIENT, "the text is empty");
	if (c == NULL || rest.n == 0)
		return c;
	vreader_fail(
		&(struct vreader){ .text = text, .line_at = text.n - rest.n, .first_line = first_line, .why = why },
		"the text continues after the end of the object");
	return NULL;
}
