/* http_head.c - see http_head.h. Lines end with CRLF or a bare LF (RFC 9112 section 2.2). */
#include "http_head.h"

/* Remove the part up to SEPARATOR from *IN, and return it without the separator. */
static struct bytes split_off(struct bytes *in, uint8_t separator)
{
	const struct bytes part = bytes_sub(*in, 0, bytes_find(*in, separator));

	*in = bytes_from(*in, part.n + 1);
	return part;
}

struct bytes http_head_field(struct bytes head, const char *name)
{
	(void)split_off(&head, '\n');
	while (head.n > 0) {
		struct bytes line = split_off(&head, '\n');

		if (bytes_equal_nocase_str(split_off(&line, ':'), name))
			return bytes_trim(line);
	}
	return BYTES_NONE;
}
