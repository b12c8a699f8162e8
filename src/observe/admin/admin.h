/* admin.h - the HTTP side of every role: health, role, metrics, status, on admin_listen. It knows nothing of the roles:
 * it is handed functions that answer at once from any thread. */
#ifndef ROOST_ADMIN_H
#define ROOST_ADMIN_H

#include "buffer.h"
#include "config.h"
#include "fault.h"
#include "net_address.h"
#include "readiness.h"

/* The target of the CONNECT request that starts TLS for POST /trace, and the challenge with which that path asks for
 * credentials (docs/internals/formats.md "Trace record"). */
#define ADMIN_TRACE_TUNNEL "trace.roost.invalid:443"
#define ADMIN_TRACE_CHALLENGE "Basic realm=\"Roost trace\""

/* What is the same for all roles. */
struct admin_daemon {
	/* Append the murder's daemons, as health.h wants them. */
	void (*roster_json)(void *arg, struct buffer *to);
	readiness_fn *conditions; /* all of them: those of every daemon, and those of its role */
	void *arg;
};

struct admin_source {
	/* "master" or "replica" on a backend; else the role's name. A fixed text. */
	const char *(*role)(const struct readiness *r);
	/* The role of another: GET /role/MEMBER, MEMBER as it stands in the request. As role(), or "unknown"; NULL: it
	 * knows no such one. NULL itself where nobody else's role is known. */
	const char *(*role_of)(void *arg, const char *member);
	/* Append one JSON object. */
	void (*status_json)(void *arg, struct buffer *to);
	/* Append Prometheus text lines. */
	void (*metrics)(void *arg, struct buffer *to);
	/* Make a page of all those lines. */
	void (*finish_metrics)(struct buffer *page);
	/* Somebody judges the murder: begin to renew facts that take time. NULL: there are none. */
	void (*probe)(void *arg);
	void *arg;
	struct admin_daemon daemon;
	const struct config *config; /* for admin_networks; NULL: everybody is admitted */
	/* Take over the socket FD of a request for the trace record, and answer it. HEAD, the request's line and header
	 * fields, is given. NULL: there is no record. */
	void (*trace)(void *trace_arg, int fd, struct buffer head);
	void *trace_arg;
};

struct admin;

/* Listen on ADDRESSES, as net_address_listen() takes them. Who connects waits for admin_serve(). NULL with WHY naming
 * the address. */
struct admin *admin_open(const char *addresses, struct fault *why);
/* The same on the Unix socket PATH, for this user and root (local_listen()). */
struct admin *admin_open_local(const char *path, struct fault *why);
/* Answer, with threads of its own. SOURCE is lent until admin_stop(). False with WHY: call admin_stop(). */
bool admin_serve(struct admin *a, const struct admin_source *source, struct fault *why);
/* The bound address with its real port, lent. */
const char *admin_address(const struct admin *a);
/* The listening sockets, lent, and how many there are. */
size_t admin_sockets(const struct admin *a, int fds_r[NET_LISTEN_MAX]);
/* Another process answers at these addresses from now on. Who is connected here gets one more answer, and connects to
 * that one then; so /readyz answers for it. While admin_serve() holds. */
void admin_leave(struct admin *a);
/* Stop; no function of the source is running or called afterwards. NULL is allowed; sets *A to NULL. */
void admin_stop(struct admin **a);

#endif
