/* fe_domain_status.h - finds the domains that have no DKIM key, and those whose deletion is unfinished. */
#ifndef ROOST_FRONTEND_MTA_FE_DOMAIN_STATUS_H
#define ROOST_FRONTEND_MTA_FE_DOMAIN_STATUS_H

#include "buffer.h"
#include "config.h"

/* Once the registry is open. */
void fe_domain_status_begin(void);
/* The configuration has changed. */
void fe_domain_status_reload(void);
/* Append "deleting_domains", and with HAS_SIGNER "unsigned_domains", to a JSON object, if there are any. Any thread. */
void fe_domain_status_json(const struct config *c, bool has_signer, struct buffer *to);

#endif
