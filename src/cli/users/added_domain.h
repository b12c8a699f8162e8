/* added_domain.h - completes a domain that was added for a new user. Blocks. */
#ifndef ROOST_CLI_ADDED_DOMAIN_H
#define ROOST_CLI_ADDED_DOMAIN_H

#include "config.h"

/* Print a note that the domain of USER was added, and give that domain a DKIM key if the site signs mail. */
void user_report_new_domain(const struct config *config, struct bytes user);

#endif
