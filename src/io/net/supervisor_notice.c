/* supervisor_notice.c - a notice is one datagram to the socket that the environment names. */
#include "supervisor_notice.h"

#include <stddef.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include "local_socket.h"

static void send_notice(const char *line, const int *fds, size_t count)
{
	struct sockaddr_un to = { .sun_family = AF_UNIX };
	const char *path = getenv("NOTIFY_SOCKET");
	size_t n = path != NULL ? strlen(path) : 0;
	int fd;

	if (n == 0 || n >= sizeof(to.sun_path))
		return;
	memcpy(to.sun_path, path, n);
	if (path[0] == '@')
		to.sun_path[0] = '\0'; /* a name that is no file's */
	fd = socket(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
	if (fd < 0)
		return;
	if (connect(fd, (const struct sockaddr *)&to, (socklen_t)(offsetof(struct sockaddr_un, sun_path) + n)) == 0)
		(void)local_send(fd, line, fds, count);
	(void)close(fd);
}

void supervisor_tell(const char *line)
{
	send_notice(line, NULL, 0);
}

void supervisor_store(int fd)
{
	send_notice("FDSTOREREMOVE=1\nFDNAME=memory", NULL, 0);
	send_notice("FDSTORE=1\nFDNAME=memory\nFDPOLL=0", &fd, 1);
}
