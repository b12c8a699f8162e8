/* managesieve_front.h - what a ManageSieve session is on a frontend and on a backend alike: input with its limits,
 * timeouts, capabilities, TLS and the login. The role embeds it and does the commands about scripts, one at a time. On
 * the connection's loop. */
#ifndef ROOST_SESSION_MANAGESIEVE_FRONT_H
#define ROOST_SESSION_MANAGESIEVE_FRONT_H

#include "inflight.h"
#include "line_session.h"
#include "managesieve_command.h"

#define MANAGESIEVE_IMPLEMENTATION "\"IMPLEMENTATION\" \"Roost\"\r\n"

struct managesieve_front;

/* After either of the first two nothing is read until the role has answered, at once or later. */
struct managesieve_role {
	void (*logged_in)(struct managesieve_front *f);
	/* CMD and its LINE are borrowed until return. */
	void (*command)(struct managesieve_front *f, const struct managesieve_command *cmd, struct bytes line);
	/* The connection is gone: free the session. */
	void (*closed)(struct managesieve_front *f);
	bool serves_frontends;
	/* The input begins at a command, also before the login. It may consume lines that precede it. False: nothing is
	 * read until the connection's next on_input. May be NULL. */
	bool (*may_read)(struct managesieve_front *f);
	/* Whether the next command has to stay in the input; the role calls line.class->resume later. May be NULL. */
	bool (*must_wait)(struct managesieve_front *f);
	/* As must_wait() of a login_class. May be NULL. */
	bool (*login_must_wait)(struct managesieve_front *f, struct bytes authcid, struct bytes authzid);
};

struct managesieve_front {
	struct line_session line;
	const struct managesieve_role *role;
	struct inflight_share share; /* of a large command while the role works on it */
	const char *refusal;         /* the answer to the command that is being skipped; NULL: none is */
	const char *no_room;         /* instead: the memory budget's refusal of it */
	uint64_t to_skip;            /* bytes of it, up to the end of a literal */
	struct audit_event *audit;   /* of the command that the role works on; may be NULL */
	struct arena audit_arena;
	bool is_reading, awaits_script;
};

/* F is zeroed; it takes the events of CONN. The role then greets, or ends the session with line_session_end(). */
void managesieve_init(struct managesieve_front *f, const struct managesieve_role *role,
                      const struct line_server *server, struct conn *conn);
void managesieve_greet(struct managesieve_front *f);

/* Each answers, unless the session is ending. The next command may begin from within. */
void managesieve_answer(struct managesieve_front *f, const char *status, const char *text);
/* LINES are complete, and may be none. */
void managesieve_answer_lines(struct managesieve_front *f, struct bytes lines);
/* Instead of OK to a login: the client is nobody again. */
void managesieve_refuse_login(struct managesieve_front *f, const char *status, const char *text);

/* Append " IMAPSIEVE=URL" (RFC 6785 section 2.1) for the IMAP client on CONN, unless no URL is known. */
void managesieve_add_imap_capability(struct buffer *to, const struct config *c, const struct conn *conn);

#endif
