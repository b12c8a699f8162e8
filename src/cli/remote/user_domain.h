/* user_domain.h - users whose names have a domain. A user is "outside the domain" if the INBOX was created before
 * `virtdomains` was turned on, or under the Unicode form of an international domain. A rename repairs both. */
#ifndef ROOST_CLI_USER_DOMAIN_H
#define ROOST_CLI_USER_DOMAIN_H

#include "buffer.h"
#include "config.h"
#include "fault.h"

/* False with WHY: mail cannot be addressed to NAME. Only for new names, because existing users keep theirs. */
bool user_check_address(struct bytes name, struct fault *why);

/* False with WHY, which names the remedy: the owner of the mailbox INTERNAL is outside the domain. */
bool user_check_owner_in_domain(const struct config *config, struct bytes internal, struct fault *why);
/* Append the INBOX of USER, who exists or not. It is the one for the other setting of `virtdomains` if the directory
 * has only that; then the result is false with WHY. Blocks. */
bool user_find_inbox(const struct config *config, struct bytes user, struct buffer *to, struct fault *why);
/* The same without the INBOX, and always true without `virtdomains`. */
bool user_check_reachable(const struct config *config, struct bytes user, struct fault *why);

/* Append the internal name of USER's INBOX. A user who is there may be stored with capitals; a new name is canonical.
 * False with WHY: that can be no user; or, with the INBOX appended, the user is outside the domain. */
bool user_job_inbox(const struct config *config, const char *user, bool is_new, struct buffer *to, struct fault *why);

#endif
