/* net_probe.c - one short TCP connection for each address of a name. */
#include "net_probe.h"

#include <errno.h>
#include <netdb.h>
#include <poll.h>
#include <stdio.h>
#include <sys/socket.h>
#include <unistd.h>

#include "net_address.h"

static bool becomes_ready(int fd, short events, int timeout_ms)
{
	struct pollfd p = { .fd = fd, .events = events };
	int count;

	while ((count = poll(&p, 1, timeout_ms)) < 0 && errno == EINTR)
		continue;
	return count > 0;
}

static enum net_probe_result probe_socket(int fd, const struct addrinfo *a, int timeout_ms)
{
	int error = connect(fd, a->ai_addr, a->ai_addrlen) == 0 ? 0 : errno;
	socklen_t size = sizeof(error);

	if (error == EINPROGRESS &&
	    (!becomes_ready(fd, POLLOUT, timeout_ms) || getsockopt(fd, SOL_SOCKET, SO_ERROR, &error, &size) != 0))
		return NET_PROBE_UNREACHABLE;
	if (error != 0)
		return error == ECONNREFUSED ? NET_PROBE_REFUSED : NET_PROBE_UNREACHABLE;
	(void)shutdown(fd, SHUT_WR); /* it fails only if the peer has closed already */
	return becomes_ready(fd, POLLIN, timeout_ms) ? NET_PROBE_RESPONDS : NET_PROBE_SILENT;
}

enum net_probe_result net_probe(const char *address, int timeout_ms)
{
	const struct addrinfo hints = { .ai_socktype = SOCK_STREAM };
	enum net_probe_result best = NET_PROBE_UNREACHABLE;
	char host[NET_HOST_MAX], service[16];
	struct addrinfo *all;
	unsigned port;

	if (!net_address_split(address, host, &port, NULL))
		return best;
	(void)snprintf(service, sizeof(service), "%u", port);
	if (getaddrinfo(host, service, &hints, &all) != 0)
		return best;
	for (const struct addrinfo *a = all; a != NULL && best != NET_PROBE_RESPONDS; a = a->ai_next) {
		const int fd = socket(a->ai_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
		const enum net_probe_result result = fd >= 0 ? probe_socket(fd, a, timeout_ms) : NET_PROBE_UNREACHABLE;

		best = result > best ? result : best;
		if (fd >= 0)
			(void)close(fd);
	}
	freeaddrinfo(all);
	return best;
}
