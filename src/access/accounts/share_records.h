/* share_records.h - the notifications that a user has about changes of their rights (RFC 9670 section 3). */
#ifndef ROOST_ACCOUNTS_SHARE_RECORDS_H
#define ROOST_ACCOUNTS_SHARE_RECORDS_H

/* By account id: { "list": [...] }, the oldest first (docs/internals/formats.md). Masters do not journal them. */
#define SHARE_RECORDS "shares/"

#endif
