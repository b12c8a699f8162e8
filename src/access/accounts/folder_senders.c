/* folder_senders.c - reads the senders of a shared address from a folder's rights. */
#include "folder_senders.h"

#include "acl.h"
#include "group.h"
#include "names.h"

#define MAX_SENDING_MEMBERS 250
#define SENDER_RIGHTS (ACL_READ | ACL_WRITE | ACL_INSERT)

struct sender_search {
	struct registry_txn *t;
	const struct config *config;
	struct bytes acl;
	struct address_targets *senders;
};

static const json_t *group_of_identifier(const struct sender_search *s, struct bytes identifier)
{
	return group_find(s->t, s->config, bytes_from(identifier, bytes_find(identifier, ':') + 1));
}

/* The members of other sources' groups are not known here, so a denial for such a group applies to everybody. */
static bool may_mean_account(const struct sender_search *s, struct bytes identifier, const struct account *a)
{
	const json_t *group;

	if (!acl_is_group(identifier))
		return bytes_equal_nocase_str(identifier, "anyone") ||
		       names_same_user(s->config, identifier, bytes_of(a->name));
	group = group_of_identifier(s, identifier);
	return group == NULL || registry_peek(s->t, MEMBER_RECORDS, group_member_name(s->t, group, a->id)) != NULL;
}

static void add_unless_denied(const struct sender_search *s, const struct account *a)
{
	struct bytes rest = s->acl, identifier;
	acl_rights_t rights;

	while (acl_next(&rest, &identifier, &rights)) {
		if (bytes_starts(identifier, BYTES_LIT("-")) && (rights & SENDER_RIGHTS) != 0 &&
		    may_mean_account(s, bytes_from(identifier, 1), a))
			return;
	}
	address_targets_add(s->senders, (struct address_target){ TARGET_ACCOUNT, a->id, a->name });
}

static bool add_member_as_sender(void *arg, const char *id)
{
	const struct sender_search *s = arg;
	struct account a;

	if (account_by_id(s->t, bytes_of(id), &a) && a.state != ACCOUNT_DELETED)
		add_unless_denied(s, &a);
	return true;
}

void folder_senders(struct registry_txn *t, const struct config *config, struct bytes acl,
                    struct address_targets *senders)
{
	struct sender_search s = { t, config, acl, senders };
	struct bytes identifier;
	acl_rights_t rights;
	struct account a;

	while (acl_next(&acl, &identifier, &rights)) {
		if ((rights & SENDER_RIGHTS) != SENDER_RIGHTS || bytes_starts(identifier, BYTES_LIT("-")))
			continue;
		if (acl_is_group(identifier)) {
			const json_t *group = group_of_identifier(&s, identifier);

			if (json_get_number(group, "members") <= MAX_SENDING_MEMBERS)
				group_each_member(t, group, add_member_as_sender, &s);
		} else if (account_by_name(t, config, identifier, &a)) {
			add_unless_denied(&s, &a);
		}
	}
}

bool folder_has_sender(struct registry_txn *t, const struct config *config, struct bytes acl, struct bytes user)
{
	struct arena a = { 0 };
	struct address_targets senders = { .arena = &a };
	bool has = false;

	folder_senders(t, config, acl, &senders);
	for (size_t i = 0; i < senders.count && !has; i++)
		has = names_same_user(config, bytes_of(senders.at[i].user), user);
	arena_fini(&a);
	return has;
}
