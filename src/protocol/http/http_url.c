/* http_url.c - encodes and decodes the parts of URLs, and decodes Basic credentials. */
#include "http_url.h"

#include "base64.h"
#include "percent.h"

void http_percent_encode(struct buffer *to, struct bytes text)
{
	percent_encode(to, text, "-._~");
}

bool http_percent_decode(struct bytes text, bool plus_is_space, struct buffer *to)
{
	for (size_t i = 0; i < text.n; i++) {
		uint8_t c = text.p[i];

		if (c == '%') {
			if (!bytes_read_hex(bytes_sub(text, i + 1, 2), &c, 1))
				return false;
			i += 2;
		} else if (c == '+' && plus_is_space) {
			c = ' ';
		}
		buffer_add_u8(to, c);
	}
	return true;
}

/* The first parameter NAME with its value; empty if there is none. */
static struct bytes find_parameter(struct bytes query, const char *name)
{
	while (query.n > 0) {
		const struct bytes parameter = bytes_sub(query, 0, bytes_find(query, '&'));
		const size_t sign = bytes_find(parameter, '=');

		if (bytes_equal_nocase_str(bytes_sub(parameter, 0, sign), name))
			return parameter;
		query = bytes_from(query, parameter.n + 1);
	}
	return BYTES_NONE;
}

bool http_query_has(struct bytes query, const char *name)
{
	return find_parameter(query, name).n > 0;
}

struct bytes http_query_value(struct bytes query, const char *name)
{
	return bytes_from(find_parameter(query, name), bytes_of(name).n + 1);
}

bool http_basic_credentials(struct bytes authorization_value, struct buffer *secret, struct bytes *user_r,
                            struct bytes *password_r)
{
	const struct bytes scheme = BYTES_LIT("Basic ");
	struct bytes both;

	if (!bytes_starts_nocase(authorization_value, scheme) ||
	    !base64_decode(secret, bytes_trim(bytes_from(authorization_value, scheme.n))))
		return false;
	both = buffer_bytes(secret);
	*user_r = bytes_sub(both, 0, bytes_find(both, ':'));
	*password_r = bytes_from(both, user_r->n + 1);
	return user_r->n < both.n;
}
