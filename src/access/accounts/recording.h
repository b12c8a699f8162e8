/* recording.h - the decision to record a user's IMAP commands (docs/reference/trace.md). */
#ifndef ROOST_ACCOUNTS_RECORDING_H
#define ROOST_ACCOUNTS_RECORDING_H

/* A field of the account: when the recording ends, in seconds since 1970. Earlier releases keep and ignore it. */
#define RECORDING_END_FIELD "recording_until"

#define RECORDING_DEFAULT_MINUTES 60
#define RECORDING_MAX_MINUTES 1440

#endif
