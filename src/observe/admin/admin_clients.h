/* admin_clients.h - decides by admin_networks who may use admin_listen. */
#ifndef ROOST_ADMIN_CLIENTS_H
#define ROOST_ADMIN_CLIENTS_H

#include "config.h"
#include "loop.h"

enum admin_access { ADMIN_REFUSED, ADMIN_ADMITTED, ADMIN_NEEDS_LOOKUP };

/* Decide about the client at PEER (conn_peer()) without blocking. Loopback addresses and UNIX sockets are always
 * admitted, on any thread. Other clients are for the loop of admin_listen only. */
enum admin_access admin_client_access(const struct config *c, const char *peer);
/* Resolve the host names, and then call DONE(ARG) on that loop. Does nothing while a lookup is running. */
void admin_clients_look_up(const struct config *c, loop_fn *done, void *arg);
/* False with WHY: a word of admin_networks is not a host name, an address or a network. */
bool admin_clients_check_config(const struct config *c, struct fault *why);

#endif
