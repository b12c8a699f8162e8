/* imap_writer.c - picks the plainest form that can carry the bytes. */
#include "imap_writer.h"

#include <string.h>

#include "imap_flags.h"
#include "imap_lex.h"

void imap_write_literal_head(struct buffer *to, uint64_t n, bool non_sync)
{
	buffer_add_u8(to, '{');
	buffer_add_u64(to, n);
	buffer_add_str(to, non_sync ? "+}\r\n" : "}\r\n");
}

void imap_write_string(struct buffer *to, struct bytes s, bool non_sync)
{
	bool can_quote = s.n <= 1000;

	for (size_t i = 0; can_quote && i < s.n; i++)
		can_quote = s.p[i] != '\r' && s.p[i] != '\n' && s.p[i] != '\0' && s.p[i] < 0x80;
	if (!can_quote) {
		imap_write_literal_head(to, s.n, non_sync);
		buffer_add(to, s);
		return;
	}
	buffer_add_quoted(to, s);
}

void imap_write_astring(struct buffer *to, struct bytes s, bool non_sync)
{
	bool is_atom = s.n > 0 && s.n <= 1000 && !bytes_equal_nocase_str(s, "NIL");

	for (size_t i = 0; is_atom && i < s.n; i++)
		is_atom = imap_is_astring_char(s.p[i]);
	if (is_atom)
		buffer_add(to, s);
	else
		imap_write_string(to, s, non_sync);
}

void imap_write_mailbox(struct buffer *to, struct bytes name, bool is_utf8)
{
	bool is_plain = is_utf8 && name.n <= 1000, has_8bit = false;

	for (size_t i = 0; is_plain && i < name.n; i++) {
		is_plain = name.p[i] >= ' ' && name.p[i] != 0x7f && name.p[i] != '"' && name.p[i] != '\\';
		has_8bit = has_8bit || name.p[i] >= 0x80;
	}
	if (!is_plain || !has_8bit) {
		imap_write_astring(to, name, false);
		return;
	}
	buffer_add_u8(to, '"');
	buffer_add(to, name);
	buffer_add_u8(to, '"');
}

void imap_write_nstring8(struct buffer *to, struct bytes s)
{
	if (s.n > 0 && bytes_find(s, '\0') < s.n) {
		buffer_add_u8(to, '~');
		imap_write_literal_head(to, s.n, false);
		buffer_add(to, s);
	} else {
		imap_write_nstring(to, s);
	}
}

void imap_write_nstring(struct buffer *to, struct bytes s)
{
	if (s.p == NULL)
		buffer_add_str(to, "NIL");
	else
		imap_write_string(to, s, false);
}

void imap_write_text(struct buffer *to, struct bytes text)
{
	text = bytes_sub(text, 0, 512);
	for (size_t i = 0; i < text.n; i++)
		buffer_add_u8(to, text.p[i] < ' ' || text.p[i] > '~' ? '?' : text.p[i]);
}

/* This has its own table, because responses have another order than imap_flags_next(), and FETCH calls it for each
 * message. */
void imap_write_flags(struct buffer *to, uint32_t flags, bool is_recent)
{
	static const struct {
		uint32_t bit;
		const char *name;
	} names[] = {
		{ IMAP_FLAG_ANSWERED, " \\Answered" }, { IMAP_FLAG_FLAGGED, " \\Flagged" },
		{ IMAP_FLAG_DRAFT, " \\Draft" },       { IMAP_FLAG_DELETED, " \\Deleted" },
		{ IMAP_FLAG_SEEN, " \\Seen" },
	};
	const size_t start = to->n;

	/* Each has a blank in front; the first blank becomes the parenthesis. */
	for (size_t i = 0; flags != 0 && i < sizeof(names) / sizeof(names[0]); i++) {
		if ((flags & names[i].bit) != 0)
			buffer_add_str(to, names[i].name);
	}
	if (is_recent)
		buffer_add(to, BYTES_LIT(" \\Recent"));
	if (to->n == start)
		buffer_add_u8(to, ' ');
	to->p[start] = '(';
	buffer_add_u8(to, ')');
}

void imap_add_flag(struct buffer *to, struct bytes name)
{
	to->n--;
	if (to->p[to->n - 1] != '(')
		buffer_add_u8(to, ' ');
	buffer_add(to, name);
	buffer_add_u8(to, ')');
}

void imap_write_progress_tag(struct buffer *to, struct bytes tag)
{
	if (bytes_find(tag, ']') < tag.n)
		buffer_add_str(to, "NIL");
	else
		imap_write_string(to, tag, false);
}
