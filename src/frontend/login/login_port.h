/* login_port.h - the sockets of a login process. */
#ifndef ROOST_FRONTEND_LOGIN_LOGIN_PORT_H
#define ROOST_FRONTEND_LOGIN_LOGIN_PORT_H

extern const struct fe_part login_port_part;

#endif
