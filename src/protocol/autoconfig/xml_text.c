/* xml_text.c - escapes by character references, which are valid in elements and attributes alike. */
#include "xml_text.h"

#include <string.h>

#include "utf8.h"

void xml_add_single_line(struct buffer *to, struct bytes text)
{
	while (text.n > 0) {
		const size_t n = utf8_valid(text);
		const uint32_t c = n > 0 ? utf8_value(text, n) : 0;

		if (c < ' ' || c == 0xfffe || c == 0xffff)
			buffer_add_u8(to, '?');
		else if (c < 128 && strchr("<>&\"'", (int)c) != NULL)
			buffer_addf(to, "&#%u;", c);
		else
			buffer_add(to, bytes_sub(text, 0, n));
		text = bytes_from(text, n > 0 ? n : 1);
	}
}

void xml_add_element(struct buffer *to, int depth, const char *name, struct bytes text)
{
	buffer_addf(to, "%*s<%s>", 2 * depth, "", name);
	xml_add_single_line(to, text);
	buffer_addf(to, "</%s>\n", name);
}

void xml_add_number(struct buffer *to, int depth, const char *name, unsigned number)
{
	buffer_addf(to, "%*s<%s>%u</%s>\n", 2 * depth, "", name, number, name);
}
