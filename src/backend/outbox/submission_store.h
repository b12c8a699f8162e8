/* submission_store.h - the mail that a user has submitted, as it is stored in a hidden mailbox of their tree
 * (docs/internals/formats.md, "Submissions"). Any thread.
 *
 * A *job* is a message there that has yet to be sent, with an attribute that is named by the submission's id. It is
 * only changed on condition that its modseq is the same, which decides between sending and cancelling. When a job is
 * over, it is replaced by a *record*: an attribute of the mailbox. If an id has both, the record is the one that
 * clients see.
 *
 * A job is *recovered* if a restore, a salvage or an undeletion has brought it back. It may have been sent or canceled
 * in the history that was lost, or be unwanted by now, so it is never sent. */
#ifndef ROOST_BACKEND_OUTBOX_SUBMISSION_STORE_H
#define ROOST_BACKEND_OUTBOX_SUBMISSION_STORE_H

#include <jansson.h>

#include "intent.h"
#include "store_records.h"
#include "store_view.h"
#include "trace_line.h"

/* The header fields that may only have addresses of the user. */
#define SUBMISSION_AUTHOR_FIELDS "From Sender Resent-From Resent-Sender"

/* The members of a job's JSON object. */
#define SUBMISSION_OBJECT "object"         /* the EmailSubmission (RFC 8621 section 7), which becomes the record */
#define SUBMISSION_ADDRESS "address"       /* the user's main address when they submitted it */
#define SUBMISSION_ATTEMPTS "attempts"     /* counts the changes by the outbox */
#define SUBMISSION_CLAIMED "claimed"       /* true: the MTA may have the message */
#define SUBMISSION_UNREPORTED "unreported" /* the failed recipients that no notice has reported yet */
#define SUBMISSION_UNLISTED "unlisted"     /* true: clients do not see it, and it leaves no record and no notice */

struct submission_entry {
	struct bytes id;
	int64_t time;           /* when a job is due, or when a record was written */
	struct bytes json;      /* a record without an "id" stands for a destroyed submission */
	struct message message; /* of a job; its internal date is the time of its release */
	uint32_t uidvalidity;   /* of the mailbox when the job was added; a restore changes the mailbox's */
	bool is_recovered;
};

struct submission_list {
	struct submission_entry *at;
	size_t count;
};

struct submissions {
	mailbox_id_t mailbox;
	struct submission_list jobs, records;
};

/* Read all of MAILBOX into A. Messages that are no jobs, such as those from Cyrus, are left out. False with WHY. */
bool submissions_read(struct store_view *v, const struct mailbox *mailbox, struct arena *a, struct submissions *all_r,
                      struct fault *why);
bool submission_is_job(struct store_view *v, mailbox_id_t mailbox, uint32_t uid);
/* NULL: there is none. */
const struct submission_entry *submission_find(const struct submission_list *list, struct bytes id);
/* A new reference. NULL: E is NULL or malformed. */
json_t *submission_parse(const struct submission_entry *e);
/* The envelope sender of the EmailSubmission OBJECT, borrowed from it. */
struct bytes submission_sender(const json_t *object);
/* A new DeliveryStatus object. */
json_t *submission_status(const char *delivered, const char *smtp_reply);

/* What all trace lines about USER's EmailSubmission OBJECT have. It borrows from its arguments; MESSAGE may be empty.
 */
struct trace_line submission_trace_line(enum trace_kind kind, const json_t *object, struct bytes user,
                                        struct bytes message);

/* The following results live in A. */

/* The attribute of a job or of a record, with the id, time and UIDVALIDITY of E. VALUE NULL: it is removed. */
struct attribute_change *submission_attribute(struct submission_entry e, const json_t *value, struct arena *a);
/* Give JOB that VALUE, unless it has changed since it was read: then the answer has no UIDs. */
struct intent *submission_job_intent(mailbox_id_t mailbox, const struct submission_entry *job, int64_t due,
                                     const json_t *value, struct arena *a);
struct intent *submission_record_intent(mailbox_id_t mailbox, const struct attribute_change *changes, size_t count,
                                        struct arena *a);

#endif
