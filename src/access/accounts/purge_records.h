/* purge_records.h - the records by which a purge removes a user's details from the registry, and from all its copies
 * (docs/internals/accounts.md). */
#ifndef ROOST_ACCOUNTS_PURGE_RECORDS_H
#define ROOST_ACCOUNTS_PURGE_RECORDS_H

/* By account id, from a purge until no other record has the user's details: { "step": number, "after": name }. Its
 * removal also changes the record REGISTRY_ERASURE_KEY. */
#define PURGE_RECORDS "purge/"

/* The audit log's entries are below its rings' letters, such as "a/" and "u/". */
#define AUDIT_RECORDS "audit/"
/* The rings of the daemons' events, which masters do not journal. */
#define AUDIT_ACCESS_RECORDS AUDIT_RECORDS "e"
#define AUDIT_FAILED_LOGIN_RECORDS AUDIT_RECORDS "f"

#endif
