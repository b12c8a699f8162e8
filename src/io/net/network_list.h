/* network_list.h - configuration keys that admit clients by host name, address or network. A key that is not set admits
 * everybody. The keys are read at each use, so they follow a reload. Any thread; nothing blocks. */
#ifndef ROOST_NET_NETWORK_LIST_H
#define ROOST_NET_NETWORK_LIST_H

#include "config.h"

#define NETWORK_LIST_POLL_MS 5

/* Each stands for the key of that name. */
enum network_list { ADMIN_NETWORKS, PRIVILEGED_NETWORKS, NETWORK_LISTS };

/* False with WHY: a word of one of the keys is not a host name, an address or a network. */
bool network_lists_check(const struct config *c, struct fault *why);
bool network_list_is_set(const struct config *c, enum network_list list);

/* PEER is as conn_peer() returns it. IS_PROXIED: a proxy has reported it. Otherwise loopback is always admitted. */

/* Whether LIST admits PEER, by the addresses that its host names are known to have. */
bool network_list_has(const struct config *c, enum network_list list, const char *peer, bool is_proxied);
/* Start a lookup of the host names if that answer may be out of date. True: the lookup is worth waiting for, so ask
 * again after NETWORK_LIST_POLL_MS. That ends within a few seconds. */
bool network_list_is_pending(const struct config *c, enum network_list list, const char *peer, bool is_proxied);
/* Look the host names up before a client needs them. */
void network_list_prepare(const struct config *c, enum network_list list);

#endif
