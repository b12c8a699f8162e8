/* postfix_ident.c - the form is "roost:JOB:USER". Postfix replaces "@" and other symbols, so they are escaped. */
#include "postfix_ident.h"

#include "buffer.h"
#include "percent.h"

#define IDENT_PREFIX "roost:"
#define MAX_IDENT 255

const char *postfix_ident_write(struct arena *a, struct postfix_ident ident)
{
	struct buffer text = { 0 };
	const char *result;

	buffer_add_str(&text, IDENT_PREFIX);
	buffer_add(&text, ident.job);
	buffer_add_u8(&text, ':');
	percent_encode(&text, ident.user, ".-_");
	result = text.n <= MAX_IDENT ? arena_str(a, buffer_bytes(&text)) : NULL;
	buffer_fini(&text);
	return result;
}

bool postfix_ident_read(struct bytes text, struct arena *a, struct postfix_ident *ident_r)
{
	const struct bytes rest = bytes_from(text, sizeof(IDENT_PREFIX) - 1);
	const struct bytes job = bytes_sub(rest, 0, bytes_find(rest, ':')), escaped = bytes_from(rest, job.n + 1);

	if (!bytes_starts(text, BYTES_LIT(IDENT_PREFIX)) || escaped.n == 0)
		return false;
	*ident_r = (struct postfix_ident){ job, percent_decode(arena_copy(a, escaped), a) };
	return true;
}
