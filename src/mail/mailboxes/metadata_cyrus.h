/* metadata_cyrus.h - entries below /shared/vendor/cmu/cyrus-imapd, which cyradm shows and sets. */
#ifndef ROOST_MAIL_MAILBOXES_METADATA_CYRUS_H
#define ROOST_MAIL_MAILBOXES_METADATA_CYRUS_H

#include "mail_access.h"

/* Name I of the entries that are computed for each mailbox; NULL past the last. */
const char *metadata_cyrus_name(size_t i);
/* Append the value that is computed for entry NAME of MAILBOX. False: there is none. */
bool metadata_cyrus_value(const struct mail_user *u, struct store_view *v, mailbox_id_t mailbox, struct bytes name,
                          struct buffer *to);
bool metadata_cyrus_is_computed(struct bytes name);
/* What to do instead, where the entry NAME of the mailbox INTERNAL (empty: the server) has no effect; else NULL. */
const char *metadata_cyrus_advice(const struct mail_server *s, struct bytes internal, struct bytes name);

#endif
