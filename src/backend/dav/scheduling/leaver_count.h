/* leaver_count.h - a summary of the deletions in the log of changes, which shows whether meetings have to be swept.
 * Every member reads the log once and then follows the registry, so a new master does not read it again. */
#ifndef ROOST_BACKEND_DAV_SCHEDULING_LEAVER_COUNT_H
#define ROOST_BACKEND_DAV_SCHEDULING_LEAVER_COUNT_H

#include "registry_txn.h"

struct leaver_summary {
	uint64_t digest; /* of the deletions, and of which accounts have returned; 0: there are none */
	size_t absent;   /* the deletions whose accounts have not returned */
};

/* For tasks. False: the registry cannot be read. */
bool leaver_count_read(struct leaver_summary *summary_r);
/* The number of the last deletion of the account ID; 0 if the log has none. */
uint64_t leaver_last_deletion(struct registry_txn *t, struct bytes id);

#endif
