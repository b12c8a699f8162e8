/* traffic.h - a daemon's sessions and deliveries of the last ten minutes, for the graphs of the status page. */
#ifndef ROOST_ROLE_TRAFFIC_H
#define ROOST_ROLE_TRAFFIC_H

#include "histogram.h"

#define TRAFFIC_STEP_S 5
#define TRAFFIC_SAMPLES 120
#define TRAFFIC_SERIES 6

/* Zero-initialise. */
struct traffic {
	struct histogram durations;                    /* of deliveries; any thread adds to it */
	_Atomic uint64_t delivered, deferred, refused; /* recipients */
	uint64_t before[TRAFFIC_SERIES];               /* at the last sample */
	/* One place more than is read: the one that is written next. */
	_Atomic uint64_t ring[TRAFFIC_SERIES][TRAFFIC_SAMPLES + 1], samples;
};

/* REPLY is LMTP's last word on a recipient. Any thread. */
void traffic_answered(struct traffic *t, const char *reply);
/* Every TRAFFIC_STEP_S, from one thread. */
void traffic_sample(struct traffic *t, uint64_t sessions);
/* Append "history" to a JSON object. Any thread. */
void traffic_json(const struct traffic *t, struct buffer *to);

#endif
