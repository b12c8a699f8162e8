/* admin.h - the facts that a role supplies for the pages at admin_listen: health, role, metrics and status. Its
 * functions answer immediately, on any thread. admin_port.h serves the pages. */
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

/* Parameters of /healthz that call `begin_trial`. */
#define ADMIN_TRIAL "trial"
#define ADMIN_THOROUGH_TRIAL "thorough_trial"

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
	/* GET /pair/SERVER?QUERY from PEER. It appends one line to ANSWER, and returns the status. NULL: the role has
	 * no such path. */
	int (*pair_report)(void *arg, const char *server, const char *peer, struct bytes query, struct buffer *answer);
	/* Append one JSON object. */
	void (*status_json)(void *arg, struct buffer *to);
	/* Append Prometheus text lines. */
	void (*metrics)(void *arg, struct buffer *to);
	/* Somebody judges the murder: begin to renew facts that take time. NULL: there are none. */
	void (*probe)(void *arg);
	/* Begin to check whether this host accepts mail. NULL: the daemon has no such check. */
	void (*begin_trial)(void *arg, bool is_thorough);
	void *arg;
	struct admin_daemon daemon;
};

#endif
