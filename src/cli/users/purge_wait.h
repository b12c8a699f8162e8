/* purge_wait.h - waits until all members have erased the mail of a purged user. Blocks. */
#ifndef ROOST_CLI_USERS_PURGE_WAIT_H
#define ROOST_CLI_USERS_PURGE_WAIT_H

#include <jansson.h>

#include "account.h"
#include "buffer.h"
#include "config.h"

/* What is known before the purge. */
struct purge_start {
	struct buffer inbox;
	char account[ACCOUNT_ID_LENGTH + 1]; /* empty: unknown */
	bool is_deleted;                     /* so an erasure may be under way on any server */
	json_t *numbers;                     /* of the latest purges, by server and partition */
};

/* Call this before USER is purged, and purge_wait_fini() in the end. */
void purge_wait_prepare(const struct config *config, const char *user, struct purge_start *start_r);
/* START may also be all zeros. */
void purge_wait_fini(struct purge_start *start);
/* The purge has been carried out on all servers except for the names in POSTPONED. Prints which members it is waiting
 * for. False with WHY, which names the members that cannot finish now, or the copies that are in quarantine. */
bool purge_wait(const struct config *config, const struct purge_start *start, struct bytes postponed,
                struct fault *why);

#endif
