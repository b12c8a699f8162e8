/* registry_position.h - how far this daemon's copy of the registry has come. A position is the highest version of a
 * record, so it is the same on all daemons that have the same changes. Any thread. */
#ifndef ROOST_REGISTRY_REGISTRY_POSITION_H
#define ROOST_REGISTRY_REGISTRY_POSITION_H

#include <stdbool.h>
#include <stdint.h>

/* No record that this process has read so far has a higher version. */
uint64_t registry_position(void);
/* A stand-in (registry_link.h) calls this before a record with VERSION can be read from it. */
void registry_position_fetched(uint64_t version);

/* Whether the copy lacks changes up to POSITION, and can be expected to receive them. That is not so if it cannot be
 * written, or if the directory does not return within a moment: the daemon has to serve from its old copy then. */
bool registry_is_approaching(uint64_t position);

#endif
