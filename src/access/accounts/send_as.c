/* send_as.c - reads and changes the list of those who may send as a user. */
#include "send_as.h"

#include <string.h>

#include "account_address.h"
#include "account_login.h"
#include "group.h"
#include "principal_list.h"

static const json_t *deputy_list(struct registry_txn *t, const struct account *owner)
{
	return json_object_get(registry_peek(t, RULES_RECORDS, bytes_of(owner->id)), SEND_AS_MEMBER);
}

static struct send_as_entry deputy_entry(const json_t *list, size_t index)
{
	const json_t *item = json_array_get(list, index);

	return (struct send_as_entry){ json_get_text(item, "deputy"), json_get_text(item, "group") };
}

bool send_as_is_same_domain(const struct config *config, const struct account *owner, struct bytes name)
{
	return principal_is_in_domain_of(config, bytes_of(owner->name), name);
}

/* NULL: the entry is a user, its group was deleted, or OWNER has left the group's domain. */
static const json_t *deputy_group(struct registry_txn *t, const struct config *config, const struct account *owner,
                                  struct send_as_entry entry)
{
	const json_t *group;

	if (entry.group[0] == '\0' || !send_as_is_same_domain(config, owner, bytes_of(entry.group)))
		return NULL;
	group = registry_peek(t, GROUP_RECORDS, bytes_of(entry.group));
	return strcmp(json_get_text(group, "id"), entry.id) == 0 ? group : NULL;
}

/* False: the account ID is deleted, or is not in OWNER's domain. */
static bool find_owners_colleague(struct registry_txn *t, const struct config *config, const struct account *owner,
                                  const char *id, struct account *colleague_r)
{
	const json_t *record = registry_peek(t, ACCOUNT_RECORDS, bytes_of(id));

	account_from_record(id, record, colleague_r);
	if (record == NULL || colleague_r->state == ACCOUNT_DELETED)
		return false;
	return send_as_is_same_domain(config, owner, bytes_of(colleague_r->name));
}

/* ---- the right ---- */

/* A disabled owner keeps their deputies, who answer for a leaver or a team. Those of a locked one may be an intruder's.
 */
static bool can_have_deputies(const struct account *owner)
{
	if (owner->state == ACCOUNT_EMPTY || owner->state == ACCOUNT_DELETED)
		return false;
	return !account_is_locked(owner);
}

bool send_as_allows(struct registry_txn *t, const struct config *config, const struct account *owner,
                    const struct account *deputy)
{
	const json_t *list;

	if (!can_have_deputies(owner) || deputy->state == ACCOUNT_DELETED)
		return false;
	if (strcmp(owner->id, deputy->id) == 0 || !send_as_is_same_domain(config, owner, bytes_of(deputy->name)))
		return false;
	list = deputy_list(t, owner);
	for (size_t i = 0; i < json_array_size(list); i++) {
		const struct send_as_entry entry = deputy_entry(list, i);
		const json_t *group = deputy_group(t, config, owner, entry);

		if (strcmp(entry.id, deputy->id) == 0)
			return true;
		if (group != NULL && registry_peek(t, MEMBER_RECORDS, group_member_name(t, group, deputy->id)) != NULL)
			return true;
	}
	return false;
}

bool send_as_find_owner(struct registry_txn *t, const struct config *config, struct bytes address,
                        const struct account *deputy, struct account *owner_r)
{
	struct arena a = { 0 };
	const bool has_owner = account_at_address(t, config, address, &a, owner_r);

	arena_fini(&a);
	return has_owner && send_as_allows(t, config, owner_r, deputy);
}

struct owner_search {
	struct registry_txn *t;
	const struct config *config;
	const struct account *deputy;
	struct account *owners;
	size_t count;
};

static bool consider_owner(void *arg, struct bytes id, const json_t *rules)
{
	struct owner_search *s = arg;
	struct account owner;

	if (json_object_get(rules, SEND_AS_MEMBER) == NULL)
		return true;
	for (size_t i = 0; i < s->count; i++) {
		if (bytes_equal_str(id, s->owners[i].id))
			return true;
	}
	if (s->count == SEND_AS_MAX_OWNERS)
		return false;
	if (account_by_id(s->t, id, &owner) && send_as_allows(s->t, s->config, &owner, s->deputy))
		s->owners[s->count++] = owner;
	return true;
}

static bool consider_owners_of_group(void *arg, struct bytes name, const json_t *group)
{
	struct owner_search *s = arg;

	registry_list_tagged(s->t, RULES_RECORDS, json_get_bytes(group, "id"), BYTES_NONE, consider_owner, s);
	return s->count < SEND_AS_MAX_OWNERS;
}

size_t send_as_owners(struct registry_txn *t, const struct config *config, const struct account *deputy,
                      struct arena *a, struct account **owners_r)
{
	struct owner_search s = { t, config, deputy, arena_array(a, SEND_AS_MAX_OWNERS, sizeof(*s.owners)), 0 };

	registry_list_tagged(t, RULES_RECORDS, bytes_of(deputy->id), BYTES_NONE, consider_owner, &s);
	group_each_of_account(t, deputy->id, consider_owners_of_group, &s);
	*owners_r = s.owners;
	return s.count;
}

bool send_as_has_large_groups(struct registry_txn *t, const struct config *config, const struct account *owner)
{
	const json_t *list = deputy_list(t, owner);
	uint64_t members = 0;

	for (size_t i = 0; i < json_array_size(list); i++)
		members += json_get_number(deputy_group(t, config, owner, deputy_entry(list, i)), "members");
	return members > SEND_AS_MAX_LISTED_MEMBERS;
}

struct deputy_search {
	struct registry_txn *t;
	const struct config *config;
	const struct account *owner;
	struct address_targets *senders;
};

static bool add_deputy_as_sender(void *arg, const char *id)
{
	const struct deputy_search *s = arg;
	struct account a;

	if (strcmp(id, s->owner->id) != 0 && find_owners_colleague(s->t, s->config, s->owner, id, &a))
		address_targets_add(s->senders, (struct address_target){ TARGET_ACCOUNT, a.id, a.name });
	return true;
}

void send_as_add_deputies(struct registry_txn *t, const struct config *config, const struct account *owner,
                          struct address_targets *senders)
{
	struct deputy_search s = { t, config, owner, senders };
	const json_t *list = can_have_deputies(owner) ? deputy_list(t, owner) : NULL;
	const bool lists_members = !send_as_has_large_groups(t, config, owner);

	for (size_t i = 0; i < json_array_size(list); i++) {
		const struct send_as_entry entry = deputy_entry(list, i);

		if (entry.group[0] == '\0')
			(void)add_deputy_as_sender(&s, entry.id);
		else if (lists_members)
			group_each_member(t, deputy_group(t, config, owner, entry), add_deputy_as_sender, &s);
	}
}

/* ---- the list ---- */

/* NULL: the entry grants nothing now. */
static const char *deputy_name(struct registry_txn *t, const struct config *config, const struct account *owner,
                               struct send_as_entry entry)
{
	struct buffer name = { 0 };
	struct account a;

	if (entry.group[0] == '\0')
		return find_owners_colleague(t, config, owner, entry.id, &a) ? a.name : NULL;
	if (deputy_group(t, config, owner, entry) == NULL)
		return NULL;
	buffer_addf(&name, PRINCIPAL_GROUP_PREFIX "%s", entry.group);
	return registry_adopt(t, &name);
}

json_t *send_as_names(struct registry_txn *t, const struct config *config, const struct account *owner)
{
	const json_t *list = deputy_list(t, owner);
	json_t *names = json_array();

	for (size_t i = 0; i < json_array_size(list); i++) {
		const char *name = deputy_name(t, config, owner, deputy_entry(list, i));

		if (name != NULL)
			(void)json_array_append_new(names, json_string(name));
	}
	return names;
}

/* The size of LIST if it lacks ID. */
static size_t find_deputy_entry(const json_t *list, const char *id)
{
	size_t i = 0;

	while (i < json_array_size(list) && strcmp(deputy_entry(list, i).id, id) != 0)
		i++;
	return i;
}

/* Deleted users otherwise stay in the list, for an undelete. */
static void drop_unused_deputies(struct registry_txn *t, const struct config *config, const struct account *owner,
                                 json_t *list)
{
	for (size_t i = json_array_size(list); i-- > 0;) {
		if (deputy_name(t, config, owner, deputy_entry(list, i)) == NULL)
			(void)json_array_remove(list, i);
	}
}

bool send_as_add(struct registry_txn *t, const struct config *config, const struct account *owner,
                 struct send_as_entry entry, struct fault *why)
{
	json_t *rules = registry_edit(t, RULES_RECORDS, bytes_of(owner->id)), *list, *item;

	if (!json_is_array(json_object_get(rules, SEND_AS_MEMBER)))
		(void)json_object_set_new(rules, SEND_AS_MEMBER, json_array());
	list = json_object_get(rules, SEND_AS_MEMBER);
	if (find_deputy_entry(list, entry.id) < json_array_size(list))
		return true;
	if (json_array_size(list) >= SEND_AS_MAX_ENTRIES)
		drop_unused_deputies(t, config, owner, list);
	if (json_array_size(list) >= SEND_AS_MAX_ENTRIES)
		return fault_set(why, FAULT_LIMIT, "at most %d users and groups can send as %s; put users into a group",
		                 SEND_AS_MAX_ENTRIES, owner->name);
	item = json_object();
	registry_set_text(item, "deputy", bytes_of(entry.id));
	registry_set_text(item, "group", bytes_of(entry.group));
	(void)json_array_append_new(list, item);
	return true;
}

bool send_as_remove(struct registry_txn *t, const struct account *owner, struct send_as_entry entry)
{
	const json_t *stored = json_object_get(registry_get(t, RULES_RECORDS, bytes_of(owner->id)), SEND_AS_MEMBER);
	const size_t index = find_deputy_entry(stored, entry.id);
	json_t *rules, *list;

	if (index == json_array_size(stored))
		return false;
	rules = registry_edit(t, RULES_RECORDS, bytes_of(owner->id));
	list = json_object_get(rules, SEND_AS_MEMBER);
	(void)json_array_remove(list, index);
	if (json_array_size(list) == 0)
		(void)json_object_del(rules, SEND_AS_MEMBER);
	return true;
}
