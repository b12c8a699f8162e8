/* member_leave.h - a member that stops first gives up its duties, so that the others need not wait for it. */
#ifndef ROOST_MEMBER_MEMBER_LEAVE_H
#define ROOST_MEMBER_MEMBER_LEAVE_H

#include "replica.h"

struct local_member;

/* Zeroed at first. */
struct departure {
	uint64_t began_ms;       /* 0: the member does not stop */
	uint64_t followed_ms;    /* when it was last connected to a master */
	uint64_t asked_ms;       /* when it first asked to be removed from the in-sync set; 0: not yet */
	member_set_t candidates; /* members that may become able to take over */
	member_set_t successor;  /* the one that was chosen; 0: none */
	bool has_waited, has_handed_over;
};

/* Take the next step. False: nothing is left to wait for. On the member's loop, repeatedly. */
bool member_leave_step(struct local_member *m);

#endif
