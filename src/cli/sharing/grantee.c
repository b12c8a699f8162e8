/* grantee.c - finds a user or a group in the registry, and a user without an account by their INBOX. */
#include "grantee.h"

#include <string.h>

#include "group.h"
#include "principal_list.h"
#include "registry_remote.h"

struct grantee_search {
	const struct args *args;
	struct registry_remote *registry;
	const char *who;
	bool is_known;
};

bool grantee_is_group(const char *who)
{
	return bytes_starts(bytes_of(who), BYTES_LIT(PRINCIPAL_GROUP_PREFIX));
}

static bool find_grantee(void *arg, struct registry_txn *t, struct fault *why)
{
	struct grantee_search *s = arg;
	const struct config *config = s->args->config;
	struct account account;

	if (grantee_is_group(s->who)) {
		const struct bytes name = group_name(t, config, bytes_of(s->who + strlen(PRINCIPAL_GROUP_PREFIX)));

		s->is_known = registry_get(t, GROUP_RECORDS, name) != NULL;
		return true;
	}
	if (!account_by_name(t, config, bytes_of(s->who), &account))
		return registry_remote_find_inbox(s->registry, config, bytes_of(s->who), &s->is_known, why);
	s->who = arena_str(s->args->arena, bytes_of(account.name));
	s->is_known = true;
	return true;
}

bool grantee_look_up(const struct args *a, const char **who, enum grantee_state *state_r, struct fault *why)
{
	struct grantee_search s = { .args = a, .who = *who };
	bool is_old;

	*state_r = GRANTEE_KNOWN;
	if (strcmp(*who, "anyone") == 0)
		return true;
	*state_r = GRANTEE_UNCHECKED;
	s.registry = registry_remote_open_in(a->arena, a->config, &is_old, why);
	if (s.registry == NULL)
		return is_old;
	if (!registry_remote_run(s.registry, find_grantee, &s, why))
		return false;
	*who = s.who;
	*state_r = s.is_known ? GRANTEE_KNOWN : GRANTEE_UNKNOWN;
	return true;
}
