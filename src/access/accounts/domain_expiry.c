/* domain_expiry.c - reads and writes the members of a domain's record that replace trash_expire and junk_expire. */
#include "domain_expiry.h"

uint64_t domain_expiry_days(const json_t *record, const char *member)
{
	const uint64_t days = json_get_number(record, member);

	if (json_object_get(record, member) == NULL)
		return DOMAIN_EXPIRY_DEFAULT;
	return days >= 1 && days <= DOMAIN_EXPIRY_MAX_DAYS ? days : DOMAIN_EXPIRY_NEVER;
}

void domain_expiry_set(json_t *record, const char *member, uint64_t days)
{
	if (days == DOMAIN_EXPIRY_NEVER)
		registry_set_text(record, member, BYTES_LIT("never"));
	else
		registry_set_number(record, member, days);
}
