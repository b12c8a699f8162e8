/* purge_records.h - the records by which a purge removes a user's details from the registry, and from all its copies
 * (docs/internals/accounts.md). */
#ifndef ROOST_ACCOUNTS_PURGE_RECORDS_H
#define ROOST_ACCOUNTS_PURGE_RECORDS_H

#endif
