/* fe_accounts_part.h - the part that places new accounts, and follows LDAP or SQL. */
#ifndef ROOST_FRONTEND_ACCOUNTS_FE_ACCOUNTS_PART_H
#define ROOST_FRONTEND_ACCOUNTS_FE_ACCOUNTS_PART_H

extern const struct fe_part fe_accounts_part;
extern const struct fe_part fe_sources_part; /* which it needs */

#endif
