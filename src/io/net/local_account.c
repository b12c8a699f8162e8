/* local_account.c - looks up accounts by name, and asks the kernel who has connected. */
#include "local_account.h"

#include <pwd.h>
#include <sys/socket.h>

#include "conn_private.h"

static bool find_account_id(const char *name, uid_t *id_r)
{
	struct passwd entry, *found = NULL;
	char strings[4096];

	if (name == NULL || getpwnam_r(name, &entry, strings, sizeof(strings), &found) != 0 || found == NULL)
		return false;
	*id_r = entry.pw_uid;
	return true;
}

bool local_account_exists(const char *name)
{
	uid_t id;

	return find_account_id(name, &id);
}

bool local_account_is_peer(const char *name, const struct conn *c)
{
	struct ucred peer = { 0 };
	int family = AF_UNSPEC;
	socklen_t peer_size = sizeof(peer), family_size = sizeof(family);
	uv_os_fd_t fd;
	uid_t id;

	return uv_fileno((const uv_handle_t *)&c->tcp, &fd) == 0 &&
	       getsockopt(fd, SOL_SOCKET, SO_DOMAIN, &family, &family_size) == 0 && family == AF_UNIX &&
	       getsockopt(fd, SOL_SOCKET, SO_PEERCRED, &peer, &peer_size) == 0 && find_account_id(name, &id) &&
	       peer.uid == id;
}
