/* net_interfaces.c - asks the kernel for the interfaces' addresses. */
#include "net_interfaces.h"

#include <ifaddrs.h>
#include <netinet/in.h>
#include <string.h>

struct ip_address ip_of_socket(const struct sockaddr *a)
{
	if (a != NULL && a->sa_family == AF_INET)
		return ip_address_of(bytes_make(&((const struct sockaddr_in *)(const void *)a)->sin_addr, 4));
	if (a != NULL && a->sa_family == AF_INET6)
		return ip_address_of(bytes_make(&((const struct sockaddr_in6 *)(const void *)a)->sin6_addr, 16));
	return (struct ip_address){ 0 };
}

bool net_interfaces_have(const struct ip_address *address, bool *has_r)
{
	struct ifaddrs *all;

	if (getifaddrs(&all) != 0)
		return false;
	*has_r = false;
	for (const struct ifaddrs *i = all; i != NULL; i = i->ifa_next) {
		const struct ip_address own = ip_of_socket(i->ifa_addr);

		if (own.n == address->n && memcmp(own.bytes, address->bytes, own.n) == 0)
			*has_r = true;
	}
	freeifaddrs(all);
	return true;
}
