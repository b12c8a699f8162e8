/* spent_logouts.c - finds out which cookies a record of logouts still ends. web_session.c writes these records. */
#include "spent_logouts.h"

#include "account_login.h"
#include "forgetting.h"
#include "user_name.h"

/* The maximum of http_session_timeout_s, and a day for clocks that differ. */
#define MAX_COOKIE_AGE_S (31 * 86400)

/* Whether each cookie that RECORD ends has expired, or was issued between FROM_US and UNTIL_US. */
static bool ends_only_cookies_between(const json_t *record, uint64_t from_us, uint64_t until_us)
{
	const uint64_t expired_us = forgetting_cutoff(MAX_COOKIE_AGE_S);
	/* These two end all earlier cookies. A generation is the time at which it was raised. */
	const uint64_t before = json_get_number(record, "before"), generation = json_get_number(record, "generation");
	const uint64_t all_us = before > generation ? before : generation;
	const json_t *ended = json_object_get(record, "ended");

	for (size_t i = 0; i < json_array_size(ended); i++) {
		const uint64_t began_us = (uint64_t)json_integer_value(json_array_get(ended, i));

		if (began_us > expired_us && (began_us <= from_us || began_us >= until_us))
			return false;
	}
	return all_us <= expired_us || (from_us <= expired_us && all_us < until_us);
}

bool spent_logouts_remove(struct registry_txn *t, const struct config *config, struct bytes name, uint64_t from_us,
                          uint64_t until_us)
{
	const json_t *record = registry_peek(t, LOGOUT_RECORDS, name);
	struct account holder;

	/* The valid cookies of a name that is in use are signed with the record's generation. */
	if (record == NULL || registry_peek(t, NAME_RECORDS, name) != NULL ||
	    user_name_is_listed(config, "admins", name))
		return false;
	if (from_us == 0 || registry_version(t, LOGOUT_RECORDS, name) > until_us)
		until_us = 0;
	if (!ends_only_cookies_between(record, from_us, until_us))
		return false;
	if (!login_account_find(t, config, name, &holder)) /* in another spelling */
		registry_remove(t, LOGOUT_RECORDS, name);
	return true;
}
