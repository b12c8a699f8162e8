/* acl_match.h - matches ACL entries to users, for code that interprets the rights itself. Pure. */
#ifndef ROOST_PROTOCOL_NAMES_ACL_MATCH_H
#define ROOST_PROTOCOL_NAMES_ACL_MATCH_H

#include "acl.h"

/* The rights that the entries of ACL grant to USER and do not deny, with digits, and whatever its type is. */
acl_rights_t acl_granted(struct bytes acl, const struct acl_user *user);
/* Whether an entry of a group could change one of the rights in MASK, for a user who HAS these without groups. */
bool acl_groups_matter(const struct config *config, struct bytes acl, acl_rights_t has, acl_rights_t mask);

#endif
