/* ldap_locks.c - reads the values of Active Directory, OpenLDAP's ppolicy, and FreeIPA or 389 Directory Server. */
#include "ldap_locks.h"

#include "civil_date.h"

#define AD_ACCOUNT_DISABLED 0x2
#define AD_TICKS_PER_S 10000000
#define AD_EPOCH_S INT64_C(-11644473600) /* 1601-01-01 */

static bool has_disabled_bit(struct bytes value, int64_t now)
{
	uint64_t flags;

	return bytes_to_u64(value, UINT32_MAX, &flags) && (flags & AD_ACCOUNT_DISABLED) != 0;
}

/* Both 0 and the highest number mean "never". */
static bool is_past_ad_time(struct bytes value, int64_t now)
{
	uint64_t ticks;

	return bytes_to_u64(value, INT64_MAX, &ticks) && ticks > 0 &&
	       AD_EPOCH_S + (int64_t)(ticks / AD_TICKS_PER_S) <= now;
}

/* The year 0 marks an administrator's lock. Any other time is that of a lockout. */
static bool is_permanent_lock(struct bytes value, int64_t now)
{
	return bytes_starts(value, BYTES_LIT("00000101"));
}

static bool is_ldap_true(struct bytes value, int64_t now)
{
	return bytes_equal_nocase_str(value, "true");
}

/* Reads HH[MM[SS]], and returns it in seconds. */
static int read_ldap_clock(struct cursor *c)
{
	int seconds = 0, part;

	for (int unit = 3600; unit > 0 && civil_read_digits(c, 2, 2, &part); unit /= 60)
		seconds += part * unit;
	return seconds;
}

/* The seconds that follow SIGN in VALUE, or 0. */
static int ldap_zone_offset(struct bytes value, uint8_t sign)
{
	struct cursor c = cursor_of(bytes_from(value, bytes_find(value, sign) + 1));

	return read_ldap_clock(&c);
}

/* RFC 4517 section 3.3.13. A fraction is ignored. Kerberos writes the start of 1970 for "never". */
static bool is_past_generalized_time(struct bytes value, int64_t now)
{
	struct cursor c = cursor_of(value);
	int year, month, day;
	int64_t time;

	if (!civil_read_digits(&c, 4, 4, &year) || !civil_read_digits(&c, 2, 2, &month) ||
	    !civil_read_digits(&c, 2, 2, &day) || month < 1 || month > 12)
		return false;
	time = civil_days(year, month, day) * 86400 + read_ldap_clock(&c) - ldap_zone_offset(value, '+') +
	       ldap_zone_offset(value, '-');
	return time != 0 && time <= now;
}

const struct ldap_lock ldap_locks[LDAP_LOCKS] = {
	{ "userAccountControl", has_disabled_bit, false }, { "pwdAccountLockedTime", is_permanent_lock, false },
	{ "nsAccountLock", is_ldap_true, false },          { "accountExpires", is_past_ad_time, true },
	{ "pwdEndTime", is_past_generalized_time, true },  { "krbPrincipalExpiration", is_past_generalized_time, true },
};
