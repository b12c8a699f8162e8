/* graphs.h - a frontend's figures for each minute of the last day, kept in memory for /graphs.json. Any thread. */
#ifndef ROOST_ADMIN_GRAPHS_H
#define ROOST_ADMIN_GRAPHS_H

#include "buffer.h"

#define GRAPHS_PATH "/graphs.json"
#define GRAPHS_MINUTES 1440
#define GRAPH_UNKNOWN (-1)

enum graph_figure {
	GRAPH_DELIVERED,
	GRAPH_SESSIONS,
	GRAPH_REFUSED_LOGINS,
	GRAPH_QUEUED,
	GRAPH_REQUESTS,
	GRAPH_SERVED,
	GRAPH_FIGURES
};

struct graph_kind {
	const char *name;
	bool is_counter; /* a minute has the counter's increase; otherwise it has the highest sample */
};
extern const struct graph_kind graph_kinds[GRAPH_FIGURES];

/* The first minute begins. */
void graphs_start(void);
/* The host has a mail queue. Samples use this LENGTH, which may be GRAPH_UNKNOWN, until the next call. */
void graphs_set_queue_length(int64_t length);
/* Each sample calls COUNT for the requests since the start, and for those that were served in time. Call this on the
 * thread that takes the samples. */
typedef void graphs_requests_fn(void *arg, int64_t *requests_r, int64_t *served_r);
void graphs_count_requests(graphs_requests_fn *count, void *arg);
/* Call this several times a minute. DELIVERED and REFUSED_LOGINS are totals since the start. */
void graphs_sample(uint64_t delivered, uint64_t sessions, uint64_t refused_logins);
/* Append a JSON object with the completed minutes. Returns false if graphs_start() was not called. */
bool graphs_json(struct buffer *to);

#endif
