/* mailbox_tree.c - derives owners from names, and searches a view for a tree. */
#include "mailbox_tree.h"

#include "names.h"
#include "view_find.h"

/* The owner of an internal name does not depend on the configuration. */
static const struct names owner_names = { .virt = true };

struct bytes mailbox_owner_in(struct arena *a, struct bytes name)
{
	struct buffer owner = { 0 };

	return names_owner(&owner_names, name, &owner) ? arena_adopt(a, &owner) : BYTES_NONE;
}

char *mailbox_tree_user(struct bytes root)
{
	struct arena a = { 0 };
	char *user = bytes_to_str(names_is_user_root(root) ? mailbox_owner_in(&a, root) : BYTES_NONE);

	arena_fini(&a);
	return user;
}

enum store_result mailbox_tree_find(struct store_view *v, struct bytes root)
{
	struct view_names it;
	struct bytes name;
	mailbox_id_t id;
	bool is_found = false;

	if (v == NULL)
		return STORE_FAILED;
	store_view_tree(v, root, &it);
	is_found = view_names_next(&it, &name, &id);
	view_names_end(&it);
	if (is_found)
		return STORE_OK;
	return it.result == STORE_OK ? STORE_NO_MAILBOX : STORE_FAILED;
}
