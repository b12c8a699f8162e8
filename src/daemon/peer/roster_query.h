/* roster_query.h - questions about who belongs to the cluster. Any thread. */
#ifndef ROOST_PEER_ROSTER_QUERY_H
#define ROOST_PEER_ROSTER_QUERY_H

#include "roster.h"

/* Whether the mupdate server is up, and has named everyone. */
bool roster_is_complete(struct roster *r);
/* False only if the daemon "SERVER/MEMBER", or "/MEMBER" for a frontend, is certainly not part of the cluster. */
bool roster_may_have(struct roster *r, struct bytes daemon);
/* Whether the frontend NAME was up when the mupdate server last reported on it. Then *AT_R has its addresses. */
bool roster_frontend_is_up(struct roster *r, struct bytes name, struct services *at_r);
/* False only if the frontend NAME is certainly removed, or has been down for LIMIT_MS. */
bool roster_frontend_may_return(struct roster *r, struct bytes name, uint64_t limit_ms);
/* Whether a server other than SERVER has yet to report its mailboxes to the directory. */
bool roster_awaits_other_server(struct roster *r, struct bytes server);
/* Whether no known server's name sorts before SERVER. */
bool roster_is_first_server(struct roster *r, struct bytes server);
/* Whether MEMBER is up and in sync. SERVER is in lower case. */
bool roster_is_in_sync(struct roster *r, struct bytes server, struct bytes member);

#endif
