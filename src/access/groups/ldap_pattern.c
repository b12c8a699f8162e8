/* ldap_pattern.c - expands and checks placeholders. */
#include "ldap_pattern.h"

#include <string.h>

#include "buffer.h"

/* This form is valid both in a filter (RFC 4515 section 3) and in a DN (RFC 4514 section 2.4). */
static void add_escaped(struct buffer *to, struct bytes value)
{
	for (size_t i = 0; i < value.n; i++) {
		const uint8_t c = value.p[i];

		if (c == '\0' || strchr("*()\\,+\"<>;=# ", c) != NULL)
			buffer_addf(to, "\\%02x", c);
		else
			buffer_add_u8(to, c);
	}
}

static struct bytes label_from_right(struct bytes domain, int number)
{
	for (;; number--) {
		const size_t dot = bytes_rfind(domain, '.');

		if (dot == domain.n)
			return number == 1 ? domain : BYTES_NONE;
		if (number == 1)
			return bytes_from(domain, dot + 1);
		domain.n = dot;
	}
}

/* False: LETTER is no placeholder. */
static bool placeholder_value(char letter, struct bytes user, const char *dn, struct bytes *value_r)
{
	const size_t at = bytes_rfind(user, '@');

	switch (letter) {
	case '%':
		*value_r = BYTES_LIT("%");
		return true;
	case 'u':
		*value_r = user;
		return true;
	case 'U':
		*value_r = bytes_sub(user, 0, at);
		return true;
	case 'd':
		*value_r = bytes_from(user, at + 1);
		return true;
	case 'R':
		*value_r = bytes_from(user, at);
		return true;
	case 'r':
		*value_r = BYTES_NONE;
		return true;
	case 'D':
		*value_r = bytes_of(dn);
		return true;
	default:
		if (letter < '1' || letter > '9')
			return false;
		*value_r = label_from_right(bytes_from(user, at + 1), letter - '0');
		return true;
	}
}

bool ldap_pattern_check(const char *pattern, bool has_dn, struct fault *why)
{
	struct bytes value;

	for (const char *p = strchr(pattern, '%'); p != NULL; p = strchr(p + 2, '%')) {
		if (!placeholder_value(p[1], BYTES_NONE, NULL, &value))
			return fault_set(why, FAULT_OPERATOR,
			                 "unknown placeholder %.2s: use %%u, %%U, %%d, %%R, %%1 to %%9, or %%%% for a "
			                 "percent sign",
			                 p);
		if (p[1] == 'D' && !has_dn)
			return fault_set(why, FAULT_OPERATOR,
			                 "%%D works only in ldap_member_base and ldap_member_filter");
	}
	return true;
}

static const char *expand_pattern(struct arena *a, const char *pattern, struct bytes user, const char *dn, bool is_base)
{
	struct buffer to = { 0 };
	struct bytes value;

	for (const char *p = pattern; *p != '\0'; p++) {
		if (*p != '%' || !placeholder_value(p[1], user, dn, &value))
			buffer_add_u8(&to, (uint8_t)*p);
		else if (*++p == 'D' && is_base)
			buffer_add(&to, value);
		else
			add_escaped(&to, value);
	}
	return arena_adopt_str(a, &to);
}

const char *ldap_pattern_filter(struct arena *a, const char *pattern, struct bytes user, const char *dn)
{
	return expand_pattern(a, pattern, user, dn, false);
}

const char *ldap_pattern_base(struct arena *a, const char *pattern, struct bytes user, const char *dn)
{
	return expand_pattern(a, pattern, user, dn, true);
}

const char *ldap_pattern_fixed_suffix(const char *pattern)
{
	const char *p = strrchr(pattern, '%');

	if (p == NULL)
		return pattern;
	while (*p != '\0' && *p != ',')
		p += p[0] == '\\' && p[1] != '\0' ? 2 : 1;
	return *p == ',' ? p + 1 : p;
}
