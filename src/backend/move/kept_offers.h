/* kept_offers.h - the deleted mailboxes that an administrator has allowed another server to read. With
 * `restrict_backends`, a server may read no others. Any thread. */
#ifndef ROOST_BACKEND_MOVE_KEPT_OFFERS_H
#define ROOST_BACKEND_MOVE_KEPT_OFFERS_H

#include "bytes.h"
#include "config.h"

/* The offer lasts for a minute, or until 256 later ones have been made. */
void kept_offer(struct bytes name, struct bytes server);
bool kept_may_read(const struct config *config, struct bytes name, struct bytes server);

#endif
