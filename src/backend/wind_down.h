/* wind_down.h - a backend between SIGTERM and its stop (docs/reference/balancers.md "Graceful stops"). */
#ifndef ROOST_BACKEND_WIND_DOWN_H
#define ROOST_BACKEND_WIND_DOWN_H

#include "role.h"

/* Zeroed at first. The main thread's, but for the counts. */
struct wind_down {
	enum { WIND_SERVING, WIND_FINISHING, WIND_LEAVING } stage;
	uint64_t until_ms;         /* the latest end of WIND_FINISHING */
	atomic_size_t shards_left; /* that have yet to look at their clients */
	atomic_size_t awaited;     /* commands that they have found */
};

/* role_class.wind_down. */
enum role_wind wind_down_step(void *backend);

#endif
