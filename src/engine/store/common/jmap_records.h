/* jmap_records.h - where an INBOX keeps its user's small JMAP objects (docs/internals/formats.md, "JMAP records"). */
#ifndef ROOST_STORE_COMMON_JMAP_RECORDS_H
#define ROOST_STORE_COMMON_JMAP_RECORDS_H

#include "store_records.h"

/* A record is an attribute of JMAP_RECORDS_USER followed by its kind, so the store counts each kind separately.
 * Its name is this prefix and its id. A record may contain keys and secret URLs, so dumps show only its hash. */
#define JMAP_RECORD_PREFIX ATTRIBUTE_SECRET

/* The kinds that a restore reads. */
#define CREATED_IDENTITIES "identity"
#define CHANGED_IDENTITIES "identity-default"
#define PUSH_SUBSCRIPTIONS "PushSubscription"

#endif
