/* DELETE (RFC 3501 section 6.3.4). What is below stays, and keeps the name alive as \NonExistent; but a user's INBOX
 * goes with all that is below it, and only administrators delete that. */
#include "answer.h"
#include "ask_directory.h"
#include "selected.h"
#include "dispatch.h"
#include "limit.h"
#include "mailbox_op.h"
#include "operation.h"
#include "user_command.h"

#define DELETE_MAX 100000

static void ended(struct client *c, struct mailbox_op *op)
{
	struct session *s = (struct session *)c;
	struct store_view *v;
	struct mailbox m;
	struct fault why;

	if (op->result != STORE_OK) {
		session_resume(s, mailbox_op_answer(s, s->cmd, op));
		return;
	}
	/* Who deletes the mailbox it has selected is left without one, not disconnected. */
	v = s->state == SESSION_SELECTED ? backend_view(s->backend, &why) : NULL;
	if (v != NULL && selected_mailbox(s->selected, v, &m, &why) == STORE_NO_MAILBOX)
		session_enter(s, SESSION_AUTHED);
	store_view_close(&v);
	session_resume(s, answer_ok(s->cmd, "deleted"));
}

/* ROOT and all below it, deepest last names first. */
static struct bytes *tree(struct command *cmd, struct store_view *v, struct bytes root, size_t *count_r)
{
	struct view_names it;
	struct bytes name;
	mailbox_id_t id;
	struct bytes *names;
	size_t n = 0, at;

	store_view_names(v, root, &it);
	while (view_names_next(&it, &name, &id))
		n += bytes_equal(name, root) || names_is_below(name, root);
	view_names_end(&it);
	names = arena_array(&cmd->arena, n, sizeof(*names));
	at = n;
	store_view_names(v, root, &it);
	while (at > 0 && view_names_next(&it, &name, &id)) {
		if (bytes_equal(name, root) || names_is_below(name, root))
			names[--at] = arena_copy(&cmd->arena, name);
	}
	view_names_end(&it);
	*count_r = n;
	return names;
}

static enum cmd_step delete (struct session *s, const struct bytes *names, size_t count) {
	struct mailbox_op *op = mailbox_op_new(&s->client, ended);

	mailbox_op_delete(op, names, count);
	mailbox_op_start(op);
	return CMD_WANT_COMMIT;
}

/* A user's INBOX, with all that he has. */
static enum cmd_step delete_user(struct session *s, struct command *cmd, const struct member_directory_request *below)
{
	struct bytes internal, *names;
	struct store_view *v;
	size_t count;

	if (!ask_directory_all_here(s, cmd, below) || !session_name(s, cmd, cmd->c.mailbox, &internal) ||
	    !session_is_on_one_partition(s, cmd, internal) || (v = session_view(s, cmd)) == NULL)
		return CMD_DONE;
	names = tree(cmd, v, internal, &count);
	store_view_close(&v);
	if (count > DELETE_MAX)
		return limit_answer(s, cmd,
		                    &(struct limit_hit){ "too many mailboxes for one command", NULL, DELETE_MAX });
	return delete (s, names, count);
}

static enum cmd_step delete_mailboxes(struct session *s, struct command *cmd)
{
	struct store_view *v;
	struct bytes internal;
	struct mailbox m;
	acl_rights_t rights;
	bool is_found;

	if (!session_name(s, cmd, cmd->c.mailbox, &internal))
		return CMD_DONE;
	if ((v = session_view(s, cmd)) == NULL)
		return CMD_DONE;
	is_found = session_mailbox(s, cmd, v, internal, MAY_DELETE, &m, &rights);
	store_view_close(&v);
	if (!is_found)
		return CMD_DONE;
	if (!names_is_user_root(internal))
		return delete (s, &internal, 1);
	if (!names_administers(&s->user.names, internal))
		return answer_no(cmd, "CANNOT", "an INBOX is not deleted");
	return ask_directory(s, MEMBER_BELOW, internal, delete_user);
}

enum cmd_step cmd_delete(struct session *s, struct command *cmd)
{
	struct bytes internal;

	if (!session_name(s, cmd, cmd->c.mailbox, &internal))
		return CMD_DONE;
	if (s->client.is_repeated)
		return operation_repeat_list(s, cmd, &(struct rename_pair){ .from = internal }, 1, ended);
	return user_command(s, cmd, internal, BYTES_NONE, delete_mailboxes);
}
