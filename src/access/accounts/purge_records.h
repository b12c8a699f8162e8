/* purge_records.h - the records by which a purge removes a user's details from the registry, and from all its copies
 * (docs/internals/accounts.md). */
#ifndef ROOST_ACCOUNTS_PURGE_RECORDS_H
#define ROOST_ACCOUNTS_PURGE_RECORDS_H

/* By account id, from a purge until no other record has the user's details: { "step": number, "after": name }. Its
 * removal also changes the record REGISTRY_ERASURE_KEY. */
#define PURGE_RECORDS "purge/"

/* The audit log's entries are below its rings' letters, "a/" and "u/". */
#define AUDIT_RECORDS "audit/"

#endif
