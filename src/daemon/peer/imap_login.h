/* imap_login.h - a daemon's login at a backend's IMAP port, for a user or for itself: greeting, STARTTLS where it
 * should be, AUTHENTICATE with an authorization id, and what the backend offers then. Lines go in, answers out to the
 * connection, which is the caller's. */
#ifndef ROOST_PEER_IMAP_LOGIN_H
#define ROOST_PEER_IMAP_LOGIN_H

#include "backend_login.h"
#include "buffer.h"
#include "cause_line.h"
#include "config.h"
#include "conn.h"
#include "imap_reader.h"
#include "position_line.h"
#include "sasl.h"
#include "tls.h"

enum imap_login_state {
	IMAP_LOGIN_GREETING,
	IMAP_LOGIN_STARTTLS,
	IMAP_LOGIN_AUTH,
	IMAP_LOGIN_ASKING, /* logged in; the answer to CAPABILITY is awaited */
};

/* Zero-initialise. What the first fields point to is lent for the exchange. */
struct imap_login {
	const struct config *config;
	struct tls_context *tls; /* for STARTTLS */
	const char *address;
	struct backend_login as;
	/* The backend refuses the account, with ANSWER: an operator has to know. */
	void (*on_refused)(const struct imap_login *login, struct bytes answer);
	/* Learns whether the backend accepts positions, and sends the first one before the login. May be NULL. */
	struct position_sender *position;
	enum imap_login_state state;
	struct cause_report report;
	enum cause_scope refusal; /* of a temporary error with which the login has failed */
	bool is_refused;          /* ON_REFUSED has been called */
	bool refuses_plain; /* the greeting names mechanisms, and PLAIN is not one of them: true until TLS is there */
	struct sasl_client *sasl;
	struct imap_collector input; /* for imap_login_read() */
	struct buffer capabilities;  /* of the backend, once it is over; may be empty */
};

enum imap_login_result {
	IMAP_LOGIN_MORE,
	IMAP_LOGIN_DONE,
	IMAP_LOGIN_FAILED, /* *why_r, static, says why; the connection is to be ended */
};

/* Consume the input of C until the login has ended or needs more. */
enum imap_login_result imap_login_read(struct imap_login *g, struct conn *c, const char **why_r);
/* The same for a caller that reads lines itself. LINE is borrowed. It may lead to conn_start_tls_client(), so it must
 * have been consumed before. */
enum imap_login_result imap_login_line(struct imap_login *g, struct conn *c, struct bytes line, const char **why_r);
/* The connection's on_ready(); nothing where TLS was not what it was for. */
enum imap_login_result imap_login_ready(struct imap_login *g, struct conn *c, const char **why_r);
void imap_login_fini(struct imap_login *g);

#endif
