/* http_head.c - see http_head.h. Lines end with CRLF or a bare LF (RFC 9112 section 2.2). */
#include "http_head.h"

/* Remove the part up to SEPARATOR from *IN, and return it without the separator. */
static struct bytes split_off(struct bytes *in, uint8_t separator)
{
	const struct bytes part = bytes_sub(*in, 0, bytes_find(*in, separator));

	*in = bytes_from(*in, part.n + 1);
	return part;
}

size_t http_head_size(struct bytes in)
{
	for (struct bytes rest = in; bytes_find(rest, '\n') < rest.n;) {
		const struct bytes line = split_off(&rest, '\n');

		if (line.n == 0 || bytes_equal_str(line, "\r"))
			return in.n - rest.n;
	}
	return 0;
}

bool http_head_is_request(struct bytes head, const char *method, const char *target)
{
	struct bytes line = split_off(&head, '\n');

	return bytes_equal_str(split_off(&line, ' '), method) && bytes_equal_str(split_off(&line, ' '), target) &&
	       bytes_starts(line, BYTES_LIT("HTTP/1."));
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
