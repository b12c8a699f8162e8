/* sieve_admin.h - an administrator's ManageSieve connection for the scripts of one user of the cluster. Blocks. */
#ifndef ROOST_CLI_SIEVE_ADMIN_H
#define ROOST_CLI_SIEVE_ADMIN_H

#include "config.h"
#include "sieve_remote.h"

/* Connect to the server of USER's INBOX, and log in as USER. The connection ends with A. NULL with WHY. */
struct sieve_remote *sieve_admin_open(const struct config *config, const char *user, struct arena *a,
                                      struct fault *why);

#endif
