/* mailbox_create.c - the parent of a new name is searched level by level, first in the store and then at the directory.
 */
#include "acl_inherit.h"
#include "drained.h"
#include "mail_metadata.h"
#include "mailbox_call.h"
#include "placement.h"
#include "registry.h"
#include "strict_accounts.h"

struct creation {
	struct mailbox_call c;
	struct bytes special_use;
	size_t partition;
	size_t last_parent; /* the length of the last level that create_parent() has been called for */
	bool is_private, with_parents, may_precede_record;
};

/* Existing levels stay as they are. So does the name of a user, which a login may have given in UTF-8. */
static struct bytes new_levels(const struct mailbox_call *c, bool has_parent)
{
	return bytes_from(c->target.name, has_parent || names_is_user_root(c->target.above) ? c->target.above.n : 0);
}

/* The ACL of an INBOX, or of the top of a shared tree. */
static struct bytes first_acl(struct mailbox_call *c, bool is_private)
{
	struct buffer acl = { 0 }, owner = { 0 };

	if (names_owner(&c->user->names, c->target.name, &owner))
		acl_write_default(&acl, buffer_bytes(&owner));
	else if (!is_private)
		(void)acl_of_new_tree(c->user->server->cfg, &acl); /* it was checked at the start */
	buffer_fini(&owner);
	return arena_adopt(&c->call.arena, &acl);
}

static bool check_new_owner(const struct names *names, struct bytes internal, struct fault *why)
{
	struct buffer owner = { 0 };
	const bool ok = names_check_new_owner(names, internal, why) &&
	                (!names_owner(names, internal, &owner) ||
	                 strict_check_owner(names->config, buffer_bytes(&owner), why));

	buffer_fini(&owner);
	return ok;
}

/* ACL is that of the mailbox c->target.above, and is in the call's arena. NULL: there is no mailbox above. */
static bool decide_creation(struct mailbox_call *c, const struct bytes *acl)
{
	const struct names *names = &c->user->names;
	const bool may = acl == NULL ? names_administers(names, c->target.name)
	                             : mail_may(c->user, MAY_CREATE_BELOW, c->target.above, *acl);
	struct fault why;

	/* A user who can neither see nor create the mailbox must not learn that it exists. */
	if (c->target.is_visible || (c->target.exists && may))
		return mail_store_succeeded(STORE_EXISTS, c->error);
	if (!may)
		return mail_allows(MAY_CREATE_BELOW, 0, c->error);
	/* An administrator restores names as they were. */
	if (!names->is_admin && !names_is_canonical(new_levels(c, acl != NULL)))
		return mail_fail(c->error, MAIL_CANNOT,
		                 "the name is not modified UTF-7 in its shortest form, or holds a control character");
	/* Administrators can still rename, since that restores deleted mailboxes. */
	if (acl != NULL && !mailbox_is_mail(*acl) && !c->target.is_rename)
		return mail_fail(c->error, MAIL_CANNOT, "the mailbox above it is not for mail");
	if (acl == NULL && !check_new_owner(names, c->target.name, &why))
		return mail_fail(c->error, MAIL_CANNOT, "%s", why.what);
	c->target.has_parent = acl != NULL;
	if (acl != NULL)
		c->target.acl = acl_inherit(names->config, c->target.tree, c->target.name,
		                            (struct acl_parent){ c->target.above, *acl }, &c->call.arena);
	else
		c->target.acl = first_acl(c, false);
	return c->target.allowed(c);
}

static bool try_next_level(struct mailbox_call *c);

static bool use_remote_level(struct mailbox_call *c)
{
	const struct bytes acl = arena_copy(&c->call.arena, buffer_bytes(&c->question.found_acl));

	return c->question.is_found ? decide_creation(c, &acl) : try_next_level(c);
}

/* Copy the ACL of NAME if this server has that mailbox. FAILED: the call's error is set. */
static enum store_result find_local_acl(struct mailbox_call *c, struct bytes name, struct bytes *acl_r)
{
	struct fault why;
	struct store_view *v = mail_view(c->user, &why);
	struct mailbox m;
	const enum store_result result = v != NULL ? store_view_mailbox(v, name, &m, &why) : STORE_FAILED;

	*acl_r = result == STORE_OK ? arena_copy(&c->call.arena, m.acl) : BYTES_NONE;
	store_view_close(&v);
	if (result == STORE_FAILED)
		(void)mail_fail_with(c->error, &why);
	return result;
}

static bool try_next_level(struct mailbox_call *c)
{
	const struct bytes above = names_above(c->target.above);
	enum store_result result;
	struct bytes acl;

	if (above.n == 0)
		return decide_creation(c, NULL);
	c->target.above = above;
	result = find_local_acl(c, above, &acl);
	if (result == STORE_FAILED)
		return false;
	return result == STORE_OK ? decide_creation(c, &acl)
	                          : mailbox_call_ask(c, MEMBER_FIND, above, use_remote_level);
}

bool create_check(struct mailbox_call *c, struct bytes name, bool is_rename, mailbox_step_fn *allowed)
{
	enum store_result result;
	struct bytes acl;

	if (c->user->names.is_admin && names_is_deleted(name, NULL, NULL))
		return mail_fail(c->error, MAIL_CANNOT, "names of that form are for deleted mailboxes");
	result = find_local_acl(c, name, &acl);
	c->target.name = c->target.above = name;
	c->target.is_rename = is_rename;
	c->target.allowed = allowed;
	c->target.exists = result == STORE_OK;
	c->target.is_visible = c->target.exists && mail_may(c->user, MAY_LIST, name, acl);
	return result != STORE_FAILED && try_next_level(c);
}

/* A drained server accepts only subfolders of the mailboxes that have yet to leave it. */
static bool check_server_accepts(struct mailbox_call *c)
{
	struct registry_txn *t = registry_read();
	struct fault why;
	const bool is_open = server_check_not_drained(t, bytes_of(c->user->server->name), &why);
	struct bytes acl;

	registry_end(&t);
	return is_open || find_local_acl(c, c->target.above, &acl) == STORE_OK ||
	       mail_fail(c->error, MAIL_CANNOT, "%s", why.what);
}

/* The lowest missing level above NAME that CREATE makes. Empty: there is none. */
static struct bytes missing_parent(const struct mailbox_call *c, struct bytes name)
{
	const struct bytes parent = names_above(name);

	if (c->target.has_parent ? parent.n <= c->target.above.n : names_is_user_root(c->target.above))
		return BYTES_NONE;
	/* Users see the children of that level as those of their INBOX. */
	return bytes_ends(parent, BYTES_LIT(".INBOX")) && names_is_user_root(names_above(parent)) ? BYTES_NONE : parent;
}

/* The highest one that is still to be created. */
static struct bytes next_parent(const struct creation *x)
{
	struct bytes highest = BYTES_NONE, level = x->c.name;

	while (x->with_parents && (level = missing_parent(&x->c, level)).n > x->last_parent)
		highest = level;
	return highest;
}

static bool commit_creation(struct mailbox_call *c);

static void parent_created(const struct mailbox_op *op, void *arg)
{
	struct mailbox_call *c = arg;
	struct mail_error e;

	/* Another session may be creating a mailbox below the same parent. */
	if (mailbox_op_succeeded(op, &e) || e.code == MAIL_EXISTS) {
		mailbox_call_run(c, commit_creation);
		return;
	}
	*c->error = e;
	mail_call_end(&c->call);
}

/* This step has no operation id. If the command is repeated after it, the parent is found. */
static void create_parent(struct creation *x, struct bytes name)
{
	struct mailbox_call *c = &x->c;
	struct mailbox_op *op = mailbox_op_for_server(c->user->client->shard, parent_created, c);

	x->last_parent = name.n;
	op->origin = client_origin(c->user->client, &op->arena);
	op->is_for_client = true;
	op->actor = c->user->names.user;
	op->partition = x->partition;
	mailbox_op_also_create(op, name, c->target.acl, NULL, false, BYTES_NONE);
	mailbox_op_start(op);
}

static bool commit_creation(struct mailbox_call *c)
{
	struct creation *x = (struct creation *)c;
	const struct mail_entry entry = { BYTES_LIT(METADATA_SPECIAL_USE), x->special_use };
	struct attribute_change use;
	const struct attribute_changes uses = { .at = &use, .count = x->special_use.n > 0 };
	struct mailbox_op *op;

	/* After the check of rights, because the result reveals where the parent is. */
	if (!c->user->names.is_admin && x->partition != PARTITION_NONE &&
	    x->partition != placement_of(c->user->server, c->name))
		return mail_fail(c->error, MAIL_DENIED, "only administrators choose a partition");
	if (!check_server_accepts(c))
		return false;
	if (x->is_private && !names_administers(&c->user->names, c->name))
		return mail_fail(c->error, MAIL_DENIED,
		                 "only administrators create a mailbox without inherited rights");
	if (uses.count > 0 && !mail_metadata_change(c->user, c->name, &entry, &c->call.arena, &use, c->error))
		return false;
	if (next_parent(x).n > 0) {
		create_parent(x, next_parent(x));
		return true;
	}
	op = mailbox_call_op(c);
	op->partition = x->partition;
	op->may_precede_record = x->may_precede_record;
	op->actor = c->user->names.user;
	mailbox_op_create(op, c->name, x->is_private ? first_acl(c, true) : c->target.acl, &uses);
	mailbox_op_start(op);
	return true;
}

bool mailbox_was_created_last(const struct mail_user *u)
{
	struct operation_id *id = &u->client->operation;
	enum operation_state state = OPERATION_DONE;
	struct fault why;
	struct store_view *v = mail_view(u, &why);

	id->step = 0;
	while (v != NULL && store_view_operation(v, id, &state, &why) == STORE_OK && state == OPERATION_DONE)
		id->step++;
	store_view_close(&v);
	if (id->step % 2 == 0)
		return false;
	id->step--;
	return true;
}

static bool begin_creation(struct mailbox_call *c)
{
	if (c->user->client->is_repeated && mailbox_was_created_last(c->user))
		return mailbox_call_repeat_creation(c, ((struct creation *)c)->may_precede_record);
	return create_check(c, c->name, false, commit_creation);
}

void mail_create(const struct mail_user *u, const struct mail_new_mailbox *m, mail_done_fn *done)
{
	struct creation *x = mailbox_call_new(sizeof(*x), u, m->name, done);

	x->special_use = arena_copy(&x->c.call.arena, m->special_use);
	x->partition = m->partition;
	x->c.target.tree = m->tree;
	x->is_private = m->is_private;
	x->with_parents = m->with_parents;
	x->may_precede_record = m->may_precede_record;
	mailbox_call_run(&x->c, begin_creation);
}
