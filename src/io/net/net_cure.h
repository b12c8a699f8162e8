/* net_cure.h - what an operator can do about an address that cannot be used. Any thread.
 *
 * A cure is a constant text that begins with "; ", to follow the system's reason; "" where none is known. */
#ifndef ROOST_NET_CURE_H
#define ROOST_NET_CURE_H

#include "bytes.h"
#include "fault.h"

#define NET_CURE_NAME "; correct the name, add it to DNS or /etc/hosts, or check /etc/resolv.conf"

/* Listening at ADDRESS has failed with errno ERR. */
const char *net_cure_listen(struct bytes address, int err);
/* Connecting to an address of FAMILY has failed at once with errno ERR. */
const char *net_cure_dial(int family, int err);

/* False with WHY: nobody can listen at ADDRESS yet, but may when the network has come up. Other faults are left to
 * net_address_listen(). Resolving a name may take long. */
bool net_address_has_come(const char *address, struct fault *why);

#endif
