/* typed_text.c - lines, blanks, quotes and lists. */
#include "typed_text.h"

#define BYTE_ORDER_MARK "\xef\xbb\xbf"

/* By its byte order mark, or by the NUL beside its first line end. */
static bool is_utf16_text(struct bytes text)
{
	return bytes_starts(text, BYTES_LIT("\xff\xfe")) || bytes_starts(text, BYTES_LIT("\xfe\xff")) ||
	       (bytes_find(text, '\0') < 2 && bytes_search(text, BYTES_LIT("\0\n\0")) < text.n);
}

bool typed_text_open(struct typed_text *t, struct bytes text, const char *path, struct fault *why)
{
	*t = (struct typed_text){ .path = path, .line = 1 };
	if (is_utf16_text(text))
		return fault_set(why, FAULT_OPERATOR,
		                 "the file is in UTF-16: save it as UTF-8, or use iconv -f UTF-16 -t UTF-8");
	if (bytes_starts(text, BYTES_LIT("PK\3\4")) || bytes_starts(text, BYTES_LIT("\xd0\xcf\x11\xe0")) ||
	    bytes_starts(text, BYTES_LIT("{\\rtf")))
		return fault_set(why, FAULT_OPERATOR,
		                 "the file is an office document: save it as text or CSV in UTF-8");
	*t = (struct typed_text){ .rest = text, .path = path };
	return true;
}

bool typed_text_line(struct typed_text *t, struct bytes *line_r)
{
	size_t n = 0;

	*line_r = BYTES_NONE;
	if (t->rest.n == 0)
		return false;
	while (n < t->rest.n && t->rest.p[n] != '\n' && t->rest.p[n] != '\r')
		n++;
	*line_r = bytes_sub(t->rest, 0, n);
	t->rest = bytes_from(t->rest, n);
	/* CR CR LF comes from converting a file twice. */
	n = bytes_starts(t->rest, BYTES_LIT("\r\r\n")) ? 3 : bytes_starts(t->rest, BYTES_LIT("\r\n")) ? 2 : 1;
	t->rest = bytes_from(t->rest, n);
	t->line++;
	/* Files that were joined have one in the middle. */
	if (bytes_starts(*line_r, BYTES_LIT(BYTE_ORDER_MARK)))
		*line_r = bytes_from(*line_r, 3);
	return true;
}

bool typed_text_entry(struct typed_text *t, struct bytes *line_r)
{
	while (typed_text_line(t, line_r)) {
		if (!typed_is_comment(*line_r))
			return true;
	}
	return false;
}

bool typed_text_fault(const struct typed_text *t, struct fault *why)
{
	return fault_context(why, "%s: line %u", t->path, t->line);
}

bool typed_is_comment(struct bytes line)
{
	line = typed_trim(line);
	return line.n == 0 || line.p[0] == '#';
}

size_t typed_blank(struct bytes text)
{
	/* U+00A0, U+2007, U+200B, U+202F, U+3000 and U+FEFF */
	static const char *const wide[] = { "\xc2\xa0",     "\xe2\x80\x87", "\xe2\x80\x8b",
		                            "\xe2\x80\xaf", "\xe3\x80\x80", BYTE_ORDER_MARK };

	if (text.n == 0 || text.p[0] < 0x80)
		return text.n > 0 && (text.p[0] == ' ' || text.p[0] == '\t');
	for (size_t i = 0; i < sizeof(wide) / sizeof(wide[0]); i++) {
		if (bytes_starts(text, bytes_of(wide[i])))
			return bytes_of(wide[i]).n;
	}
	return 0;
}

static struct bytes skip_typed_blanks(struct bytes text)
{
	for (size_t n; (n = typed_blank(text)) > 0;)
		text = bytes_from(text, n);
	return text;
}

struct bytes typed_trim(struct bytes text)
{
	text = skip_typed_blanks(text);
	for (size_t n = 1; n <= 3 && n <= text.n; n++) {
		if (typed_blank(bytes_from(text, text.n - n)) == n) {
			text.n -= n;
			n = 0;
		}
	}
	return text;
}

bool typed_next_word(struct bytes *text, struct bytes *word_r)
{
	size_t n = 0;

	*text = skip_typed_blanks(*text);
	while (n < text->n && typed_blank(bytes_from(*text, n)) == 0)
		n++;
	*word_r = bytes_sub(*text, 0, n);
	*text = bytes_from(*text, n);
	return n > 0;
}

/* Take a quoted string off the start of *TEXT. False: there is none, and nothing is changed. */
static bool take_quoted(struct bytes *text, struct bytes *inner_r)
{
	static const char *const pairs[][2] = { { "\"", "\"" }, { "'", "'" }, { "“", "”" },
		                                { "‘", "’" },   { "„", "“" }, { "«", "»" } };

	for (size_t i = 0; i < sizeof(pairs) / sizeof(pairs[0]); i++) {
		const struct bytes open = bytes_of(pairs[i][0]), close = bytes_of(pairs[i][1]);
		const struct bytes inner = bytes_from(*text, open.n);
		const size_t end = bytes_starts(*text, open) ? bytes_search(inner, close) : inner.n;

		if (end < inner.n) {
			*inner_r = bytes_sub(inner, 0, end);
			*text = bytes_from(inner, end + close.n);
			return true;
		}
	}
	return false;
}

bool typed_unquote(struct bytes text, struct bytes *inner_r)
{
	struct bytes inner;

	if (!take_quoted(&text, &inner) || text.n > 0)
		return false;
	*inner_r = inner;
	return true;
}

struct bytes typed_before_remark(struct bytes text)
{
	struct bytes rest = typed_trim(text), word;

	text = rest;
	(void)take_quoted(&rest, &word);
	while (typed_next_word(&rest, &word)) {
		if (word.p[0] == '#')
			return typed_trim(bytes_sub(text, 0, (size_t)(word.p - text.p)));
	}
	return text;
}

static bool begins_remark(struct bytes text, enum typed_list_kind kind)
{
	return text.p[0] == '#' ||
	       (kind == TYPED_NAMES && (text.p[0] == ';' || text.p[0] == '(' || bytes_starts(text, BYTES_LIT("//"))));
}

/* Skip blanks and commas. False: nothing else is left. */
static bool find_member(struct bytes *list)
{
	while (*list = skip_typed_blanks(*list), bytes_starts(*list, BYTES_LIT(",")))
		*list = bytes_from(*list, 1);
	return list->n > 0;
}

static bool begins_url(struct bytes text)
{
	size_t n = 0;

	while (n < text.n && ascii_is_alpha(text.p[n]))
		n++;
	return bytes_starts(bytes_from(text, n), BYTES_LIT("://"));
}

/* Take an unquoted member off *LIST. */
static struct bytes take_member(struct bytes *list, enum typed_list_kind kind)
{
	struct bytes member = { list->p, 0 };

	while (member.n < list->n && typed_blank(bytes_from(*list, member.n)) == 0 &&
	       (list->p[member.n] != ',' || (kind == TYPED_URLS && !begins_url(bytes_from(*list, member.n + 1)))))
		member.n++;
	member.n -= bytes_ends(member, BYTES_LIT(","));
	*list = bytes_from(*list, member.n);
	return member;
}

static bool check_member(struct bytes member, enum typed_list_kind kind, struct fault *why)
{
	struct bytes word;

	if (typed_next_word(&member, &word) && member.n > 0)
		return fault_set(why, FAULT_OPERATOR,
		                 "quotes with a space inside may be one name or several: remove them");
	if (bytes_starts(word, BYTES_LIT("\"")) || bytes_ends(word, BYTES_LIT("\"")))
		return fault_set(why, FAULT_OPERATOR, "a quote is not closed");
	if (kind == TYPED_NAMES && bytes_find(word, ';') < word.n)
		return fault_set(why, FAULT_OPERATOR,
		                 "';' may separate names or begin a remark: use a comma or \" #\" instead");
	if (kind == TYPED_NAMES && word.n > 0 && bytes_has_word(BYTES_LIT("- -- – —"), word))
		return fault_set(why, FAULT_OPERATOR,
		                 "a dash may separate names or begin a remark: use a comma or \" #\" instead");
	if (kind == TYPED_NAMES && bytes_starts(word, BYTES_LIT("[")))
		return fault_set(why, FAULT_OPERATOR, "a list has no brackets: remove them");
	return true;
}

bool typed_list(struct bytes list, enum typed_list_kind kind, struct buffer *to, bool *has_remark_r, struct fault *why)
{
	const size_t start = to->n;
	bool is_last = false;

	*has_remark_r = false;
	while (find_member(&list)) {
		struct bytes member;

		if (is_last || begins_remark(list, kind)) {
			*has_remark_r = true;
			break;
		}
		if (!take_quoted(&list, &member)) {
			member = take_member(&list, kind);
			is_last = kind == TYPED_NAMES && bytes_find(member, '#') < member.n;
			*has_remark_r = is_last && bytes_find(member, '#') + 1 == member.n;
			member.n -= *has_remark_r;
		} else if (list.n > 0 && list.p[0] != ',' && typed_blank(list) == 0) {
			return fault_set(why, FAULT_OPERATOR, "a space or a comma is missing after a closing quote");
		}
		member = typed_trim(member);
		if (!check_member(member, kind, why))
			return false;
		buffer_add_str(to, to->n > start && member.n > 0 ? " " : "");
		buffer_add(to, member);
	}
	return true;
}
