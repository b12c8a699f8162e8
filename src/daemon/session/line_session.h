/* line_session.h - what a POP3 or LMTP session is on a frontend and on a backend alike: a client that sends one command
 * a line and gets an answer, logs in with lines of base64, and is sent away after too many errors.
 *
 * The owner (pop3_session.c, fe_pop3_session.c, lmtp_session.c, fe_lmtp_session.c) embeds a struct line_session. It
 * decides when a line is read, by calling line_session_read(), and does the commands; limits of a line, the login's
 * steps and the words for its results are here. On the connection's loop. */
#ifndef ROOST_SESSION_LINE_SESSION_H
#define ROOST_SESSION_LINE_SESSION_H

#include <stdatomic.h>

#include "config.h"
#include "conn.h"
#include "login.h"

enum line_state {
	LINE_COMMAND, /* lines are commands, AUTH among them */
	LINE_SASL,    /* a line is the client's answer in AUTH */
	LINE_LOGIN,   /* it is not yet said whether the client is who it says; nothing is read */
	LINE_ENDING,  /* conn_close() was called */
	LINE_OWNERS,  /* from here on: the owner's states */
};

struct line_session;

/* What the sessions of one protocol and role have in common. Texts are whole replies without their line end. */
struct line_class {
	const struct login_class *login; /* its done is line_session_login_done */
	/* LINE is a command without its line end, as a string too; wiped afterwards. */
	void (*command)(struct line_session *s, struct bytes line);
	/* Whether the command LINE has to stay in the input for now; the owner then reads again later. May be NULL. */
	bool (*must_wait)(struct line_session *s, struct bytes line);
	/* s->identity is set, the state is LINE_COMMAND: answer. */
	void (*logged_in)(struct line_session *s);
	/* A login that had to wait has its answer: read on. */
	void (*resume)(struct line_session *s);
	/* Longest command with its line end, bytes. Lines of a login may have LOGIN_LINE_MAX in any case. */
	size_t (*line_max)(const struct line_session *s);
	/* NULL: a challenge is one line that begins with CHALLENGE. */
	void (*send_challenge)(struct line_session *s, struct bytes base64);

	const char *challenge;          /* what stands before the base64 of a challenge */
	const char *const *login_texts; /* by enum login_result, from LOGIN_REFUSED to LOGIN_NEEDS_TLS */
	const char *login_closed;       /* NULL, or the refusal if login_door_is_closed() */
	unsigned login_errors;          /* 1 << enum login_result: those that count as errors */
	const char *too_many_logins, *too_many_errors, *too_long, *too_late;
	unsigned errors_max; /* with so many the session ends */
};

/* What the role has for its sessions; lent for their life. */
struct line_server {
	const struct config *config;
	const char *name; /* in the greeting */
	struct login_service *login_service;
	struct tls_context *tls; /* NULL: TLS is not configured */
	atomic_uint_fast64_t *login_failures;
	atomic_uint_fast64_t *limits_hit; /* counts lines that are too long; NULL: nobody does */
	struct inflight *inflight;        /* NULL: the daemon has no memory budget */
	const bool *wants_causes;         /* whether the client has asked for them (cause_line.h); NULL at a frontend */
};

struct line_session {
	const struct line_class *class;
	struct line_server server;
	struct conn *conn; /* lent until on_closed */
	unsigned state;    /* enum line_state, or one of the owner's */
	unsigned errors;   /* commands refused; an owner that forgives sets it to 0 */
	struct identity identity;
	struct login login;
};

/* S is zeroed. CLASS lives for ever; SERVER is copied. */
void line_session_init(struct line_session *s, const struct line_class *class, const struct line_server *server,
                       struct conn *conn);
/* The connection is gone. */
void line_session_fini(struct line_session *s);

/* Change the state; LINE_ENDING is never left. */
void line_session_enter(struct line_session *s, unsigned state);
/* TEXT is ours: a whole reply without its line end. */
void line_session_reply(struct line_session *s, const char *text);
void line_session_replyf(struct line_session *s, const char *fmt, ...) __attribute__((format(printf, 2, 3)));
/* The next reply is a temporary error with CAUSE. */
void line_session_report_cause(struct line_session *s, enum cause cause);
/* Reply, and count an error; the session ends if that is one too many. */
void line_session_refuse(struct line_session *s, const char *text);
void line_session_refusef(struct line_session *s, const char *fmt, ...) __attribute__((format(printf, 2, 3)));
/* Reply, unless TEXT is NULL, and close the connection. Nothing where it is ending already. */
void line_session_end(struct line_session *s, const char *text);

/* Read one line from the connection and do what it says: a step of the login in LINE_SASL, else a command. False: none
 * is complete, it has to wait, the output is full, or it was too long and the session ends. */
bool line_session_read(struct line_session *s);
/* Pipelined commands run for one slice, and continue in the user's next turn. Call the first function before a loop
 * over commands, and the second before each command. If that returns false, on_input is called again later. */
uint64_t line_session_slice_end(void);
bool line_session_has_time(struct line_session *s, uint64_t until_ns);
/* Whether a complete line waits in the input. */
bool line_session_has_line(const struct line_session *s);
/* A step of the login has RESULT: answer it. */
void line_session_login(struct line_session *s, enum login_result result);
/* The same for one that had to wait: done() of a login_class. */
void line_session_login_done(void *line_session, enum login_result result);
/* timed_out() of a login_class: ends the session with the class's TOO_LATE. */
void line_session_login_timed_out(void *line_session);
/* The members of a login_class that all line sessions have; KEY is its timeout_key. */
#define LINE_LOGIN_CLASS(key) \
	.done = line_session_login_done, .timeout_key = (key), .timed_out = line_session_login_timed_out
/* Drop the identity and await a login again. */
void line_session_log_out(struct line_session *s);

#endif
