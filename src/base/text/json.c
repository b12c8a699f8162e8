/* json.c - text with JSON's escapes, and commas where they belong. */
#include "json.h"

#include "utf8.h"

/* The number of bytes at the start of S that need no escape. */
static size_t unescaped_prefix(struct bytes s)
{
	size_t i = 0;

	while (i < s.n) {
		const uint8_t c = s.p[i];
		const size_t n = c >= 0x80 ? utf8_valid(bytes_from(s, i))
		                           : c >= ' ' && c != '"' && c != '\\' && c != 0x7f;

		if (n == 0)
			break;
		i += n;
	}
	return i;
}

size_t json_text_size(struct bytes s)
{
	size_t size = s.n + 2;

	for (size_t n; (n = unescaped_prefix(s)) < s.n; s = bytes_from(s, n + 1))
		size += s.p[n] == '"' || s.p[n] == '\\' ? 1 : 5;
	return size;
}

void json_add_text(struct buffer *to, struct bytes s)
{
	buffer_add_u8(to, '"');
	while (s.n > 0) {
		const size_t n = unescaped_prefix(s);

		buffer_add(to, bytes_sub(s, 0, n));
		if (n < s.n && (s.p[n] == '"' || s.p[n] == '\\')) {
			buffer_add_u8(to, '\\');
			buffer_add_u8(to, s.p[n]);
		} else if (n < s.n) {
			buffer_add(to, BYTES_LIT("\\u00"));
			buffer_add_u8(to, (uint8_t) "0123456789abcdef"[s.p[n] >> 4]);
			buffer_add_u8(to, (uint8_t) "0123456789abcdef"[s.p[n] & 15]);
		}
		s = bytes_from(s, n + 1);
	}
	buffer_add_u8(to, '"');
}

void json_sep(struct buffer *to)
{
	uint8_t last = to->n == 0 ? '{' : to->p[to->n - 1];

	if (last != '{' && last != '[' && last != ':' && last != ',')
		buffer_add_u8(to, ',');
}

void json_key(struct buffer *to, const char *key)
{
	json_sep(to);
	json_add_text(to, bytes_of(key));
	buffer_add_u8(to, ':');
}

void json_key_string(struct buffer *to, const char *key, struct bytes value)
{
	json_key(to, key);
	json_add_text(to, value);
}

void json_key_u64(struct buffer *to, const char *key, uint64_t value)
{
	json_key(to, key);
	buffer_add_u64(to, value);
}

void json_key_bool(struct buffer *to, const char *key, bool value)
{
	json_key(to, key);
	buffer_add_str(to, value ? "true" : "false");
}
