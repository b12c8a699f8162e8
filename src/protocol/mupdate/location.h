/* location.h - "server!partition", as on the MUPDATE wire (RFC 3656 section 1). Pure. */
#ifndef ROOST_MUPDATE_LOCATION_H
#define ROOST_MUPDATE_LOCATION_H

#include "bytes.h"

/* What the directory answers to a member that writes without being the master on record. Members know it by this text.
 */
#define MUPDATE_NOT_MASTER "another member is the master, or none is on record yet"
/* The refusals of a name that is on record with another location. Every release sends exactly these texts. */
#define MUPDATE_NAME_EXISTS "mailbox already exists"
#define MUPDATE_ELSEWHERE "mailbox is elsewhere"
/* The refusal of a write that has failed. With etcd, the change may have been made all the same. */
#define MUPDATE_CANNOT_WRITE "the directory cannot write now"
/* The beginning of the refusal of a term while the server waits for its members. */
#define MUPDATE_HELD "[XHELD] "
/* The beginning of the OK for a member that joins a new server, if other members must join before its first term. */
#define MUPDATE_NEW_SERVER "[XNEW] "
/* The beginning of the refusal to join before the registry is synchronized. */
#define MUPDATE_SYNCING "[XSYNC] "
/* The refusal of a name that daemons of the last release would show wrongly. */
#define MUPDATE_NAME_TOO_NEW "[INUSE] a name may hold '!' only when all daemons are upgraded"

/* Whether the NO with TEXT to a RESERVE or ACTIVATE is about the name. Any other may succeed later, as on a full disk.
 */
bool mupdate_refuses_name(struct bytes text);

/* The OK to a member's RESERVE begins with "[XSLOT INDEX COUNT] ". Its server is number INDEX of COUNT, and gives only
 * UIDVALIDITYs that leave the remainder INDEX when divided by COUNT, so no two servers give the same. */
#define MUPDATE_SLOT "[XSLOT "
#define MUPDATE_SLOTS_MAX 65536
/* The slot in the TEXT of such an OK. If it has none, both results are unchanged. */
void mupdate_read_slot(struct bytes text, uint32_t *index_r, uint32_t *count_r);

struct location {
	struct bytes server;
	struct bytes partition; /* may be empty: any */
};

/* Take TEXT apart; borrowed from it. A text without '!' is a server with an empty partition. */
struct location location_of(struct bytes text);
/* Server names are equal whatever their ASCII case. */
bool location_same_server(struct bytes a, struct bytes b);
/* The same server, and the same partition to the letter; an empty partition, as Cyrus sends at RENAME, equals any. */
bool location_equal(struct bytes a, struct bytes b);

#endif
