/* smtp_sessions.h - decides whether the login of an SMTP session at the MTA is still valid.
 *
 * The MTA reports a connection with its port but without a user, and a login with its user but without the port. A
 * session is therefore valid if it has connected after its user's last login with credentials that are now void. Any
 * thread. */
#ifndef ROOST_FRONTEND_POLICY_SMTP_SESSIONS_H
#define ROOST_FRONTEND_POLICY_SMTP_SESSIONS_H

#include "config.h"
#include "permit.h"

/* Of connections and of users each. The least recently used one is forgotten, and has to log in again. */
#define SMTP_SESSIONS_MAX 50000

/* CONFIG and USERS are lent. */
struct smtp_sessions *smtp_sessions_new(const struct config *config, struct users *users);
/* Sets *S to NULL; NULL is allowed. */
void smtp_sessions_free(struct smtp_sessions **s);

/* CONNECTION identifies the client's address and port. */
void smtp_sessions_connect(struct smtp_sessions *s, struct bytes connection);
void smtp_sessions_login(struct smtp_sessions *s, const struct permit *permit);
/* End the sessions in which USER has logged in so far. */
void smtp_sessions_end(struct smtp_sessions *s, struct bytes user);
/* Whether CONNECTION may still send as USER. It may not if its connection or login was never reported. */
bool smtp_sessions_is_valid(struct smtp_sessions *s, struct bytes connection, struct bytes user);

#endif
