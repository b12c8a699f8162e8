/* backend_login.h - decides whether a login at one of Roost's backends uses the password or a server key
 * (server_key.h). Any thread. */
#ifndef ROOST_ACCESS_TOKENS_BACKEND_LOGIN_H
#define ROOST_ACCESS_TOKENS_BACKEND_LOGIN_H

#include "registry_txn.h"
#include "sasl.h"

/* A process with `restrict_backends` sends its password only while some daemon is known to lack that key. An empty or
 * unreadable registry therefore exposes nothing. */
bool backends_take_keys(struct registry_txn *t, const struct config *c);

struct backend_login {
	const char *server;             /* NULL: it is not one of Roost's */
	const char *account, *password; /* the daemon's own */
	const char *user;               /* "": the daemon acts as itself */
	uint64_t ticket;                /* for USER (ticket_store.h), or 0 */
};
/* The client's side of a daemon's login, or NULL. With a ticket, the mechanism is SASL_TICKET. */
struct sasl_client *backend_login_begin(const struct config *c, const char *mechanism, const struct backend_login *l);
/* The login at a Cyrus backend, for USER. Its account and its password are NULL if C lacks them. */
struct backend_login backend_login_at_cyrus(const struct config *c, const char *user);

#endif
