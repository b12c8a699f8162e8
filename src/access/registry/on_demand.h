/* on_demand.h - reading data that is fetched on demand, while a frontend's copies are still loading.
 *
 * A read never waits. If it needs something that has not been fetched, it requests that and counts a miss. The caller
 * takes a mark before it reads. If the mark has changed afterwards, it discards its result and tries again shortly. Any
 * thread. */
#ifndef ROOST_REGISTRY_ON_DEMAND_H
#define ROOST_REGISTRY_ON_DEMAND_H

#include <stdint.h>

#define ON_DEMAND_LATE_TEXT "the directory has not answered in time, try again later"

/* For the code that fetches. A change of activity changes the marks of all threads, a miss only that of its own. */
void on_demand_set_active(bool is_active);
void on_demand_count_miss(void);

bool on_demand_is_active(void);
uint64_t on_demand_mark(void);

/* The attempts at one result. Zero-initialise. */
struct on_demand_wait {
	uint64_t since_ms;
	uint64_t delay_ms; /* until the next attempt, after ON_DEMAND_RETRY */
};

enum on_demand_result {
	ON_DEMAND_COMPLETE, /* nothing has been missed since MARK */
	ON_DEMAND_RETRY,
	ON_DEMAND_LATE, /* the attempts have taken too long */
};
enum on_demand_result on_demand_check(struct on_demand_wait *w, uint64_t mark);

#endif
