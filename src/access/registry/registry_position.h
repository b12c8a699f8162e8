/* registry_position.h - how far this daemon's copy of the registry has come. A position is the highest version of a
 * record, so it is the same on all daemons that have the same changes. Any thread. */
#ifndef ROOST_REGISTRY_REGISTRY_POSITION_H
#define ROOST_REGISTRY_REGISTRY_POSITION_H

#include <stdint.h>

/* A backend that accepts a frontend's position (position_line.h) announces this word. */
#define POSITION_CAPABILITY "XROOST-POSITION"

/* No record that this process has read so far has a higher version. */
uint64_t registry_position(void);
/* A stand-in (registry_link.h) calls this before a record with VERSION can be read from it. */
void registry_position_fetched(uint64_t version);
/* The directory has answered a command that was sent at SENT_MS, and so has sent all earlier changes. */
void registry_position_answered(uint64_t sent_ms);

/* The copy and its watchers have all changes up to this position. */
uint64_t registry_reached_position(void);
/* Whether the copy lacks changes up to POSITION, which is awaited since SINCE_MS, and can be expected to receive them.
 * That is not so if the directory lacks them too, if it does not return within a moment after a lost connection, or if
 * the copy cannot be written. The daemon has to serve from its copy then. */
bool registry_is_approaching(uint64_t position, uint64_t since_ms);

/* The position that a frontend requires of its login process. It is 0 while the directory counts as down, because the
 * login process cannot catch up then. */
uint64_t registry_required_position(void);
/* Whether the copy lacks changes up to POSITION that the directory may have, however long it has been disconnected.
 * SINCE_MS is the start of the wait, or 0 before it. */
bool registry_lacks_position(uint64_t position, uint64_t since_ms);
/* Whether the copy lacks changes up to POSITION, and does not follow the directory. */
bool registry_cannot_reach_position(uint64_t position);
/* In the login process: end the current waits for positions, because the frontend no longer requires one. */
void registry_waive_positions(void);

#endif
