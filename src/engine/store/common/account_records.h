/* account_records.h - where a partition keeps what it knows about accounts (docs/internals/formats.md, "Accounts"). */
#ifndef ROOST_STORE_COMMON_ACCOUNT_RECORDS_H
#define ROOST_STORE_COMMON_ACCOUNT_RECORDS_H

/* The attributes of these users are hidden from clients, and are neither dumped nor salvaged. */
#define ACCOUNT_USER "-account"
#define REGISTRY_USER "-account-registry" /* of the server: a record's key -> its line (registry_batch.h) */
#define LEDGER_USER "-account-ledger"     /* of the top mailbox of a tree: the pieces of its ledgers */
#define ACCOUNT_STAMP "stamp"             /* ACCOUNT_USER's attribute of an INBOX: "ID GENERATION" */
#define ACCOUNT_MARK "changes"            /* ACCOUNT_USER's attribute of a partition: "applied=NUMBER ..." */
#define ERASURE_REQUEST "erase"           /* ACCOUNT_USER's attribute of a partition: a number that each purge raises */
#define ERASURE_NOTE "purging" /* the same: a purge has deleted mailboxes, and has not raised that number yet */

/* The names of a ledger's attributes begin with this and a slash for the tree's owner, and with a guest's account id.
 */
#define LEDGER_OWNER "own"

/* The name of a quarantined mailbox begins like this. names_is_moving() is true of it, so views leave it out. */
#define QUARANTINE_PREFIX "MOVING.*"

#endif
