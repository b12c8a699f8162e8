/* inflight.h - a daemon's memory budget (max_inflight), and each domain's and user's share of it. Any thread.
 *
 * The budget counts two kinds of bytes. Messages and large commands are counted as they arrive, and are refused when
 * there is no room. Nothing ever waits for room, so half-received messages cannot deadlock: the one that is refused is
 * dropped, and its bytes are available to the others. Connection buffers cannot be refused; instead, connections keep
 * them small while their user or the daemon is over the limit (conn.h).
 *
 * A domain may hold three quarters of what the other domains leave, so there is always room for one more. Together they
 * leave a sixteenth of the budget to the operator. The default domain is limited only while another one has a client.
 *
 * Whatever the limits are, a user may hold one message of maxmessagesize, and another user's message fits beside it. */
#ifndef ROOST_NET_INFLIGHT_H
#define ROOST_NET_INFLIGHT_H

#include <stdatomic.h>

#include "cause.h"
#include "config.h"
#include "map.h"

struct inflight_user;

/* Zero-initialise, then call inflight_configure(). It owns no memory once all users are released. */
struct inflight {
	atomic_uint_fast64_t now;      /* bytes of messages and large commands */
	atomic_uint_fast64_t buffered; /* bytes in connection buffers */
	atomic_uint_fast64_t max, user_max;
	atomic_uint_fast64_t message_max; /* the largest message with its command or its trace fields */
	atomic_size_t domains;            /* in USERS, where their names begin with '@' */
	struct map users;                 /* by name; under a lock */
};

/* The bytes of one holder. Zero-initialise, and set to 0 in the end. It may be moved by assignment. */
struct inflight_share {
	uint64_t bytes;
	struct inflight_user *user; /* whose bytes they are; NULL: there are none, or they are the daemon's own */
	const char *refusal;        /* after a failure: a static text for the client that names the limit */
};

/* Read the limits, at the start and after a reload. */
void inflight_configure(struct inflight *f, const struct config *config);

/* Let S hold N bytes in all. If S is empty, they count for USER; NULL stands for deliveries and the daemon's own work,
 * which only the total limits. False: there is no room, and S holds what it held before. Shrinking never fails.
 * Sessions call conn_charge(), which knows the user. */
bool inflight_charge(struct inflight *f, struct inflight_user *user, struct inflight_share *s, uint64_t n);
/* The same without a user. */
bool inflight_set(struct inflight *f, struct inflight_share *s, uint64_t n);
/* Count the bytes of S for the domain of USER, but for no user. False: they do not fit, and S is empty. */
bool inflight_move_to_domain(struct inflight *f, struct inflight_share *s, const char *user);

/* The cause that belongs to a share's REFUSAL. */
enum cause inflight_cause(const char *refusal);

/* The rest is for conn_budget.c. */

/* A counted reference to the account of the user NAME. */
struct inflight_user *inflight_user_get(struct inflight *f, const char *name);
/* Sets *USER to NULL; NULL is allowed. */
void inflight_user_release(struct inflight *f, struct inflight_user **user);
/* A connection of USER, which may be NULL, had BEFORE bytes in its buffers and now has N. */
void inflight_count_buffers(struct inflight *f, struct inflight_user *user, uint64_t before, uint64_t n);
/* A client of USER, which may be NULL, has sent input (fair_load.h). */
void inflight_note_input(const struct inflight_user *user);
/* Whether the daemon, USER (which may be NULL) or their domain has reached the limit. */
bool inflight_is_exhausted(const struct inflight *f, const struct inflight_user *user);

#endif
