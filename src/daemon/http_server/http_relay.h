/* http_relay.h - HTTP requests that a frontend has parsed, and that its login process serves (login_wire.h). */
#ifndef ROOST_DAEMON_HTTP_SERVER_HTTP_RELAY_H
#define ROOST_DAEMON_HTTP_SERVER_HTTP_RELAY_H

#include "http_connection.h"
#include "login_channel.h"

/* In the frontend. The message borrows from X. */
struct login_message http_relay_request(const struct http_exchange *x);
/* Send the login process's response, and end X. */
void http_relay_respond(struct http_exchange *x, const struct login_message *response);

/* In the login process: the input of the new connection H begins with a WIRE_HTTP. Handlers cannot open streams. */
void http_relay_begin(struct http_connection *h);
/* The position of the registry that the frontend has sent with X, or 0. */
uint64_t http_relay_position(const struct http_exchange *x);
/* The position that the frontend has, even if it does not require it; or 0. */
uint64_t http_relay_frontend_position(const struct http_exchange *x);
/* Call FN(ARG) if the frontend has no newer version of a record in BATCH. Otherwise X is aborted. */
void http_relay_confirm(struct http_exchange *x, struct bytes batch, loop_fn *fn, void *arg);

#endif
