/* local_socket.h - Unix sockets between processes of one user, which can hand descriptors to each other. */
#ifndef ROOST_NET_LOCAL_SOCKET_H
#define ROOST_NET_LOCAL_SOCKET_H

#include <stddef.h>
#include <sys/types.h>

#include "fault.h"
#include "loop.h"

/* TYPE is SOCK_STREAM, or SOCK_SEQPACKET, whose messages stay whole. */

/* Listen at PATH, which only this user and root can connect to. A socket that is there is replaced. The descriptor does
 * not block; -1 with WHY. */
int local_listen(const char *path, int type, struct fault *why);
/* False with WHY: PATH is not absolute, or too long for a socket. */
bool local_check_path(const char *path, struct fault *why);
/* Listen at PATH for streams of everybody who can reach its directory. An inherited socket is taken (inherited.h), and
 * one that nobody listens at is replaced; anything else at PATH stays. -1 with WHY. */
int local_listen_for_all(const char *path, struct fault *why);
/* Which file is at PATH now, to tell later whether another has replaced it; 0: none. */
ino_t local_file(const char *path);
/* Connect to the process that listens at PATH, or wait for at most TIMEOUT_MS. -1: there is none. */
int local_connect(const char *path, int type, unsigned timeout_ms);
/* Whether the process at the other end is this user's or root's. *PID_R is its number; 0: it is not known here. */
bool local_is_ours(int fd, pid_t *pid_r);

/* Send TEXT as one message, with COUNT descriptors of which the other process gets copies. False: it has gone. */
bool local_send(int fd, const char *text, const int *fds, size_t count);
/* Receive one message: at most SIZE - 1 bytes into TEXT, which is ended by a NUL, and at most *COUNT descriptors into
 * FDS; *COUNT is set to how many came. Waits as long as FD does. False: the other end has closed, or none came in time.
 */
bool local_receive(int fd, char *text, size_t size, int *fds, size_t *count);

/* Calls back while a descriptor can be read. */
struct readable;
/* Call FN(ARG) on L whenever FD can be read. FD is given. On L's thread, or before it runs; so is all below. */
struct readable *readable_new(struct loop *l, int fd, loop_fn *fn, void *arg);
int readable_fd(const struct readable *r);
/* Call no more, and close the descriptor. Sets *R to NULL; NULL is allowed. */
void readable_free(struct readable **r);

#endif
