/* registry_sync.h - keeps this daemon's copy of the registry synchronized over its connection to the mupdate server.
 * One client of a process does that; mupdate_client.c calls these functions on its loop. */
#ifndef ROOST_PEER_REGISTRY_SYNC_H
#define ROOST_PEER_REGISTRY_SYNC_H

#include "mupdate_client.h"
#include "mupdate_line.h"

void registry_sync_start(struct mupdate_client *c, struct loop *l);
void registry_sync_stop(void);
void registry_sync_connected(void);
void registry_sync_disconnected(void);
/* An untagged line whose word begins with XREG. */
void registry_sync_pushed(const struct mupdate_line *line);

#endif
