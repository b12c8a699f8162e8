/* LOGIN and AUTHENTICATE (RFC 3501 sections 6.2.2 and 6.2.3, RFC 4959); and the INBOX that a user gets at his first
 * login. */
#include "answer.h"
#include "autocreate.h"
#include "dispatch.h"
#include "last_login.h"
#include "login_admins.h"
#include "login_door.h"
#include "long_name.h"
#include "policy.h"

static enum cmd_step sasl_line(struct session *s, struct command *cmd, struct bytes line);

/* A frontend says whether it is the user himself (ENABLE XLOGIN). */
static void note_login(const struct session *s)
{
	const struct identity *id = &s->identity;
	struct backend *b = s->backend;

	if (id->is_proxy ? (s->features & IMAP_F_LOGIN) != 0
	                 : login_is_own(b->cfg, bytes_of(id->authcid), bytes_of(id->user)))
		last_login_note(b, bytes_of(id->user));
}

static void created(struct client *c, const struct mail_result *r)
{
	struct session *s = (struct session *)c;

	(void)r;
	note_login(s); /* there was no INBOX before */
	session_resume(s, CMD_DONE);
}

static enum cmd_step finish_login(struct session *s, struct command *cmd)
{
	cmd->resume = finish_login;
	if (session_prefetch(s, cmd))
		return CMD_WANT_BODY;
	note_login(s);
	/* A frontend says when: his INBOX may be elsewhere. */
	if (s->identity.is_proxy ||
	    !autocreate_is_due(&s->backend->mail, bytes_of(s->identity.user), AUTOCREATE_AT_LOGIN))
		return long_name_transfer(s) ? CMD_WANT_COMMIT : CMD_DONE;
	autocreate_start(&s->client, bytes_of(s->identity.user), created);
	return CMD_WANT_COMMIT;
}

static enum cmd_step logged_in(struct session *s, struct command *cmd)
{
	session_logged_in(s);
	(void)answer_ok(cmd, "logged in");
	buffer_add_str(answer_code(cmd), "CAPABILITY ");
	session_capabilities(s, answer_code(cmd));
	return finish_login(s, cmd);
}

enum cmd_step cmd_xautocreate(struct session *s, struct command *cmd)
{
	if (!s->identity.is_proxy)
		return answer_bad(cmd, "unknown command");
	(void)answer_ok(cmd, "done");
	if (!autocreate_is_due(&s->backend->mail, bytes_of(s->identity.user), AUTOCREATE_AT_LOGIN))
		return CMD_DONE;
	autocreate_start(&s->client, bytes_of(s->identity.user), created);
	return CMD_WANT_COMMIT;
}

static enum cmd_step took(struct session *s, struct command *cmd, enum login_result result)
{
	switch (result) {
	case LOGIN_CONTINUE:
		cmd->on_line = sasl_line;
		session_write_str(s, "+ ");
		session_write(s, login_challenge(&s->login));
		session_write_str(s, "\r\n");
		return CMD_WANT_INPUT;
	case LOGIN_WAITS:
		s->client.waiting++; /* until session_login_done() */
		return CMD_WANT_COMMIT;
	case LOGIN_OK:
		return logged_in(s, cmd);
	case LOGIN_REFUSED:
		atomic_fetch_add(&s->backend->counters.login_failures, 1);
		return answer_no(cmd, "AUTHENTICATIONFAILED",
		                 login_door_is_closed(&s->login) ? LOGIN_CLOSED_TEXT : "wrong name or password");
	case LOGIN_UNAVAILABLE:
		return answer_later(cmd, s->login.cause, "UNAVAILABLE",
		                    "logins cannot be checked now, try again later");
	case LOGIN_TOO_MANY:
		return answer_later(cmd, s->login.cause, "UNAVAILABLE", LOGIN_TOO_MANY_TEXT);
	case LOGIN_MALFORMED:
		return answer_bad(cmd, "not base64");
	case LOGIN_ABORTED:
		return answer_bad(cmd, "cancelled");
	case LOGIN_NEEDS_TLS:
		return answer_no(cmd, "PRIVACYREQUIRED", "passwords are taken under TLS only");
	case LOGIN_UNKNOWN:
		break;
	}
	return answer_no(cmd, "CANNOT", "that mechanism is not offered here");
}

void session_login_done(void *arg, enum login_result result)
{
	struct session *s = arg;

	client_end_wait(&s->client);
	session_resume(s, s->state == SESSION_ENDING ? CMD_DONE : took(s, s->cmd, result));
}

static enum cmd_step sasl_line(struct session *s, struct command *cmd, struct bytes line)
{
	return took(s, cmd, login_line(&s->login, line));
}

enum cmd_step cmd_login(struct session *s, struct command *cmd)
{
	return took(s, cmd, login_password(&s->login, cmd->c.user, cmd->c.password));
}

enum cmd_step cmd_authenticate(struct session *s, struct command *cmd)
{
	return took(s, cmd, login_start(&s->login, cmd->c.mechanism, cmd->c.initial.p != NULL, cmd->c.initial));
}
