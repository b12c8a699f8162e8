/* recent_record.h - the attribute of a mailbox that says up to which UID its messages are no longer \Recent. */
#ifndef ROOST_STORE_RECENT_RECORD_H
#define ROOST_STORE_RECENT_RECORD_H

#include "store_records.h"

/* The value is "UIDVALIDITY UID" in decimal, since RENAME of an INBOX copies attributes to another mailbox. */
#define RECENT_NAME "uid"

#endif
