/* muted_account.h - accounts that send no mail.
 *
 * Forwarding and scripts need no login, so they would continue to work for a leaver or an intruder. An account is
 * therefore muted while it is not enabled, in the cluster or in its source. Any thread. */
#ifndef ROOST_SENDING_MUTED_ACCOUNT_H
#define ROOST_SENDING_MUTED_ACCOUNT_H

#include "config.h"
#include "fault.h"

/* True with WHY, which may be NULL. It reads this daemon's copy of the registry. USER may be a former name. */
bool account_is_muted(const struct config *config, struct bytes user, struct fault *why);
/* The same for mail that a rule has caused under APPROVAL, which is from rule_pause_approval() or empty. */
bool account_is_muted_despite(const struct config *config, struct bytes user, struct bytes approval, struct fault *why);

#endif
