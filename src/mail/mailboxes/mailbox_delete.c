/* mailbox_delete.c - deletes one mailbox, or all mailboxes that a user has on this server. */
#include "arena_grow.h"
#include "mailbox_call.h"
#include "view_find.h"

#define DELETE_MAX 100000

static bool commit_deletion(struct mailbox_call *c, const struct bytes *names, size_t count)
{
	struct mailbox_op *op;

	if (count > DELETE_MAX)
		return mail_fail_limit(c->error,
		                       &(struct limit_hit){ "too many mailboxes for one command", NULL, DELETE_MAX });
	op = mailbox_call_op(c);
	mailbox_op_delete(op, names, count);
	mailbox_op_start(op);
	return true;
}

/* The call's name and all names below it, children before their parents. */
static struct bytes *list_tree(struct mailbox_call *c, struct store_view *v, size_t *count_r)
{
	struct bytes *names = NULL, name;
	size_t count = 0, cap = 0;
	struct view_names it;
	mailbox_id_t id;

	store_view_tree(v, c->name, &it);
	while (view_names_next(&it, &name, &id)) {
		names = arena_grow(&c->call.arena, names, count, &cap, sizeof(*names));
		names[count++] = arena_copy(&c->call.arena, name);
	}
	view_names_end(&it);
	for (size_t i = 0; i < count / 2; i++) {
		name = names[i];
		names[i] = names[count - 1 - i];
		names[count - 1 - i] = name;
	}
	*count_r = count;
	return names;
}

static bool delete_tree(struct mailbox_call *c)
{
	struct store_view *v = mail_call_view(&c->call);
	const bool is_here = v != NULL && mailbox_call_has_tree(c, v);
	size_t count = 0;
	const struct bytes *names = is_here ? list_tree(c, v, &count) : NULL;

	store_view_close(&v);
	return is_here && commit_deletion(c, names, count);
}

static bool begin_deletion(struct mailbox_call *c)
{
	struct store_view *v;
	struct mailbox m;
	acl_rights_t rights;
	bool is_found;

	if (c->user->client->is_repeated)
		return mailbox_call_repeat(c, &(struct rename_pair){ .from = c->name }, 1);
	v = mail_call_view(&c->call);
	is_found = v != NULL && mail_find(c->user, v, c->name, MAY_DELETE, &m, &rights, c->error);
	store_view_close(&v);
	if (!is_found)
		return false;
	if (!names_is_user_root(c->name))
		return commit_deletion(c, &c->name, 1);
	if (!names_administers_user(&c->user->names, c->name))
		return mail_fail(c->error, MAIL_CANNOT, "an INBOX is not deleted");
	return mailbox_call_ask(c, MEMBER_BELOW, c->name, delete_tree);
}

void mail_delete(const struct mail_user *u, struct bytes name, mail_done_fn *done)
{
	mailbox_call_run(mailbox_call_new(sizeof(struct mailbox_call), u, name, done), begin_deletion);
}
