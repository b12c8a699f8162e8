/* import_groups.c - finds folders that a user can read in Roost only because a group has other members than at the
 * source. IMAP does not show the members, so equal ACLs do not prove equal access. */
#include "import_private.h"

#include "group.h"
#include "import_record.h"
#include "registry_remote.h"

#define DIRECTORY_LIST_MS 120000

/* Guards the job's group folders. Its address is the value of those that this run has imported. */
static pthread_mutex_t group_folders_lock = PTHREAD_MUTEX_INITIALIZER;
/* Its address is the value of a user's folder that has only grants for groups, and that this run has not imported. */
static char only_granted;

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
		/* A check looks at those that it finds at the source, which may have rules that IMAP does not show. */
		if (j->is_checking && is_shared && (rights & ACL_READ) != 0 && bytes_equal_str(identifier, "anyone"))
			j->has_group_folders = true;
		if (!acl_is_group(identifier))
			continue;
		if (is_shared || identifier.p[0] == '-')
			(void)map_put(&j->group_folders, name, j);
		else if (map_get(&j->group_folders, name) == NULL)
			(void)map_put(&j->group_folders, name, &only_granted);
		j->has_group_folders = true;
	}
}

static void list_omitted_users(struct import_job *j)
{
	struct map chosen = { 0 };

	j->omitted = arena_array(&j->arena, j->new_names.n - j->account_count + 1, sizeof(*j->omitted));
	for (size_t i = 0; i < j->account_count; i++)
		(void)map_put(&chosen, bytes_of(j->accounts[i].old_name), j);
	MAP_EACH (entry, &j->new_names) {
		if (map_get(&chosen, entry.key) == NULL)
			j->omitted[j->omitted_count++] = (struct import_account){ .new_name = entry.value };
	}
	map_fini(&chosen);
}

struct owner_lookup {
	const struct config *config;
	struct bytes owner, group;
	bool is_at_source;
	enum import_membership membership;
};

static bool read_folder_owner(void *arg, struct registry_txn *t, struct fault *why)
{
	struct owner_lookup *l = arg;
	const json_t *group = l->group.n > 0 ? group_find(t, l->config, l->group) : NULL;
	struct account a;
	const bool exists = account_by_name(t, l->config, l->owner, &a);

	l->is_at_source = exists && import_record_source_since(&a) != 0;
	if (group == NULL)
		l->membership = IMPORT_GROUP_UNKNOWN;
	else if (exists && registry_peek(t, MEMBER_RECORDS, group_member_name(t, group, a.id)) != NULL)
		l->membership = IMPORT_MEMBER;
	else
		l->membership = IMPORT_NO_MEMBER;
	return !registry_has_failed(t, why);
}

static enum import_membership find_owners_membership(const struct import_user *u, struct bytes group)
{
	struct owner_lookup l = { .config = u->job->config, .owner = bytes_of(u->account->new_name), .group = group };
	struct fault ignored;

	return registry_remote_try(l.config, read_folder_owner, &l, &ignored) ? l.membership : IMPORT_GROUP_UNKNOWN;
}

bool import_groups_find_folders(struct import_job *j, struct fault *why)
{
	j->find_membership = find_owners_membership;
	if (j->source->has_keys)
		return true;
	if (j->omitted == NULL)
		list_omitted_users(j);
	/* A run closes only folders that it has imported for another user. */
	if (!j->is_checking && j->account_count < 2)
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

bool import_groups_follows_source(struct import_user *u, const struct import_folder *f, bool *follows_r)
{
	struct owner_lookup l = { .config = u->job->config };
	struct buffer owner = { 0 };
	bool ok;

	*follows_r = map_get(&u->job->group_folders, bytes_of(f->internal)) != &only_granted;
	if (*follows_r || !names_owner(&u->names, bytes_of(f->internal), &owner))
		return true;
	l.owner = buffer_bytes(&owner);
	ok = registry_remote_try(l.config, read_folder_owner, &l, &u->why);
	*follows_r = l.is_at_source;
	buffer_fini(&owner);
	return ok;
}

bool import_groups_is_doubtful(const struct import_user *u, struct bytes internal)
{
	return names_is_visible(&u->names, internal) && !names_is_in_tree(internal, bytes_of(u->inbox)) &&
	       map_get(&u->listed_foreign, internal) == NULL;
}
