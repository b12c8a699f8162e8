/* folder_set.c - Mailbox/set. Each object is checked against the tree, and then changed in several commits.
 *
 * The tree is read once, and is the call's context. IMAP can change it meanwhile, so the mailboxes that an object names
 * are read again before it is checked. */
#include "folder_methods.h"
#include "folder_plan.h"
#include "folder_rename.h"
#include "folder_sharing.h"
#include "folder_steps.h"
#include "mail_follow.h"

#define MAX_PLANNED_ENTRIES 4

/* Read the mailbox ID again, if the tree has it. For a placeholder that is the nearest mailbox above. */
static bool reread_named_folder(struct call *c, struct folder_tree *t, const json_t *id)
{
	const struct folder *f = folder_by_id(t, jmap_bytes(id));

	while (f != NULL && f->mailbox == 0)
		f = f->parent;
	return f == NULL || folder_tree_reread(c, t, f->mailbox, BYTES_NONE);
}

/* The tree for a change of the Mailbox OBJECT. NULL: the call has failed. */
static struct folder_tree *tree_for_change(struct call *c, const json_t *object)
{
	struct folder_tree *t = c->context;

	arena_fini(&t->scratch);
	return reread_named_folder(c, t, json_object_get(object, "parentId")) &&
	                       reread_named_folder(c, t, json_object_get(object, "id"))
	               ? t
	               : NULL;
}

static struct bytes special_use_text(struct folder_tree *t, unsigned use)
{
	struct buffer text = { 0 };

	special_use_write(&text, use);
	return bytes_of(arena_adopt_str(&t->scratch, &text));
}

/* The entries in which F differs from P. */
static size_t planned_entries(const struct call *c, struct folder_tree *t, const struct folder *f,
                              const struct folder_plan *p, struct mail_entry entries_r[MAX_PLANNED_ENTRIES])
{
	size_t count = 0;

	if (p->role != f->role) {
		entries_r[count++] = (struct mail_entry){ BYTES_LIT(METADATA_SPECIAL_USE),
			                                  special_use_text(t, p->use) };
		entries_r[count++] = (struct mail_entry){ BYTES_LIT(METADATA_ROLE), folder_role_is_entry(p->role)
			                                                                    ? bytes_of(p->role)
			                                                                    : BYTES_NONE };
	}
	if (p->sort_order != f->sort_order)
		entries_r[count++] = (struct mail_entry){
			BYTES_LIT(METADATA_SORT_ORDER),
			p->sort_order > 0 ? bytes_of(arena_printf(&t->scratch, "%u", p->sort_order)) : BYTES_NONE
		};
	if (p->is_subscribed != f->is_subscribed && !c->is_owner)
		entries_r[count++] = (struct mail_entry){ BYTES_LIT(METADATA_SUBSCRIBED),
			                                  bytes_of(p->is_subscribed ? "true" : "false") };
	return count;
}

/* Make F as P and SHARING say. The ACL is last, because users can take away their own rights. *HAS_CHANGED_R is set
 * after each change. */
static bool apply_folder_plan(struct call *c, unsigned object, struct folder_tree *t, const struct folder *f,
                              const struct folder_plan *p, const struct sharing_plan *sharing, bool *has_changed_r)
{
	struct mail_entry entries[MAX_PLANNED_ENTRIES];
	const size_t count = planned_entries(c, t, f, p, entries);

	if (!bytes_equal(f->name, p->name)) {
		if (!folder_rename(c, object, t, f, p->name))
			return false;
		*has_changed_r = true;
	}
	if (!folder_step_entries(c, (struct call_place){ object, FOLDER_SET_ENTRIES }, p->name, entries, count))
		return false;
	*has_changed_r = *has_changed_r || count > 0;
	if (c->is_owner && p->is_subscribed != f->is_subscribed) {
		if (!folder_step_subscribe(c, &(struct folder_subscription){ p->name, p->is_subscribed }, 1))
			return false;
		*has_changed_r = true;
	}
	return sharing_plan_apply(c, object, t, f, p->name, sharing);
}

/* The call has failed, and other errors would promise that nothing has changed. Returns false. */
static bool fail_after_change(struct call *c)
{
	(void)json_object_set_new(c->error, "type", json_string("serverPartialFail"));
	return false;
}

/* Bring T up to date after an attempt to apply P to F. */
static bool follow_folder_plan(struct call *c, struct folder_tree *t, const struct folder *f,
                               const struct folder_plan *p)
{
	if (p->role != f->role)
		return folder_tree_load(c, t);
	return f->mailbox == 0 || folder_tree_reread(c, t, f->mailbox, BYTES_NONE);
}

/* ---- creating ---- */

/* A given shareWith changes the ACL with which the new mailbox F starts. */
static bool plan_first_sharing(struct call *c, struct folder_tree *t, const struct folder *f, json_t *given,
                               struct sharing_plan *sharing_r)
{
	json_t *wanted = json_object_get(given, "shareWith"), *inherited = call_keep(c, folder_sharees(t, f->acl));

	if (jmap_is_null(wanted) && !mail_may(&c->task.user, MAY_ADMINISTER, f->name, f->acl))
		wanted = NULL;
	return sharing_plan_make(c, t, f, inherited, wanted != NULL ? wanted : inherited, sharing_r);
}

/* The response has to describe the new mailbox, so its creator must be able to see it. */
static bool check_new_folder(struct call *c, struct folder_tree *t, const struct folder_plan *p, json_t *given)
{
	struct folder planned = { .name = p->name };
	struct sharing_plan sharing;

	if (!folder_plan_check(c, t, NULL, p))
		return false;
	planned.acl = folder_first_acl(t, folder_plan_above(t, p), p->name, &t->scratch);
	if (!mail_may(&c->task.user, MAY_LIST, planned.name, planned.acl))
		return jmap_refuse(c, "forbidden", "only the owner could see a new mailbox there");
	return plan_first_sharing(c, t, &planned, given, &sharing);
}

/* A setting that is refused now does not undo the creation: the response has the mailbox's actual properties. */
static json_t *finish_new_folder(struct call *c, unsigned object, struct folder_tree *t, const struct folder *f,
                                 struct folder_plan p, json_t *given)
{
	struct sharing_plan sharing;
	bool has_changed = false;
	json_t *id;

	/* What the creation has set is left alone, because an earlier attempt may have updated it since. */
	p.name = f->name;
	if (!folder_role_is_entry(p.role) &&
	    (!json_is_null(json_object_get(given, "role")) || names_special_use(&t->owner, f->name) == NULL))
		p.role = f->role;
	if (p.sort_order == 0)
		p.sort_order = f->sort_order;
	if (!c->is_owner && p.is_subscribed == mail_is_granted(&c->task.user, f->name, f->acl))
		p.is_subscribed = f->is_subscribed;
	if (!plan_first_sharing(c, t, f, given, &sharing) ||
	    !apply_folder_plan(c, object, t, f, &p, &sharing, &has_changed))
		json_decref(jmap_take_refusal(c));
	id = call_keep(c, json_string(f->id));
	return (!call_has_failed(c) && follow_folder_plan(c, t, f, &p)) || fail_after_change(c) ? json_incref(id)
	                                                                                        : NULL;
}

/* MAILBOX is the one that an earlier attempt has created, and may have renamed since; or 0. */
static const struct folder *find_new_folder(struct call *c, struct folder_tree *t, mailbox_id_t mailbox,
                                            struct bytes name)
{
	const struct folder *f = folder_by_mailbox(t, mailbox);

	if (!folder_tree_reread(c, t, f != NULL ? mailbox : 0, name)) {
		(void)fail_after_change(c);
		return NULL;
	}
	if ((f = folder_by_mailbox(t, mailbox)) == NULL)
		f = folder_by_name(t, name);
	if (f != NULL && f->mailbox != 0)
		return f;
	call_note_cause(c, CAUSE_CONFLICT);
	(void)call_fail(c, "serverPartialFail", "a new mailbox has been removed or hidden meanwhile");
	return NULL;
}

json_t *folder_create(struct call *c, unsigned object, json_t *given)
{
	const bool was_done = call_was_done(c, (struct call_place){ object, FOLDER_SET_NAME });
	struct folder_tree *t = tree_for_change(c, given);
	const struct folder *f;
	struct folder_plan p;

	if (t == NULL || !folder_plan_read(c, t, NULL, given, &p))
		return NULL;
	if (!was_done && !check_new_folder(c, t, &p, given))
		return NULL;
	if (!folder_step_create(c, object, p.name, special_use_text(t, p.use)))
		return NULL;
	f = find_new_folder(c, t, was_done ? folder_step_created(c, object) : 0, p.name);
	return f != NULL ? finish_new_folder(c, object, t, f, p, given) : NULL;
}

/* ---- updating ---- */

static const struct folder *find_listed_folder(struct call *c, const struct folder_tree *t, json_t *object)
{
	const struct folder *f = folder_by_id(t, json_get_bytes(object, "id"));

	if (f == NULL)
		(void)jmap_refuse(c, "notFound", "the mailbox no longer exists");
	return f;
}

/* BEFORE can be older than the tree. Only what the patch has changed is taken from AFTER. */
static json_t *wanted_folder(struct call *c, const struct folder *f, json_t *before, json_t *after)
{
	json_t *wanted = json_pack("{s:o, s:s?, s:s?, s:i, s:b}", "name", jmap_string(f->label), "parentId",
	                           f->parent != NULL ? f->parent->id : NULL, "role", f->role, "sortOrder",
	                           (int)f->sort_order, "isSubscribed", f->is_subscribed);
	const char *key;
	json_t *value;

	json_object_foreach (after, key, value) {
		if (!json_equal(value, json_object_get(before, key)))
			(void)json_object_set(wanted, key, value);
	}
	return call_keep(c, wanted);
}

static bool fail_partial_update(struct call *c, const struct folder *f)
{
	json_t *refusal = call_keep(c, jmap_take_refusal(c));

	if (!c->has_cause)
		call_note_cause(c, CAUSE_CONFLICT);
	return call_fail(c, "serverPartialFail", "mailbox %s was changed only in part: %.*s", f->id,
	                 BYTES_FMT(json_get_bytes(refusal, "description")));
}

bool folder_update(struct call *c, unsigned object, json_t *before, json_t *after)
{
	struct folder_tree *t = tree_for_change(c, after);
	const struct folder *f = t != NULL ? find_listed_folder(c, t, before) : NULL;
	bool has_changed = call_was_done(c, (struct call_place){ object, FOLDER_SET_NAME });
	struct sharing_plan sharing;
	struct folder_plan p;

	if (f == NULL)
		return false;
	if (call_was_done(c, (struct call_place){ object, FOLDER_SET_ACL }))
		return folder_step_acl(c, object, f->name, f->acl, f->acl); /* only informs the directory */
	if (!folder_plan_read(c, t, f, wanted_folder(c, f, before, after), &p))
		return false;
	if (has_changed) {
		p.name = f->name;
		p.parent = f->parent;
	}
	if (!folder_plan_check(c, t, f, &p) || !sharing_plan_make(c, t, f, json_object_get(before, "shareWith"),
	                                                          json_object_get(after, "shareWith"), &sharing))
		return false;
	if (sharing.count > 0 && f->mailbox == 0)
		return jmap_refuse(c, "forbidden", "you may not share this mailbox");
	if (has_changed && !folder_step_rename(c, object, f->name, f->name)) /* likewise */
		return false;
	if (apply_folder_plan(c, object, t, f, &p, &sharing, &has_changed))
		return follow_folder_plan(c, t, f, &p) || fail_after_change(c);
	return has_changed && (call_has_failed(c) ? fail_after_change(c) : fail_partial_update(c, f));
}

/* ---- destroying ---- */

bool folder_destroy(struct call *c, unsigned object, json_t *before)
{
	struct folder_tree *t = tree_for_change(c, before);
	const struct bytes id = json_get_bytes(before, "id");
	const bool removes_emails = json_get_flag(c->head.arguments, "onDestroyRemoveEmails");
	const struct folder *f;

	if (t == NULL)
		return false;
	/* A placeholder goes with its last child. */
	if (bytes_starts(id, BYTES_LIT(PLACEHOLDER_PREFIX)) && folder_by_id(t, id) == NULL)
		return true;
	if ((f = find_listed_folder(c, t, before)) == NULL)
		return false;
	if (f->mailbox != 0 && !access_grants(MAY_DELETE, f->rights))
		return jmap_refuse(c, "forbidden", "you may not delete this mailbox");
	if (f->child_count > 0) /* as every placeholder does */
		return jmap_refuse(c, "mailboxHasChild", "the mailbox has others below it");
	if (f->has_messages && !removes_emails)
		return jmap_refuse(c, "mailboxHasEmail", "the mailbox is not empty");
	if (!folder_step_delete(c, object, f->name))
		return false;
	if (c->is_owner && f->is_subscribed &&
	    !folder_step_subscribe(c, &(struct folder_subscription){ f->name, false }, 1))
		json_decref(jmap_take_refusal(c));
	return (!call_has_failed(c) && folder_tree_reread(c, t, f->mailbox, BYTES_NONE)) || fail_after_change(c);
}

size_t folder_destroy_rank(struct call *c, json_t *object)
{
	const struct folder *f = folder_by_id(c->context, json_get_bytes(object, "id"));

	return f != NULL ? f->name.n : 0;
}

bool folder_set(struct call *c)
{
	struct folder_tree t = { 0 };
	bool removes_emails, ok;

	c->context = &t;
	/* With the ledger open, the user's other calls have finished their changes. */
	ok = call_bool_argument(c, "onDestroyRemoveEmails", &removes_emails) && jmap_ledger(c) != NULL &&
	     folder_tree_load(c, &t) && jmap_set(c);
	c->context = NULL;
	folder_tree_fini(&t);
	return ok;
}
