/* option_words.c - words "name=value", written and found. */
#include "option_words.h"

void option_words_add(struct buffer *to, const char *name, struct bytes value)
{
	if (to->n > 0)
		buffer_add_u8(to, ' ');
	buffer_add_str(to, name);
	buffer_add_u8(to, '=');
	for (size_t i = 0; i < value.n; i++)
		buffer_add_u8(to, value.p[i] > ' ' && value.p[i] < 0x7f ? value.p[i] : '?');
}

struct bytes option_words_find(struct bytes words, const char *name)
{
	while (words.n > 0) {
		const struct bytes word = bytes_cut(&words, ' ');
		const size_t mark = bytes_find(word, '=');

		if (mark < word.n && bytes_equal_str(bytes_sub(word, 0, mark), name))
			return bytes_from(word, mark + 1);
	}
	return BYTES_NONE;
}
