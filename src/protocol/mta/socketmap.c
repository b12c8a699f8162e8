/* socketmap.c - a netstring is "LENGTH:BYTES,", with the length in decimal and without leading zeros. */
#include "socketmap.h"

#include <string.h>

enum socketmap_parse socketmap_parse(struct bytes input, struct socketmap_request *request_r)
{
	size_t digits = 0, length = 0;
	struct bytes text;

	for (; digits < input.n && ascii_is_digit(input.p[digits]); digits++) {
		length = length * 10 + (size_t)(input.p[digits] - '0');
		if (length > SOCKETMAP_MAX_REQUEST || (digits > 0 && input.p[0] == '0'))
			return SOCKETMAP_MALFORMED;
	}
	if (digits == input.n)
		return SOCKETMAP_PARTIAL;
	if (digits == 0 || input.p[digits] != ':')
		return SOCKETMAP_MALFORMED;
	text = bytes_from(input, digits + 1);
	if (text.n <= length)
		return SOCKETMAP_PARTIAL;
	if (text.p[length] != ',')
		return SOCKETMAP_MALFORMED;
	text.n = length;
	request_r->map = bytes_sub(text, 0, bytes_find(text, ' '));
	request_r->key = bytes_from(text, request_r->map.n + 1);
	request_r->size = digits + length + 2;
	return SOCKETMAP_COMPLETE;
}

void socketmap_write_reply(struct buffer *to, enum socketmap_status status, struct bytes text)
{
	static const char *const words[] = { [SOCKETMAP_OK] = "OK ",
		                             [SOCKETMAP_NOTFOUND] = "NOTFOUND ",
		                             [SOCKETMAP_TEMP] = "TEMP ",
		                             [SOCKETMAP_PERM] = "PERM " };

	if (text.n > SOCKETMAP_MAX_REPLY - strlen(words[status])) {
		status = SOCKETMAP_TEMP;
		text = BYTES_LIT("the value is too long");
	}
	buffer_addf(to, "%zu:%s", strlen(words[status]) + text.n, words[status]);
	buffer_add(to, text);
	buffer_add_u8(to, ',');
}
