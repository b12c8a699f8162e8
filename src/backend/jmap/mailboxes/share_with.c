/* share_with.c - a change of shareWith touches only the entries and the rights that the client has changed. */
#include "share_with.h"

#include "principal.h"
#include "registry.h"

#define MAX_SHAREE_CHANGES 256 /* of one mailbox in one call */

struct sharee_change {
	struct bytes id;
	acl_rights_t wanted;     /* complete rows of share_right */
	acl_rights_t old;        /* of the ACL's entries for it */
	struct bytes identifier; /* empty until it is known */
};

json_t *share_rights_json(const struct share_right *table, acl_rights_t rights)
{
	json_t *o = json_object();

	for (const struct share_right *r = table; r->name != NULL; r++)
		(void)json_object_set_new_nocheck(o, r->name, json_boolean((~rights & r->needs) == 0));
	return o;
}

acl_rights_t share_rights_shown(const struct share_right *table, acl_rights_t rights)
{
	acl_rights_t shown = 0;

	for (const struct share_right *r = table; r->name != NULL; r++)
		shown |= (~rights & r->needs) == 0 ? r->needs | r->adds : 0;
	return shown;
}

/* The id under which the entry of IDENTIFIER is in shareWith; empty if it is not. */
static struct bytes sharee_id(const struct share_scope *t, struct registry_txn *txn, struct bytes identifier)
{
	if (identifier.p[0] == '-' || names_same_user(t->owner->config, identifier, t->owner->user))
		return BYTES_NONE;
	return principal_id_of(txn, t->owner->config, identifier);
}

static acl_rights_t granted_rights(const struct share_right *table, const json_t *object)
{
	acl_rights_t rights = 0;

	for (const struct share_right *r = table; r->name != NULL; r++)
		rights |= json_is_true(json_object_get(object, r->name)) ? r->needs | r->adds : 0;
	return rights;
}

json_t *share_with_json(const struct share_scope *t, struct bytes acl)
{
	struct registry_txn *txn = registry_read();
	json_t *sharees = json_object();
	struct bytes identifier;
	acl_rights_t rights;

	while (acl_next_with(t->owner->config, &acl, &identifier, &rights)) {
		const struct bytes id = sharee_id(t, txn, identifier);

		if (id.n > 0)
			jmap_set_member(sharees, id,
			                share_rights_json(t->rights,
			                                  rights | granted_rights(t->rights,
			                                                          jmap_get_member(sharees, id))));
	}
	registry_end(&txn);
	return jmap_null_if_empty(sharees);
}

/* ---- planning ---- */

static bool check_granted_rights(struct call *c, const struct share_right *table, json_t *object)
{
	size_t known = 0;

	for (const struct share_right *r = table; r->name != NULL; r++)
		known += json_is_boolean(json_object_get(object, r->name));
	if (!json_is_object(object) || known != json_object_size(object))
		return jmap_refuse_property(c, "shareWith", "each value must be an object with rights like myRights");
	for (const struct share_right *r = table; r[1].name != NULL; r++) {
		if (r[0].needs == r[1].needs && json_is_true(json_object_get(object, r[0].name)) !=
		                                        json_is_true(json_object_get(object, r[1].name)))
			return jmap_refuse_property(c, "shareWith", "%s and %s are one right, and must be equal",
			                            r[0].name, r[1].name);
	}
	return true;
}

static bool add_sharee_change(struct call *c, struct sharing_plan *p, struct bytes id, acl_rights_t wanted)
{
	if (p->count == MAX_SHAREE_CHANGES)
		return jmap_refuse(c, "tooLarge", "one update can change the rights of %d principals",
		                   MAX_SHAREE_CHANGES);
	p->changes[p->count++] = (struct sharee_change){ .id = id, .wanted = wanted };
	return true;
}

static bool list_sharee_changes(struct call *c, const struct share_right *table, json_t *before, json_t *after,
                                struct sharing_plan *p)
{
	if (!jmap_is_null(after) && !json_is_object(after))
		return jmap_refuse_property(c, "shareWith", "shareWith is an object or null");
	for (void *it = json_object_iter(after); it != NULL; it = json_object_iter_next(after, it)) {
		json_t *rights = json_object_iter_value(it);
		const acl_rights_t wanted = granted_rights(table, rights);

		if (!check_granted_rights(c, table, rights) ||
		    (wanted != granted_rights(table, jmap_get_member(before, jmap_iter_key(it))) &&
		     !add_sharee_change(c, p, jmap_iter_key(it), wanted)))
			return false;
	}
	for (void *it = json_object_iter(before); it != NULL; it = json_object_iter_next(before, it)) {
		if (jmap_get_member(after, jmap_iter_key(it)) == NULL && !add_sharee_change(c, p, jmap_iter_key(it), 0))
			return false;
	}
	return true;
}

static struct sharee_change *find_sharee_change(const struct sharing_plan *p, struct bytes id)
{
	for (size_t i = 0; id.n > 0 && i < p->count; i++) {
		if (bytes_equal(p->changes[i].id, id))
			return &p->changes[i];
	}
	return NULL;
}

/* Append the entry of S. A sharee with any right can list the mailbox; one without loses the whole entry. */
static bool write_sharee_entry(struct call *c, const struct share_scope *t, struct registry_txn *txn,
                               struct sharee_change *s, struct buffer *acl)
{
	struct principal found;

	if (s->wanted == 0)
		return true;
	if (s->identifier.n == 0) {
		if (!principal_find(txn, &c->task.user, s->id, &found))
			return jmap_refuse_property(c, "shareWith", "there is no principal \"%.*s\"",
			                            BYTES_FMT(bytes_sub(s->id, 0, 64)));
		if (sharee_id(t, txn, found.identifier).n == 0)
			return jmap_refuse_property(c, "shareWith", "the owner of the account cannot be in shareWith");
		s->identifier = arena_copy(t->arena, found.identifier);
	}
	acl_set(acl, BYTES_NONE, s->identifier,
	        (s->old & ~share_rights_shown(t->rights, s->old)) | s->wanted | ACL_LOOKUP);
	return true;
}

static bool write_planned_acl(struct call *c, const struct share_scope *t, struct bytes old, struct sharing_plan *p)
{
	struct registry_txn *txn = registry_read();
	struct buffer acl = { 0 };
	struct bytes identifier;
	acl_rights_t rights;
	bool ok = true;

	while (acl_next_with(t->owner->config, &old, &identifier, &rights)) {
		struct sharee_change *s = find_sharee_change(p, sharee_id(t, txn, identifier));

		if (s == NULL) {
			acl_set(&acl, BYTES_NONE, identifier, rights);
		} else {
			s->identifier = identifier;
			s->old |= rights;
		}
	}
	for (size_t i = 0; ok && i < p->count; i++)
		ok = write_sharee_entry(c, t, txn, &p->changes[i], &acl);
	registry_end(&txn);
	p->acl = arena_adopt(t->arena, &acl);
	return ok && (p->acl.n <= MAILBOX_ACL_MAX ||
	              jmap_refuse(c, "tooLarge", "the ACL of a mailbox has at most %u bytes", MAILBOX_ACL_MAX));
}

static bool check_sharer(struct call *c, const struct share_scope *t, json_t *before, const struct sharing_plan *p)
{
	if ((t->own_rights & ACL_ADMIN) == 0)
		return jmap_refuse(c, "forbidden", "you may not share this %s", t->noun);
	for (const struct sharee_change *s = p->changes; s < p->changes + p->count; s++) {
		const acl_rights_t added = s->wanted & ~granted_rights(t->rights, jmap_get_member(before, s->id));

		if ((added & ~share_rights_shown(t->rights, t->own_rights)) != 0)
			return jmap_refuse(c, "forbidden", "you cannot give a right that you do not have");
	}
	return true;
}

bool share_with_plan(struct call *c, const struct share_scope *t, struct bytes acl, json_t *before, json_t *after,
                     struct sharing_plan *p)
{
	*p = (struct sharing_plan){ .changes = arena_array(t->arena, MAX_SHAREE_CHANGES, sizeof(*p->changes)) };
	if (!list_sharee_changes(c, t->rights, before, after, p))
		return false;
	if (p->count == 0)
		return true;
	if (!check_sharer(c, t, before, p))
		return false;
	if (!registry_suits(REGISTRY_TO_READ))
		return call_unavailable(c, CAUSE_DIRECTORY, "this server has not received the list of users yet");
	return write_planned_acl(c, t, acl, p);
}

size_t share_with_notices(struct call *c, const struct sharing_plan *p, struct bytes name, struct bytes old_acl,
                          share_rights_fn *rights_of, struct share_notice *notices_r)
{
	size_t count = 0;

	for (const struct sharee_change *s = p->changes; s < p->changes + p->count; s++) {
		const struct share_notice n = { s->id, rights_of(c, s->identifier, name, old_acl),
			                        rights_of(c, s->identifier, name, p->acl) };

		if (principal_is_user(s->id) && n.old_rights != n.new_rights &&
		    !bytes_equal_str(s->id, c->head.user_id))
			notices_r[count++] = n;
	}
	return count;
}
