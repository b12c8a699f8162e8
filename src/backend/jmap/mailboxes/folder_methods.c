/* folder_methods.c - Mailbox objects, from the tree of folders and the ledger's counts. */
#include "folder_methods.h"

#include "folder_sharing.h"

static const struct jmap_property folder_properties[] = {
	{ "id", JMAP_SERVER_SET, NULL },
	{ "name", JMAP_SORTABLE, NULL },
	{ "parentId", JMAP_REFERENCE, NULL },
	{ "role", 0, NULL },
	{ "sortOrder", JMAP_SORTABLE, NULL },
	{ "totalEmails", JMAP_SERVER_SET | JMAP_MINOR, NULL },
	{ "unreadEmails", JMAP_SERVER_SET | JMAP_MINOR, NULL },
	{ "totalThreads", JMAP_SERVER_SET | JMAP_MINOR, NULL },
	{ "unreadThreads", JMAP_SERVER_SET | JMAP_MINOR, NULL },
	{ "myRights", JMAP_SERVER_SET, NULL },
	{ "isSubscribed", 0, NULL },
	{ "shareWith", JMAP_NULL_IS_EMPTY, JMAP_MAIL_SHARE },
	{ NULL, 0, NULL },
};

/* Most mailboxes of an account have the same rights and ACL, so they share these values. */
struct shared_values {
	struct map rights, sharees; /* the values are borrowed from the listed objects */
};

static json_t *cached_rights(struct shared_values *cache, acl_rights_t rights)
{
	json_t *value = json_incref(map_get_u64(&cache->rights, rights));

	if (value == NULL) {
		value = folder_rights_json(rights);
		(void)map_put_u64(&cache->rights, rights, value);
	}
	return value;
}

static json_t *cached_sharees(struct shared_values *cache, const struct folder_tree *t, const struct folder *f)
{
	json_t *value;

	if (!access_grants(MAY_ADMINISTER, f->rights))
		return json_null();
	value = json_incref(map_get(&cache->sharees, f->acl));
	if (value == NULL) {
		value = folder_sharees(t, f->acl);
		(void)map_put(&cache->sharees, f->acl, value);
	}
	return value;
}

static json_t *folder_object(const struct folder_tree *t, const struct folder *f, const struct ledger *l,
                             struct shared_values *cache)
{
	static const struct ledger_folder unreadable;
	const uint32_t index = ledger_find_folder(l, bytes_of(f->id));
	const struct ledger_folder *counts = index != 0 ? &l->folders[index] : &unreadable;
	json_t *o = json_object();

	(void)json_object_set_new_nocheck(o, "id", json_string(f->id));
	(void)json_object_set_new_nocheck(o, "name", jmap_string(f->label));
	(void)json_object_set_new_nocheck(o, "parentId", f->parent != NULL ? json_string(f->parent->id) : json_null());
	(void)json_object_set_new_nocheck(o, "role", f->role != NULL ? json_string(f->role) : json_null());
	(void)json_object_set_new_nocheck(o, "sortOrder", json_integer(f->sort_order));
	(void)json_object_set_new_nocheck(o, "totalEmails", json_integer(counts->emails));
	(void)json_object_set_new_nocheck(o, "unreadEmails", json_integer(counts->unread_emails));
	(void)json_object_set_new_nocheck(o, "totalThreads", json_integer(counts->threads));
	(void)json_object_set_new_nocheck(o, "unreadThreads", json_integer(counts->unread_threads));
	(void)json_object_set_new_nocheck(o, "myRights", cached_rights(cache, f->rights));
	(void)json_object_set_new_nocheck(o, "isSubscribed", json_boolean(f->is_subscribed));
	(void)json_object_set_new_nocheck(o, "shareWith", cached_sharees(cache, t, f));
	return o;
}

static json_t *list_folder_objects(struct call *c)
{
	const struct ledger *l = jmap_ledger(c);
	struct shared_values cache = { 0 };
	struct folder_tree t = { 0 };
	json_t *all = l != NULL && folder_tree_load(c, &t) ? json_array() : NULL;

	for (size_t i = 0; all != NULL && i < t.count; i++)
		(void)json_array_append_new(all, folder_object(&t, t.at[i], l, &cache));
	map_fini(&cache.rights);
	map_fini(&cache.sharees);
	folder_tree_fini(&t);
	return all;
}

static void hide_may_share(struct call *c, json_t *all)
{
	json_t *object;
	size_t i;

	if (jmap_list_has(c->head.using, JMAP_MAIL_SHARE))
		return;
	json_array_foreach (all, i, object) {
		(void)json_object_del(json_object_get(object, "myRights"), "mayShare");
	}
}

const struct jmap_type jmap_mailbox_type = {
	.name = "Mailbox",
	.properties = folder_properties,
	.foreign_properties = "namespace rights", /* of Apache James */
	.list = list_folder_objects,
	.adapt = hide_may_share,
	.set_arguments = "onDestroyRemoveEmails",
	.query_arguments = "sortAsTree filterAsTree",
	.check_condition = folder_check_condition,
	.matches = folder_matches,
	.arrange = folder_arrange,
	.create = folder_create,
	.update = folder_update,
	.destroy = folder_destroy,
	.destroy_rank = folder_destroy_rank,
};
