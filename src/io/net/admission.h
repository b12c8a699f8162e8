/* admission.h - an accepted socket on its way to its service; for net/ only. */
#ifndef ROOST_NET_ADMISSION_H
#define ROOST_NET_ADMISSION_H

#include "conn_limits.h"
#include "ip_address.h"
#include "listener.h"

/* What a listener was told (listener.h). All is lent until the loops have ended, but COUNT. */
struct admission_terms {
	struct tls_context *tls;
	bool is_tls_optional, offers_http2;
	const struct config *config; /* NULL: there are no balancers */
	const char *key;
	const struct config *deadline_config; /* NULL: there is no deadline */
	const char *deadline_key;
	const struct config *inner_config; /* NULL: the port is public */
	const char *refusal;               /* NULL: none is sent */
	listener_admit_fn *admit;          /* NULL: the service is not for mail clients */
	void *admit_arg;
	listener_fn *called;
	void *arg;
	struct ip_address socket_peer; /* empty, unless the client has come through a member's socket */
	struct conn_count *count;      /* the connection is counted there already */
};

/* Make a connection of FD, which is given, on LOOP. It is handed to the service or closed. Any thread. */
void admission_begin(struct loop *loop, int fd, const struct admission_terms *terms);
/* Count that LIMIT refuses the socket FD, and send it the service's refusal. The caller closes FD. Any thread. */
void admission_refuse(int fd, const struct admission_terms *terms, enum conn_limit limit);

#endif
