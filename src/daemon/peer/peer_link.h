/* peer_link.h - the rule for what passes between daemons of different hosts: it is under TLS, or the configuration
 * allows it in the clear (auth_may_link()). Whoever dials another daemon asks here before it logs in. Any thread. */
#ifndef ROOST_PEER_LINK_H
#define ROOST_PEER_LINK_H

#include "config.h"
#include "conn.h"
#include "tls.h"

/* Whether TLS is begun where another daemon offers it. Who has no certificates, and allows plain text, expects peers
 * with certificates of an authority that is not known here. */
bool peer_link_uses_tls(const struct config *config);

/* Whether a login may follow on C, which was dialled at ADDRESS and is as protected as it will be. False: it is logged,
 * and the caller ends the connection with *WHY_R, which lives for ever. */
bool peer_link_may_login(const struct config *config, const struct conn *c, const char *address, const char **why_r);

/* TLS with the daemon at ADDRESS could not be begun. Logged at most once a minute for each peer. */
void peer_link_failed(const char *address, const char *why);
/* Whether one of these happened with ADDRESS within the last second: it is not worth while to dial it now. */
bool peer_link_rests(const char *address);

/* At the start of a daemon that other daemons dial at ADDRESSES, separated by blanks: log an error if it can offer them
 * no TLS and may not do without. */
void peer_link_check_listener(const struct config *config, const char *addresses);

#endif
