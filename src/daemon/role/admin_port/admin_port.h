/* admin_port.h - serves admin_listen: the status pages, and the requests for the trace record, the MTA's queue and the
 * spam filter. All functions are for the main thread. */
#ifndef ROOST_ROLE_ADMIN_PORT_H
#define ROOST_ROLE_ADMIN_PORT_H

#include "role.h"

/* Listen on ADDRESSES, as net_address_listen() takes them. Clients wait until admin_serve(). NULL with WHY naming the
 * address. */
struct admin *admin_open(const char *addresses, struct fault *why);
/* The same on the Unix socket PATH, for this user and root (local_listen()). It serves only the pages. */
struct admin *admin_open_local(const char *path, struct fault *why);
/* Start the port's thread. R is borrowed until admin_close(). After a failure, A still has to be closed. */
bool admin_serve(struct admin *a, const struct role *r, struct fault *why);
/* The bound address with its real port, borrowed. */
const char *admin_address(const struct admin *a);
/* The listening sockets, borrowed, and their number. */
size_t admin_sockets(const struct admin *a, int fds_r[NET_LISTEN_MAX]);
/* Another process answers at these addresses from now on. Connected clients still get their response, and /readyz
 * reports that process as ready. Only after admin_serve() has succeeded. */
void admin_leave(struct admin *a);
/* Drop all connections. No function of the role's source runs afterwards. NULL is allowed. */
void admin_stop(struct admin *a);
/* Stop if necessary, wait for running searches, and free *A. The login service must have stopped, unless the port is
 * local. Sets *A to NULL; NULL is allowed. */
void admin_close(struct admin **a);

#endif
