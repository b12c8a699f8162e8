/* domains.h - a backend's part in domains. It enforces their quotas with its own count and the figures that the other
 * servers have published. A master publishes its figures, and creates the records of its users' domains. Any thread. */
#ifndef ROOST_BACKEND_ACCOUNTS_DOMAINS_H
#define ROOST_BACKEND_ACCOUNTS_DOMAINS_H

#include "backend_private.h"

/* Call this before the member starts. */
struct domains *domains_new(struct backend *b);
/* Call this when the loops have ended. NULL is allowed. */
void domains_free(struct domains **d);

/* The member's events of these names. */
void domains_changed(struct domains *d, size_t partition, const struct store_changes *changes);
void domains_replaced(struct domains *d);

/* The quota of DOMAIN, which is normalized, with the usage of all servers. Its root is "@DOMAIN", and lives as long as
 * D. False: there is no limit. */
bool domains_quota(struct domains *d, struct bytes domain, struct quota *q_r);
/* The same for the domain of MAILBOX. */
bool domains_quota_of(struct domains *d, struct bytes mailbox, struct quota *q_r);
/* Whether SIZE more bytes in a hidden mailbox of the tree ROOT fit into its domain's quota, beside all mail and hidden
 * mailboxes. Mail itself ignores the hidden mailboxes: users cannot delete uploads, and one user's uploads would
 * otherwise block the mail of the entire domain. */
bool domains_have_hidden_room(struct domains *d, struct bytes root, uint64_t size);

#endif
