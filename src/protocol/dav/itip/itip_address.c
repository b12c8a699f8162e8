/* itip_address.c - reads the ORGANIZER and ATTENDEE lines. */
#include "itip_event.h"

#include "map.h"
#include "percent.h"

static bool is_plausible_address(struct bytes address)
{
	const size_t at = bytes_rfind(address, '@');

	for (size_t i = 0; i < address.n; i++) {
		if (address.p[i] <= ' ' || bytes_find(BYTES_LIT("<>\",;\\\x7f"), address.p[i]) < 7)
			return false;
	}
	return at > 0 && at + 1 < address.n && address.n <= ITIP_MAX_ADDRESS;
}

struct bytes itip_address(const struct vproperty *p, struct arena *a)
{
	const struct bytes value = p == NULL ? BYTES_NONE : bytes_trim(p->value), scheme = BYTES_LIT("mailto:");
	/* Apple's clients may name a user by the URL of their principal. */
	const struct bytes address = bytes_starts_nocase(value, scheme) ? percent_decode(bytes_from(value, scheme.n), a)
	                                                                : vproperty_parameter(p, "EMAIL");

	return is_plausible_address(address) ? address : BYTES_NONE;
}

uint64_t itip_key(struct bytes address)
{
	uint8_t lower[ITIP_MAX_ADDRESS];

	address = bytes_sub(address, 0, sizeof(lower));
	bytes_lower(lower, address);
	return map_hash(bytes_make(lower, address.n));
}

enum itip_relation itip_relation(const struct itip_user *user, struct bytes address)
{
	return address.n == 0 ? ITIP_OUTSIDER : user->relation(user->arg, address);
}

bool itip_is_user(const struct itip_user *user, struct bytes address)
{
	return itip_relation(user, address) >= ITIP_OWN_ALIAS;
}

bool itip_is_served(const struct vproperty *line)
{
	const struct bytes agent = vproperty_parameter(line, "SCHEDULE-AGENT");

	return agent.n == 0 || bytes_equal_nocase_str(agent, "SERVER");
}

struct bytes itip_answer(const struct itip_attendee *a)
{
	const struct bytes answer = a == NULL ? BYTES_NONE : vproperty_parameter(a->line, "PARTSTAT");

	return answer.n > 0 ? answer : ITIP_NEEDS_ACTION;
}

bool itip_has_answer(const struct itip_attendee *a, struct bytes answer)
{
	return bytes_equal_nocase(itip_answer(a), answer);
}
