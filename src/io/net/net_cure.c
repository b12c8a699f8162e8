/* net_cure.c - the system has one errno for an address that is late and for IPv6 that is switched off. Loopback tells
 * them apart. */
#include "net_cure.h"

#include <errno.h>
#include <netdb.h>
#include <netinet/in.h>
#include <sys/socket.h>
#include <unistd.h>

#include "net_address.h"

#define CURE_ADDRESS "; this host does not have that address: bring up its interface, or correct the address"
#define CURE_IPV6 "; this host has no IPv6: use an IPv4 address, or switch IPv6 on"

static bool is_address_missing(const struct sockaddr *address, socklen_t size)
{
	int fd = socket(address->sa_family, SOCK_STREAM | SOCK_CLOEXEC, 0);
	bool is_missing;

	if (fd < 0)
		return errno == EAFNOSUPPORT;
	is_missing = bind(fd, address, size) != 0 && errno == EADDRNOTAVAIL;
	(void)close(fd);
	return is_missing;
}

static bool host_lacks_ipv6(void)
{
	const struct sockaddr_in6 loopback = { .sin6_family = AF_INET6, .sin6_addr = IN6ADDR_LOOPBACK_INIT };

	return is_address_missing((const struct sockaddr *)&loopback, sizeof(loopback));
}

static bool is_ipv6_in_vain(struct bytes host)
{
	return bytes_find(host, ':') < host.n && host_lacks_ipv6();
}

const char *net_cure_listen(struct bytes address, int err)
{
	switch (err) {
	case EAFNOSUPPORT:
		return CURE_IPV6;
	case EADDRNOTAVAIL:
		return is_ipv6_in_vain(net_address_host(address)) ? CURE_IPV6 : CURE_ADDRESS;
	case EADDRINUSE:
		return "; stop the program that has the port (`ss -ltnp` names it), or choose another";
	case EACCES:
		return "; a port below 1024 needs CAP_NET_BIND_SERVICE, which the systemd units give";
	default:
		return "";
	}
}

const char *net_cure_dial(int family, int err)
{
	if (family == AF_INET6 && (err == EAFNOSUPPORT || err == EADDRNOTAVAIL || err == ENETUNREACH) &&
	    host_lacks_ipv6())
		return CURE_IPV6;
	return err == ENETUNREACH ? "; this host has no route there: bring up its network, or correct the address" : "";
}

bool net_address_has_come(const char *address, struct fault *why)
{
	const struct addrinfo hints = { .ai_socktype = SOCK_STREAM };
	struct addrinfo *found;
	char host[NET_HOST_MAX];
	bool has_one = false;
	unsigned port;
	int rc;

	if (!net_address_split(address, host, &port, NULL) || net_address_is_any(address) ||
	    is_ipv6_in_vain(bytes_of(host)))
		return true;
	rc = getaddrinfo(host, NULL, &hints, &found);
	if (rc != 0)
		return fault_set(why, FAULT_TRANSIENT, "%s: %s" NET_CURE_NAME, address, gai_strerror(rc));
	for (const struct addrinfo *a = found; a != NULL && !has_one; a = a->ai_next)
		has_one = !is_address_missing(a->ai_addr, a->ai_addrlen);
	freeaddrinfo(found);
	return has_one || fault_set(why, FAULT_TRANSIENT, "%s: cannot listen yet" CURE_ADDRESS, address);
}
