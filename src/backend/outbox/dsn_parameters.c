/* dsn_parameters.c - an MTA refuses the mail for a malformed parameter, so the values are checked strictly. */
#include "dsn_parameters.h"

#include "json_values.h"
#include "words.h"

#define MAX_ENVID_BYTES 100

static bool is_notify_value(struct bytes value)
{
	for (struct bytes rest = value; rest.n > 0;) {
		if (!words_have(BYTES_LIT("SUCCESS FAILURE DELAY"), bytes_cut(&rest, ',')))
			return bytes_equal_nocase_str(value, "NEVER");
	}
	return !bytes_ends(value, BYTES_LIT(","));
}

static bool is_dsn_value(struct bytes name, struct bytes value)
{
	const struct bytes type = BYTES_LIT("rfc822;");

	if (bytes_equal_nocase_str(name, "RET"))
		return words_have(BYTES_LIT("FULL HDRS"), value);
	if (bytes_equal_nocase_str(name, "NOTIFY"))
		return is_notify_value(value);
	if (bytes_equal_nocase_str(name, "ORCPT"))
		return value.n > type.n && bytes_starts_nocase(value, type);
	return value.n <= MAX_ENVID_BYTES;
}

/* False: VALUE is not printable ASCII. */
static bool add_xtext(struct buffer *to, struct bytes value)
{
	for (size_t i = 0; i < value.n; i++) {
		const uint8_t c = value.p[i];

		if (c < ' ' || c > '~')
			return false;
		if (c == ' ' || c == '+' || c == '=')
			buffer_addf(to, "+%02X", c);
		else
			buffer_add_u8(to, c);
	}
	return true;
}

const char *dsn_parameters(const json_t *address, struct arena *a)
{
	json_t *all = json_object_get(address, "parameters");
	struct bytes names = BYTES_LIT(DSN_SENDER_PARAMETERS " " DSN_RECIPIENT_PARAMETERS), name;
	struct buffer text = { 0 };
	const char *result;
	bool ok = true;

	while (words_next(&names, &name)) {
		unsigned count = 0;

		for (void *it = json_object_iter(all); ok && it != NULL; it = json_object_iter_next(all, it)) {
			const struct bytes value = jmap_bytes(json_object_iter_value(it));

			if (value.n == 0 || !bytes_equal_nocase(jmap_iter_key(it), name))
				continue;
			buffer_addf(&text, " %.*s=", BYTES_FMT(name));
			ok = ++count == 1 && is_dsn_value(name, value) && add_xtext(&text, value);
		}
	}
	result = ok ? arena_str(a, buffer_bytes(&text)) : NULL;
	buffer_fini(&text);
	return result;
}
