/* graphs.h - a frontend's figures for each minute of the last day, kept in memory for /graphs.json. Any thread. */
#ifndef ROOST_ADMIN_GRAPHS_H
#define ROOST_ADMIN_GRAPHS_H

#include "buffer.h"

#define GRAPHS_PATH "/graphs.json"
#define GRAPHS_MINUTES 1440
#define GRAPH_UNKNOWN (-1)

enum graph_figure { GRAPH_DELIVERED, GRAPH_SESSIONS, GRAPH_REFUSED_LOGINS, GRAPH_QUEUED, GRAPH_FIGURES };

struct graph_kind {
	const char *name;
	bool is_counter; /* a minute has the counter's increase; otherwise it has the highest sample */
};
extern const struct graph_kind graph_kinds[GRAPH_FIGURES];

/* The first minute begins. */
void graphs_start(void);
/* The host has a mail queue. Samples use this LENGTH, which may be GRAPH_UNKNOWN, until the next call. */
void graphs_set_queue_length(int64_t length);
/* Call this several times a minute. DELIVERED and REFUSED_LOGINS are totals since the start. */
void graphs_sample(uint64_t delivered, uint64_t sessions, uint64_t refused_logins);
/* Append a JSON object with the completed minutes. Returns false if graphs_start() was not called. */
bool graphs_json(struct buffer *to);

#endif
