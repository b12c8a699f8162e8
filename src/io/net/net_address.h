/* net_address.h - "host:port", "[v6]:port" and "*:port": taken apart, put together, listened at. Any thread.
 *
 * An IPv6 address stands in brackets. Without them the last colon begins the port if an address stands before it, as in
 * "::1:143"; otherwise there is no port. */
#ifndef ROOST_NET_ADDRESS_H
#define ROOST_NET_ADDRESS_H

#include "bytes.h"
#include "fault.h"

struct conn;

#define NET_HOST_MAX 256
/* "[v6]:port", as net_address_of() writes it. */
#define NET_ADDRESS_MAX 80

/* False with WHY: no port, a port over 65535, an empty or over-long host. PORT may be 0. The host has no brackets. */
bool net_address_split(const char *address, char host_r[NET_HOST_MAX], unsigned *port_r, struct fault *why);
/* Whether TEXT is a host without a port: a name or an address, which may have brackets. */
bool net_address_is_host(const char *text);
/* The host of ADDRESS without brackets; ADDRESS needs no port. Lent of ADDRESS. */
struct bytes net_address_host(struct bytes address);
/* ADDRESS, with PORT if it names none; the caller frees. */
char *net_address_with_port(struct bytes address, uint64_t port);
/* Whether the host is 0.0.0.0, :: or "*": one can listen there, and nobody else can call it. */
bool net_address_is_any(const char *address);

/* Whether the host is a loopback address, or the name localhost: other machines cannot call it. */
bool net_address_is_loopback(struct bytes address);

/* Listen at each of ADDRESSES, which blanks separate, and there at all that one stands for: all addresses that its name
 * has, or with "*" all of this machine, in IPv4 and IPv6. Where the machine lacks one of several that a name has, the
 * others are enough. Port 0 picks a free one, the same for all that one address stands for.
 *
 * fds_r  the sockets, which do not block; the caller closes them. The first is of the first address given that other
 *        machines can call, if there is one
 *
 * An address at which another process has listened until now, and has handed its socket over, is taken from there
 * (inherited.h).
 *
 * How many there are, at most NET_LISTEN_MAX; 0 with WHY. Resolving a name may take long. */
#define NET_LISTEN_MAX 32
size_t net_address_listen(const char *addresses, int fds_r[NET_LISTEN_MAX], struct fault *why);
/* Whether net_address_listen() could succeed if the ports were free. Opens no port. */
bool net_address_try(const char *addresses, struct fault *why);
/* A port that keeps a process from listening at both lists of addresses; 0: there is none, or a list is invalid. */
unsigned net_address_shared_port(const char *first, const char *second);
/* The address that FD is bound to. */
void net_address_of(int fd, char text_r[NET_ADDRESS_MAX]);
/* The address of this machine that C has. "?": it is not connected. */
void net_address_of_conn(const struct conn *c, char text_r[NET_ADDRESS_MAX]);

#endif
