/* acl_inherit.c - the ACL of a new mailbox follows the tree that its owner sees. */
#include "acl_inherit.h"

#include "names_private.h"

bool acl_inherits_beside_inbox(const struct config *config)
{
	return config_switch(config, "cyrus_behaviour");
}

static bool inherits_from(const struct config *config, enum shown_tree tree, struct bytes name, struct bytes parent)
{
	if (acl_inherits_beside_inbox(config))
		return true;
	if (tree == SHOWN_BY_ALTNAMESPACE && !config_switch(config, "altnamespace"))
		return true;
	return names_is_below_in_alt_tree(name, parent);
}

struct bytes acl_inherit(const struct config *config, enum shown_tree tree, struct bytes name, struct acl_parent parent,
                         struct arena *a)
{
	const struct names names = names_of(config, BYTES_NONE, true);
	struct buffer acl = { 0 }, owner = { 0 };

	if (inherits_from(config, tree, name, parent.name))
		return arena_copy(a, acl_entries(parent.acl));
	if (names_owner(&names, name, &owner))
		acl_write_default(&acl, buffer_bytes(&owner));
	buffer_fini(&owner);
	return arena_adopt(a, &acl);
}
