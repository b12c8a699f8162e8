/* pulse.h - whether the process at the other end still says something. Its machine may answer for it while it is
 * frozen, or waits for a disk. On the loop's thread. */
#ifndef ROOST_NET_PULSE_H
#define ROOST_NET_PULSE_H

#include "loop.h"

struct conn;
struct pulse;

/* Call ASK(ARG) when nothing was heard for two fifths of PATIENCE_MS, and SILENT(ARG) once after all of it. Both may
 * free the pulse. */
struct pulse *pulse_new(struct loop *l, uint64_t patience_ms, loop_fn *ask, loop_fn *silent, void *arg);
/* P watches C until that closes, so the loop need not check whether C's output is acknowledged. */
void pulse_cover(const struct pulse *p, struct conn *c);
/* The peer has a pulse too. Ask a little later than it does, so that one question serves both. */
void pulse_defer_to_peer(struct pulse *p);
/* Something came. */
void pulse_heard(struct pulse *p);
/* Sets *P to NULL; NULL is allowed. */
void pulse_free(struct pulse **p);

#endif
