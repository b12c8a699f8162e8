/* collection_rights.h - what a user may do in a calendar, an address book or their homes. Pure. */
#ifndef ROOST_PROTOCOL_NAMES_COLLECTION_RIGHTS_H
#define ROOST_PROTOCOL_NAMES_COLLECTION_RIGHTS_H

#include "names.h"

/* Cyrus's rights for scheduling. */
#define COLLECTION_FREE_BUSY ((acl_rights_t)1 << (12 + 9))
#define COLLECTION_INVITE ((acl_rights_t)1 << (12 + 8))
#define COLLECTION_REPLY ((acl_rights_t)1 << (12 + 7))
/* The rights that sharing gives. */
#define COLLECTION_READ (ACL_LOOKUP | ACL_READ | COLLECTION_FREE_BUSY)
#define COLLECTION_WRITE (COLLECTION_READ | ACL_WRITE | ACL_INSERT | ACL_POST | ACL_DELETE | ACL_EXPUNGE | ACL_ANNOTATE)
#define COLLECTION_ALL ((acl_rights_t)ACL_ALL | COLLECTION_FREE_BUSY | COLLECTION_INVITE | COLLECTION_REPLY)
/* The rights that the privileges D:unbind and D:write stand for. */
#define RIGHTS_OF_UNBIND (ACL_DELETE | ACL_EXPUNGE)
#define RIGHTS_OF_WRITE (ACL_INSERT | ACL_WRITE | RIGHTS_OF_UNBIND)

/* The rights of N's user in the mailbox NAME with the stored ACL. The owner has all, administrators have no more than
 * others, and ACL_READ includes COLLECTION_FREE_BUSY. Nobody has any in another domain, in a deleted mailbox, or in one
 * that is no calendar or address book. Groups that are not known yet grant nothing, and their denials apply. */
acl_rights_t collection_rights(const struct names *n, struct bytes name, struct bytes acl);
/* Whether the groups of N's user can change these rights. */
bool collection_rights_depend_on_groups(const struct names *n, struct bytes name, struct bytes acl);

#endif
