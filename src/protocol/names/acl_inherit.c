/* acl_inherit.c - the ACL of a new mailbox follows the tree that its owner sees. */
#include "acl_inherit.h"

#include "acl_words.h"
#include "names_private.h"
#include "words.h"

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

static bool shares_new_folders(const struct config *config, struct bytes acl)
{
	acl_rights_t rights;
	struct bytes who;

	while (acl_next_with(config, &acl, &who, &rights)) {
		if ((rights & ACL_NEW_FOLDERS) != 0)
			return true;
	}
	return false;
}

/* The denials come along, because they may except a member from the rights of a group. */
static void add_entries_for_new_folders(const struct config *config, struct bytes inbox_acl, struct bytes owner,
                                        struct buffer *to)
{
	acl_rights_t rights;
	struct bytes who;

	while (acl_next_with(config, &inbox_acl, &who, &rights)) {
		const bool is_inherited = (rights & ACL_NEW_FOLDERS) != 0 || bytes_starts(who, BYTES_LIT("-"));

		rights &= ~(acl_rights_t)ACL_NEW_FOLDERS;
		if (is_inherited && !names_same_user(config, who, owner))
			acl_set(to, BYTES_NONE, who, rights);
	}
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
	if (names_is_user_root(parent.name) && shares_new_folders(config, parent.acl))
		add_entries_for_new_folders(config, parent.acl, buffer_bytes(&owner), &acl);
	buffer_fini(&owner);
	return arena_adopt(a, &acl);
}

bool acl_of_new_tree(const struct config *c, struct buffer *acl_r)
{
	struct bytes rest = bytes_of(config_string(c, "defaultacl")), identifier, letters;

	*acl_r = (struct buffer){ 0 };
	while (words_next(&rest, &identifier)) {
		struct buffer more = { 0 };
		acl_rights_t rights = 0;

		/* "none", alone or as rights, is how Cyrus sites commonly say that there are none. */
		if (!words_next(&rest, &letters))
			return bytes_equal_str(identifier, "none");
		if (!acl_rights_parse(c, acl_letters_of_word(letters), &rights))
			return false;
		acl_set(&more, buffer_bytes(acl_r), identifier, rights);
		buffer_fini(acl_r);
		*acl_r = more;
	}
	return true;
}

bool acl_check_config(const struct config *c, struct fault *why)
{
	struct buffer acl;
	bool ok = acl_of_new_tree(c, &acl);

	buffer_fini(&acl);
	return ok ||
	       config_fault(c, "defaultacl", why, "wants pairs of identifier and rights, such as: anyone lrs; or none");
}

bool acl_keeps_admins_mail_private(const struct config *c, bool is_backend)
{
	struct buffer acl;
	bool is_private;

	if (!config_switch(c, "domain_admins_keep_names"))
		return false;
	if (!is_backend || config_switch(c, "altnamespace"))
		return true;
	(void)acl_of_new_tree(c, &acl);
	is_private = acl.n == 0;
	buffer_fini(&acl);
	return is_private;
}
