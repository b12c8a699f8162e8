/* member_socket.h - the UNIX sockets at which a member serves the frontend of its own host, without TLS.
 *
 * A member has one for each advertised address, at `member_socket_dir`/HOST:PORT. Three checks take the place of the
 * certificate:
 *
 *   - HOST is the frontend's own `advertised_host`, so a member cannot imitate one of another host;
 *   - only the directory's owner can write to it, so nobody else can add, rename or link a socket;
 *   - the kernel confirms that a process of that owner listens.
 *
 * The directory's permissions decide who may connect, and every client still has to log in. Any thread. */
#ifndef ROOST_NET_MEMBER_SOCKET_H
#define ROOST_NET_MEMBER_SOCKET_H

#include "config.h"

/* False with WHY: `member_socket_dir` is invalid. */
bool member_socket_check_config(const struct config *c, struct fault *why);
/* Whether ADDRESS, as a member advertises it, is of this host and so may have a socket. */
bool member_socket_applies(const struct config *c, const char *address);

/* These require member_socket_applies(). They return a descriptor that does not block, or -1 if TCP has to be used.
 * They log a directory or a socket that fails a check. */
int member_socket_listen(const struct config *c, const char *address);
int member_socket_connect(const struct config *c, const char *address);

#endif
