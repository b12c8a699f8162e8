/* net_interfaces.h - the addresses of this host's network interfaces. */
#ifndef ROOST_NET_NET_INTERFACES_H
#define ROOST_NET_NET_INTERFACES_H

#include "ip_address.h"

struct sockaddr;

/* It has the length 0 if A is NULL or of another family. */
struct ip_address ip_of_socket(const struct sockaddr *a);
/* Sets *HAS_R to whether an interface has ADDRESS. False: the interfaces cannot be listed. */
bool net_interfaces_have(const struct ip_address *address, bool *has_r);

#endif
