/* dns_check.c - a published record is right if it has the needed effect, however it is written. */
#include "dns_check.h"

#include <string.h>

const char *dns_state_name(enum dns_state state)
{
	return (const char *const[]){ "right", "unknown", "missing", "different" }[state];
}

/* The value of TAG in a list such as "v=DKIM1; p=...", without spaces. NULL if it is not there. */
static const char *dns_tag(struct arena *a, const char *list, const char *tag)
{
	for (struct bytes rest = bytes_of(list); rest.n > 0; rest = bytes_from(rest, bytes_find(rest, ';') + 1)) {
		const struct bytes item = bytes_sub(rest, 0, bytes_find(rest, ';'));
		const size_t sign = bytes_find(item, '=');
		char *value, *end;

		if (sign == item.n || !bytes_equal_str(bytes_trim(bytes_sub(item, 0, sign)), tag))
			continue;
		end = value = arena_str(a, bytes_from(item, sign + 1));
		for (const char *p = value; *p != '\0'; p++) {
			if (*p != ' ')
				*end++ = *p;
		}
		*end = '\0';
		return value;
	}
	return NULL;
}

static bool has_same_tag(struct arena *a, const char *found, const char *needed, const char *tag)
{
	return bytes_equal(bytes_of(dns_tag(a, found, tag)), bytes_of(dns_tag(a, needed, tag)));
}

struct dns_verdict dns_check_record(struct dns_resolver *r, const struct dns_record *needed)
{
	const struct dns_answer *answer = dns_lookup(r, needed->name, needed->type);

	if (answer->failure != NULL)
		return (struct dns_verdict){ DNS_UNKNOWN, "", answer->failure };
	if (answer->count == 0)
		return (struct dns_verdict){ DNS_MISSING, "", "" };
	return (struct dns_verdict){ answer->count == 1 &&
		                                     has_same_tag(&r->arena, answer->values[0], needed->value, "p")
		                             ? DNS_RIGHT
		                             : DNS_DIFFERENT,
		                     answer->values[0], "" };
}
