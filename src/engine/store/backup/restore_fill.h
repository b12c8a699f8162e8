/* restore_fill.h - completes a filling partition (store_fill.h) whose master is lost. */
#ifndef ROOST_STORE_BACKUP_RESTORE_FILL_H
#define ROOST_STORE_BACKUP_RESTORE_FILL_H

#include <stdio.h>

#include "store.h"

struct store_set;

struct restore_fill {
	const struct store_set *backup; /* all its partitions are searched; it may have none */
	int level;                      /* of compression */
	bool is_forced;                 /* end the filling even if messages remain missing */
	FILE *out;
	uint64_t missing; /* the result; each call adds to it */
};

/* Copy the messages that the stopped partition O lacks from the backup and from the packs that it has staged. Missing
 * messages are named on OUT. False with WHY: it is still filling, and the call can be repeated. */
bool restore_fill(const struct store_options *o, struct restore_fill *r, struct fault *why);

#endif
