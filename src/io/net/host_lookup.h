/* host_lookup.h - resolves the names of other hosts, and remembers their addresses for the time when DNS is slow or
 * down. Any thread.
 *
 * A name has at most one lookup at a time, on a thread of its own. Its result is stored even if nobody waits for it any
 * more. Addresses are forgotten when DNS answers that the name does not exist. ADDRESS is always HOST:PORT. */
#ifndef ROOST_NET_HOST_LOOKUP_H
#define ROOST_NET_HOST_LOOKUP_H

#include "fault.h"
#include "loop.h"

#define HOST_MAX_ADDRESSES 32

struct host_addresses {
	size_t count;
	char text[HOST_MAX_ADDRESSES][64]; /* numeric, without brackets */
};

/* Whether ADDRESS is well-formed and has a name, which the other functions require. */
bool host_needs_lookup(const char *address);
/* Begin a lookup, unless one is running or has ended less than MAX_AGE_MS ago. */
void host_lookup_start(const char *address, uint64_t max_age_ms);
/* The latest addresses. False with a FAULT_TRANSIENT if none is known. */
bool host_lookup_result(const char *address, struct host_addresses *found_r, struct fault *why);

/* For threads that may block: renew a result that is older than HOST_FRESH_MS, and wait for it. The wait is brief if
 * there is an earlier result, and ends after 12 s otherwise. IS_CANCELLED may be NULL. */
void host_lookup_wait(const char *address, bool (*is_cancelled)(void *arg), void *arg);
#define HOST_FRESH_MS 5000

/* For loops: renew the result, unless it has addresses from the last second. Call DONE(ARG) on L when the lookup has
 * ended, or after a brief wait if addresses are known. The watch is freed before that call. */
struct host_watch *host_lookup_watch(struct loop *l, const char *address, loop_fn *done, void *arg);
/* On that loop. Sets *W to NULL; NULL is allowed. */
void host_watch_cancel(struct host_watch **w);

#endif
