/* login_relay.h - the attempts that a login process decides for one connection of its frontend. On that connection's
 * loop. */
#ifndef ROOST_ACCESS_LOGIN_LOGIN_RELAY_H
#define ROOST_ACCESS_LOGIN_LOGIN_RELAY_H

#include "login.h"
#include "map.h"

struct login_message;

/* The caller sets the first two members, and zeroes the last. */
struct login_relay {
	struct login_service *service;
	struct conn *conn;
	struct map attempts;
};

/* M is of a kind from WIRE_PASSWORD to WIRE_ABANDON. */
void login_relay_handle(struct login_relay *r, const struct login_message *m);
void login_relay_fini(struct login_relay *r);

/* The name by which a frontend asks for the rules of CLASS. */
const char *login_relay_service(const struct login_class *class);

#endif
