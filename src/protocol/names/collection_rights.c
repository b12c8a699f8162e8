/* collection_rights.c - evaluates the entries behind the type prefix, which denies everything to mail protocols. */
#include "collection_rights.h"

#include "acl_match.h"

static bool is_open_to_user(const struct names *n, struct bytes name, struct bytes acl)
{
	const enum mailbox_type type = mailbox_type_of(acl);

	return (type == MAILBOX_CALENDAR || type == MAILBOX_ADDRESSBOOK) && !names_is_deleted(name, NULL, NULL) &&
	       names_is_in_own_domain(n, name);
}

acl_rights_t collection_rights(const struct names *n, struct bytes name, struct bytes acl)
{
	const struct acl_user user = { n->user, n->config, n->source == NULL ? NULL : n->source->groups };
	acl_rights_t rights;

	if (!is_open_to_user(n, name, acl))
		return 0;
	if (names_is_owner(n, name, n->user))
		return COLLECTION_ALL;
	rights = acl_granted(acl, &user) & COLLECTION_ALL;
	return (rights & ACL_READ) != 0 ? rights | COLLECTION_FREE_BUSY : rights;
}

bool collection_rights_depend_on_groups(const struct names *n, struct bytes name, struct bytes acl)
{
	const struct acl_user alone = { n->user, n->config, NULL };

	return is_open_to_user(n, name, acl) && !names_is_owner(n, name, n->user) &&
	       acl_groups_matter(n->config, acl, acl_granted(acl, &alone), COLLECTION_ALL);
}
