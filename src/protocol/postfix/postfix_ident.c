/* postfix_ident.c - the form is "roost:JOB:USER". Postfix replaces "@" and other symbols, so they are escaped. */
#include "postfix_ident.h"

#include "buffer.h"

#define IDENT_PREFIX "roost:"
#define MAX_IDENT 255

const char *postfix_ident_write(struct arena *a, struct postfix_ident ident)
{
	struct buffer text = { 0 };
	const char *result;

	buffer_add_str(&text, IDENT_PREFIX);
	buffer_add(&text, ident.job);
	buffer_add_u8(&text, ':');
	for (size_t i = 0; i < ident.user.n; i++) {
		const uint8_t c = ident.user.p[i];

		if (ascii_is_alnum(c) || c == '.' || c == '-' || c == '_')
			buffer_add_u8(&text, c);
		else
			buffer_addf(&text, "%%%02X", c);
	}
	result = text.n <= MAX_IDENT ? arena_str(a, buffer_bytes(&text)) : NULL;
	buffer_fini(&text);
	return result;
}

bool postfix_ident_read(struct bytes text, struct arena *a, struct postfix_ident *ident_r)
{
	const struct bytes rest = bytes_from(text, sizeof(IDENT_PREFIX) - 1);
	const struct bytes job = bytes_sub(rest, 0, bytes_find(rest, ':')), escaped = bytes_from(rest, job.n + 1);
	uint8_t *user;
	size_t n = 0;

	if (!bytes_starts(text, BYTES_LIT(IDENT_PREFIX)) || escaped.n == 0)
		return false;
	user = arena_alloc(a, escaped.n);
	for (size_t i = 0; i < escaped.n; i++, n++) {
		if (escaped.p[i] == '%' && bytes_read_hex(bytes_sub(escaped, i + 1, 2), user + n, 1))
			i += 2;
		else
			user[n] = escaped.p[i];
	}
	*ident_r = (struct postfix_ident){ job, bytes_make(user, n) };
	return true;
}
