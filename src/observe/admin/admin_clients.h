/* admin_clients.h - decides by admin_networks who may use admin_listen. Not for a session's loop, because it may
 * resolve host names. */
#ifndef ROOST_ADMIN_CLIENTS_H
#define ROOST_ADMIN_CLIENTS_H

#include "config.h"

/* Whether the client at PEER (conn_peer()) is admitted. Loopback addresses and UNIX sockets always are. */
bool admin_client_is_admitted(const struct config *c, const char *peer);
/* False with WHY: a word of admin_networks is not a host name, an address or a network. */
bool admin_clients_check_config(const struct config *c, struct fault *why);

#endif
