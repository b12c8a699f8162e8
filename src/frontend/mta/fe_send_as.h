/* fe_send_as.h - the MTA's questions about users who send as other users (send_as.h). The maps are declared in
 * fe_map_private.h. On a loop's thread. */
#ifndef ROOST_FRONTEND_MTA_FE_SEND_AS_H
#define ROOST_FRONTEND_MTA_FE_SEND_AS_H

#include "fe_address.h"

/* Add the deputies for the address that L has resolved to SENDERS. The result is FE_ADDRESS_FOUND or
 * FE_ADDRESS_DEFERRED. */
enum fe_address_result fe_send_as_add_deputies(struct fe_lookup *l, struct address_targets *senders);
/* Whether USER may send as ADDRESS, although the map `senders` may omit them because the owner's groups are large. */
bool fe_send_as_is_unlisted_deputy(const struct config *config, struct bytes user, struct bytes address);

#endif
