/* descriptors.h - a reserve of file descriptors that connections may not use, so that a daemon with too many clients
 * can still open its files and answer at admin_listen. Any thread. */
#ifndef ROOST_NET_DESCRIPTORS_H
#define ROOST_NET_DESCRIPTORS_H

#include <stdint.h>

enum descriptor_use {
	DESCRIPTOR_FOR_USER,   /* a mail client's connection; these are refused first */
	DESCRIPTOR_FOR_DAEMON, /* a connection with another daemon or an MTA */
};

/* How many descriptors may be open before USE is refused. */
uint64_t descriptors_capacity(enum descriptor_use use);
/* Whether FD, which has just been opened, belongs to the reserve and must be closed again. */
bool descriptor_is_reserved(int fd, enum descriptor_use use);
/* Whether no descriptors, or only a few, are left for USE. */
bool descriptors_are_exhausted(enum descriptor_use use);

#endif
