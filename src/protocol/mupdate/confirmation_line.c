/* confirmation_line.c - a line has the state, the server, the name and the address, separated by tabs. */
#include "confirmation_line.h"

static const char *const confirmation_words[] = { [CONFIRMATION_SILENT] = "silent",
	                                          [CONFIRMATION_STORED] = "stored",
	                                          [CONFIRMATION_ABSENT] = "absent",
	                                          [CONFIRMATION_ELSEWHERE] = "elsewhere" };

static void add_confirmation_field(struct buffer *to, struct bytes field)
{
	buffer_add_u8(to, '\t');
	for (size_t i = 0; i < field.n; i++)
		buffer_add_u8(to, field.p[i] < ' ' || field.p[i] == 0x7f ? '?' : field.p[i]);
}

void confirmation_line_write(struct buffer *to, const struct confirmation_line *line)
{
	buffer_add_str(to, confirmation_words[line->state]);
	add_confirmation_field(to, line->server);
	add_confirmation_field(to, line->name);
	add_confirmation_field(to, line->address);
	buffer_add_u8(to, '\n');
}

bool confirmation_line_next(struct bytes *rest, struct confirmation_line *line_r)
{
	struct bytes line, word;

	if (rest->n == 0)
		return false;
	line = bytes_cut(rest, '\n');
	word = bytes_cut(&line, '\t');
	line_r->state = CONFIRMATION_SILENT;
	for (size_t i = 0; i < sizeof(confirmation_words) / sizeof(confirmation_words[0]); i++) {
		if (bytes_equal_str(word, confirmation_words[i]))
			line_r->state = (enum confirmation_state)i;
	}
	line_r->server = bytes_cut(&line, '\t');
	line_r->name = bytes_cut(&line, '\t');
	line_r->address = bytes_cut(&line, '\t');
	return true;
}
