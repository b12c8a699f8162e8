/* lmtp_route.h - from a recipient's address to the mailbox its mail goes to. */
#ifndef ROOST_BACKEND_LMTP_ROUTE_H
#define ROOST_BACKEND_LMTP_ROUTE_H

#include "backend_private.h"
#include "store_view.h"

/* ADDRESS is as names_recipient() has it. The mailbox is the folder if it is there and anyone may post to it (RFC 4314
 * right `p`), else the user's INBOX. IS_ALIASED: a shared folder needs no such right. NAME_R lives in A; *id_r is the
 * mailbox's. NO_MAILBOX: no such user. FAILED with WHY set. */
enum store_result lmtp_route(struct backend *b, struct store_view *v, struct bytes address, bool is_aliased,
                             struct arena *a, struct bytes *name_r, mailbox_id_t *id_r, struct fault *why);

/* Append the user that ADDRESS is of, IN_LOWER_CASE or as it is; he need not be there. Empty: none can be. */
void lmtp_route_user(const struct backend *b, struct bytes address, bool in_lower_case, struct buffer *to);

/* Whether the mail for ADDRESS, for whom there is no mailbox, is another server's now. */
bool lmtp_route_has_moved(struct backend *b, struct bytes address);
/* What lmtp_route() and the recipient's scripts read first. */
struct prefetch;
void lmtp_route_prefetch(struct backend *b, struct prefetch *p, struct bytes address);

#endif
