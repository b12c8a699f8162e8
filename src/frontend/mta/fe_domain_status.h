/* fe_domain_status.h - finds the domains that have a problem with their DKIM keys, and those whose deletion is
 * unfinished. */
#ifndef ROOST_FRONTEND_MTA_FE_DOMAIN_STATUS_H
#define ROOST_FRONTEND_MTA_FE_DOMAIN_STATUS_H

extern const struct fe_part fe_domain_status_part;

#endif
