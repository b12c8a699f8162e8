/* kept_resources.h - which expunged messages of a calendar or an address book can be undeleted. Replaced versions and
 * jobs cannot, and neither can a resource whose name is in use. Where the attributes leave that open, the message is
 * offered, and DAV shows only the newest version. In other mailboxes every message is offered. */
#ifndef ROOST_STORE_CHANGES_KEPT_RESOURCES_H
#define ROOST_STORE_CHANGES_KEPT_RESOURCES_H

#include "map.h"
#include "store_types.h"

struct kv_txn;

struct kept_resources {
	struct kv_txn *txn;
	mailbox_id_t collection; /* 0: it is another mailbox */
	uint64_t floor, last_imported;
	struct map live_names;
};

/* A failure shows in T. */
void kept_resources_begin(struct kv_txn *t, mailbox_id_t mailbox, struct kept_resources *k_r);
bool kept_resources_offer(const struct kept_resources *k, const struct message *m);
void kept_resources_end(struct kept_resources *k);

#endif
