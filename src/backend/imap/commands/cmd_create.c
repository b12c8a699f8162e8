/* CREATE (RFC 3501 section 6.3.3; RFC 6154 section 3). */
#include "answer.h"
#include "dispatch.h"
#include "mail_mailbox.h"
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

static void mailbox_created(struct client *c, const struct mail_result *r)
{
	struct session *s = (struct session *)c;

	if (r->error.code == MAIL_OK) {
		(void)answer_ok(s->cmd, "made");
		add_mailbox_id(s);
	} else {
		(void)answer_error(s, s->cmd, &r->error);
	}
	session_resume(s, CMD_DONE);
}

enum cmd_step cmd_create(struct session *s, struct command *cmd)
{
	struct mail_new_mailbox m = { .special_use = cmd->c.special_use, .is_private = cmd->c.is_private };

	if (!placement_is_here(s->user.server, cmd->c.partition, &m.partition))
		return answer_no(cmd, "CANNOT", "no such server or partition here; a frontend reaches other servers");
	if (!session_name(s, cmd, cmd->c.mailbox, &m.name))
		return CMD_DONE;
	mail_create(&s->user, &m, mailbox_created);
	return CMD_WANT_COMMIT;
}
