/* mime_preview.c - the first words of a message, for lists of messages (RFC 8970): of the first text that has any,
 * decoded, without markup, quotations and signature, blanks folded. Of a text a bounded part is looked at, of a message
 * at most TEXTS_MAX texts, so that the cost does not grow with the message. */
#include <utf8proc.h>

#include "mime_private.h"

/* Bytes of one text, as they stand in the message. */
#define PLAIN_MAX 8192
#define HTML_MAX 65536
#define TEXTS_MAX 4

/* The preview as it grows. */
struct preview {
	struct buffer *to;
	size_t chars;
	bool has_blank; /* between what was added and what comes */
};

static bool preview_is_full(const struct preview *p)
{
	return p->chars >= MIME_PREVIEW_CHARS;
}

/* Characters that show nothing, by which senders fill what lists show. */
static bool is_nothing(utf8proc_int32_t c, bool is_after_blank)
{
	return (c >= 0x80 && charset_is_invisible(c)) || ((c == 0x200c || c == 0x200d) && is_after_blank);
}

static bool is_blank(utf8proc_int32_t c)
{
	utf8proc_category_t category;

	if (c < 0x80)
		return c <= ' ' || c == 0x7f;
	category = utf8proc_category(c);
	return category == UTF8PROC_CATEGORY_ZS || category == UTF8PROC_CATEGORY_ZL ||
	       category == UTF8PROC_CATEGORY_ZP || category == UTF8PROC_CATEGORY_CC;
}

static void add_char(struct preview *p, utf8proc_int32_t c)
{
	if (preview_is_full(p) || is_nothing(c, p->has_blank || p->chars == 0))
		return;
	if (is_blank(c)) {
		p->has_blank = p->chars > 0;
		return;
	}
	if (p->has_blank) {
		p->has_blank = false;
		/* A blank in the last place would show nothing. */
		if (++p->chars == MIME_PREVIEW_CHARS)
			return;
		buffer_add_u8(p->to, ' ');
	}
	p->to->n += (size_t)utf8proc_encode_char(c, buffer_reserve(p->to, 4));
	p->chars++;
}

/* The character at the start of IN, which is UTF-8; 0 bytes: none. */
static size_t next_char(struct bytes in, utf8proc_int32_t *c_r)
{
	utf8proc_ssize_t n = in.n == 0 ? 0 : utf8proc_iterate(in.p, (utf8proc_ssize_t)(in.n < 4 ? in.n : 4), c_r);

	if (n > 0)
		return (size_t)n;
	*c_r = ' ';
	return in.n > 0;
}

static void add_plain(struct preview *p, struct bytes in)
{
	utf8proc_int32_t c;
	size_t n;

	while (!preview_is_full(p) && (n = next_char(in, &c)) > 0) {
		add_char(p, c);
		in = bytes_from(in, n);
	}
}

/* Without quoted lines, the line that says who wrote them, and the signature. */
static void add_own_lines(struct preview *p, struct bytes in)
{
	while (!preview_is_full(p) && in.n > 0) {
		struct bytes line = mime_take_line(&in, NULL);
		bool is_attribution = bytes_ends(bytes_trim(line), BYTES_LIT(":")) &&
		                      bytes_starts(bytes_trim(bytes_sub(in, 0, 8)), BYTES_LIT(">"));

		if (bytes_equal_str(line, "-- "))
			return;
		if (!is_attribution && !bytes_starts(line, BYTES_LIT(">")))
			add_plain(p, line);
		add_char(p, ' ');
	}
}

static void add_html(struct preview *p, struct bytes in, bool with_quotes)
{
	struct html_reader html = { .rest = in };
	struct buffer piece = { 0 };

	while (!preview_is_full(p) && mime_html_read(&html, &piece)) {
		if (with_quotes || html.quotes == 0)
			add_plain(p, buffer_bytes(&piece));
		buffer_clear(&piece);
	}
	buffer_fini(&piece);
}

/* What the sender wrote himself; where that is nothing, all of it. */
static void add_text(struct preview *p, struct bytes message, const struct mime_part *part)
{
	bool is_html = bytes_equal_nocase_str(part->subtype, "html");
	struct mime_readable r;

	mime_readable_init(&r, message, part, is_html ? HTML_MAX : PLAIN_MAX);
	if (is_html)
		add_html(p, r.text, false);
	else
		add_own_lines(p, r.text);
	if (p->chars == 0 && is_html)
		add_html(p, r.text, true);
	else if (p->chars == 0)
		add_plain(p, r.text);
	mime_readable_fini(&r);
}

static bool is_kind(const struct mime_part *part, const char *subtype)
{
	return !part->is_multipart && !part->is_message && bytes_equal_nocase_str(part->type, "text") &&
	       bytes_equal_nocase_str(part->subtype, subtype) &&
	       !bytes_equal_nocase_str(part->disposition, "attachment");
}

/* The first text that has something to show, in the order of the parts; of alternatives the plain one. TEXTS counts
 * down. */
static void find_text(struct preview *p, struct bytes message, const struct mime_part *part, unsigned *texts)
{
	bool is_choice = part->is_multipart && bytes_equal_nocase_str(part->subtype, "alternative");

	if ((is_kind(part, "plain") || is_kind(part, "html")) && *texts > 0) {
		(*texts)--;
		add_text(p, message, part);
	}
	for (const struct mime_part *c = part->children; is_choice && c != NULL && p->chars == 0; c = c->next) {
		if (is_kind(c, "plain"))
			find_text(p, message, c, texts);
	}
	for (const struct mime_part *c = part->children; c != NULL && p->chars == 0; c = c->next) {
		if (!is_choice || !is_kind(c, "plain"))
			find_text(p, message, c, texts);
	}
}

void mime_preview_of(struct bytes message, const struct mime_part *root, struct buffer *to)
{
	struct preview p = { .to = to };
	unsigned texts = TEXTS_MAX;

	find_text(&p, message, root, &texts);
}

void mime_preview(struct bytes message, const struct mime_limits *limits, struct buffer *to)
{
	struct arena a = { 0 };

	mime_preview_of(message, mime_parse(message, limits, &a), to);
	arena_fini(&a);
}
