/* setup_network.c - questions about this machine's names and ports, and whether other hosts answer. All of them block.
 */
#include <ifaddrs.h>
#include <netdb.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "file.h"
#include "ip_address.h"
#include "net_address.h"
#include "setup_private.h"

#define SETUP_CONNECT_S 2
#define SETUP_GREETING_S 15

static struct addrinfo *resolve_for_setup(const char *host, int flags)
{
	const struct addrinfo hints = { .ai_socktype = SOCK_STREAM, .ai_flags = flags };
	struct addrinfo *all;

	return getaddrinfo(host, NULL, &hints, &all) == 0 ? all : NULL;
}

const char *setup_machine_name(struct setup *s)
{
	char own[NET_HOST_MAX] = "";
	struct addrinfo *all;
	const char *name;

	(void)gethostname(own, sizeof(own) - 1);
	name = arena_str(&s->arena, bytes_of(own));
	if (strchr(own, '.') != NULL || (all = resolve_for_setup(own, AI_CANONNAME)) == NULL)
		return name;
	if (all->ai_canonname != NULL && !bytes_starts(bytes_of(all->ai_canonname), BYTES_LIT("localhost")))
		name = arena_str(&s->arena, bytes_of(all->ai_canonname));
	freeaddrinfo(all);
	return name;
}

static struct bytes raw_address(const struct sockaddr *a)
{
	if (a != NULL && a->sa_family == AF_INET)
		return bytes_make(&((const struct sockaddr_in *)(const void *)a)->sin_addr, 4);
	if (a != NULL && a->sa_family == AF_INET6)
		return bytes_make(&((const struct sockaddr_in6 *)(const void *)a)->sin6_addr, 16);
	return BYTES_NONE;
}

static bool is_own_address(const struct sockaddr *a)
{
	const struct ip_address address = ip_address_of(raw_address(a));
	bool is_own = ip_address_is_loopback(&address);
	struct ifaddrs *all;

	if (getifaddrs(&all) != 0)
		return is_own;
	for (const struct ifaddrs *i = all; i != NULL; i = i->ifa_next)
		is_own |= bytes_equal(raw_address(i->ifa_addr), raw_address(a));
	freeifaddrs(all);
	return is_own;
}

/* Behind NAT, the machine's own name may resolve to an address that no interface has. */
bool setup_is_this_machine(struct setup *s, const char *host)
{
	struct addrinfo *all = resolve_for_setup(host, 0);
	bool is_own = false;

	if (all == NULL)
		return false;
	for (const struct addrinfo *a = all; a != NULL; a = a->ai_next)
		is_own |= is_own_address(a->ai_addr);
	freeaddrinfo(all);
	return is_own || bytes_equal_nocase_str(bytes_of(host), setup_machine_name(s));
}

static bool answers_at(const struct addrinfo *a, const char *greeting)
{
	const struct timeval to_connect = { .tv_sec = SETUP_CONNECT_S }, to_greet = { .tv_sec = SETUP_GREETING_S };
	int fd = socket(a->ai_family, SOCK_STREAM | SOCK_CLOEXEC, 0);
	bool ok = fd >= 0 && setsockopt(fd, SOL_SOCKET, SO_SNDTIMEO, &to_connect, sizeof(to_connect)) == 0 &&
	          setsockopt(fd, SOL_SOCKET, SO_RCVTIMEO, &to_greet, sizeof(to_greet)) == 0 &&
	          connect(fd, a->ai_addr, a->ai_addrlen) == 0;

	if (ok && greeting != NULL) {
		char line[512];
		const ssize_t n = read(fd, line, sizeof(line));

		ok = n > 0 && bytes_starts(bytes_make(line, (size_t)n), bytes_of(greeting));
	}
	file_close(&fd);
	return ok;
}

bool setup_answers(const char *address, const char *greeting)
{
	const struct addrinfo hints = { .ai_socktype = SOCK_STREAM };
	char host[NET_HOST_MAX];
	struct addrinfo *all;
	bool answers = false;
	unsigned port;

	if (!net_address_split(address, host, &port, NULL) ||
	    getaddrinfo(host, strrchr(address, ':') + 1, &hints, &all) != 0)
		return false;
	for (const struct addrinfo *a = all; a != NULL && !answers; a = a->ai_next)
		answers = answers_at(a, greeting);
	freeaddrinfo(all);
	return answers;
}

bool setup_port_is_free(const char *addresses, struct fault *why)
{
	int fds[NET_LISTEN_MAX];
	const size_t count = net_address_listen(addresses, fds, why);

	for (size_t i = 0; i < count; i++)
		file_close(&fds[i]);
	return count > 0;
}
