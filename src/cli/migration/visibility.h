/* visibility.h - whether clients can reach all of a user or a shared tree that has moved to Roost. */
#ifndef ROOST_VERBS_COMPARE_VISIBILITY_H
#define ROOST_VERBS_COMPARE_VISIBILITY_H

#include "cluster.h"
#include "map.h"
#include "printer.h"

/* Set the first three fields, which are borrowed, and zero the rest. */
struct visibility {
	const struct cluster *cluster;
	struct bytes root;   /* internal */
	struct printer *out; /* after differences_begin() */

	struct map mail;   /* the mail folders that are active at a Roost server */
	size_t others;     /* such mailboxes of another type */
	struct map listed; /* the names that the directory has, in any state */
	const struct cluster_node
		*home; /* the master that has the root, or else a part; NULL: no Roost server has any */
	size_t problems;
};

/* Print a line for each mailbox at or below the root that is not active at a Roost server or is still a standby copy.
 * Blocks. False with WHY: a server could not be asked. */
bool visibility_check(struct visibility *v, const struct config *config, struct fault *why);
void visibility_fini(struct visibility *v);

#endif
