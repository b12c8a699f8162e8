/* login_port.h - the sockets of a login process. */
#ifndef ROOST_FRONTEND_LOGIN_LOGIN_PORT_H
#define ROOST_FRONTEND_LOGIN_LOGIN_PORT_H

#include "fault.h"

struct conn;
struct frontend;

/* A connection at `login_socket`. */
void login_port_accept(struct conn *c, void *frontend);
/* Listen at WORKERS_SOCKET. The API's workers act as an administrator, so they must not pass through the frontend. NULL
 * with WHY. */
struct listener *login_port_open_for_workers(struct frontend *fe, struct fault *why);

#endif
