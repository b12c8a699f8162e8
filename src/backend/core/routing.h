/* routing.h - a session's intent goes to the writer of the partition that it is about. Its ids, and the answer's, are
 * tagged (store_set.h).
 *
 * Two may be about several partitions, and are done on each by itself: an APPEND with several targets, and a BARRIER.
 * Any other such intent is answered BAD, as is one whose submitter must name the partition (ROUTE_NAMED). */
#ifndef ROOST_BACKEND_PARTITIONS_ROUTING_H
#define ROOST_BACKEND_PARTITIONS_ROUTING_H

#include "local_member.h"

/* As member_submit(). */
void routing_submit(struct local_member *m, struct store_set *stores, struct member_request *request);

#endif
