/* replica_rest.h - when a core can do without ticks. */
#ifndef ROOST_REPLICA_REPLICA_REST_H
#define ROOST_REPLICA_REPLICA_REST_H

#include "replica.h"

/* Until which time R needs no EVENT_TICK, unless another event arrives. A core rests only while all members are in
 * sync, have every entry, and exchange their beacons on time. 0: it does not rest. */
uint64_t replica_rests_until(const struct replica *r);

#endif
