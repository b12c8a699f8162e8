/* conn_limits.h - counts of open connections by key (an address or a user), and counters of refused connections. */
#ifndef ROOST_NET_CONN_LIMITS_H
#define ROOST_NET_CONN_LIMITS_H

#include "conn.h"

enum conn_limit {
	CONN_LIMIT_TOTAL,
	CONN_LIMIT_DESCRIPTORS,
	CONN_LIMIT_ADDRESS,
	CONN_LIMIT_USER,
	CONN_LIMIT_COUNT,
};

/* The name by which an operator raises LIMIT. */
const char *conn_limit_name(enum conn_limit limit);
/* Count a refusal by LIMIT, or a connection that was closed at its login deadline. Any thread. */
void conn_limit_refused(enum conn_limit limit);
void conn_limit_timed_out(void);
/* Append the metrics of these counters. Any thread. */
void conn_limit_metrics(struct buffer *to);

/* A tally is shared between threads, and must outlive the connections that it counts. */
struct conn_tally;

struct conn_tally *conn_tally_new(void);
/* Sets *T to NULL; NULL is allowed. */
void conn_tally_free(struct conn_tally **t);
/* Count C under KEY in T until it ends; its previous place, in any tally, is released. False: KEY already has MAX
 * connections (0: unlimited), and nothing is changed. On C's loop. */
bool conn_tally_add(struct conn_tally *t, struct conn *c, struct bytes key, uint64_t max);
/* Stop counting C, if it is counted. On C's loop. */
void conn_tally_remove(struct conn *c);

#endif
