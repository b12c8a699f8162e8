/* lmtp_commands.c - LMTP's commands: parsed, and handed to the role or answered. */
#include "lmtp_commands.h"

#include "list.h"

static const struct lmtp_class *class_of(const struct line_session *s)
{
	return LIST_OBJECT(s->class, const struct lmtp_class, line);
}

size_t lmtp_line_max(const struct line_session *s)
{
	(void)s;
	return LMTP_MAX_LINE;
}

void lmtp_add_login_extensions(const struct line_session *s, struct buffer *to)
{
	struct buffer words = { 0 };

	if (s->server.tls != NULL && !conn_is_tls(s->conn))
		buffer_add_str(to, "250-STARTTLS\r\n");
	login_mechanisms(&s->login, &words);
	if (words.n > 0)
		buffer_addf(to, "250-AUTH %.*s\r\n", BYTES_FMT(buffer_bytes(&words)));
	buffer_fini(&words);
}

static void do_command(struct line_session *s, const struct lmtp_command *cmd)
{
	const struct lmtp_class *class = class_of(s);

	switch (cmd->verb) {
	case LMTP_LHLO:
		class->lhlo(s, cmd);
		break;
	case LMTP_MAIL:
		class->mail(s, cmd);
		break;
	case LMTP_RCPT:
		class->rcpt(s, cmd);
		break;
	case LMTP_DATA:
		class->data(s, cmd);
		break;
	case LMTP_RSET:
		class->reset(s);
		line_session_reply(s, "250 2.0.0 ok");
		break;
	case LMTP_NOOP:
		line_session_reply(s, "250 2.0.0 ok");
		break;
	case LMTP_VRFY:
		line_session_reply(s, class->vrfy);
		break;
	case LMTP_HELP:
		line_session_reply(s, class->help);
		break;
	case LMTP_QUIT:
		line_session_end(s, "221 2.0.0 bye");
		break;
	case LMTP_AUTH:
		if (class->may_auth(s))
			line_session_login(s, login_start(&s->login, cmd->word, cmd->initial.p != NULL, cmd->initial));
		else
			line_session_reply(s, "503 5.5.1 not now");
		return;
	case LMTP_STARTTLS:
		class->starttls(s, cmd);
		break;
	case LMTP_DATA_AT_ONCE:
		if (class->data_at_once != NULL) {
			class->data_at_once(s, cmd);
			break;
		}
		[[fallthrough]];
	case LMTP_UNKNOWN:
		line_session_refuse(s, class->unknown);
		return;
	}
	if (class->forgives)
		s->errors = 0;
}

void lmtp_command_line(struct line_session *s, struct bytes line)
{
	struct lmtp_command cmd;
	struct arena a = { 0 };
	struct fault why;
	enum lmtp_parse result = lmtp_command_parse(line, &a, &cmd, &why);

	/* The reason may quote the client: fault_set() left no control characters in it. */
	if (result == LMTP_PARSE_OK)
		do_command(s, &cmd);
	else
		line_session_refusef(s, "%s 5.5.4 %s", result == LMTP_PARSE_SYNTAX ? "501" : "555", why.what);
	arena_fini(&a);
}
