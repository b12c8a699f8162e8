/* folder_plan.c - the rules for the properties of a Mailbox. */
#include "folder_plan.h"

#include "folder_label.h"

static bool read_planned_parent(struct call *c, const struct folder_tree *t, json_t *id, struct folder_plan *p)
{
	if (jmap_is_null(id))
		return true;
	p->parent = json_is_string(id) ? folder_by_id(t, jmap_bytes(id)) : NULL;
	return p->parent != NULL || jmap_refuse_property(c, "parentId", "the account has no such mailbox");
}

static bool read_planned_name(struct call *c, struct folder_tree *t, const struct folder *old, json_t *label,
                              struct folder_plan *p)
{
	const bool is_kept = old != NULL && json_equal(label, call_keep(c, jmap_string(old->label)));
	struct bytes level = is_kept ? folder_last_level(old->name) : BYTES_NONE;
	struct fault why;

	if (!json_is_string(label))
		return jmap_refuse_property(c, "name", "a mailbox needs a name, which is a string");
	if (!is_kept && !folder_level_of(&t->owner, jmap_bytes(label), &t->scratch, &level, &why))
		return jmap_refuse_property(c, "name", "%s", why.what);
	p->name = is_kept && p->parent == old->parent ? old->name : folder_child_name(t, p->parent, level);
	return true;
}

bool folder_plan_read(struct call *c, struct folder_tree *t, const struct folder *old, json_t *object,
                      struct folder_plan *p)
{
	json_t *role = json_object_get(object, "role"), *order = json_object_get(object, "sortOrder");
	json_t *subscribed = json_object_get(object, "isSubscribed");
	int64_t number = 0;
	bool ok;

	*p = (struct folder_plan){ .is_subscribed = !json_is_false(subscribed) };
	ok = read_planned_parent(c, t, json_object_get(object, "parentId"), p);
	ok = read_planned_name(c, t, old, json_object_get(object, "name"), p) && ok;
	p->role = json_is_string(role) ? folder_role_named(jmap_bytes(role), &p->use) : NULL;
	if (p->role == NULL && !jmap_is_null(role))
		ok = jmap_refuse_property(c, "role",
		                          "the roles are archive, drafts, important, inbox, junk, memos, outbox, "
		                          "scheduled, sent, snoozed, templates and trash");
	if (!jmap_is_null(order) && (!jmap_read_int(order, 0, &number) || number > INT32_MAX))
		ok = jmap_refuse_property(c, "sortOrder", "sortOrder is an integer from 0 to %d", INT32_MAX);
	if (!jmap_is_null(subscribed) && !json_is_boolean(subscribed))
		ok = jmap_refuse_property(c, "isSubscribed", "isSubscribed is true or false");
	p->sort_order = (uint32_t)number;
	return ok;
}

const struct folder *folder_plan_above(const struct folder_tree *t, const struct folder_plan *p)
{
	return p->parent != NULL ? p->parent : folder_by_name(t, t->root);
}

static bool check_planned_parent(struct call *c, const struct folder_tree *t, const struct folder *old,
                                 const struct folder_plan *p)
{
	const struct folder *above = folder_plan_above(t, p);

	if (old != NULL && !access_grants(MAY_RENAME, old->rights))
		return jmap_refuse(c, "forbidden", "you may not rename or move this mailbox");
	for (const struct folder *f = p->parent; f != NULL; f = f->parent) {
		if (f == old)
			return jmap_refuse_property(c, "parentId", "a mailbox cannot be below itself");
	}
	if (p->parent == NULL && t->owner.user.n == 0)
		return jmap_refuse(c, "forbidden", "a shared account has only one mailbox at the top");
	if (p->parent != NULL ? !access_grants(MAY_CREATE_BELOW, p->parent->rights)
	                      : above == NULL || !mail_may(&c->task.user, MAY_CREATE_BELOW, above->name, above->acl))
		return jmap_refuse(c, "forbidden", "you may not create a mailbox there");
	return true;
}

static bool refuse_duplicate_name(struct call *c, const struct folder *existing)
{
	(void)jmap_refuse(c, "alreadyExists", "the parent already has a mailbox of that name");
	(void)json_object_set_new(c->refusal, "existingId", json_string(existing->id));
	return false;
}

/* Whether IMAP would take the top-level folder NAME for something else. */
static bool is_reserved_at_top(const struct folder_tree *t, struct bytes name)
{
	const struct bytes level = folder_last_level(name);

	return bytes_equal_nocase_str(level, "INBOX") ||
	       (t->owner.alt && (bytes_equal_str(level, names_others_prefix(&t->owner)) ||
	                         bytes_equal_str(level, names_shared_prefix(&t->owner))));
}

static size_t longest_new_name(const struct folder_tree *t, const struct folder *old, struct bytes name)
{
	size_t longest = name.n;

	for (size_t i = 0; old != NULL && old->child_count > 0 && i < t->count; i++) {
		const struct bytes below = t->at[i]->name;

		if (names_is_below(below, old->name) && below.n - old->name.n + name.n > longest)
			longest = below.n - old->name.n + name.n;
	}
	return longest;
}

static bool check_planned_name(struct call *c, const struct folder_tree *t, const struct folder *old,
                               const struct folder_plan *p)
{
	const struct folder *existing = folder_by_name(t, p->name), *inbox = folder_by_name(t, t->root);

	/* A new mailbox replaces a placeholder. */
	if (existing != NULL && (existing->mailbox != 0 || old != NULL))
		return refuse_duplicate_name(c, existing);
	if (p->parent == NULL && inbox != NULL && bytes_equal(folder_last_level(p->name), inbox->label))
		return refuse_duplicate_name(c, inbox);
	if (p->parent == NULL && is_reserved_at_top(t, p->name))
		return jmap_refuse_property(c, "name", "IMAP reserves this name at the top level");
	return longest_new_name(t, old, p->name) <= NAMES_MAX ||
	       jmap_refuse_property(c, "name", "the names of a mailbox and its ancestors may have %d bytes together",
	                            NAMES_MAX);
}

static bool check_planned_role(struct call *c, const struct folder_tree *t, const struct folder *old,
                               const struct folder_plan *p)
{
	const bool is_inbox = bytes_equal_str(bytes_of(p->role), "inbox");

	if (!c->is_owner)
		return jmap_refuse(c, "forbidden", "only the owner of an account can set roles");
	if (old != NULL && old->name.n == t->root.n)
		return jmap_refuse_property(c, "role", "the role of the inbox cannot be changed");
	for (size_t i = 0; p->role != NULL && i < t->count; i++) {
		const struct folder *f = t->at[i];

		if (f != old && (is_inbox || f->role == p->role || (f->uses & p->use) != 0))
			return jmap_refuse_property(c, "role", "another mailbox has that role");
	}
	return true;
}

/* Whether P needs a metadata entry to change. */
static bool changes_folder_entries(const struct call *c, const struct folder *old, const struct folder_plan *p)
{
	return p->role != old->role || p->sort_order != old->sort_order ||
	       (p->is_subscribed != old->is_subscribed && !c->is_owner);
}

bool folder_plan_check(struct call *c, struct folder_tree *t, const struct folder *old, const struct folder_plan *p)
{
	const bool moves = old == NULL || old->parent != p->parent || !bytes_equal(old->name, p->name);

	if (old != NULL && old->mailbox == 0)
		return !(moves || changes_folder_entries(c, old, p) || p->is_subscribed != old->is_subscribed) ||
		       jmap_refuse(c, "forbidden", "this mailbox only stands in for the parent of others");
	if (moves && (!check_planned_parent(c, t, old, p) || !check_planned_name(c, t, old, p)))
		return false;
	if (p->role != (old != NULL ? old->role : NULL) && !check_planned_role(c, t, old, p))
		return false;
	return old == NULL || !changes_folder_entries(c, old, p) || access_grants(MAY_USE_METADATA, old->rights) ||
	       jmap_refuse(c, "forbidden", "you may not store settings with a mailbox that you can only list");
}
