/* admission.h - an accepted socket on its way to its service; for net/ only. */
#ifndef ROOST_NET_ADMISSION_H
#define ROOST_NET_ADMISSION_H

#include "listener.h"

/* What a listener was told (listener.h). All is lent until the loops have ended, but COUNT. */
struct admission_terms {
	struct tls_context *tls;
	const struct config *config; /* NULL: there are no balancers */
	const char *key;
	listener_fn *called;
	void *arg;
	struct conn_count *count; /* the connection is counted there already */
};

/* Make a connection of FD, which is given, on LOOP. It is handed to the service or closed. Any thread. */
void admission_begin(struct loop *loop, int fd, const struct admission_terms *terms);

#endif
