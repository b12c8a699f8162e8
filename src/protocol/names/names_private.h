/* names_private.h - what the files that implement names.h share. */
#ifndef ROOST_PROTOCOL_NAMES_NAMES_PRIVATE_H
#define ROOST_PROTOCOL_NAMES_NAMES_PRIVATE_H

#include "names.h"

#define OTHERS "Other Users"
#define SHARED "Shared Folders"
#define ALT_FOLDERS "Alt Folders"

/* Whether the first of LEVELS, which SEPARATOR divides, is INBOX in any case. */
bool names_begin_with_inbox(struct bytes levels, char separator);

bool names_is_domain(struct bytes text);
/* Append "example.com!" for USER "fred@example.com", unless that is the default domain. Returns USER without it. */
struct bytes names_add_domain(const struct names *n, struct bytes user, struct buffer *to);
/* Returns INTERNAL without its domain. *DOMAIN_R has no '!'. */
struct bytes names_split_domain(struct bytes internal, struct bytes *domain_r);

/* TOP is the level of an external name that stands for another user or a shared tree. With `crossdomains` it may end in
 * a domain. Remove that, and append the beginning of the internal name. False: the domain or the rest is invalid. */
bool names_take_shown_domain(const struct names *n, struct bytes *top, struct buffer *to);
/* Append what follows TOP in the external name of a mailbox in DOMAIN. */
void names_show_domain(const struct names *n, struct bytes top, struct bytes domain, struct buffer *to);
/* Whether NAME, which is below the internal name ABOVE, is shown there too when its owner has `altnamespace`. */
bool names_is_below_in_alt_tree(struct bytes name, struct bytes above);

#endif
