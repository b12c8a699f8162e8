/* folder_tree.c - one walk over the account's names, in which a parent comes before its children. */
#include "folder_tree.h"

#include <string.h>
#include <xxhash.h>

#include "acl_inherit.h"
#include "arena_grow.h"
#include "folder_label.h"
#include "mail_follow.h"
#include "mail_metadata.h"
#include "mailbox_tree.h"

#define INBOX_LABEL "Inbox"
#define MAX_PLACEHOLDERS 20000 /* one mailbox can need over 200 */

/* A mailbox with several uses gets the first role that is free. */
static const struct {
	const char *name;
	unsigned use;
} folder_roles[] = {
	{ "inbox", 0 },
	{ "trash", SPECIAL_USE_TRASH },
	{ "junk", SPECIAL_USE_JUNK },
	{ "drafts", SPECIAL_USE_DRAFTS },
	{ "sent", SPECIAL_USE_SENT },
	{ "archive", SPECIAL_USE_ARCHIVE },
	{ "important", SPECIAL_USE_IMPORTANT },
	{ "memos", 0 },
	{ "outbox", 0 },
	{ "scheduled", 0 },
	{ "snoozed", 0 },
	{ "templates", 0 },
};
#define FOLDER_ROLE_COUNT (sizeof(folder_roles) / sizeof(folder_roles[0]))

struct tree_loader {
	struct call *call;
	struct folder_tree *tree;
	struct store_view *view;
	struct bytes below_inbox; /* "user.NAME.INBOX"; empty for a shared tree */
	struct special_uses uses;
	bool is_role_taken[FOLDER_ROLE_COUNT];
	struct buffer scratch;
};

const char *folder_role_named(struct bytes text, unsigned *use_r)
{
	for (size_t i = 0; i < FOLDER_ROLE_COUNT; i++) {
		if (bytes_equal_str(text, folder_roles[i].name)) {
			*use_r = folder_roles[i].use;
			return folder_roles[i].name;
		}
	}
	return NULL;
}

bool folder_role_is_entry(const char *role)
{
	unsigned use;

	return role != folder_roles[0].name && folder_role_named(bytes_of(role), &use) != NULL && use == 0;
}

static struct folder *folder_at_level(struct tree_loader *l, struct bytes name);

static struct folder *find_parent_folder(struct tree_loader *l, struct bytes name)
{
	const struct folder_tree *t = l->tree;
	const struct bytes above = names_above(name);

	if (name.n == t->root.n || (t->owner.user.n > 0 && above.n == t->root.n))
		return NULL;
	if (bytes_equal(above, l->below_inbox) && folder_by_name(t, above) == NULL)
		return folder_at_level(l, t->root);
	return folder_at_level(l, above);
}

static struct folder *add_tree_folder(struct tree_loader *l, struct bytes name)
{
	struct folder_tree *t = l->tree;
	struct folder *f = arena_zalloc(&t->arena, sizeof(*f));

	f->name = arena_copy(&t->arena, name);
	f->label = names_is_user_root(name) ? BYTES_LIT(INBOX_LABEL)
	                                    : folder_label_of(&t->owner, folder_last_level(f->name), &t->arena);
	f->parent = find_parent_folder(l, name);
	if (f->parent != NULL)
		f->parent->child_count++;
	t->at = arena_grow(&t->arena, t->at, t->count, &t->cap, sizeof(struct folder *));
	t->at[t->count++] = f;
	(void)map_put(&t->by_name, name, f);
	return f;
}

/* It is derived from the parent's id, so it survives the renaming of a mailbox above. */
static const char *placeholder_id(struct folder_tree *t, const struct folder *f)
{
	const struct bytes level = folder_last_level(f->name);
	const char *key = arena_printf(&t->arena, "%s.%.*s", f->parent != NULL ? f->parent->id : "",
	                               BYTES_FMT(f->name.n == t->root.n ? BYTES_LIT("") : level));
	const XXH128_hash_t hash = XXH3_128bits(key, strlen(key));

	return arena_printf(&t->arena, PLACEHOLDER_PREFIX "%016llx%016llx", (unsigned long long)hash.high64,
	                    (unsigned long long)hash.low64);
}

struct bytes folder_first_acl(const struct folder_tree *t, const struct folder *above, struct bytes name,
                              struct arena *a)
{
	return acl_inherit(t->owner.config, SHOWN_BESIDE_INBOX, name, (struct acl_parent){ above->name, above->acl },
	                   a);
}

/* The folder NAME, which becomes a placeholder if the walk has not found it. */
static struct folder *folder_at_level(struct tree_loader *l, struct bytes name)
{
	struct folder_tree *t = l->tree;
	struct folder *f = map_get(&t->by_name, name);
	const struct folder *above;

	if (f != NULL)
		return f;
	f = add_tree_folder(l, name);
	f->id = placeholder_id(t, f);
	(void)map_put(&t->by_id, bytes_of(f->id), f);
	t->placeholder_count++;
	above = f->parent != NULL ? f->parent : folder_by_name(t, t->root);
	f->acl = above != NULL ? folder_first_acl(t, above, name, &t->arena) : BYTES_NONE;
	f->rights = mail_rights(&l->call->task.user, name, f->acl) & ACL_CREATE;
	return f;
}

static struct bytes private_folder_entry(struct tree_loader *l, mailbox_id_t mailbox, const char *entry)
{
	const struct attribute of = { .user = l->call->task.user.names.user, .name = bytes_of(entry) };
	struct bytes value;

	return store_view_attribute(l->view, mailbox, &of, &value, NULL) == STORE_OK ? value : BYTES_NONE;
}

/* A guest's choice is stored with the folder. */
static bool is_folder_subscribed(struct tree_loader *l, const struct folder *f)
{
	const struct mail_user *u = &l->call->task.user;
	struct bytes choice;

	if (l->call->is_owner)
		return store_view_is_subscribed(l->view, u->names.user, f->name);
	choice = private_folder_entry(l, f->mailbox, METADATA_SUBSCRIBED);
	return choice.n > 0 ? bytes_equal_str(choice, "true") : mail_is_granted(u, f->name, f->acl);
}

static void read_folder_settings(struct tree_loader *l, struct folder *f)
{
	uint64_t order;

	if (!bytes_to_u64(private_folder_entry(l, f->mailbox, METADATA_SORT_ORDER), INT32_MAX, &order))
		order = 0;
	f->sort_order = (uint32_t)order;
	f->is_subscribed = is_folder_subscribed(l, f);
	/* Clients hide a mailbox without a subscription, and all that is below it. */
	for (struct folder *p = f->parent; f->is_subscribed && p != NULL && p->mailbox == 0; p = p->parent)
		p->is_subscribed = true;
}

static struct bytes role_entry_of(struct tree_loader *l, const struct folder *f)
{
	const struct attribute of = { .user = l->tree->owner.user, .name = BYTES_LIT(METADATA_ROLE) };
	struct bytes value;

	if (f->uses != 0 || map_get(&l->uses.of, f->name) == NULL)
		return BYTES_NONE;
	return store_view_attribute(l->view, f->mailbox, &of, &value, NULL) == STORE_OK ? value : BYTES_NONE;
}

static void assign_folder_role(struct tree_loader *l, struct folder *f)
{
	struct bytes entry;

	if (l->tree->owner.user.n == 0)
		return;
	if (f->name.n == l->tree->root.n) {
		f->role = folder_roles[0].name;
		return;
	}
	f->uses = special_use_of(&l->uses, &l->tree->owner, f->name);
	entry = role_entry_of(l, f);
	for (size_t i = 1; f->role == NULL && i < FOLDER_ROLE_COUNT; i++) {
		const bool is_claimed = folder_roles[i].use != 0 ? (f->uses & folder_roles[i].use) != 0
		                                                 : bytes_equal_str(entry, folder_roles[i].name);

		if (is_claimed && !l->is_role_taken[i]) {
			f->role = folder_roles[i].name;
			l->is_role_taken[i] = true;
		}
	}
}

static void read_folder_state(struct tree_loader *l, struct folder *f, const struct mailbox *m, acl_rights_t rights)
{
	if (!bytes_equal(f->acl, m->acl))
		f->acl = arena_copy(&l->tree->arena, m->acl);
	f->rights = f->name.n == l->tree->root.n ? rights & ~(acl_rights_t)ACL_DELETE_MAILBOX : rights;
	f->has_messages = m->exists > m->deleted;
	read_folder_settings(l, f);
}

static void add_tree_mailbox(struct tree_loader *l, const struct mailbox *m, acl_rights_t rights)
{
	struct folder_tree *t = l->tree;
	struct folder *f = add_tree_folder(l, m->name);

	buffer_clear(&l->scratch);
	mail_mailbox_id(l->call->task.user.server, m, &l->scratch);
	f->id = arena_str(&t->arena, buffer_bytes(&l->scratch));
	f->mailbox = m->id;
	(void)map_put(&t->by_id, bytes_of(f->id), f);
	read_folder_state(l, f, m, rights);
	assign_folder_role(l, f);
}

static bool walk_tree_mailboxes(struct tree_loader *l, struct fault *why)
{
	const struct bytes root = l->tree->root;
	enum store_result result;
	struct view_names it;
	struct bytes name;
	struct mailbox m;
	mailbox_id_t id;

	/* The names of other accounts can lie between these two ranges. */
	result = store_view_mailbox(l->view, root, &m, why);
	store_view_names(l->view, bytes_of(arena_printf(&l->tree->arena, "%.*s.", BYTES_FMT(root))), &it);
	while (result != STORE_FAILED) {
		const acl_rights_t rights = result == STORE_OK ? mail_rights(&l->call->task.user, m.name, m.acl) : 0;

		if (access_grants(MAY_LIST, rights))
			add_tree_mailbox(l, &m, rights);
		if (l->tree->placeholder_count > MAX_PLACEHOLDERS || !view_names_next(&it, &name, &id))
			break;
		result = names_is_below(name, root) ? store_view_mailbox_by_id(l->view, id, &m, why) : STORE_NO_MAILBOX;
	}
	view_names_end(&it);
	if (l->tree->placeholder_count > MAX_PLACEHOLDERS)
		return fault_set(why, FAULT_LIMIT, "more than %d parents of mailboxes do not exist", MAX_PLACEHOLDERS);
	return result != STORE_FAILED &&
	       (it.result == STORE_OK || fault_set(why, FAULT_OPERATOR, "the index cannot be read"));
}

/* Without `altnamespace`, IMAP can create folders whose names the inbox needs. */
static void yield_inbox_names(struct tree_loader *l)
{
	struct folder_tree *t = l->tree;
	struct folder *inbox = map_get(&t->by_name, t->root);

	if (inbox == NULL || t->owner.user.n == 0)
		return;
	inbox->label = BYTES_LIT(INBOX_LABEL);
	if (folder_by_name(t, folder_child_name(t, NULL, inbox->label)) != NULL)
		inbox->label = BYTES_LIT("INBOX");
	while (folder_by_name(t, folder_child_name(t, NULL, inbox->label)) != NULL)
		inbox->label = bytes_of(arena_printf(&t->arena, "%.*s_", BYTES_FMT(inbox->label)));
	if (folder_by_name(t, l->below_inbox) != NULL)
		inbox->rights &= ~(acl_rights_t)ACL_CREATE;
}

static bool open_tree_loader(struct call *c, struct folder_tree *t, struct tree_loader *l)
{
	*l = (struct tree_loader){ .call = c, .tree = t, .view = call_view(c) };
	if (t->owner.user.n > 0)
		l->below_inbox = folder_child_name(t, NULL, BYTES_LIT("INBOX"));
	return l->view != NULL;
}

static void close_tree_loader(struct tree_loader *l)
{
	yield_inbox_names(l);
	store_view_close(&l->view);
	special_uses_fini(&l->uses);
	buffer_fini(&l->scratch);
}

static void free_tree_folders(struct folder_tree *t)
{
	map_fini(&t->by_name);
	map_fini(&t->by_id);
	arena_fini(&t->arena);
}

bool folder_tree_load(struct call *c, struct folder_tree *t)
{
	struct mail_error e = { .code = MAIL_FAULT };
	struct tree_loader l;
	bool ok;

	free_tree_folders(t);
	*t = (struct folder_tree){ .scratch = t->scratch,
		                   .root = c->root,
		                   .owner = mail_names(c->task.user.server, BYTES_NONE, false) };
	t->owner.user = mailbox_owner_in(&t->arena, c->root);
	if (!open_tree_loader(c, t, &l))
		return false;
	if (t->owner.user.n > 0)
		mail_special_uses(&t->owner, l.view, &l.uses);
	ok = walk_tree_mailboxes(&l, &e.why);
	close_tree_loader(&l);
	return ok || call_fail_with(c, &e);
}

/* ---- following one mailbox; false: other folders may be affected ---- */

/* A placeholder goes with its last child. */
static bool remove_tree_leaf(struct folder_tree *t, struct folder *f)
{
	size_t i = 0;

	if (f->child_count > 0 || f->uses != 0 || f->role != NULL || f->name.n == t->root.n)
		return false;
	while (t->at[i] != f)
		i++;
	t->count--;
	memmove(&t->at[i], &t->at[i + 1], (t->count - i) * sizeof(struct folder *));
	t->placeholder_count -= f->mailbox == 0;
	(void)map_take(&t->by_name, f->name);
	(void)map_take(&t->by_id, bytes_of(f->id));
	return f->parent == NULL || --f->parent->child_count > 0 || f->parent->mailbox != 0 ||
	       remove_tree_leaf(t, f->parent);
}

static bool add_tree_leaf(struct tree_loader *l, const struct mailbox *m, acl_rights_t rights)
{
	const struct folder_tree *t = l->tree;
	const struct attribute use = { .user = t->owner.user, .name = BYTES_LIT(METADATA_SPECIAL_USE) };
	const struct bytes above = names_above(m->name);
	struct bytes value;

	if (folder_by_name(t, m->name) != NULL || bytes_equal(m->name, l->below_inbox) ||
	    folder_by_name(t, bytes_equal(above, l->below_inbox) ? t->root : above) == NULL)
		return false;
	if (names_special_use(&t->owner, m->name) != NULL ||
	    store_view_attribute(l->view, m->id, &use, &value, NULL) != STORE_NO_MAILBOX)
		return false;
	add_tree_mailbox(l, m, rights);
	return true;
}

static bool follow_tree_mailbox(struct tree_loader *l, mailbox_id_t mailbox, struct bytes name)
{
	struct folder_tree *t = l->tree;
	struct mailbox m;
	const enum store_result result = mailbox != 0 ? store_view_mailbox_by_id(l->view, mailbox, &m, NULL)
	                                              : store_view_mailbox(l->view, name, &m, NULL);
	const bool is_in_tree = result == STORE_OK && names_is_in_tree(m.name, t->root);
	const acl_rights_t rights = is_in_tree ? mail_rights(&l->call->task.user, m.name, m.acl) : 0;
	const bool is_listed = is_in_tree && access_grants(MAY_LIST, rights);
	const struct folder *known = folder_by_mailbox(t, result == STORE_OK ? m.id : mailbox);
	struct folder *f = known != NULL ? map_get(&t->by_name, known->name) : NULL;

	if (result == STORE_FAILED || (mailbox == 0 && !is_listed))
		return false;
	if (f != NULL && is_listed && bytes_equal(f->name, m.name)) {
		read_folder_state(l, f, &m, rights);
		return true;
	}
	return (f == NULL || remove_tree_leaf(t, f)) && (!is_listed || add_tree_leaf(l, &m, rights));
}

bool folder_tree_reread(struct call *c, struct folder_tree *t, mailbox_id_t mailbox, struct bytes name)
{
	struct tree_loader l;
	bool is_current;

	if (!open_tree_loader(c, t, &l))
		return false;
	is_current = follow_tree_mailbox(&l, mailbox, name);
	close_tree_loader(&l);
	return is_current || folder_tree_load(c, t);
}

void folder_tree_fini(struct folder_tree *t)
{
	free_tree_folders(t);
	arena_fini(&t->scratch);
}

/* ---- looking up ---- */

const struct folder *folder_by_id(const struct folder_tree *t, struct bytes id)
{
	return id.n > 0 ? map_get(&t->by_id, id) : NULL;
}

const struct folder *folder_by_mailbox(const struct folder_tree *t, mailbox_id_t mailbox)
{
	for (size_t i = 0; mailbox != 0 && i < t->count; i++) {
		if (t->at[i]->mailbox == mailbox)
			return t->at[i];
	}
	return NULL;
}

const struct folder *folder_by_name(const struct folder_tree *t, struct bytes name)
{
	return map_get(&t->by_name, name);
}

struct bytes folder_child_name(struct folder_tree *t, const struct folder *parent, struct bytes level)
{
	return bytes_of(arena_printf(&t->scratch, "%.*s%s.%.*s", BYTES_FMT(parent != NULL ? parent->name : t->root),
	                             parent != NULL && names_is_user_root(parent->name) ? ".INBOX" : "",
	                             BYTES_FMT(level)));
}
