/* percent.c - encodes and decodes percent signs. */
#include "percent.h"

#include "chars.h"

void percent_encode(struct buffer *to, struct bytes text, const char *symbols)
{
	while (text.n > 0) {
		const size_t plain = chars_span_alnum_or(text, symbols);

		buffer_add(to, bytes_sub(text, 0, plain));
		if (plain < text.n)
			buffer_addf(to, "%%%02X", text.p[plain]);
		text = bytes_from(text, plain + 1);
	}
}

struct bytes percent_decode(struct bytes text, struct arena *a)
{
	uint8_t *to;
	size_t n = 0;

	if (bytes_find(text, '%') == text.n)
		return text;
	to = arena_alloc(a, text.n);
	for (size_t i = 0; i < text.n; i++, n++) {
		if (text.p[i] == '%' && bytes_read_hex(bytes_sub(text, i + 1, 2), &to[n], 1))
			i += 2;
		else
			to[n] = text.p[i];
	}
	return bytes_make(to, n);
}
