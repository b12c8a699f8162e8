/* web_session.h - the sessions of the console and the account page. Any thread.
 *
 * A session is a signed cookie, so every frontend accepts it, and logging in does not need the directory. The signature
 * covers the user's account and password hash. Its other checks are those of permit.h, with the time of the login as
 * its mark. Only logouts are stored. */
#ifndef ROOST_TOKENS_WEB_SESSION_H
#define ROOST_TOKENS_WEB_SESSION_H

#include "account.h"
#include "credential.h"
#include "users.h"

struct web_session_context {
	struct registry_txn *registry;
	const struct config *config;
	struct users *users;
	const char *purpose; /* a cookie is valid only for the purpose that it was made for */
};

/* How and when the user of a session has logged in. A zeroed struct stands for a password alone. */
struct web_login {
	enum credential_kind kind;      /* PASSWORD, SECOND_FACTOR or SINGLE_SIGN_ON */
	char id[CREDENTIAL_ID_MAX + 1]; /* of the factor; the browser can read it */
	uint64_t began_us;              /* wall clock; web_session_begin() ignores it */
};

/* Append the cookie's value for USER, who has just logged in. */
void web_session_begin(const struct web_session_context *c, const char *user, const struct web_login *login,
                       struct buffer *cookie);
/* Whether COOKIE is valid. If so, append its user to USER_R, and fill *LOGIN_R. */
bool web_session_verify(const struct web_session_context *c, struct bytes cookie, struct buffer *user_r,
                        struct web_login *login_r);

/* A number that rises whenever all of USER's sessions are ended, whatever the clocks show. */
uint64_t web_session_epoch(struct registry_txn *t, const struct config *config, struct bytes user);

/* In an update: end USER's session that began at BEGAN_US, or all their sessions so far. */
void web_session_end(struct registry_txn *t, const char *user, uint64_t began_us);
void web_session_end_all(struct registry_txn *t, const char *user);
/* In an update: also end the sessions from frontends whose clocks are ahead. Frontends of earlier releases cannot share
 * USER's cookies with the others from then on. */
void web_session_raise_generation(struct registry_txn *t, const char *user);

#endif
