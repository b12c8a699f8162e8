/* trusted_proxies.h - reverse proxies and webmail that name their clients within the protocol, and are believed because
 * the key `trusted_proxies` lists them (docs/reference/http.md). Any thread. */
#ifndef ROOST_NET_TRUSTED_PROXIES_H
#define ROOST_NET_TRUSTED_PROXIES_H

#include "config.h"
#include "conn_relay.h"

/* A config_check_fn. */
bool trusted_proxies_check(const struct config *c, struct fault *why);
/* Whether CLIENT is a listed proxy. A loopback address that somebody else has reported is none. */
bool trusted_proxies_have(const struct config *c, const struct conn_client *client);
/* CLIENT is a listed proxy: replace its address with that of the client which it reports, and mark it as proxied.
 * ADDRESSES is a list with commas, to which each proxy has appended its peer. It is read from the end, for as long as
 * it names listed proxies, because their client has written the rest. The reading also stops before an entry that is no
 * address, and before another host's loopback address. */
void trusted_proxies_follow(const struct config *c, struct bytes addresses, struct conn_client *client);

#endif
