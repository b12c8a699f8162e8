/* conversion_stage.h - what the source of a conversion records in its LMDB directory (docs/internals/directory.md). */
#ifndef ROOST_DIRECTORY_CONVERSION_STAGE_H
#define ROOST_DIRECTORY_CONVERSION_STAGE_H

#include <sys/types.h>

#include "config.h"
#include "fault.h"

enum conversion_stage {
	STAGE_NO_STORE,
	STAGE_PENDING, /* the store is the cluster's directory */
	STAGE_CLOSED,  /* it must never be served again, but etcd may not have taken over yet */
	STAGE_DONE,
};

enum conversion_stage conversion_stage(const struct config *c);
/* Record STAGE_CLOSED or STAGE_DONE durably. */
bool conversion_set_stage(const struct config *c, enum conversion_stage stage, struct fault *why);
/* Whether this host is the source, and still serves from LMDB. */
bool conversion_is_pending(const struct config *c);
/* Before the source starts: if etcd is reachable and has taken over, the store is an old copy, and is closed. Blocks.
 */
bool conversion_catch_up(const struct config *c, struct fault *why);

/* The mupdate server has opened the store for writing. Record its process until *FD_R is closed. False with WHY: the
 * store is closed. */
bool conversion_claim_store(const struct config *c, int *fd_r, struct fault *why);
/* The process that has claimed the store; 0: none. */
pid_t conversion_store_owner(const struct config *c);

/* False also for the source of a conversion, until it has closed its store. */
bool dir_store_is_etcd(const struct config *c);
/* Where the records' LMDB is; the caller frees. */
char *dir_store_path(const struct config *c);

#endif
