/* login_limits.h - the login deadline, and the limits on connections per address and per user.
 *
 * A mail client's connection counts against its address until it has logged in, and against its user afterwards. An
 * address that many users share therefore needs room only for the logins in progress. On the connection's loop. */
#ifndef ROOST_LOGIN_LOGIN_LIMITS_H
#define ROOST_LOGIN_LOGIN_LIMITS_H

#include "login.h"

/* Whether the host of C is known to bring many users' connections. */
typedef bool login_exempt_fn(const struct conn *c, void *arg);
/* Count the new connection C against its address. False (logged): max_connections_per_address is reached, and the
 * address is neither trusted (login_throttle.h) nor IS_EXEMPT(ARG), which may be NULL. */
bool login_limits_admit(struct login_service *s, struct conn *c, login_exempt_fn *is_exempt, void *arg);
/* Count C against USER instead. False (logged): max_connections_per_user is reached, and nothing is changed. */
bool login_limits_count_user(struct login_service *s, struct conn *c, const char *protocol, const char *user);

/* A proxy has named the client of L's connection (conn_set_client()), between two attempts. From now on, failures count
 * against that address. */
void login_follow_client(struct login *l);

/* For login.c. Begin: start the deadline. Accept: the identity is set, so end the deadline and count the connection
 * against the user; false (logged): max_connections_per_user is reached, and nothing is changed. */
void login_limits_begin(struct login *l);
bool login_limits_accept(struct login *l);

#endif
