/* fe_domain_status.h - finds the domains that have a problem with their DKIM keys, and those whose deletion is
 * unfinished. */
#ifndef ROOST_FRONTEND_MTA_FE_DOMAIN_STATUS_H
#define ROOST_FRONTEND_MTA_FE_DOMAIN_STATUS_H

#include "buffer.h"
#include "config.h"

/* Once the registry is open. */
void fe_domain_status_begin(void);
/* The configuration has changed. */
void fe_domain_status_reload(void);
/* Append a member to a JSON object for each problem that some domain has. Problems with keys count only with
 * HAS_SIGNER. Any thread. */
void fe_domain_status_json(const struct config *c, bool has_signer, struct buffer *to);

#endif
