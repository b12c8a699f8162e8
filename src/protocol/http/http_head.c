/* http_head.c - see http_head.h. Lines end with CRLF or a bare LF (RFC 9112 section 2.2). */
#include "http_head.h"

struct bytes http_head_field(struct bytes head, const char *name)
{
	(void)bytes_cut(&head, '\n');
	while (head.n > 0) {
		struct bytes line = bytes_cut(&head, '\n');

		if (bytes_equal_nocase_str(bytes_cut(&line, ':'), name))
			return bytes_trim(line);
	}
	return BYTES_NONE;
}
