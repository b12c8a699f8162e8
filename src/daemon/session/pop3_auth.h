/* pop3_auth.h - the AUTHORIZATION state of a POP3 session, the same to the client on a frontend and on a backend: CAPA
 * (RFC 2449), USER and PASS (RFC 1939 section 7), AUTH (RFC 5034), STLS (RFC 2595). APOP is not offered: it needs
 * passwords in the clear on the server. */
#ifndef ROOST_SESSION_POP3_AUTH_H
#define ROOST_SESSION_POP3_AUTH_H

#include "line_session.h"
#include "login_door.h"
#include "pop3_command.h"

struct pop3_auth {
	struct line_session line;
	char *name; /* owned; what USER said; NULL: PASS may not come now */
};

/* What a role says of its sessions: the members of a struct line_class that are the same for all of POP3. */
extern const char *const pop3_login_texts[];
size_t pop3_line_max(const struct line_session *s);
#define POP3_LINE_CLASS \
	.line_max = pop3_line_max, .challenge = "+ ", .login_texts = pop3_login_texts, .login_errors = ~0u, \
	.login_closed = "-ERR [AUTH] " LOGIN_CLOSED_TEXT, .too_many_logins = "-ERR too many failed logins", \
	.too_many_errors = "-ERR too many errors", .too_long = "-ERR the line is too long", \
	.too_late = "-ERR timeout (pop3_login_timeout_s)", .errors_max = 10

/* Say +OK to one who has just connected; the time to log in begins. SUFFIX ends the line. */
void pop3_greet(struct pop3_auth *a, const char *suffix);
void pop3_auth_fini(struct pop3_auth *a);

/* Parse LINE, a command of any state. False: it is none, and was refused. */
bool pop3_read_command(struct pop3_auth *a, struct bytes line, struct pop3_command *cmd_r);
/* Do CMD for a client that is not logged in. */
void pop3_auth_command(struct pop3_auth *a, const struct pop3_command *cmd);
/* CAPA, which is answered in TRANSACTION too. */
void pop3_capa(struct pop3_auth *a);

#endif
