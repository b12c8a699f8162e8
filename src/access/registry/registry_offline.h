/* registry_offline.h - reading a daemon's copy of the registry from a command, whether or not the daemon runs. */
#ifndef ROOST_REGISTRY_REGISTRY_OFFLINE_H
#define ROOST_REGISTRY_REGISTRY_OFFLINE_H

#include "registry_txn.h"

/* The directory of the copy of a daemon with ROLE; the caller frees it. Roles may share a CONFIGDIRECTORY. */
char *registry_directory(const char *configdirectory, const char *role);
/* Call FN, which only reads, on the copy in DIRECTORY. False with WHY: there is none, or FN has failed. */
bool registry_read_offline(const char *directory, registry_update_fn *fn, void *arg, struct fault *why);

#endif
