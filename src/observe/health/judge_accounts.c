/* judge_accounts.c - what the daemons report about accounts. */
#include "health_private.h"

#define MAX_NAMED 5
#define OUTDATED_S 60 /* longer than it takes to load a large registry */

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

void judge_registry(struct health *h, struct health_daemon *d)
{
	const json_t *copy = json_object_get(d->page, "registry");
	const char *problem = health_string(copy, "problem");
	const int64_t outdated_s = health_number(copy, "outdated_s");
	const char *effect = d->role == HEALTH_MUPDATE ? "Accounts and passwords cannot be changed"
	                                               : "It may accept old passwords and not know new users";

	/* A full disk under a member's store has its own problem. */
	if (problem[0] != '\0' && json_object_get(d->page, "no_room") == NULL)
		health_blame(h, d, HEALTH_WARNING, "accounts_outdated",
		             health_say(h, "%s cannot store its copy of the accounts: %s", health_name(h, d), problem),
		             health_say(h,
		                        "%s. Free space in its configdirectory, or raise index_map_size. Restart it if "
		                        "this warning stays.",
		                        effect));
	else if (problem[0] == '\0' && outdated_s >= OUTDATED_S && d->role != HEALTH_MUPDATE && health_has_directory(d))
		health_blame(h, d, HEALTH_WARNING, "accounts_outdated",
		             health_say(h, "%s has been unable to update its copy of the accounts for %s",
		                        health_name(h, d), health_duration(h, outdated_s)),
		             health_say(h, "%s. The event registry.sync.failed in its log has the cause.", effect));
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
