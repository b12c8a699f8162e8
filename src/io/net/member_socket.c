/* member_socket.c - opens and checks the sockets of member_socket.h. */
#include "member_socket.h"

#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <unistd.h>

#include "descriptors.h"
#include "file.h"
#include "local_socket.h"
#include "log.h"
#include "net_address.h"

struct member_socket_place {
	struct sockaddr_un at;
	uid_t owner; /* of the directory */
};

bool member_socket_check_config(const struct config *c, struct fault *why)
{
	const char *dir = config_string(c, "member_socket_dir");

	if (strcmp(dir, "none") == 0 || dir[0] == '/')
		return true;
	return config_fault(c, "member_socket_dir", why, "must be an absolute path, or `none`");
}

bool member_socket_applies(const struct config *c, const char *address)
{
	const char *own_host = config_string(c, "advertised_host");

	if (own_host == NULL || config_string(c, "member_socket_dir")[0] != '/')
		return false;
	/* A frontend has the address from the directory, and it becomes the name of a file. */
	if (strchr(address, '/') != NULL)
		return false;
	return bytes_equal_nocase(net_address_host(bytes_of(address)), net_address_host(bytes_of(own_host)));
}

static void log_unused_socket(const char *address, const char *why)
{
	log_event(LOG_WARNING, "net.member_socket.unused", LOG_STR("address", address), LOG_STR("why", why));
}

static bool find_socket_place(const struct config *c, const char *address, struct member_socket_place *place_r)
{
	const char *dir = config_string(c, "member_socket_dir");
	const size_t room = sizeof(place_r->at.sun_path);
	struct stat st;

	if (stat(dir, &st) != 0)
		return false;
	if ((st.st_mode & (S_IWGRP | S_IWOTH)) != 0) {
		log_unused_socket(address, "accounts other than its owner can write to member_socket_dir");
		return false;
	}
	*place_r = (struct member_socket_place){ .at.sun_family = AF_UNIX, .owner = st.st_uid };
	if ((size_t)snprintf(place_r->at.sun_path, room, "%s/%s", dir, address) >= room) {
		log_unused_socket(address, "member_socket_dir and the address together have more than 106 bytes");
		return false;
	}
	return true;
}

int member_socket_listen(const struct config *c, const char *address)
{
	struct member_socket_place place;
	struct fault why;
	int fd;

	if (!find_socket_place(c, address, &place))
		return -1;
	if (place.owner != geteuid()) {
		/* The default may belong to an installation that this process is no part of. */
		if (config_is_set(c, "member_socket_dir"))
			log_unused_socket(address, "member_socket_dir belongs to another account");
		return -1;
	}
	fd = local_listen_for_all(place.at.sun_path, &why);
	if (fd < 0)
		log_unused_socket(address, why.what);
	else
		log_event(LOG_INFO, "net.member_socket.opened", LOG_STR("path", place.at.sun_path));
	return fd;
}

static bool is_listener_of(int fd, uid_t owner)
{
	struct ucred peer = { 0 };
	socklen_t size = sizeof(peer);

	return getsockopt(fd, SOL_SOCKET, SO_PEERCRED, &peer, &size) == 0 && peer.uid == owner;
}

/* connect() never waits at a UNIX socket. It fails if the listener has ended, or if its queue is full. */
static bool connect_to_place(int fd, const struct member_socket_place *place, const char *address)
{
	if (descriptor_is_reserved(fd, DESCRIPTOR_FOR_DAEMON))
		return false;
	if (connect(fd, (const struct sockaddr *)&place->at, sizeof(place->at)) != 0)
		return false;
	if (!is_listener_of(fd, place->owner)) {
		log_unused_socket(address, "its listener does not run as the owner of member_socket_dir");
		return false;
	}
	return true;
}

int member_socket_connect(const struct config *c, const char *address)
{
	struct member_socket_place place;
	int fd;

	if (!find_socket_place(c, address, &place))
		return -1;
	fd = socket(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
	if (fd >= 0 && !connect_to_place(fd, &place, address))
		file_close(&fd);
	return fd;
}
