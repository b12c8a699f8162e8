/* GETACL, MYRIGHTS, LISTRIGHTS, SETACL, DELETEACL (RFC 4314). */
#include "answer.h"
#include "dispatch.h"
#include "imap_writer.h"
#include "mail_mailbox.h"

/* Find the mailbox. False: answered. */
static bool find(struct session *s, struct command *cmd, struct bytes *internal_r, struct bytes *acl_r,
                 acl_rights_t *rights_r)
{
	struct store_view *v;
	struct mailbox m;
	bool is_found;

	if (!session_name(s, cmd, cmd->c.mailbox, internal_r) || (v = session_view(s, cmd)) == NULL)
		return false;
	is_found = session_mailbox(s, cmd, v, *internal_r, cmd->c.verb == IMAP_MYRIGHTS ? MAY_KNOW : MAY_ADMINISTER, &m,
	                           rights_r);
	if (is_found)
		*acl_r = arena_copy(&cmd->arena, m.acl);
	store_view_close(&v);
	return is_found;
}

enum cmd_step cmd_getacl(struct session *s, struct command *cmd)
{
	struct bytes internal, acl, who;
	acl_rights_t rights;
	struct buffer line = { 0 };

	if (!find(s, cmd, &internal, &acl, &rights))
		return CMD_DONE;
	buffer_add_str(&line, "* ACL ");
	imap_write_mailbox(&line, cmd->c.mailbox, s->user.names.is_utf8);
	while (acl_next_with(s->backend->cfg, &acl, &who, &rights)) {
		if (rights == 0) /* an imported entry may have no known right */
			continue;
		buffer_add_u8(&line, ' ');
		imap_write_astring(&line, mail_acl_shown_identifier(&s->user, who, &cmd->arena), false);
		buffer_add_u8(&line, ' ');
		acl_rights_show(&line, s->backend->cfg, rights);
	}
	session_send_line(s, &line);
	return answer_ok(cmd, "done");
}

enum cmd_step cmd_myrights(struct session *s, struct command *cmd)
{
	struct bytes internal, acl;
	acl_rights_t rights;
	struct buffer line = { 0 };

	if (!find(s, cmd, &internal, &acl, &rights))
		return CMD_DONE;
	buffer_add_str(&line, "* MYRIGHTS ");
	imap_write_mailbox(&line, cmd->c.mailbox, s->user.names.is_utf8);
	buffer_add_u8(&line, ' ');
	acl_rights_show(&line, s->backend->cfg, rights);
	session_send_line(s, &line);
	return answer_ok(cmd, "done");
}

/* No right is tied to another one. */
static void write_grantable(struct buffer *line, acl_rights_t always)
{
	if (always != 0)
		acl_rights_write(line, always);
	else
		buffer_add_str(line, "\"\"");
	if ((always & ACL_CREATE) != 0)
		buffer_add_u8(line, 'c');
	for (acl_rights_t bit = 1; (bit & ACL_ALL) != 0; bit <<= 1) {
		if ((always & bit) != 0)
			continue;
		buffer_add_u8(line, ' ');
		acl_rights_write(line, bit);
	}
	buffer_add_str(line, (always & ACL_CREATE) != 0 ? " d" : " c d");
}

enum cmd_step cmd_listrights(struct session *s, struct command *cmd)
{
	struct bytes internal, acl;
	acl_rights_t rights;
	struct buffer line = { 0 };

	if (!mail_acl_is_identifier(cmd->c.identifier))
		return answer_bad(cmd, "that identifier cannot be");
	if (!find(s, cmd, &internal, &acl, &rights))
		return CMD_DONE;
	buffer_add_str(&line, "* LISTRIGHTS ");
	imap_write_mailbox(&line, cmd->c.mailbox, s->user.names.is_utf8);
	buffer_add_u8(&line, ' ');
	imap_write_astring(&line, cmd->c.identifier, false);
	buffer_add_u8(&line, ' ');
	write_grantable(&line, mail_acl_fixed_rights(&s->user, internal, cmd->c.identifier));
	session_send_line(s, &line);
	return answer_ok(cmd, "done");
}

static enum cmd_step change_rights(struct session *s, struct command *cmd, enum acl_change how, acl_rights_t rights)
{
	struct bytes internal;

	if (!mail_acl_is_identifier(cmd->c.identifier))
		return answer_bad(cmd, "that identifier cannot be");
	if (!session_name(s, cmd, cmd->c.mailbox, &internal))
		return CMD_DONE;
	mail_set_acl(&s->user, internal, cmd->c.identifier, how, rights, answer_change);
	return CMD_WANT_COMMIT;
}

enum cmd_step cmd_setacl(struct session *s, struct command *cmd)
{
	struct bytes text = cmd->c.rights;
	const enum acl_change how = bytes_starts(text, BYTES_LIT("+"))   ? ACL_CHANGE_ADD
	                            : bytes_starts(text, BYTES_LIT("-")) ? ACL_CHANGE_REMOVE
	                                                                 : ACL_CHANGE_REPLACE;
	acl_rights_t letters;

	if (!acl_rights_parse(s->backend->cfg, bytes_from(text, how != ACL_CHANGE_REPLACE), &letters))
		return answer_bad(cmd, "a letter that is no right");
	return change_rights(s, cmd, how, letters);
}

enum cmd_step cmd_deleteacl(struct session *s, struct command *cmd)
{
	return change_rights(s, cmd, ACL_CHANGE_REPLACE, 0);
}
