/* user_gather.h - brings the folders of a tree that are on other servers or partitions to the location of its top.
 * Blocks. */
#ifndef ROOST_CLI_USER_GATHER_H
#define ROOST_CLI_USER_GATHER_H

#include "config.h"
#include "printer.h"

struct gather_request {
	const struct config *config;
	const char *inbox;  /* the internal name of one user's INBOX; NULL: all users */
	const char *server; /* if set, only the mailboxes of this server, shared ones too, among its partitions */
	size_t at_once;
	struct printer *out; /* gets a row for each move, or with SERVER the progress, as for other moves */
};

/* Sets *COUNT_R to the number of moves. False with WHY: some failed; the others were made. */
bool user_gather(const struct gather_request *r, size_t *count_r, struct fault *why);

#endif
