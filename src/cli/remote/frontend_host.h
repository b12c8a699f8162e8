/* frontend_host.h - finds the host of a site that has a frontend, in the registry's records of the hosts. */
#ifndef ROOST_CLI_REMOTE_FRONTEND_HOST_H
#define ROOST_CLI_REMOTE_FRONTEND_HOST_H

#include "registry_remote.h"

#define MAX_FRONTEND_HOST_NAME 255

enum frontend_host_state {
	FRONTEND_HOST_UNKNOWN, /* the cluster has no such records, or they cannot be read */
	FRONTEND_HOST_SERVES,
	FRONTEND_HOST_IN_MAINTENANCE,
	FRONTEND_HOST_REPLACED, /* and its successor has not joined yet */
};

struct frontend_host {
	enum frontend_host_state state;
	char name[MAX_FRONTEND_HOST_NAME + 1];
};

/* It blocks. */
struct frontend_host frontend_host_find(struct registry_remote *r, struct bytes frontend);

#endif
