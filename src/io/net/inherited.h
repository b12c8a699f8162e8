/* inherited.h - listening sockets that another process has handed to this one. Who listens at the address of one gets
 * it, with the connections that wait there, instead of a new socket (net_address_listen()). On the main thread, while
 * the process starts. */
#ifndef ROOST_NET_INHERITED_H
#define ROOST_NET_INHERITED_H

#include <stddef.h>
#include <sys/socket.h>

/* As many as one message between processes can hold. */
#define INHERITED_MAX 253

/* Keep FDS, COUNT listening sockets or files in memory, until they are asked for or closed. */
void inherited_add(const int *fds, size_t count);
/* The socket that listens at ADDR, which becomes the caller's; -1: none does. UNBOUND, a socket of that family, has the
 * options that it must have. */
int inherited_find(int unbound, const struct sockaddr *addr, socklen_t len);
/* Whether FD is from memfd_create(). */
bool is_memory_file(int fd);
/* The file in memory that the previous process has left, which becomes the caller's; -1: there is none. */
int inherited_take_memory(void);
/* Whether a socket was ever found. The other process may still have it. */
bool inherited_was_used(void);
/* Whether FD was added, and nobody has asked for it. */
bool inherited_is_kept(int fd);
/* Close those that nobody has asked for. */
void inherited_close(void);

#endif
