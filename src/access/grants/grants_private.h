/* grants_private.h - what keys, scopes and walks have to agree on. */
#ifndef ROOST_GRANTS_PRIVATE_H
#define ROOST_GRANTS_PRIVATE_H

#include "grants.h"

#define GRANTEE_ANYONE BYTES_NONE

/* The keys from LOW up to, and without, HIGH. Behind SKIP bytes each is a mailbox's name; with none to skip they are
 * those of the table of names. */
struct scope_range {
	struct scope_range *next;
	size_t skip;
	struct bytes low, high;
};

struct grants_scope {
	const struct names *names;
	struct arena *arena;
	struct scope_range *ranges;
	size_t count;
};

void grants_scope_add_granted(struct grants_scope *scope, struct bytes grantee);

/* Append one form for all spellings that acl_rights_of() may take for the same USER. */
void grants_add_grantee(struct buffer *to, struct bytes user);

/* How an INBOX may be named, without virtual domains and with them. In both trees a grantee's entries have no key. */
#define GRANTS_NAMINGS 2
extern const struct names grants_namings[GRANTS_NAMINGS];

#endif
