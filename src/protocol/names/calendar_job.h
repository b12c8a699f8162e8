/* calendar_job.h - how a scheduling job is marked among the messages of a calendar (docs/internals/formats.md). Pure.
 *
 * A job has \Deleted and the attribute below. Its value is the mailbox's UIDVALIDITY in decimal, which a restore
 * changes. CALENDAR_JOB_IS_MAIL follows if the message is a received mail. A salvage and an undeletion add \Flagged. */
#ifndef ROOST_PROTOCOL_NAMES_CALENDAR_JOB_H
#define ROOST_PROTOCOL_NAMES_CALENDAR_JOB_H

/* Attributes of COLLECTION_USER (store_records.h). */
#define CALENDAR_JOB_MARK "job"
#define CALENDAR_JOB_IS_MAIL " mail"
/* Further attributes of that user: the progress for local users, and for the recipients of mail. */
#define CALENDAR_JOB_LOCAL "local"
#define CALENDAR_JOB_MAIL "mail"

/* The end of the name of the collection that holds the jobs without a calendar. */
#define CALENDAR_OUTBOX_SUFFIX ".#calendars.Outbox"

#endif
