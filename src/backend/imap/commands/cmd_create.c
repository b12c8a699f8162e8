/* CREATE (RFC 3501 section 6.3.3; RFC 6154 section 3). Levels above need not be there and are not made. The right to
 * create comes from the nearest mailbox above; a user's INBOX and shared roots are made by administrators. */
#include "answer.h"
#include "create_check.h"
#include "dispatch.h"
#include "mailbox_op.h"
#include "metadata.h"
#include "operation.h"
#include "placement.h"

/* RFC 8474 section 4.1; where the mailbox is gone again already the answer does without. */
static void add_mailbox_id(struct session *s)
{
	struct buffer internal = { 0 };
	struct fault why;
	struct mailbox m;
	struct store_view *v = backend_view(s->backend, &why);

	if (v != NULL && s->state != SESSION_ENDING &&
	    names_to_internal(&s->user.names, s->cmd->c.mailbox, &internal, &why) &&
	    store_view_mailbox(v, buffer_bytes(&internal), &m, &why) == STORE_OK) {
		buffer_add_str(answer_code(s->cmd), "MAILBOXID (");
		mail_mailbox_id(s->user.server, &m, answer_code(s->cmd));
		buffer_add_u8(answer_code(s->cmd), ')');
	}
	store_view_close(&v);
	buffer_fini(&internal);
}

static void ended(struct client *c, struct mailbox_op *op)
{
	struct session *s = (struct session *)c;

	if (op->result == STORE_OK) {
		(void)answer_ok(s->cmd, "made");
		add_mailbox_id(s);
		session_resume(s, CMD_DONE);
	} else if (op->result == STORE_CONFLICT && !op->is_refused && !op->is_unreachable) {
		session_resume(s, answer_no(s->cmd, "USEATTR", "another mailbox has that special use"));
	} else {
		session_resume(s, mailbox_op_answer(s, s->cmd, op));
	}
}

static enum cmd_step make(struct session *s, struct command *cmd, struct bytes acl)
{
	struct attribute_change use;
	struct attribute_changes uses = { .at = &use };
	struct bytes internal;
	struct mailbox_op *op;
	size_t partition;

	if (!session_name(s, cmd, cmd->c.mailbox, &internal))
		return CMD_DONE;
	/* After the check of rights, because the answer reveals where the parent is. */
	(void)placement_is_here(s->backend, cmd->c.partition, &partition);
	if (!s->identity.is_admin && partition != PARTITION_NONE && partition != placement_of(s->backend, internal))
		return answer_no(cmd, "NOPERM", "only administrators choose a partition");
	if (cmd->c.special_use.n > 0) {
		use = (struct attribute_change){ .name = BYTES_LIT(METADATA_SPECIAL_USE),
			                         .value = cmd->c.special_use,
			                         .is_set = true,
			                         .user = metadata_user(s, &cmd->arena, internal,
			                                               BYTES_LIT(METADATA_SPECIAL_USE)) };
		uses.count = 1;
		if (!metadata_use_change(s, &cmd->arena, internal, &use))
			return answer_no(cmd, "USEATTR", "no such special use, or not of this mailbox");
	}
	op = mailbox_op_new(&s->client, ended);
	op->partition = partition;
	mailbox_op_create(op, internal, acl, &uses);
	mailbox_op_start(op);
	return CMD_WANT_COMMIT;
}

enum cmd_step cmd_create(struct session *s, struct command *cmd)
{
	struct bytes internal;
	size_t partition;

	if (!placement_is_here(s->backend, cmd->c.partition, &partition))
		return answer_no(cmd, "CANNOT", "no such server or partition here; a frontend reaches other servers");
	if (!session_name(s, cmd, cmd->c.mailbox, &internal))
		return CMD_DONE;
	if (s->client.is_repeated && operation_stands(s))
		return operation_repeat_list(s, cmd, &(struct rename_pair){ .to = internal }, 1, ended);
	return create_check(s, cmd, internal, make);
}
