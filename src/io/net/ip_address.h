/* ip_address.h - IP addresses as numbers, and networks of them. An IPv4 address in IPv6's form (::ffff:192.0.2.1)
 * becomes the IPv4 address. Pure. */
#ifndef ROOST_NET_IP_ADDRESS_H
#define ROOST_NET_IP_ADDRESS_H

#include "bytes.h"

struct ip_address {
	uint8_t bytes[16];
	size_t n; /* 4 or 16; 0: no address */
};

struct ip_network {
	struct ip_address base;
	unsigned bits;
};

/* RAW has 4 or 16 bytes, in network order. */
struct ip_address ip_address_of(struct bytes raw);
/* "192.0.2.1" or "2001:db8::1". False: TEXT is something else. */
bool ip_address_parse(struct bytes text, struct ip_address *a_r);
/* Write "192.0.2.1:4711" or "[2001:db8::1]:4711", cut to SIZE. */
void ip_address_write(const struct ip_address *a, unsigned port, char *to, size_t size);
bool ip_address_is_loopback(const struct ip_address *a);

/* "192.0.2.0/24", "2001:db8::/32", or an address alone. False: TEXT is something else. */
bool ip_network_parse(struct bytes text, struct ip_network *n_r);
bool ip_network_has(const struct ip_network *n, const struct ip_address *a);
/* The same for texts. It is false if either is malformed. */
bool ip_network_text_has(struct bytes network, struct bytes address);
/* The same for an address and the text of a network. */
bool ip_address_is_in(const struct ip_address *a, const char *network);

/* The IPv4 address that A stands for if it has NAT64's well-known prefix (RFC 6052); otherwise A. */
struct ip_address ip_address_behind_nat64(const struct ip_address *a);
/* Whether A is a unicast address of the Internet. Loopback, private, shared, link-local, multicast and reserved ones
 * are not, nor are IPv6 addresses that stand for such an IPv4 address. */
bool ip_address_is_public(const struct ip_address *a);

#endif
