/* import_closing.h - closes a folder in Roost to a user from whom the source hides it, although its imported ACL would
 * let them read it. That happens if a group has other members, or if the source has rules that IMAP does not show.
 *
 * A *closing* is a denial for that user with the right 9, which has no other meaning. So any later run recognizes it,
 * also without the state. The administrator's link must lead to the folder's server. */
#ifndef ROOST_CLI_IMPORT_CLOSING_H
#define ROOST_CLI_IMPORT_CLOSING_H

#include "import_rights.h"

#define CLOSING_MARK (1u << 21)
/* Only a folder for which a user has these must appear in their list at the source. */
#define LISTED_RIGHTS (ACL_LOOKUP | ACL_READ)

/* The rights of a denial without those that a closing has added. */
acl_rights_t import_closing_strip(acl_rights_t denied);
/* Before the ACL SOURCE is applied to U's folder F: close it to the list's other users whom it might admit wrongly. */
bool import_closing_prepare(struct import_user *u, const struct import_folder *f, const struct import_rights *source);
/* Close F, which belongs to others, to U; or undo that, if it was done. */
bool import_closing_set(struct import_user *u, const struct import_folder *f, bool is_closed);

#endif
