/* GETACL, MYRIGHTS, LISTRIGHTS, SETACL, DELETEACL (RFC 4314). */
#include "answer.h"
#include "clock.h"
#include "dispatch.h"
#include "imap_writer.h"
#include "limit.h"
#include "login_canonical.h"
#include "mailbox_op.h"
#include "operation.h"
#include "user_name.h"

#define NAME_POLL_MS 20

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
	while (acl_next(&acl, &who, &rights)) {
		if (rights == 0) /* an imported entry may have no known right */
			continue;
		buffer_add_u8(&line, ' ');
		imap_write_astring(&line, who, false);
		buffer_add_u8(&line, ' ');
		acl_rights_write(&line, rights, true);
	}
	buffer_add_str(&line, "\r\n");
	session_write(s, buffer_bytes(&line));
	buffer_fini(&line);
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
	acl_rights_write(&line, rights, true);
	buffer_add_str(&line, "\r\n");
	session_write(s, buffer_bytes(&line));
	buffer_fini(&line);
	return answer_ok(cmd, "done");
}

static bool is_identifier(struct bytes who)
{
	for (size_t i = 0; i < who.n; i++) {
		if (who.p[i] < ' ' || who.p[i] == 0x7f)
			return false;
	}
	return who.n > 0 && who.n <= 255 && !bytes_equal_str(who, "-");
}

/* With virtual domains a user of one names those of his own without it, and his mailboxes' ACLs have whole names. */
static struct bytes whole_identifier(const struct session *s, struct command *cmd)
{
	struct bytes who = cmd->c.identifier, user = bytes_of(s->identity.user);
	struct bytes name = bytes_from(who, who.n > 0 && who.p[0] == '-');
	size_t at = bytes_rfind(user, '@');

	if (!s->user.names.virt || s->identity.is_admin || at == user.n || bytes_find(name, '@') < name.n ||
	    name.n == 0 || bytes_equal_str(name, "anyone") || bytes_equal_str(name, "anonymous") || acl_is_group(name))
		return who;
	return bytes_of(arena_printf(&cmd->arena, "%.*s%.*s", BYTES_FMT(who), BYTES_FMT(bytes_from(user, at))));
}

/* Nothing is tied but to itself; c stands for k, d for x, t and e. */
static void write_grantable(struct buffer *line, acl_rights_t always)
{
	if (always != 0)
		acl_rights_write(line, always, false);
	else
		buffer_add_str(line, "\"\"");
	if ((always & ACL_CREATE) != 0)
		buffer_add_u8(line, 'c');
	for (acl_rights_t bit = 1; (bit & ACL_ALL) != 0; bit <<= 1) {
		if ((always & bit) != 0)
			continue;
		buffer_add_u8(line, ' ');
		acl_rights_write(line, bit, false);
	}
	buffer_add_str(line, (always & ACL_CREATE) != 0 ? " d" : " c d");
}

static bool is_owner(const struct session *s, struct bytes internal, struct bytes who)
{
	struct buffer user = { 0 };
	bool is;

	names_stored_user(&s->user.names, who, &user);
	is = names_is_owner(&s->user.names, internal, buffer_bytes(&user));
	buffer_fini(&user);
	return is;
}

enum cmd_step cmd_listrights(struct session *s, struct command *cmd)
{
	struct bytes internal, acl;
	acl_rights_t rights;
	struct buffer line = { 0 };

	if (!is_identifier(cmd->c.identifier))
		return answer_bad(cmd, "that identifier cannot be");
	if (!find(s, cmd, &internal, &acl, &rights))
		return CMD_DONE;
	buffer_add_str(&line, "* LISTRIGHTS ");
	imap_write_mailbox(&line, cmd->c.mailbox, s->user.names.is_utf8);
	buffer_add_u8(&line, ' ');
	imap_write_astring(&line, cmd->c.identifier, false);
	buffer_add_u8(&line, ' ');
	write_grantable(&line, is_owner(s, internal, whole_identifier(s, cmd)) ? ACL_OWNER : 0);
	buffer_add_str(&line, "\r\n");
	session_write(s, buffer_bytes(&line));
	buffer_fini(&line);
	return answer_ok(cmd, "done");
}

static void ended(struct client *c, struct mailbox_op *op)
{
	struct session *s = (struct session *)c;

	if (op->result == STORE_OK)
		session_resume(s, answer_ok(s->cmd, "done"));
	else
		session_resume(s, mailbox_op_answer(s, s->cmd, op));
}

static void name_polled(void *arg)
{
	struct session *s = arg;
	struct command *cmd = s->cmd;
	struct timer *timer = cmd->state;

	timer_free(&timer);
	cmd->state = NULL;
	s->client.waiting--;
	if (s->state == SESSION_ENDING)
		session_resume(s, CMD_DONE);
	else
		session_resume(s, (cmd->c.verb == IMAP_SETACL ? cmd_setacl : cmd_deleteacl)(s, cmd));
}

/* With `ldap_user_attribute`, an entry under any other name than the canonical one would apply to nobody. False: the
 * command returns *STEP_R. */
static bool make_canonical(struct session *s, struct command *cmd, struct bytes *who, enum cmd_step *step_r)
{
	const struct bytes sign = bytes_sub(*who, 0, who->p[0] == '-'), given = bytes_from(*who, sign.n);
	struct buffer name = { 0 }, spelled = { 0 };
	enum canonical_result result;
	struct fault why;

	if (user_name_is_acl_keyword(given))
		return true;
	result = login_canonical_user(s->backend->login_service, given, (clock_mono_ns() - cmd->started_ns) / 1000000,
	                              &name, &why);
	if (result == CANONICAL_WAITS) {
		cmd->state = timer_new(s->client.shard->loop, name_polled, s);
		timer_start(cmd->state, NAME_POLL_MS, 0);
		s->client.waiting++;
		*step_r = CMD_WANT_COMMIT;
	} else if (result == CANONICAL_UNAVAILABLE) {
		*step_r = answer_no(cmd, "UNAVAILABLE", "the user's name cannot be looked up in LDAP: try again later");
	} else if (result == CANONICAL_REFUSED) {
		*step_r = answer_no(cmd, "CANNOT", "LDAP has no single usable name for this user");
	} else if (name.n > 0) {
		user_name_canonical(s->user.names.config, user_name_short(s->user.names.config, buffer_bytes(&name)),
		                    &spelled);
		*who = bytes_of(
			arena_printf(&cmd->arena, "%.*s%.*s", BYTES_FMT(sign), BYTES_FMT(buffer_bytes(&spelled))));
	}
	buffer_fini(&name);
	buffer_fini(&spelled);
	return result == CANONICAL_DONE;
}

/* How is '+', '-' or 0, before the letters. */
static enum cmd_step change(struct session *s, struct command *cmd, uint8_t how, acl_rights_t letters)
{
	const struct config *cfg = s->backend->cfg;
	struct bytes internal, acl, who;
	acl_rights_t rights, now;
	struct buffer to = { 0 };
	struct mailbox_op *op;
	enum cmd_step step = CMD_DONE;
	bool removes;

	if (!is_identifier(cmd->c.identifier))
		return answer_bad(cmd, "that identifier cannot be");
	/* It may have taken the right to do it away. */
	if (s->client.is_repeated && session_name(s, cmd, cmd->c.mailbox, &internal))
		return operation_repeat_list(s, cmd, &(struct rename_pair){ .to = internal }, 1, ended);
	if (!find(s, cmd, &internal, &acl, &rights))
		return CMD_DONE;
	who = whole_identifier(s, cmd);
	if (letters != 0 && how != '-' && acl_is_group(who) && s->backend->mail.names.groups == NULL)
		return answer_no(cmd, "CANNOT", "there are no groups here");
	/* An entry can always be removed by the name that it has. */
	removes = (letters == 0 || how == '-') && acl_get_for(acl, cfg, who) != 0;
	if (!removes && !make_canonical(s, cmd, &who, &step))
		return step;
	now = acl_get_for(acl, cfg, who);
	now = how == '+' ? now | letters : how == '-' ? now & ~letters : letters;
	acl_set_for(&to, acl, cfg, who, now);
	if (to.n > MAILBOX_ACL_MAX) {
		buffer_fini(&to);
		return limit_answer(s, cmd,
		                    &(struct limit_hit){ "the mailbox's ACL has too many bytes", NULL,
		                                         MAILBOX_ACL_MAX });
	}
	op = mailbox_op_new(&s->client, ended);
	mailbox_op_set_acl(op, internal, acl, buffer_bytes(&to));
	buffer_fini(&to);
	mailbox_op_start(op);
	return CMD_WANT_COMMIT;
}

enum cmd_step cmd_setacl(struct session *s, struct command *cmd)
{
	struct bytes text = cmd->c.rights;
	uint8_t how = text.n > 0 && (text.p[0] == '+' || text.p[0] == '-') ? text.p[0] : 0;
	acl_rights_t letters;

	if (!acl_rights_parse(bytes_from(text, how != 0), &letters))
		return answer_bad(cmd, "a letter that is no right");
	return change(s, cmd, how, letters);
}

enum cmd_step cmd_deleteacl(struct session *s, struct command *cmd)
{
	return change(s, cmd, 0, 0);
}
