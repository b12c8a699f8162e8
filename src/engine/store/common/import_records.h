/* import_records.h - the users of a partition's attributes in which replication from Cyrus keeps its notes. */
#ifndef ROOST_STORE_COMMON_IMPORT_RECORDS_H
#define ROOST_STORE_COMMON_IMPORT_RECORDS_H

#include "store_records.h"

#define IMPORT_NAME_OF IMPORT_USER "-id:"         /* and a MAILBOXID: "name" -> the mailbox's name */
#define IMPORT_READERS_OF IMPORT_USER "-readers:" /* and a MAILBOXID: a reader -> "yes" */
#define IMPORT_SEEN_BY IMPORT_USER "-seen:"       /* and a reader: a MAILBOXID -> what that reader has seen */

#endif
