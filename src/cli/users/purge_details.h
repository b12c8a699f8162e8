/* purge_details.h - waits until a purge has removed a user's details from the registry and from its copies. */
#ifndef ROOST_CLI_USERS_PURGE_DETAILS_H
#define ROOST_CLI_USERS_PURGE_DETAILS_H

#include "bytes.h"
#include "config.h"

/* ACCOUNT is the user's id. Daemons that are down or too old are only printed. False with WHY: the others take too
 * long, or their progress is not available. */
bool purge_wait_for_details(const struct config *config, struct bytes account, struct fault *why);

#endif
