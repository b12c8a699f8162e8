/* fe_mta.h - the services at which an MTA asks for addresses and checks logins (docs/mta.md). Their protocols have
 * neither logins nor TLS, so only this host and `mta_networks` may connect. */
#ifndef ROOST_FRONTEND_MTA_FE_MTA_H
#define ROOST_FRONTEND_MTA_FE_MTA_H

#include "frontend_private.h"

/* Postfix keeps a connection for the life of a process, and fails one login if it finds it closed. */
#define MTA_IDLE_MS (3600 * 1000)
#define MTA_REQUEST_MS (60 * 1000) /* for the rest of a request that has begun */

void fe_socketmap_accept(struct conn *c, void *frontend);
void fe_dovecot_auth_accept(struct conn *c, void *frontend);
void fe_policy_accept(struct conn *c, void *frontend);
bool fe_mta_check_config(const struct config *config, struct fault *why);

/* Whether the peer may use these services. If not, that is logged and C is closed. */
bool fe_mta_admit(struct frontend *fe, struct conn *c, const char *service);
/* Log that the peer has violated the protocol. */
void fe_mta_log_violation(const char *peer, const char *service);

#endif
