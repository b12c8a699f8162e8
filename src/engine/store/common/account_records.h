/* account_records.h - where a partition keeps what it knows about accounts (docs/internals/formats.md, "Accounts"). */
#ifndef ROOST_STORE_COMMON_ACCOUNT_RECORDS_H
#define ROOST_STORE_COMMON_ACCOUNT_RECORDS_H

#include "store_records.h"

#define ACCOUNT_STAMP "stamp"   /* ACCOUNT_USER's attribute of an INBOX: "ID GENERATION" */
#define QUOTA_WARNED "warned"   /* the same: the state of the warnings about its quota */
#define ACCOUNT_MARK "changes"  /* ACCOUNT_USER's attribute of a partition: "applied=NUMBER ..." */
#define ERASURE_REQUEST "erase" /* ACCOUNT_USER's attribute of a partition: a number that each purge raises */
#define ERASURE_NOTE "purging"  /* the same: a purge has deleted mailboxes, and has not raised that number yet */

/* The names of a ledger's attributes begin with this and a slash for the tree's owner, and with a guest's account id.
 */
#define LEDGER_OWNER "own"
/* Those of its image have this in front, so they sort last. They are many, and can be derived from the others. */
#define LEDGER_IMAGE_MARK "~"

/* The name of a quarantined mailbox begins like this. names_is_moving() is true of it, so views leave it out. */
#define QUARANTINE_PREFIX "MOVING.*"

#endif
