/* postfix_ident.h - names the user and the job for which a member sends a message. The member passes the text with
 * XFORWARD IDENT. Postfix logs it and stores it in the queue file, and does not add it to the message. Pure. */
#ifndef ROOST_POSTFIX_POSTFIX_IDENT_H
#define ROOST_POSTFIX_POSTFIX_IDENT_H

#include "arena.h"

struct postfix_ident {
	struct bytes job; /* letters and digits; may be empty */
	struct bytes user;
};

/* The value of IDENT, in A. NULL: it would be longer than Postfix permits. */
const char *postfix_ident_write(struct arena *a, struct postfix_ident ident);
/* *IDENT_R borrows from TEXT and A. Returns false if TEXT is not from a member. */
bool postfix_ident_read(struct bytes text, struct arena *a, struct postfix_ident *ident_r);

#endif
