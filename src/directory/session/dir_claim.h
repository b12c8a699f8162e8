/* dir_claim.h - a member joins with a partition (partition_claim.h); on the loop. */
#ifndef ROOST_DIRECTORY_DIR_CLAIM_H
#define ROOST_DIRECTORY_DIR_CLAIM_H

#include "dir_session.h"
#include "node_line.h"

/* S claims by LINE, which says CLAIM, that the member M is at an address that another member which is connected has:
 * that one is asked (dir_rival.h), and S waits. Members of one server may share an address that follows the master, but
 * for that of their sync port. False: nobody has them. */
bool dir_claim_addresses(struct dir_session *s, const struct mupdate_line *line, const struct node_line *claim,
                         const struct member *m);
/* Have it decided, and noted, whether S may join SERVER with the partition that the options of CLAIM name, which LINE
 * says. S waits, and then goes on with dir_join() or is answered. False: there is nothing to decide. */
bool dir_claim_partition(struct dir_session *s, const struct mupdate_line *line, const struct node_line *claim,
                         const struct server *server);
/* The partitions of those who are joined, for SERVER's first configuration. */
struct bytes dir_claim_first(struct arena *a, const struct server *server);

#endif
