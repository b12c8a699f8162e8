/* listener.h - listening TCP sockets of one service whose connections are spread over loops, each pinned to one for its
 * life. */
#ifndef ROOST_NET_LISTENER_H
#define ROOST_NET_LISTENER_H

#include <stdatomic.h>

#include "config.h"
#include "conn.h"
#include "net_address.h"

struct listener;

/* Called on the connection's loop; the callee sets its events (conn_set_events) before it returns. */
typedef void listener_fn(struct conn *c, void *arg);

/* Listen on ADDRESSES, separated by blanks ("127.0.0.1:143", "[::1]:143", "*:143", "mail.example.org:143"): on all that
 * they stand for, see net_address_listen(). Or on one UNIX socket, if ADDRESSES begins with a slash.
 *
 * home      the loop that accepts; its thread, or before it runs
 * to        the loops that get the connections in turn; must outlive the listener
 * tls       NULL, or the server context used from the first byte (the handshake happens before CALLED is called)
 * max       most connections at once; one more is accepted and closed at once, and logged. The process's limit of
 *           descriptors is raised as far as it goes; near it (descriptors.h) connections are turned away likewise
 *
 * NULL with WHY set ("127.0.0.1:143: cannot listen: Address already in use"). */
struct listener *listener_open(struct loop *home, const struct loops *to, const char *addresses,
                               struct tls_context *tls, size_t max, listener_fn *called, void *arg, struct fault *why);
/* Accept at the listening socket FD, which is given, on the first loop of TO, and turn nobody away: the reserve of
 * descriptors is used too, and clients beyond MAX wait in the system's queue. So do all clients once another thread has
 * set *IS_HELD, which must outlive the listener. */
struct listener *listener_open_patient(const struct loops *to, int fd, size_t max, const atomic_bool *is_held,
                                       listener_fn *called, void *arg);
/* Also accept at the UNIX socket of L's advertised ADDRESS (member_socket.h), if that can be opened. L must be a TCP
 * listener without TLS, and its limit covers both. Before HOME runs. */
void listener_add_member_socket(struct listener *l, struct loop *home, const struct config *config,
                                const char *address);
/* Take at most MAX connections from here on; those that are there stay. On the home loop's thread. L: NULL is allowed.
 */
void listener_set_max(struct listener *l, size_t max);
/* What a connection is sent that is turned away, such as "* BYE ...\r\n"; lent until the loops have ended. The
 * limit's name is added to its text. Not sent where TLS begins with the first byte. */
void listener_set_refusal(struct listener *l, const char *text);
/* Read a PROXY header first where CONFIG asks for one at the service of KEY (balancers.h). Both are lent until the
 * loops have ended. */
void listener_set_balancers(struct listener *l, const struct config *config, const char *key);
/* Close connections whose PROXY header and TLS handshake are not complete after the seconds in CONFIG's KEY (0: never).
 * Both are lent until the loops have ended. */
void listener_set_deadline(struct listener *l, const struct config *config, const char *key);
/* While CONFIG has `strict_logins`, refuse all but balancers and `privileged_networks` before any input is parsed.
 * CONFIG is lent until the loops have ended. */
void listener_set_inner(struct listener *l, const struct config *config);
/* Use TLS with the clients whose first byte begins a handshake. Only for protocols in which the client sends first. */
void listener_set_optional_tls(struct listener *l, struct tls_context *tls);
/* Offer HTTP/2 and HTTP/1.1 in TLS handshakes (ALPN). */
void listener_offer_http2(struct listener *l);
/* Whether C's address may open another connection. Called on C's loop, after the PROXY header and before TLS. */
typedef bool listener_admit_fn(struct conn *c, void *arg);
/* Mail clients connect here. They are refused first when descriptors run short, and whenever ADMIT(ARG) is false. */
void listener_set_for_users(struct listener *l, listener_admit_fn *admit, void *arg);
/* The bound address with its real port, lent; of several the first that net_address_listen() gives. */
const char *listener_address(const struct listener *l);
/* Connections open now. Any thread. */
size_t listener_count(const struct listener *l);
/* The listening sockets, lent, and how many there are. Who is sent one can accept its connections, too. */
size_t listener_sockets(const struct listener *l, int fds_r[NET_LISTEN_MAX]);
/* Accept nobody until listener_resume(): who connects waits. Both on HOME's thread, or before it runs. */
void listener_pause(struct listener *l);
void listener_resume(struct listener *l);
/* Have the system refuse new connections; listener_stop(), a moment later, accepts those that were under way. Without
 * this, Linux may drop a handshake that meets the close and send no reset: that client waits for a greeting until its
 * own timeout. It cannot be undone, so it is not for sockets that another process has, too. False: nothing was done. On
 * HOME's thread. */
bool listener_bar(struct listener *l);
/* Accept nobody any more, and close the sockets; open connections go on, and are counted. On HOME's thread. */
void listener_stop(struct listener *l);
/* Stop accepting and free; connections that CALLED has got go on. On HOME's thread. Sets *L to NULL; NULL is allowed.
 */
void listener_close(struct listener **l);

#endif
