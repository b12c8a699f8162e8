/* mailbox_rename.c - the old name is checked first, then the new one as for a creation, then each mailbox of the tree.
 */
#include "hidden_names.h"
#include "mailbox_call.h"
#include "placement.h"
#include "view_find.h"

#define RENAME_MAX 10000

struct renaming {
	struct mailbox_call c; /* has the old name */
	struct bytes to;
};

/* In the call's arena. */
struct renamed_tree {
	struct rename_pair *pairs;
	struct bytes *acls;
	size_t count;
	struct limit_hit limit; /* that is exceeded, if it has a reason */
	bool has_clash;
	bool hides_inbox;         /* a mailbox that is not for mail would become an INBOX */
	struct mail_error denial; /* of another owner for one of the mailboxes, if it has a code */
};

static bool is_own_inbox(const struct mail_user *u, struct bytes name)
{
	return names_is_inbox(&u->names, name, u->names.user);
}

static void check_renamed(struct mailbox_call *c, const struct mailbox *m, struct bytes to, bool is_top,
                          struct renamed_tree *t)
{
	if (!mailbox_is_mail(m->acl) && names_is_user_root(to))
		t->hides_inbox = true;
	/* For a mailbox further down, "no such mailbox" would be mistaken for the top of the tree. */
	if (t->denial.code == MAIL_OK && !names_same_owner(c->name, ((struct renaming *)c)->to))
		(void)mail_allows(MAY_GIVE, mail_rights(c->user, m->name, m->acl) | (is_top ? 0 : ACL_LOOKUP),
		                  &t->denial);
}

/* A shared tree with a new name is a new account, or part of another. Its hidden mailboxes stay, and are deleted. */
static bool stays_behind(struct store_view *v, struct bytes from, struct bytes name, mailbox_id_t id)
{
	struct mailbox m;

	return names_above(from).n == 0 && !names_is_user_root(from) && name.n > from.n &&
	       store_view_mailbox_by_id(v, id, &m, NULL) == STORE_OK && hidden_is_mailbox(name, m.acl);
}

/* FROM and all mailboxes below it, with their new names. */
static void collect_tree(struct mailbox_call *c, struct store_view *v, struct bytes from, struct bytes to,
                         struct renamed_tree *t)
{
	struct arena *a = &c->call.arena;
	struct view_names it;
	struct bytes name;
	mailbox_id_t id;
	struct mailbox m;
	size_t cap = 0;

	store_view_tree(v, from, &it);
	while (view_names_next(&it, &name, &id))
		cap++;
	view_names_end(&it);
	if (cap > RENAME_MAX) {
		t->limit = (struct limit_hit){ "too many mailboxes for one command", NULL, RENAME_MAX };
		return;
	}
	t->pairs = arena_array(a, cap, sizeof(*t->pairs));
	t->acls = arena_array(a, cap, sizeof(*t->acls));
	store_view_tree(v, from, &it);
	while (t->count < cap && view_names_next(&it, &name, &id)) {
		struct rename_pair *p = &t->pairs[t->count];

		if (stays_behind(v, from, name, id))
			continue;
		if (!names_administers(&c->user->names, name) && !mail_is_mail_name(v, name))
			continue;
		p->from = arena_copy(a, name);
		p->to = bytes_of(arena_printf(a, "%.*s%.*s", BYTES_FMT(to), BYTES_FMT(bytes_from(name, from.n))));
		if (p->to.n > NAMES_MAX)
			t->limit = (struct limit_hit){ "a new name has too many bytes", NULL, NAMES_MAX };
		if (store_view_mailbox_by_id(v, id, &m, NULL) == STORE_OK) {
			t->acls[t->count] = arena_copy(a, m.acl);
			check_renamed(c, &m, p->to, name.n == from.n, t);
		}
		t->has_clash = t->has_clash || store_view_mailbox(v, p->to, &m, NULL) == STORE_OK;
		t->count++;
	}
	view_names_end(&it);
}

/* A mailbox runs its script with its owner's rights, so a user must not pass a script to another owner. */
static bool keeps_scripts_with_owner(struct mailbox_call *c, struct store_view *v, const struct rename_pair *pairs,
                                     size_t count)
{
	const struct attribute script = { .name = BYTES_LIT(METADATA_EVENT_SCRIPT) };

	if (names_same_owner(pairs[0].from, pairs[0].to) || names_administers(&c->user->names, pairs[0].to))
		return true;
	for (size_t i = 0; i < count; i++) {
		struct bytes value;
		struct mailbox m;

		if (store_view_mailbox(v, pairs[i].from, &m, NULL) == STORE_OK &&
		    store_view_attribute(v, m.id, &script, &value, NULL) != STORE_NO_MAILBOX)
			return mail_fail(c->error, MAIL_DENIED,
			                 "a mailbox with " METADATA_EVENT_SCRIPT
			                 " cannot get another owner: remove the entry first");
	}
	return true;
}

static bool can_rename_tree(struct mailbox_call *c, struct store_view *v, struct renamed_tree *t)
{
	/* A user is renamed together with other data, which is on one partition. */
	if (!(names_is_user_root(c->name) ? mailbox_call_has_tree(c, v) : mailbox_call_has_tree_here(c)))
		return false;
	collect_tree(c, v, c->name, ((struct renaming *)c)->to, t);
	if (t->limit.reason != NULL)
		return mail_fail_limit(c->error, &t->limit);
	if (t->count == 0)
		return mail_store_succeeded(STORE_NO_MAILBOX, c->error);
	if (t->denial.code != MAIL_OK) {
		*c->error = t->denial;
		return false;
	}
	if (t->hides_inbox)
		return mail_fail(c->error, MAIL_CANNOT, "a mailbox that is not for mail cannot become an INBOX");
	if (t->has_clash)
		return mail_fail(c->error, MAIL_EXISTS, "there is a mailbox of the new name");
	return keeps_scripts_with_owner(c, v, t->pairs, t->count);
}

/* Reduce T to the mailboxes of one partition other than that of its top. False: there is none, and T is unchanged. */
static bool keep_distant_part(struct store_view *v, struct renamed_tree *t)
{
	const size_t home = store_view_partition(v, t->pairs[0].from);
	size_t chosen = home, count = 0;

	for (size_t i = 1; i < t->count; i++) {
		const size_t partition = store_view_partition(v, t->pairs[i].from);

		if (chosen == home)
			chosen = partition;
		if (partition == chosen && partition != home) {
			t->pairs[count] = t->pairs[i];
			t->acls[count++] = t->acls[i];
		}
	}
	if (count > 0)
		t->count = count;
	return count > 0;
}

/* When a tree moves up, a new name can be inside the old tree, and the next step would rename that mailbox again. */
static bool part_leaves_tree(struct mailbox_call *c, const struct renamed_tree *t)
{
	for (size_t i = 0; i < t->count; i++) {
		if (names_is_in_tree(t->pairs[i].to, c->name))
			return mail_fail(
				c->error, MAIL_CANNOT,
				"mailboxes below it are on another partition: rename it to another name first");
	}
	return true;
}

static bool rename_tree(struct mailbox_call *c);

static void distant_part_renamed(const struct mailbox_op *op, void *arg)
{
	struct mailbox_call *c = arg;

	if (mailbox_op_succeeded(op, c->error))
		mailbox_call_run(c, rename_tree);
	else
		mail_call_end(&c->call);
}

/* An intent changes one partition. That of the top comes last and has the command's id, so a repeated command renames
 * what is left. */
static bool rename_tree(struct mailbox_call *c)
{
	struct store_view *v = mail_call_view(&c->call);
	struct renamed_tree t = { 0 };
	const bool can = v != NULL && can_rename_tree(c, v, &t);
	const bool is_part = can && keep_distant_part(v, &t);
	struct mailbox_op *op;

	store_view_close(&v);
	if (!can || (is_part && !part_leaves_tree(c, &t)))
		return false;
	if (is_part) {
		op = mailbox_op_for_server(c->user->client->shard, distant_part_renamed, c);
		op->origin = client_origin(c->user->client, &op->arena);
	} else {
		op = mailbox_call_op(c);
	}
	op->actor = c->user->names.user;
	mailbox_op_rename(op, t.pairs, t.acls, t.count);
	mailbox_op_start(op);
	return true;
}

static bool rename_inbox(struct mailbox_call *c)
{
	const struct rename_pair pair = { c->name, ((struct renaming *)c)->to };
	struct store_view *v = mail_call_view(&c->call);
	const bool can = v != NULL && keeps_scripts_with_owner(c, v, &pair, 1);
	struct mailbox m;
	const uint64_t messages = can && store_view_mailbox(v, pair.from, &m, NULL) == STORE_OK ? m.exists : 0;
	struct mailbox_op *op;

	store_view_close(&v);
	if (!can)
		return false;
	op = mailbox_call_op(c);
	mailbox_op_rename_inbox(op, pair.from, pair.to, c->target.acl, messages);
	mailbox_op_start(op);
	return true;
}

/* The new name is free, and the user may create a mailbox there. */
static bool rename_to_free_name(struct mailbox_call *c)
{
	return is_own_inbox(c->user, c->name) ? rename_inbox(c)
	                                      : mailbox_call_ask(c, MEMBER_BELOW, c->name, rename_tree);
}

/* Whether the user may rename the mailboxes below LEVEL, which is no mailbox. They must see the level in a list, and
 * without a parent that decides for the tree they need the right in every mailbox. A mailbox that IS_HIDDEN from them
 * is refused like a level in which they lack that right. */
static bool may_rename_level(const struct mail_user *u, struct store_view *v, struct bytes level, bool is_hidden,
                             struct mail_error *e)
{
	bool is_listed = false, has_all_rights = !is_hidden;
	struct buffer prefix = { 0 };
	struct view_names it;
	struct bytes name;
	mailbox_id_t id;
	struct mailbox m;
	size_t count = 0;

	buffer_add(&prefix, level);
	buffer_add_u8(&prefix, '.');
	store_view_names(v, buffer_bytes(&prefix), &it);
	while (count <= RENAME_MAX && view_names_next(&it, &name, &id)) {
		acl_rights_t rights = 0;

		if (!names_is_below(name, level))
			continue;
		if (store_view_mailbox_by_id(v, id, &m, NULL) == STORE_OK)
			rights = mail_rights(u, name, m.acl);
		is_listed = is_listed || access_grants(MAY_LIST, rights);
		has_all_rights = has_all_rights && access_grants(MAY_RENAME, rights);
		count++;
	}
	view_names_end(&it);
	buffer_fini(&prefix);
	return (is_listed && has_all_rights) || mail_allows(MAY_RENAME, is_listed ? ACL_LOOKUP : 0, e);
}

/* Whether the user may rename FROM, or the mailboxes below it if FROM itself is no mailbox. */
static bool may_rename(const struct mail_user *u, struct bytes from, struct mail_error *e)
{
	const bool is_own = names_administers(&u->names, from) || names_is_owner(&u->names, from, u->names.user);
	struct fault why;
	struct store_view *v = mail_view(u, &why);
	struct mailbox m;
	const enum store_result result = v != NULL ? store_view_mailbox(v, from, &m, &why) : STORE_FAILED;
	const acl_rights_t rights = result == STORE_OK ? mail_rights(u, from, m.acl) : 0;
	bool may;

	if (result == STORE_FAILED)
		may = mail_fail_with(e, &why);
	else if (result == STORE_NO_MAILBOX)
		may = is_own || may_rename_level(u, v, from, false, e);
	else if (access_decide(MAY_RENAME, rights) == ACCESS_HIDDEN)
		may = may_rename_level(u, v, from, true, e);
	else
		may = mail_allows(MAY_RENAME, rights, e);
	store_view_close(&v);
	if (may && !is_own && names_is_user_root(from))
		return mail_fail(e, MAIL_CANNOT, "somebody else's INBOX is not renamed");
	return may;
}

bool mail_rename_is_possible(const struct mail_user *u, struct bytes from, struct bytes to, size_t partition,
                             struct mail_error *e)
{
	struct fault why;

	if (bytes_equal(from, to))
		return mail_fail(e, MAIL_EXISTS, "that is its name");
	if (partition != PARTITION_NONE && !may_rename(u, from, e)) /* the next error reveals where it is */
		return false;
	if (partition != PARTITION_NONE && partition != placement_of(u->server, from))
		return mail_fail(e, MAIL_CANNOT, "a mailbox gets another name or another partition, not both");
	if (names_is_below(to, from) && !is_own_inbox(u, from))
		return mail_fail(e, MAIL_CANNOT, "a mailbox cannot go below itself");
	if (bytes_ends(from, BYTES_LIT("!user"))) /* its mailboxes would move without the users' other data */
		return mail_fail(e, MAIL_CANNOT, "the users of a domain are renamed one at a time");
	if (names_is_user_root(to) && !names_check_new_owner(&u->names, to, &why))
		return mail_fail(e, MAIL_CANNOT, "%s", why.what);
	return true;
}

/* Any mailbox that is now below the new name may have been renamed by the first attempt. */
static bool repeat_renaming(struct mailbox_call *c)
{
	struct store_view *v = mail_call_view(&c->call);
	struct renamed_tree t = { 0 };

	if (v == NULL)
		return false;
	collect_tree(c, v, ((struct renaming *)c)->to, c->name, &t);
	store_view_close(&v);
	for (size_t i = 0; i < t.count; i++)
		t.pairs[i] = (struct rename_pair){ .from = t.pairs[i].to, .to = t.pairs[i].from };
	return mailbox_call_repeat(c, t.pairs, t.count);
}

static bool begin_renaming(struct mailbox_call *c)
{
	const struct bytes to = ((struct renaming *)c)->to;

	if (c->user->client->is_repeated)
		return repeat_renaming(c);
	return mail_rename_is_possible(c->user, c->name, to, PARTITION_NONE, c->error) &&
	       may_rename(c->user, c->name, c->error) && create_check(c, to, true, rename_to_free_name);
}

void mail_rename(const struct mail_user *u, struct bytes from, struct bytes to, mail_done_fn *done)
{
	struct renaming *x = mailbox_call_new(sizeof(*x), u, from, done);

	x->to = arena_copy(&x->c.call.arena, to);
	mailbox_call_run(&x->c, begin_renaming);
}
