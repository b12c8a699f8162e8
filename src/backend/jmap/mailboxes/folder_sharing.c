/* folder_sharing.c - a change of shareWith touches only the entries and the rights that the client has changed. */
#include "folder_sharing.h"

#include "folder_label.h"
#include "folder_steps.h"
#include "principal.h"
#include "registry.h"
#include "share_notices.h"

#define MAX_SHAREE_CHANGES 256 /* of one mailbox in one call */

static const struct {
	const char *name;
	acl_rights_t needs;
} mailbox_rights[] = {
	{ "mayReadItems", ACL_LOOKUP | ACL_READ },
	{ "mayAddItems", ACL_INSERT },
	{ "mayRemoveItems", ACL_DELETE | ACL_EXPUNGE },
	{ "maySetSeen", ACL_SEEN },
	{ "maySetKeywords", ACL_WRITE },
	{ "mayCreateChild", ACL_CREATE },
	{ "mayRename", ACL_DELETE_MAILBOX },
	{ "mayDelete", ACL_DELETE_MAILBOX },
	{ "maySubmit", ACL_POST },
	{ "mayShare", ACL_ADMIN },
};
#define MAILBOX_RIGHT_COUNT (sizeof(mailbox_rights) / sizeof(mailbox_rights[0]))

struct sharee_change {
	struct bytes id;
	acl_rights_t wanted;     /* whole sets of mailbox_rights[].needs */
	acl_rights_t old;        /* of the ACL's entries for it */
	struct bytes identifier; /* empty until it is known */
};

json_t *folder_rights_json(acl_rights_t rights)
{
	json_t *o = json_object();

	for (size_t i = 0; i < MAILBOX_RIGHT_COUNT; i++)
		(void)json_object_set_new_nocheck(o, mailbox_rights[i].name,
		                                  json_boolean((~rights & mailbox_rights[i].needs) == 0));
	return o;
}

/* The part of RIGHTS that a MailboxRights object shows. */
static acl_rights_t expressed_rights(acl_rights_t rights)
{
	acl_rights_t shown = 0;

	for (size_t i = 0; i < MAILBOX_RIGHT_COUNT; i++)
		shown |= (~rights & mailbox_rights[i].needs) == 0 ? mailbox_rights[i].needs : 0;
	return shown;
}

/* The id under which the entry of IDENTIFIER is in shareWith; empty if it is not. */
static struct bytes sharee_id(const struct folder_tree *t, struct registry_txn *txn, struct bytes identifier)
{
	if (identifier.p[0] == '-' || names_same_user(t->owner.config, identifier, t->owner.user))
		return BYTES_NONE;
	return principal_id_of(txn, t->owner.config, identifier);
}

static acl_rights_t granted_rights(const json_t *object)
{
	acl_rights_t rights = 0;

	for (size_t i = 0; i < MAILBOX_RIGHT_COUNT; i++)
		rights |= json_is_true(json_object_get(object, mailbox_rights[i].name)) ? mailbox_rights[i].needs : 0;
	return rights;
}

json_t *folder_sharees(const struct folder_tree *t, struct bytes acl)
{
	struct registry_txn *txn = registry_read();
	json_t *sharees = json_object();
	struct bytes identifier;
	acl_rights_t rights;

	while (acl_next(&acl, &identifier, &rights)) {
		const struct bytes id = sharee_id(t, txn, identifier);

		if (id.n > 0)
			jmap_set_member(sharees, id,
			                folder_rights_json(rights | granted_rights(jmap_get_member(sharees, id))));
	}
	registry_end(&txn);
	if (json_object_size(sharees) > 0)
		return sharees;
	json_decref(sharees);
	return json_null();
}

/* ---- planning ---- */

static bool check_granted_rights(struct jmap_call *c, json_t *object)
{
	size_t known = 0;

	for (size_t i = 0; i < MAILBOX_RIGHT_COUNT; i++)
		known += json_is_boolean(json_object_get(object, mailbox_rights[i].name));
	if (!json_is_object(object) || known != json_object_size(object))
		return jmap_refuse_property(c, "shareWith", "each value must be a MailboxRights object");
	return json_is_true(json_object_get(object, "mayRename")) ==
	               json_is_true(json_object_get(object, "mayDelete")) ||
	       jmap_refuse_property(c, "shareWith", "mayRename and mayDelete are one right, and must be equal");
}

static bool add_sharee_change(struct jmap_call *c, struct sharing_plan *p, struct bytes id, acl_rights_t wanted)
{
	if (p->count == MAX_SHAREE_CHANGES)
		return jmap_refuse(c, "tooLarge", "one update can change the rights of %d principals",
		                   MAX_SHAREE_CHANGES);
	p->changes[p->count++] = (struct sharee_change){ .id = id, .wanted = wanted };
	return true;
}

static bool list_sharee_changes(struct jmap_call *c, json_t *before, json_t *after, struct sharing_plan *p)
{
	if (!jmap_is_null(after) && !json_is_object(after))
		return jmap_refuse_property(c, "shareWith", "shareWith is an object or null");
	for (void *it = json_object_iter(after); it != NULL; it = json_object_iter_next(after, it)) {
		json_t *rights = json_object_iter_value(it);
		const acl_rights_t wanted = granted_rights(rights);

		if (!check_granted_rights(c, rights) ||
		    (wanted != granted_rights(jmap_get_member(before, jmap_iter_key(it))) &&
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
static bool write_sharee_entry(struct jmap_call *c, struct folder_tree *t, struct registry_txn *txn,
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
		s->identifier = arena_copy(&t->scratch, found.identifier);
	}
	acl_set(acl, BYTES_NONE, s->identifier, (s->old & ~expressed_rights(s->old)) | s->wanted | ACL_LOOKUP);
	return true;
}

static bool write_planned_acl(struct jmap_call *c, struct folder_tree *t, struct bytes old, struct sharing_plan *p)
{
	struct registry_txn *txn = registry_read();
	struct buffer acl = { 0 };
	struct bytes identifier;
	acl_rights_t rights;
	bool ok = true;

	while (acl_next(&old, &identifier, &rights)) {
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
	p->acl = arena_copy(&t->scratch, buffer_bytes(&acl));
	buffer_fini(&acl);
	return ok && (p->acl.n <= MAILBOX_ACL_MAX ||
	              jmap_refuse(c, "tooLarge", "the ACL of a mailbox has at most %u bytes", MAILBOX_ACL_MAX));
}

bool sharing_plan_make(struct jmap_call *c, struct folder_tree *t, const struct folder *f, json_t *before,
                       json_t *after, struct sharing_plan *p)
{
	*p = (struct sharing_plan){ .changes = arena_array(&t->scratch, MAX_SHAREE_CHANGES, sizeof(*p->changes)) };
	if (!list_sharee_changes(c, before, after, p))
		return false;
	if (p->count == 0)
		return true;
	if (!mail_may(&c->task.user, MAY_ADMINISTER, f->name, f->acl))
		return jmap_refuse(c, "forbidden", "you may not share this mailbox");
	if (!registry_is_complete())
		return jmap_fail(c, "serverUnavailable", "this server has not received the list of users yet");
	return write_planned_acl(c, t, f->acl, p);
}

/* ---- applying ---- */

static acl_rights_t rights_of_sharee(const struct jmap_call *c, struct bytes user, struct bytes name, struct bytes acl)
{
	const struct mail_user u = mail_user_of(c->task.user.server, NULL, user, false);
	const acl_rights_t rights = mail_rights(&u, name, acl);

	if (!access_grants(MAY_LIST, rights))
		return 0;
	return ACL_LOOKUP | expressed_rights(name.n == c->root.n ? rights & ~(acl_rights_t)ACL_DELETE_MAILBOX : rights);
}

bool sharing_plan_apply(struct jmap_call *c, unsigned object, struct folder_tree *t, const struct folder *f,
                        struct bytes name, const struct sharing_plan *p)
{
	struct share_notice *notices = arena_array(&t->scratch, p->count, sizeof(*notices));
	const struct bytes label = bytes_equal(name, f->name)
	                                   ? f->label
	                                   : folder_label_of(&t->owner, folder_last_level(name), &t->scratch);
	const struct jmap_place place = { object, FOLDER_SET_ACL };
	const bool was_done = jmap_was_done(c, place);
	size_t count = 0;

	if (p->count == 0)
		return true;
	if (!folder_step_acl(c, object, name, f->acl, p->acl))
		return false;
	for (const struct sharee_change *s = p->changes; !was_done && s < p->changes + p->count; s++) {
		const struct share_notice n = { s->id, rights_of_sharee(c, s->identifier, name, f->acl),
			                        rights_of_sharee(c, s->identifier, name, p->acl) };

		if (principal_is_user(s->id) && n.old_rights != n.new_rights &&
		    !bytes_equal_str(s->id, c->head.user_id))
			notices[count++] = n;
	}
	share_notices_send(c, place, f->id, label, notices, count);
	return true;
}
