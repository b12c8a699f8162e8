/* vobject_write.c - writes content lines. */
#include "vobject.h"

#define VLINE_MAX_BYTES 75

struct vwriter {
	struct buffer *to;
	struct bytes line_end;
	struct buffer line; /* the new line, before it is folded */
};

static bool continues_character(uint8_t c)
{
	return (c & 0xc0) == 0x80;
}

static void flush_vline(struct vwriter *w)
{
	struct bytes rest = buffer_bytes(&w->line);

	for (size_t room = VLINE_MAX_BYTES; rest.n > room; room = VLINE_MAX_BYTES - 1) {
		size_t n = room;

		while (n > room - 3 && continues_character(rest.p[n]))
			n--;
		buffer_add(w->to, bytes_sub(rest, 0, n));
		buffer_add(w->to, w->line_end);
		buffer_add_u8(w->to, ' ');
		rest = bytes_from(rest, n);
	}
	buffer_add(w->to, rest);
	buffer_add(w->to, w->line_end);
	buffer_clear(&w->line);
}

static void add_vparameter_value(struct buffer *to, struct bytes value)
{
	bool is_quoted = bytes_find(value, ',') < value.n || bytes_find(value, ';') < value.n ||
	                 bytes_find(value, ':') < value.n;

	if (is_quoted)
		buffer_add_u8(to, '"');
	for (size_t i = 0; i < value.n; i++) {
		uint8_t c = value.p[i];

		if (c == '^' || c == '"' || c == '\n')
			buffer_add_str(to, c == '^' ? "^^" : c == '"' ? "^'" : "^n");
		else if (c != '\r')
			buffer_add_u8(to, c);
	}
	if (is_quoted)
		buffer_add_u8(to, '"');
}

static void add_vline_value(struct buffer *to, struct bytes value)
{
	buffer_add_u8(to, ':');
	if (bytes_find(value, '\n') == value.n && bytes_find(value, '\r') == value.n) {
		buffer_add(to, value);
		return;
	}
	for (size_t i = 0; i < value.n; i++) {
		if (value.p[i] == '\n')
			buffer_add_str(to, "\\n");
		else if (value.p[i] != '\r')
			buffer_add_u8(to, value.p[i]);
	}
}

static void write_vproperty(struct vwriter *w, const struct vproperty *p)
{
	if (p->source.n > 0) {
		buffer_add(w->to, p->source);
		return;
	}
	if (p->group.n > 0) {
		buffer_add(&w->line, p->group);
		buffer_add_u8(&w->line, '.');
	}
	buffer_add(&w->line, p->name);
	for (const struct vparameter *q = p->parameters, *before = NULL; q != NULL; before = q, q = q->next) {
		if (before != NULL && bytes_equal_nocase(before->name, q->name)) {
			buffer_add_u8(&w->line, ',');
		} else {
			buffer_add_u8(&w->line, ';');
			buffer_add(&w->line, q->name);
			buffer_add_u8(&w->line, '=');
		}
		add_vparameter_value(&w->line, q->value);
	}
	add_vline_value(&w->line, p->value);
	flush_vline(w);
}

/* The source of a line includes the empty lines and stray CRs behind it. */
static bool ends_with_line_end(struct bytes text)
{
	while (bytes_ends(text, BYTES_LIT("\r")))
		text.n--;
	return bytes_ends(text, BYTES_LIT("\n"));
}

static void write_vcomponent(struct vwriter *w, const struct vcomponent *c)
{
	const struct vproperty *late = c->properties;
	size_t children = 0;

	write_vproperty(w, &(struct vproperty){ .name = BYTES_LIT("BEGIN"), .value = c->name, .source = c->begin });
	for (const struct vproperty *p = c->properties; p != NULL; p = p->next)
		if (p->children_before == 0 || c->children == NULL)
			write_vproperty(w, p);
	for (const struct vcomponent *child = c->children; child != NULL; child = child->next) {
		write_vcomponent(w, child);
		if (!ends_with_line_end(buffer_bytes(w->to))) /* it was the end of a text */
			buffer_add(w->to, w->line_end);
		children++;
		for (; late != NULL && (late->children_before <= children || child->next == NULL); late = late->next)
			if (late->children_before > 0)
				write_vproperty(w, late);
	}
	write_vproperty(w, &(struct vproperty){ .name = BYTES_LIT("END"), .value = c->name, .source = c->end });
}

void vobject_write(struct buffer *to, const struct vcomponent *c)
{
	bool has_bare_lf = c->begin.n > 0 && bytes_find(c->begin, '\r') == c->begin.n;
	struct vwriter w = { .to = to, .line_end = has_bare_lf ? BYTES_LIT("\n") : BYTES_LIT("\r\n") };

	write_vcomponent(&w, c);
	buffer_fini(&w.line);
}

void vobject_add_lines(struct buffer *to, struct bytes text, const char *line_end)
{
	while (text.n > 0) {
		struct bytes line = bytes_cut(&text, '\n');

		while (line.n > 0 && line.p[line.n - 1] == '\r')
			line.n--;
		buffer_add(to, line);
		buffer_add_str(to, line.n > 0 ? line_end : "");
	}
}

/* The length of the fold at the start of TEXT, or 0. */
static size_t vline_fold_length(struct bytes text)
{
	size_t n = 0;

	while (n < text.n && (text.p[n] == '\r' || text.p[n] == '\n'))
		n++;
	return n > 0 && n < text.n && (text.p[n] == ' ' || text.p[n] == '\t') ? n + 1 : 0;
}

void vobject_repair_folds(struct buffer *to, struct bytes text)
{
	size_t copied = 0;

	for (size_t at = 0; (at += bytes_find(bytes_from(text, at), '\n')) < text.n;) {
		size_t start = at, end, fold;

		while (start > copied && text.p[start - 1] == '\r')
			start--;
		fold = vline_fold_length(bytes_from(text, start));
		for (end = start + fold; end < text.n && (text.p[end] == '\r' || text.p[end] == '\n') && fold == 0;)
			end++;
		at = end;
		if (fold == 0 || end == text.n || !continues_character(text.p[end]))
			continue;
		buffer_add(to, bytes_sub(text, copied, start - copied));
		/* Further folds within the same character are dropped. */
		while (at < text.n && continues_character(text.p[at])) {
			size_t further = vline_fold_length(bytes_from(text, at + 1));

			buffer_add_u8(to, text.p[at++]);
			if (further > 0 && at + further < text.n && continues_character(text.p[at + further]))
				at += further;
		}
		buffer_add(to, bytes_sub(text, start, fold));
		copied = at;
	}
	buffer_add(to, bytes_from(text, copied));
}
