/* import_groups.c - finds folders that a user can read in Roost only because a group has other members than at the
 * source. IMAP does not show the members, so equal ACLs do not prove equal access. */
#include "import_private.h"

#define DIRECTORY_LIST_MS 120000

/* Guards the job's group folders. Its address is the value of those that this run has imported. */
static pthread_mutex_t group_folders_lock = PTHREAD_MUTEX_INITIALIZER;

static void note_group_folder(void *arg, struct bytes name, struct bytes location, bool is_active, struct bytes acl)
{
	struct import_job *j = arg;
	const bool is_shared = !names_is_user_root(names_top(name));
	struct bytes identifier;
	acl_rights_t rights;

	(void)location;
	if (!is_active || !mailbox_is_mail(acl))
		return;
	while (acl_next(&acl, &identifier, &rights)) {
		if (!acl_is_group(identifier))
			continue;
		/* The owner may have added a grant in Roost, so it counts only if this run finds it at the source. */
		if (is_shared || identifier.p[0] == '-')
			(void)map_put(&j->group_folders, name, j);
		j->has_group_folders = true;
	}
}

bool import_groups_find_folders(struct import_job *j, struct fault *why)
{
	/* A run closes only folders that it has imported for another user. */
	if (j->source->has_keys || (!j->is_checking && j->account_count < 2))
		return true;
	return cluster_list(j->config, BYTES_NONE, DIRECTORY_LIST_MS, note_group_folder, j, why);
}

void import_groups_note_imported(struct import_user *u, const struct import_folder *f)
{
	(void)pthread_mutex_lock(&group_folders_lock);
	(void)map_put(&u->job->group_folders, bytes_of(f->internal), &group_folders_lock);
	(void)pthread_mutex_unlock(&group_folders_lock);
}

bool import_groups_is_imported(const struct import_job *j, struct bytes internal)
{
	return map_get(&j->group_folders, internal) == &group_folders_lock;
}

bool import_groups_is_doubtful(const struct import_user *u, struct bytes internal)
{
	return names_is_visible(&u->names, internal) && !names_is_in_tree(internal, bytes_of(u->inbox)) &&
	       map_get(&u->listed_foreign, internal) == NULL;
}
