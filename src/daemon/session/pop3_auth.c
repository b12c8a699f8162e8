/* pop3_auth.c - the AUTHORIZATION state of POP3: commands up to the login. */
#include "pop3_auth.h"

#include <stdlib.h>

#include "words.h"

const char *const pop3_login_texts[] = {
	[LOGIN_REFUSED] = "-ERR [AUTH] wrong name or password",
	[LOGIN_UNAVAILABLE] = "-ERR [SYS/TEMP] logins cannot be checked now, try again later",
	[LOGIN_TOO_MANY] = ("-ERR [SYS/TEMP] " LOGIN_TOO_MANY_TEXT),
	[LOGIN_MALFORMED] = "-ERR not base64",
	[LOGIN_ABORTED] = "-ERR cancelled",
	[LOGIN_UNKNOWN] = "-ERR that mechanism is not offered here",
	[LOGIN_NEEDS_TLS] = "-ERR use STLS first",
};

size_t pop3_line_max(const struct line_session *s)
{
	return (size_t)config_number(s->server.config, "pop3_max_line");
}

void pop3_greet(struct pop3_auth *a, const char *suffix)
{
	conn_set_timeout(a->line.conn, config_number(a->line.server.config, "pop3_login_timeout_s") * 1000);
	line_session_replyf(&a->line, "+OK %s Roost POP3 ready%s", a->line.server.name, suffix);
}

static void forget_name(struct pop3_auth *a)
{
	free(a->name);
	a->name = NULL;
}

void pop3_auth_fini(struct pop3_auth *a)
{
	forget_name(a);
	line_session_fini(&a->line);
}

static bool offers_tls(const struct pop3_auth *a)
{
	return a->line.server.tls != NULL && !conn_is_tls(a->line.conn) && a->line.state == LINE_COMMAND;
}

void pop3_capa(struct pop3_auth *a)
{
	struct buffer out = { 0 }, words = { 0 };

	login_mechanisms(&a->line.login, &words);
	buffer_add_str(
		&out,
		"+OK capabilities follow\r\nTOP\r\nUIDL\r\nRESP-CODES\r\nAUTH-RESP-CODE\r\nPIPELINING\r\nEXPIRE NEVER\r\n");
	if (login_takes_passwords(&a->line.login))
		buffer_add_str(&out, "USER\r\n");
	if (words.n > 0)
		buffer_addf(&out, "SASL %.*s\r\n", BYTES_FMT(buffer_bytes(&words)));
	if (offers_tls(a))
		buffer_add_str(&out, "STLS\r\n");
	buffer_add_str(&out, "IMPLEMENTATION Roost\r\n.\r\n");
	conn_write_buffer(a->line.conn, &out);
	buffer_fini(&words);
}

static void cmd_user(struct pop3_auth *a, const struct pop3_command *cmd)
{
	forget_name(a);
	if (!login_takes_passwords(&a->line.login)) {
		line_session_refuse(&a->line,
		                    offers_tls(a) ? "-ERR use STLS first" : "-ERR passwords are not taken here");
	} else if (cmd->word.n > USERS_NAME_MAX) {
		line_session_refuse(&a->line, "-ERR the name is too long");
	} else {
		a->name = bytes_to_str(cmd->word);
		/* Whoever it is: nobody shall find out which names exist. */
		line_session_reply(&a->line, "+OK and the password?");
	}
}

static void cmd_pass(struct pop3_auth *a, const struct pop3_command *cmd)
{
	if (a->name == NULL)
		line_session_refuse(&a->line, "-ERR USER first");
	else
		line_session_login(&a->line, login_password(&a->line.login, bytes_of(a->name), cmd->word));
	forget_name(a);
}

/* AUTH without a mechanism is in no RFC, but Outlook asks so. */
static void list_mechanisms(struct pop3_auth *a)
{
	struct buffer out = { 0 }, words = { 0 };
	struct bytes rest, word;

	login_mechanisms(&a->line.login, &words);
	buffer_add_str(&out, "+OK mechanisms follow\r\n");
	for (rest = buffer_bytes(&words); words_next(&rest, &word);)
		buffer_addf(&out, "%.*s\r\n", BYTES_FMT(word));
	buffer_add_str(&out, ".\r\n");
	conn_write_buffer(a->line.conn, &out);
	buffer_fini(&words);
}

static void cmd_auth(struct pop3_auth *a, const struct pop3_command *cmd)
{
	forget_name(a);
	line_session_login(&a->line, login_start(&a->line.login, cmd->word, cmd->initial.p != NULL, cmd->initial));
}

static void cmd_stls(struct pop3_auth *a)
{
	if (!offers_tls(a)) {
		line_session_refuse(&a->line, a->line.server.tls == NULL ? "-ERR TLS is not configured"
		                                                         : "-ERR TLS is on already");
		return;
	}
	forget_name(a);
	line_session_reply(&a->line, "+OK go ahead");
	conn_start_tls_server(a->line.conn, a->line.server.tls);
}

bool pop3_read_command(struct pop3_auth *a, struct bytes line, struct pop3_command *cmd_r)
{
	struct fault why;

	if (!pop3_command_parse(line, cmd_r, &why)) {
		line_session_refusef(&a->line, "-ERR %s", why.what);
		return false;
	}
	if (cmd_r->verb == POP3_UNKNOWN) {
		line_session_refuse(&a->line, "-ERR unknown command");
		return false;
	}
	return true;
}

void pop3_auth_command(struct pop3_auth *a, const struct pop3_command *cmd)
{
	switch (cmd->verb) {
	case POP3_CAPA:
		pop3_capa(a);
		break;
	case POP3_USER:
		cmd_user(a, cmd);
		break;
	case POP3_PASS:
		cmd_pass(a, cmd);
		break;
	case POP3_AUTH:
		if (cmd->word.n == 0)
			list_mechanisms(a);
		else
			cmd_auth(a, cmd);
		break;
	case POP3_STLS:
		cmd_stls(a);
		break;
	case POP3_QUIT:
		line_session_end(&a->line, "+OK bye");
		break;
	default:
		line_session_refuse(&a->line, "-ERR log in first");
		break;
	}
}
