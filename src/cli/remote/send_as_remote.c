/* send_as_remote.c - checks the names that an operator has given, and changes the owner's list in one update. */
#include "send_as_remote.h"

#include <string.h>

#include "account_login.h"
#include "acl.h"
#include "daemon_features.h"
#include "domain.h"
#include "group.h"
#include "naming.h"
#include "registry_remote.h"
#include "send_as.h"
#include "user_name.h"

struct send_as_update {
	const struct config *config;
	const struct send_as_request *request;
	struct registry_txn *t;
	struct account owner;
	bool has_removed;
	json_t *result; /* owned */
};

/* A name without a domain is in the owner's. */
static const char *completed_deputy_name(struct send_as_update *u, const json_t *typed)
{
	const char *text = json_string_value(typed);
	struct buffer name = { 0 };

	if (strchr(text, '@') != NULL)
		return text;
	buffer_add_str(&name, text);
	buffer_add(&name, user_name_domain(u->config, bytes_of(u->owner.name)));
	return registry_adopt(u->t, &name);
}

/* TYPED without the prefix of a group. */
static struct bytes bare_deputy_name(const char *typed)
{
	const struct bytes name = bytes_of(typed);

	return acl_is_group(name) ? bytes_from(name, bytes_find(name, ':') + 1) : name;
}

static bool find_deputy_group(struct send_as_update *u, struct bytes given, struct send_as_entry *entry_r,
                              struct fault *why)
{
	const json_t *group = group_find(u->t, u->config, given);

	if (group == NULL)
		return fault_set(why, FAULT_CLIENT,
		                 "there is no group %.*s in `roost group list`; groups from LDAP, groups_file or the "
		                 "system cannot send as a user",
		                 BYTES_FMT(bytes_sub(given, 0, GROUP_MAX_NAME)));
	entry_r->id = json_get_text(group, "id");
	entry_r->group = registry_copy(u->t, group_name(u->t, u->config, given));
	return true;
}

/* The domain is checked first, so that the error reveals nothing about another one. */
static bool find_typed_deputy(struct send_as_update *u, const char *typed, struct send_as_entry *entry_r,
                              struct fault *why)
{
	struct buffer spelled = { 0 };
	struct account user;

	domain_spell_user(u->config, bare_deputy_name(typed), &spelled);
	if (!send_as_is_same_domain(u->config, &u->owner, bytes_of(registry_adopt(u->t, &spelled))))
		return fault_set(why, FAULT_CLIENT, "%s is not in the domain of %s", typed, u->owner.name);
	if (acl_is_group(bytes_of(typed)))
		return find_deputy_group(u, bare_deputy_name(typed), entry_r, why);
	if (!registry_remote_account(u->t, u->config, typed, &user, why))
		return false;
	*entry_r = (struct send_as_entry){ user.id, "" };
	return true;
}

static bool add_typed_deputy(struct send_as_update *u, const char *typed, struct fault *why)
{
	struct send_as_entry entry = { "", "" };

	if (u->owner.state == ACCOUNT_EMPTY)
		return fault_set(why, FAULT_CLIENT, "%s has no INBOX, so nobody can send as that user", u->owner.name);
	if (!find_typed_deputy(u, typed, &entry, why))
		return false;
	if (strcmp(entry.id, u->owner.id) == 0)
		return fault_set(why, FAULT_CLIENT, "%s can always send from their own address", u->owner.name);
	return send_as_add(u->t, u->config, &u->owner, entry, why);
}

static bool remove_typed_deputy(struct send_as_update *u, const char *typed, struct fault *why)
{
	struct send_as_entry entry = { "", "" };
	struct account user;

	/* A deputy who has left the domain is still in the list. */
	if (account_by_name(u->t, u->config, bytes_of(typed), &user) &&
	    send_as_remove(u->t, &u->owner, (struct send_as_entry){ user.id, "" })) {
		u->has_removed = true;
		return true;
	}
	if (!find_typed_deputy(u, typed, &entry, why))
		return false;
	if (send_as_remove(u->t, &u->owner, entry))
		u->has_removed = true;
	return true;
}

static json_t *removed_users_in_groups(struct send_as_update *u)
{
	json_t *names = json_array(), *typed;
	struct account user;
	size_t i;

	json_array_foreach (u->request->removals, i, typed) {
		if (!account_by_name(u->t, u->config, bytes_of(completed_deputy_name(u, typed)), &user))
			continue;
		if (send_as_allows(u->t, u->config, &u->owner, &user))
			(void)json_array_append_new(names, json_string(user.name));
	}
	return names;
}

static bool update_deputies(void *arg, struct registry_txn *t, struct fault *why)
{
	struct send_as_update *u = arg;
	json_t *typed;
	size_t i;

	u->t = t;
	u->has_removed = false;
	if (!registry_remote_account(t, u->config, u->request->owner, &u->owner, why))
		return false;
	json_array_foreach (u->request->additions, i, typed) {
		if (!add_typed_deputy(u, completed_deputy_name(u, typed), why))
			return false;
	}
	json_array_foreach (u->request->removals, i, typed) {
		if (!remove_typed_deputy(u, completed_deputy_name(u, typed), why))
			return false;
	}
	json_decref(u->result);
	u->result = json_pack("{s:s s:o s:b s:o}", "owner", u->owner.name, "send_as",
	                      send_as_names(t, u->config, &u->owner), "locked", account_is_locked(&u->owner),
	                      "in_groups", removed_users_in_groups(u));
	return true;
}

json_t *send_as_remote_run(const struct config *config, const struct send_as_request *request, struct fault *why)
{
	const size_t additions = json_array_size(request->additions), removals = json_array_size(request->removals);
	struct send_as_update u = { .config = config, .request = request };

	if (additions + removals > SEND_AS_MAX_CHANGES) {
		(void)fault_set(why, FAULT_CLIENT, "one change can name at most %d users and groups",
		                SEND_AS_MAX_CHANGES);
		return NULL;
	}
	if (additions > 0 && !daemon_features_check(config, NAMING_KNOWS_SEND_AS, "a user can have deputies", why))
		return NULL;
	if (!registry_remote_once(config, update_deputies, &u, why)) {
		json_decref(u.result);
		return NULL;
	}
	/* This may be the repetition of a removal that a frontend has not confirmed. */
	if (removals > 0 && !u.has_removed)
		registry_remote_wait_once(config);
	return u.result;
}
