/* lmtp_commands.h - an LMTP session's commands (RFC 2033), as far as a frontend and a backend answer them alike: AUTH,
 * RSET, NOOP, VRFY, HELP, QUIT, and what is none. LHLO, STARTTLS and those that carry mail are the role's. */
#ifndef ROOST_SESSION_LMTP_COMMANDS_H
#define ROOST_SESSION_LMTP_COMMANDS_H

#include "line_session.h"
#include "lmtp_command.h"

/* CMD is lent until the return. */
typedef void lmtp_command_fn(struct line_session *s, const struct lmtp_command *cmd);

/* What a role makes of LMTP. Texts are whole replies without their line end. */
struct lmtp_class {
	struct line_class line; /* LMTP_LINE_CLASS sets what is the same for all */
	lmtp_command_fn *lhlo, *starttls, *mail, *rcpt, *data;
	lmtp_command_fn *data_at_once; /* NULL: it is unknown */
	/* RSET: the transaction is given up. */
	void (*reset)(struct line_session *s);
	/* Whether AUTH may come now. */
	bool (*may_auth)(const struct line_session *s);
	const char *vrfy, *help, *unknown;
	bool forgives; /* a command that is one makes up for the errors before it */
};

/* Members of a struct line_class. */
void lmtp_command_line(struct line_session *s, struct bytes line);
size_t lmtp_line_max(const struct line_session *s);
#define LMTP_LINE_CLASS \
	.command = lmtp_command_line, .line_max = lmtp_line_max, .challenge = "334 ", \
	.too_late = "421 4.4.2 it took too long to log in (lmtp_login_timeout_s)", \
	.too_many_logins = "421 4.7.0 too many failed logins", .too_many_errors = "421 4.7.0 too many errors"

/* Append the lines of an answer to LHLO that offer STARTTLS and AUTH, if there is something to offer. */
void lmtp_add_login_extensions(const struct line_session *s, struct buffer *to);

#endif
