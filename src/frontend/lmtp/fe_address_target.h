/* fe_address_target.h - gives each mailbox of an alias an address of its own (target_address.h), and finds the mailbox
 * of such an address. On a loop's thread. */
#ifndef ROOST_FRONTEND_LMTP_FE_ADDRESS_TARGET_H
#define ROOST_FRONTEND_LMTP_FE_ADDRESS_TARGET_H

#include "fe_address.h"
#include "target_address.h"

/* The site's key for these addresses and for rewritten senders. It is lent by T, and is empty if there is none. */
struct srs_site fe_site_key(struct registry_txn *t);

/* Append the addresses of L's local targets to LIST, quoted and with commas. If they exceed a reply of the socketmap,
 * the last address stands for the rest. False, with LIST unchanged: an address would be too long. */
bool fe_targets_write(struct fe_lookup *l, const struct srs_site *site, struct buffer *list);
/* The same for ADDRESS, if it stands for the rest of an alias. Any other is FE_ADDRESS_UNKNOWN. */
enum fe_address_result fe_targets_write_rest(struct fe_lookup *l, struct bytes address, struct buffer *list);

/* As fe_address_resolve(), for an ADDRESS with TARGET_ADDRESS_PREFIX. L gets its alias, and its one target. */
enum fe_address_result fe_target_resolve(struct fe_lookup *l, struct bytes address);

#endif
