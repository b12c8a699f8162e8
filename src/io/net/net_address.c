/* net_address.c - one reader of addresses for every key, and one way to listen at them. */
#include "net_address.h"

#include <arpa/inet.h>
#include <errno.h>
#include <netdb.h>
#include <netinet/in.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "alloc.h"
#include "conn_private.h"
#include "inherited.h"
#include "net_cure.h"
#include "words.h"

/* With or without a zone, as in fe80::1%eth0. */
static bool is_ipv6(struct bytes host)
{
	char text[INET6_ADDRSTRLEN] = { 0 };
	struct in6_addr a;

	host = bytes_sub(host, 0, bytes_find(host, '%'));
	if (host.n >= sizeof(text) || bytes_find(host, '\0') < host.n)
		return false;
	if (host.n > 0)
		memcpy(text, host.p, host.n);
	return inet_pton(AF_INET6, text, &a) == 1;
}

/* Take ADDRESS apart; *PORT_R is what follows the host, its colon included. */
static struct bytes read_host(struct bytes address, struct bytes *port_r)
{
	size_t colon = bytes_rfind(address, ':'), close = bytes_find(address, ']');

	if (address.n > 0 && address.p[0] == '[' && close < address.n) {
		*port_r = bytes_from(address, close + 1);
		return bytes_sub(address, 1, close - 1);
	}
	if (bytes_find(address, ':') < colon && !is_ipv6(bytes_sub(address, 0, colon)))
		colon = address.n;
	*port_r = bytes_from(address, colon);
	return bytes_sub(address, 0, colon);
}

bool net_address_split(const char *address, char host_r[NET_HOST_MAX], unsigned *port_r, struct fault *why)
{
	struct bytes after, host = read_host(bytes_of(address), &after);
	uint64_t port;

	if (host.n == 0 || host.n >= NET_HOST_MAX || bytes_find(host, '[') < host.n || bytes_find(host, ']') < host.n ||
	    after.n == 0 || after.p[0] != ':' || !bytes_to_u64(bytes_from(after, 1), 65535, &port))
		return fault_set(why, FAULT_OPERATOR, "\"%s\" is not HOST:PORT, or [IPV6]:PORT", address);
	memcpy(host_r, host.p, host.n);
	host_r[host.n] = '\0';
	*port_r = (unsigned)port;
	return true;
}

bool net_address_is_host(const char *text)
{
	struct bytes after, host = read_host(bytes_of(text), &after), word, rest = host;

	return after.n == 0 && host.n < NET_HOST_MAX && words_next(&rest, &word) && word.n == host.n &&
	       bytes_find(host, '[') == host.n && bytes_find(host, ']') == host.n;
}

struct bytes net_address_host(struct bytes address)
{
	struct bytes after;

	return read_host(address, &after);
}

char *net_address_with_port(struct bytes address, uint64_t port)
{
	struct bytes after, host = read_host(address, &after);
	bool is_v6 = bytes_find(host, ':') < host.n;

	if (after.n > 0)
		return bytes_to_str(address);
	return must_printf("%s%.*s%s:%llu", is_v6 ? "[" : "", BYTES_FMT(host), is_v6 ? "]" : "",
	                   (unsigned long long)port);
}

bool net_address_is_any(const char *address)
{
	struct bytes host = net_address_host(bytes_of(address));

	return bytes_equal_str(host, "*") || bytes_equal_str(host, "0.0.0.0") || bytes_equal_str(host, "::");
}

bool net_address_is_loopback(struct bytes address)
{
	struct bytes host = net_address_host(address);
	bool is_numeric = true; /* a name, too, can begin with "127." */

	for (size_t i = 0; i < host.n; i++)
		is_numeric = is_numeric && (host.p[i] == '.' || (host.p[i] >= '0' && host.p[i] <= '9'));
	return (is_numeric && bytes_starts(host, BYTES_LIT("127."))) || bytes_equal_str(host, "::1") ||
	       bytes_equal_nocase_str(host, "localhost");
}

void net_address_of(int fd, char text_r[NET_ADDRESS_MAX])
{
	struct sockaddr_storage addr = { 0 };
	socklen_t len = sizeof(addr);
	char host[INET6_ADDRSTRLEN] = "?";

	(void)snprintf(text_r, NET_ADDRESS_MAX, "?");
	if (getsockname(fd, (struct sockaddr *)&addr, &len) != 0)
		return;
	if (addr.ss_family == AF_INET) {
		const struct sockaddr_in *in = (const struct sockaddr_in *)&addr;

		(void)inet_ntop(AF_INET, &in->sin_addr, host, sizeof(host));
		(void)snprintf(text_r, NET_ADDRESS_MAX, "%s:%u", host, ntohs(in->sin_port));
	} else if (addr.ss_family == AF_UNIX) {
		(void)snprintf(text_r, NET_ADDRESS_MAX, "unix");
	} else {
		const struct sockaddr_in6 *in = (const struct sockaddr_in6 *)&addr;

		(void)inet_ntop(AF_INET6, &in->sin6_addr, host, sizeof(host));
		(void)snprintf(text_r, NET_ADDRESS_MAX, "[%s]:%u", host, ntohs(in->sin6_port));
	}
}

void net_address_of_conn(const struct conn *c, char text_r[NET_ADDRESS_MAX])
{
	uv_os_fd_t fd;

	(void)snprintf(text_r, NET_ADDRESS_MAX, "?");
	if (uv_fileno((const uv_handle_t *)&c->tcp, &fd) == 0)
		net_address_of(fd, text_r);
}

/* Listening. */

/* One socket's address, of those that the addresses given stand for. */
struct place {
	struct sockaddr_storage addr;
	socklen_t len;
	size_t word; /* which of the addresses given stands for it */
};

struct places {
	struct place at[NET_LISTEN_MAX];
	size_t count;
	bool is_trial; /* bind to any free port, and do not listen */
};

static in_port_t port_of(const struct sockaddr_storage *addr)
{
	return addr->ss_family == AF_INET6 ? ((const struct sockaddr_in6 *)addr)->sin6_port
	                                   : ((const struct sockaddr_in *)addr)->sin_port;
}

static void set_port(struct sockaddr_storage *addr, in_port_t port)
{
	if (addr->ss_family == AF_INET6)
		((struct sockaddr_in6 *)addr)->sin6_port = port;
	else
		((struct sockaddr_in *)addr)->sin_port = port;
}

static in_port_t bound_port(int fd)
{
	struct sockaddr_storage addr = { 0 };
	socklen_t len = sizeof(addr);

	return getsockname(fd, (struct sockaddr *)&addr, &len) == 0 ? port_of(&addr) : 0;
}

static bool is_any(const struct place *p)
{
	return p->addr.ss_family == AF_INET6
	               ? IN6_IS_ADDR_UNSPECIFIED(&((const struct sockaddr_in6 *)&p->addr)->sin6_addr)
	               : ((const struct sockaddr_in *)&p->addr)->sin_addr.s_addr == INADDR_ANY;
}

static bool is_loopback(int fd)
{
	char address[NET_ADDRESS_MAX];

	net_address_of(fd, address);
	return net_address_is_loopback(bytes_of(address));
}

/* Whether another place has the connections of P: an address may be given twice, and beside all addresses. */
static bool is_covered(const struct places *all, const struct place *p)
{
	for (const struct place *o = all->at; o < all->at + all->count; o++) {
		bool is_same = o->len == p->len && memcmp(&o->addr, &p->addr, p->len) == 0;

		if (is_same ? o < p
		            : is_any(o) && !is_any(p) && o->addr.ss_family == p->addr.ss_family &&
		                      port_of(&o->addr) == port_of(&p->addr))
			return true;
	}
	return false;
}

/* Whether an IPv4 place has the port of P, which is then for IPv6 alone. */
static bool has_ipv4_beside(const struct places *all, const struct place *p)
{
	for (size_t i = 0; i < all->count; i++) {
		if (all->at[i].addr.ss_family == AF_INET && port_of(&all->at[i].addr) == port_of(&p->addr))
			return true;
	}
	return false;
}

/* FD listens at ADDR now. A socket that this process was given takes its place. False: see errno. */
static bool bind_or_inherit(int *fd, const struct sockaddr *addr, socklen_t len)
{
	int given = inherited_find(*fd, addr, len);

	if (given < 0)
		return bind(*fd, addr, len) == 0 && listen(*fd, SOMAXCONN) == 0;
	(void)close(*fd);
	*fd = given;
	return true;
}

/* At P with PORT. -1: see errno. */
static int listen_at(const struct places *all, const struct place *p, in_port_t port)
{
	struct sockaddr_storage addr = p->addr;
	int one = 1, rc;
	int fd = socket(addr.ss_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);

	if (fd < 0)
		return -1;
	set_port(&addr, all->is_trial ? 0 : port);
	if (setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &one, sizeof(one)) == 0 &&
	    (addr.ss_family != AF_INET6 || !has_ipv4_beside(all, p) ||
	     setsockopt(fd, IPPROTO_IPV6, IPV6_V6ONLY, &one, sizeof(one)) == 0) &&
	    (all->is_trial ? bind(fd, (const struct sockaddr *)&addr, p->len) == 0
	                   : bind_or_inherit(&fd, (const struct sockaddr *)&addr, p->len)))
		return fd;
	rc = errno;
	(void)close(fd);
	errno = rc;
	return -1;
}

static bool add_places(struct places *to, const char *address, size_t word, struct fault *why)
{
	const struct addrinfo hints = { .ai_socktype = SOCK_STREAM, .ai_flags = AI_PASSIVE | AI_NUMERICSERV };
	struct addrinfo *found = NULL;
	char host[NET_HOST_MAX], port_text[8];
	unsigned port;
	int rc;

	if (!net_address_split(address, host, &port, why))
		return false;
	(void)snprintf(port_text, sizeof(port_text), "%u", port);
	rc = getaddrinfo(strcmp(host, "*") == 0 ? NULL : host, port_text, &hints, &found);
	if (rc != 0)
		return fault_set(why, FAULT_OPERATOR, "%s: cannot listen: %s" NET_CURE_NAME, address,
		                 rc == EAI_SYSTEM ? strerror(errno) : gai_strerror(rc));
	for (const struct addrinfo *a = found; a != NULL; a = a->ai_next) {
		struct place *p = &to->at[to->count];

		if (to->count++ == NET_LISTEN_MAX)
			break;
		*p = (struct place){ .len = a->ai_addrlen, .word = word };
		memcpy(&p->addr, a->ai_addr, a->ai_addrlen);
	}
	freeaddrinfo(found);
	return to->count <= NET_LISTEN_MAX ||
	       fault_set(why, FAULT_OPERATOR, "%s: cannot listen: there are more than %d addresses", address,
	                 NET_LISTEN_MAX);
}

/* Listen at all places of the address given as WORD, N sockets being open already. How many are open then. False with
 * errno: at none, or one is taken. What this machine does not have, an address or a family, is passed over if there is
 * another. */
static bool listen_at_word(const struct places *all, size_t word, int fds_r[NET_LISTEN_MAX], size_t *n)
{
	in_port_t port = 0;
	size_t covered = 0, before = *n;
	int missing = 0;

	for (const struct place *p = all->at; p < all->at + all->count; p++) {
		int fd;

		if (p->word != word)
			continue;
		if (is_covered(all, p)) {
			covered++;
			continue;
		}
		fd = listen_at(all, p, *n > before ? port : port_of(&p->addr));
		if (fd >= 0) {
			fds_r[(*n)++] = fd;
			port = bound_port(fd);
			continue;
		}
		if (errno != EADDRNOTAVAIL && errno != EAFNOSUPPORT)
			return false;
		missing = errno;
	}
	errno = missing;
	return *n > before || covered > 0;
}

static bool find_places(struct bytes addresses, struct places *to, struct fault *why)
{
	struct bytes word;
	bool ok = true;

	for (size_t i = 0; ok && (words_next(&addresses, &word) || i == 0); i++) {
		char *address = bytes_to_str(word);

		ok = add_places(to, address, i, why);
		free(address);
	}
	return ok;
}

static size_t open_places(const char *addresses, bool is_trial, int fds_r[NET_LISTEN_MAX], struct fault *why)
{
	struct bytes rest = bytes_of(addresses), word;
	struct places all = { .is_trial = is_trial };
	size_t n = 0, main = 0;
	int fd;

	if (!find_places(rest, &all, why))
		return 0;
	for (size_t i = 0; words_next(&rest, &word); i++) {
		size_t before = n;

		if (!listen_at_word(&all, i, fds_r, &n)) {
			int err = errno;

			(void)fault_set(why, FAULT_OPERATOR, "%.*s: cannot listen: %s%s", BYTES_FMT(word),
			                strerror(err), net_cure_listen(word, err));
			while (n > 0)
				(void)close(fds_r[--n]);
			return 0;
		}
		if (n > before && is_loopback(fds_r[main]) && !is_loopback(fds_r[before]))
			main = before;
	}
	fd = fds_r[main];
	fds_r[main] = fds_r[0];
	fds_r[0] = fd;
	return n;
}

size_t net_address_listen(const char *addresses, int fds_r[NET_LISTEN_MAX], struct fault *why)
{
	return open_places(addresses, false, fds_r, why);
}

bool net_address_try(const char *addresses, struct fault *why)
{
	int fds[NET_LISTEN_MAX];
	const size_t n = open_places(addresses, true, fds, why);

	for (size_t i = 0; i < n; i++)
		(void)close(fds[i]);
	return n > 0;
}

/* Whether listening at P, one of ALL, also takes OTHER. */
static bool takes_place(const struct places *all, const struct place *p, const struct place *other)
{
	if (port_of(&p->addr) != port_of(&other->addr))
		return false;
	if (p->addr.ss_family == other->addr.ss_family)
		return is_any(p) || memcmp(&p->addr, &other->addr, p->len) == 0;
	return is_any(p) && p->addr.ss_family == AF_INET6 && !has_ipv4_beside(all, p);
}

unsigned net_address_shared_port(const char *first, const char *second)
{
	struct places a = { 0 }, b = { 0 };

	if (!find_places(bytes_of(first), &a, NULL) || !find_places(bytes_of(second), &b, NULL))
		return 0;
	for (const struct place *p = a.at; p < a.at + a.count; p++) {
		for (const struct place *q = b.at; q < b.at + b.count && port_of(&p->addr) != 0; q++) {
			if (takes_place(&a, p, q) || takes_place(&b, q, p))
				return ntohs(port_of(&p->addr));
		}
	}
	return 0;
}
