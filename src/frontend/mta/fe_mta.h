/* fe_mta.h - the services at which an MTA asks for addresses and checks logins (docs/mta.md). Their protocols have
 * neither logins nor TLS, so only this host and `mta_networks` may connect. */
#ifndef ROOST_FRONTEND_MTA_FE_MTA_H
#define ROOST_FRONTEND_MTA_FE_MTA_H

#include "fe_address.h"
#include "frontend_private.h"

/* Postfix keeps a connection for the life of a process, and fails one login if it finds it closed. */
#define MTA_IDLE_MS (3600 * 1000)
#define MTA_REQUEST_MS (60 * 1000) /* for the rest of a request that has begun */

extern const struct fe_part fe_mta_part, fe_dkim_socket_part;

void fe_socketmap_accept(struct conn *c, void *frontend);
void fe_dovecot_auth_accept(struct conn *c, void *frontend);

/* Whether the peer may use these services. If not, that is logged and C is closed. */
bool fe_mta_admit(struct frontend *fe, struct conn *c, const char *service);
/* Log that the peer has violated the protocol. */
void fe_mta_log_violation(const char *peer, const char *service);

/* A connection whose requests look up addresses. A service's own struct begins with it. Reading resumes when LOOKUP
 * wakes. */
struct mta_session {
	struct fe_session base;
	const struct mta_service *service;
	struct conn *conn;
	struct fe_lookup lookup;
	bool is_ending;
};

struct mta_service {
	const char *name;
	size_t size; /* of the service's struct, which the functions get as SESSION */
	void (*read)(struct conn *c, void *session);
	void (*abandon_request)(void *session); /* also called if there is none */
};

/* Serve C, if its peer is admitted. The session is freed when C has closed. */
void mta_session_accept(const struct mta_service *service, struct frontend *fe, struct conn *c);
void mta_session_end(struct mta_session *s);

#endif
