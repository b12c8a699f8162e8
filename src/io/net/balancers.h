/* balancers.h - which connections begin with a PROXY header, and what is believed of it: the keys proxy_protocol_*
 * (docs/reference/balancers.md). The configuration decides, never what a peer sends. Any thread. */
#ifndef ROOST_NET_BALANCERS_H
#define ROOST_NET_BALANCERS_H

#include "config.h"
#include "proxy_header.h"

/* A config_check_fn. */
bool balancers_check(const struct config *c, struct fault *why);
/* Whether PEER (conn_peer()) owes a header at the service of KEY, such as "imap_listen". */
bool balancers_send_header(const struct config *c, const char *key, const char *peer);
/* PEER, of SIZE bytes, is the balancer that has sent H: put the client's address there, if H has one that means
 * something here. */
void balancers_name_client(const struct proxy_header *h, char *peer, size_t size);

#endif
