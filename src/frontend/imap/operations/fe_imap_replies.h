/* fe_imap_replies.h - read what servers answer to the commands of operations. Private to frontend/imap/. */
#ifndef ROOST_FRONTEND_IMAP_FE_IMAP_REPLIES_H
#define ROOST_FRONTEND_IMAP_FE_IMAP_REPLIES_H

#include "imap_response.h"

struct fe_imap;

/* Each is false where the response is something else. Names are in the arena of the command at hand. */

/* "* LIST (attributes) "/" name": WHAT is its beginning with the parenthesis; the separator may be NIL. No name: it is
 * malformed. */
bool fe_take_listed(struct fe_imap *s, struct bytes response, struct bytes what, struct bytes *attributes_r,
                    struct bytes *name_r);
/* The answer to LSUB. *EXTERNAL_R is empty where the name stands for what is below and is not subscribed to. */
bool fe_take_lsub(struct fe_imap *s, struct bytes response, struct bytes *external_r);
/* Whether it is an answer to LSUB for a mailbox that is not for mail, or for a missing one below such a mailbox. The
 * server of the INBOX does not know the types of other servers' mailboxes. */
bool fe_is_hidden_lsub(struct fe_imap *s, struct bytes response);

/* "* 3 FETCH (", or "* 7 UIDFETCH (" to a client that has enabled UIDONLY. */
bool fe_is_fetch(struct bytes response);
/* The answer to FETCH (UID): "* 3 FETCH (UID 7)". News of flags has more in it. */
bool fe_take_uid(struct bytes response, uint32_t *uid_r);

/* What the client is told when a server has refused an operation's command with R. */
const char *fe_failure_text(struct fe_imap *s, const struct imap_response *r);

#endif
