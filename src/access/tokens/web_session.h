/* web_session.h - the sessions of the console and the account page. Any thread.
 *
 * A session is a signed cookie, so every frontend accepts it, and logging in does not need the directory. The signature
 * covers the user's account and password hash. The session therefore ends when the password changes, or the account is
 * renamed, disabled or deleted. Only logouts are stored. */
#ifndef ROOST_TOKENS_WEB_SESSION_H
#define ROOST_TOKENS_WEB_SESSION_H

#include "account.h"
#include "users.h"

/* By user name: { "before": microseconds, "ended": [microseconds...] }. A session is known by the time of its login. */
#define LOGOUT_RECORDS "logout/"

struct web_session_context {
	struct registry_txn *registry;
	const struct config *config;
	struct users *users;
	const char *purpose; /* a cookie is valid only for the purpose that it was made for */
};

/* Append the cookie's value for USER, who has just logged in. */
void web_session_begin(const struct web_session_context *c, const char *user, struct buffer *cookie);
/* If COOKIE is valid, append its user to USER_R, and return the time of its login. Otherwise return 0. */
uint64_t web_session_verify(const struct web_session_context *c, struct bytes cookie, struct buffer *user_r);

/* In an update: end USER's session that began at BEGAN_US, or all their sessions so far. */
void web_session_end(struct registry_txn *t, const char *user, uint64_t began_us);
void web_session_end_all(struct registry_txn *t, const char *user);

#endif
