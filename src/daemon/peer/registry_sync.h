/* registry_sync.h - keeps this daemon's copy of the registry synchronized over its connection to the mupdate server.
 * One client of a process does that; mupdate_client.c calls these functions on its loop. */
#ifndef ROOST_PEER_REGISTRY_SYNC_H
#define ROOST_PEER_REGISTRY_SYNC_H

#include "mupdate_client.h"
#include "mupdate_line.h"

void registry_sync_start(struct mupdate_client *c, struct loop *l);
void registry_sync_stop(void);
void registry_sync_connected(void);
/* The connection has ended, or an attempt has failed. IS_DOWN: no mupdate server is expected to answer soon. */
void registry_sync_disconnected(bool is_down);
/* The directory has answered a command that was sent at SENT_MS. */
void registry_sync_answered(uint64_t sent_ms);
/* The directory has sent something. */
void registry_sync_heard(void);
/* An untagged line whose word begins with XREG. */
void registry_sync_pushed(const struct mupdate_line *line);

/* Whether the copy cannot become current, because `restrict_backends` refuses its newer records. Any thread. */
bool registry_sync_is_ahead(void);

/* Call DONE(ARG) once the copy has stored all changes received so far, or else is behind until it has. That takes at
 * most COPY_MAX_LAG_MS, and may happen within this call. Together with an answered NOOP, it is a barrier. DONE must
 * not call this function. */
void registry_sync_await(loop_fn *done, void *arg);

#endif
