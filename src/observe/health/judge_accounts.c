/* judge_accounts.c - what the mupdate server reports about accounts. */
#include "health_private.h"

#define MAX_NAMED 5

static const char *join_names(struct health *h, const json_t *names, bool has_more)
{
	const char *list = "";

	for (size_t i = 0; i < json_array_size(names) && i < MAX_NAMED; i++) {
		if (json_is_string(json_array_get(names, i)))
			list = health_join(h, list, json_string_value(json_array_get(names, i)));
	}
	return has_more || json_array_size(names) > MAX_NAMED ? health_say(h, "%s and others", list) : list;
}

void judge_missing_accounts(struct health *h)
{
	const json_t *missing = json_object_get(h->mupdate->page, "missing_accounts");
	const json_t *names = json_object_get(missing, "names");
	const int64_t count = health_number(missing, "count");

	if (count == 0)
		return;
	health_add(h, (struct health_problem){
			      HEALTH_CRITICAL, "accounts_missing", "murder",
			      health_say(h, "%s%lld user%s no INBOX, and their mail is deferred: %s",
	                                 health_flag(missing, "more") ? "At least " : "", (long long)count,
	                                 count == 1 ? " has" : "s have",
	                                 join_names(h, names, (size_t)count > json_array_size(names))),
			      "Run: roost user missing (it changes nothing, and shows how to restore them)" });
}

const char *judge_account_upgrade(struct health *h)
{
	const json_t *awaited = json_object_get(h->mupdate->page, "accounts_wait_for");
	const json_t *ignoring = json_object_get(h->mupdate->page, "ignoring_accounts");

	if (json_array_size(ignoring) > 0)
		return health_say(h, "Accounts, their passwords and aliases are ignored by an earlier release on %s",
		                  join_names(h, ignoring, false));
	if (json_array_size(awaited) > 0)
		return health_say(h, "Accounts begin when this version has run on %s", join_names(h, awaited, false));
	return "";
}
