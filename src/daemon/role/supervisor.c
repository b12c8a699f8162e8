/* supervisor.c - what the environment says about a supervisor, and about the descriptors that it has passed
 * (sd_listen_fds(3)). */
#include <fcntl.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <unistd.h>

#include "inherited.h"
#include "log.h"
#include "net_address.h"
#include "role_private.h"

bool supervisor_is_there(void)
{
	const char *path = getenv("NOTIFY_SOCKET");

	return path != NULL && path[0] != '\0';
}

#define FIRST_PASSED_FD 3

size_t supervisor_take_sockets(void)
{
	uint64_t pid, count;

	if (!bytes_to_u64(bytes_of(getenv("LISTEN_PID")), INT32_MAX, &pid) || pid != (uint64_t)getpid() ||
	    !bytes_to_u64(bytes_of(getenv("LISTEN_FDS")), INHERITED_MAX, &count))
		return 0;
	for (int fd = FIRST_PASSED_FD; fd < FIRST_PASSED_FD + (int)count; fd++) {
		int listens = 0;
		socklen_t size = sizeof(listens);

		if (((getsockopt(fd, SOL_SOCKET, SO_ACCEPTCONN, &listens, &size) == 0 && listens) ||
		     is_memory_file(fd)) &&
		    fcntl(fd, F_SETFD, FD_CLOEXEC) == 0 && fcntl(fd, F_SETFL, O_NONBLOCK) == 0)
			inherited_add(&fd, 1);
	}
	return (size_t)count;
}

void supervisor_warn_unused(size_t count)
{
	for (int fd = FIRST_PASSED_FD; fd < FIRST_PASSED_FD + (int)count; fd++) {
		char address[NET_ADDRESS_MAX];

		if (!inherited_is_kept(fd))
			continue;
		net_address_of(fd, address);
		log_event(LOG_WARNING, "role.socket.unused", LOG_STR("address", address));
	}
}
