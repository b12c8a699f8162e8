/* inherited.c - a short list: a daemon listens at few addresses. */
#include "inherited.h"

#include <fcntl.h>
#include <netinet/in.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

static int kept[INHERITED_MAX]; /* -1: it was asked for */
static size_t kept_count;
static bool was_used;

void inherited_add(const int *fds, size_t count)
{
	for (size_t i = 0; i < count; i++) {
		if (kept_count < INHERITED_MAX)
			kept[kept_count++] = fds[i];
		else
			(void)close(fds[i]);
	}
}

static bool is_any_ipv6(const struct sockaddr *addr)
{
	return addr->sa_family == AF_INET6 &&
	       IN6_IS_ADDR_UNSPECIFIED(&((const struct sockaddr_in6 *)(const void *)addr)->sin6_addr);
}

/* Whether FD, at all addresses of IPv6, leaves its port to IPv4. The system sets the same for each other address. */
static int is_ipv6_only(int fd)
{
	int value = 0;
	socklen_t len = sizeof(value);

	return getsockopt(fd, IPPROTO_IPV6, IPV6_V6ONLY, &value, &len) == 0 ? value : 0;
}

static bool listens_at(int fd, int unbound, const struct sockaddr *addr, socklen_t len)
{
	struct sockaddr_storage at = { 0 };
	socklen_t at_len = sizeof(at);

	return getsockname(fd, (struct sockaddr *)&at, &at_len) == 0 && at_len == len && memcmp(&at, addr, len) == 0 &&
	       (!is_any_ipv6(addr) || is_ipv6_only(fd) == is_ipv6_only(unbound));
}

int inherited_find(int unbound, const struct sockaddr *addr, socklen_t len)
{
	for (size_t i = 0; i < kept_count; i++) {
		int fd = kept[i];

		if (fd < 0 || !listens_at(fd, unbound, addr, len))
			continue;
		kept[i] = -1;
		was_used = true;
		return fd;
	}
	return -1;
}

bool is_memory_file(int fd)
{
	struct stat file;

	return fcntl(fd, F_GET_SEALS) >= 0 && fstat(fd, &file) == 0 && file.st_nlink == 0;
}

int inherited_take_memory(void)
{
	for (size_t i = 0; i < kept_count; i++) {
		const int fd = kept[i];

		if (fd >= 0 && is_memory_file(fd)) {
			kept[i] = -1;
			return fd;
		}
	}
	return -1;
}

bool inherited_was_used(void)
{
	return was_used;
}

bool inherited_is_kept(int fd)
{
	for (size_t i = 0; i < kept_count; i++) {
		if (kept[i] == fd)
			return true;
	}
	return false;
}

void inherited_close(void)
{
	for (size_t i = 0; i < kept_count; i++) {
		if (kept[i] >= 0)
			(void)close(kept[i]);
	}
	kept_count = 0;
}
