/* outbox.h - the master works off the outboxes of its partitions (sieve_records.h, docs/reference/sieve-delivery.md),
 * on threads that nothing else needs. */
#ifndef ROOST_BACKEND_SIEVE_OUTBOX_H
#define ROOST_BACKEND_SIEVE_OUTBOX_H

#include "backend_private.h"

/* Whether the keys about the MTA fit together. */
bool outbox_check(const struct config *c, struct fault *why);
/* False: the sendmail program cannot be run, so no mail can be sent. */
bool outbox_has_mta(const struct config *c);

/* Its life, in this order, on the main thread. NULL with WHY: there is no thread. The others allow NULL. */
struct outbox *outbox_new(struct backend *b, struct fault *why);
/* Begin no jobs for the next two seconds, and return whether none is under way. A master repeats this before it hands
 * over, because the next one would send a message again that the MTA is just accepting. Any thread. */
bool outbox_pause(struct outbox *o);
/* Begin no more jobs. Waits at most a second for those under way, then has them broken off. */
void outbox_stop(struct outbox *o);
/* When the member has answered all requests, while the loops still run. */
void outbox_join(struct outbox *o);
void outbox_free(struct outbox **o);

/* The rest: any thread. A commit has made CHANGES. */
void outbox_changed(struct outbox *o, size_t partition, const struct store_changes *changes);
/* MAILBOX, whose id is tagged, may have new or changed submissions (submission_store.h). */
void outbox_examine_submissions(struct outbox *o, mailbox_id_t mailbox);
/* The calendars in HOME may have jobs (calendar_jobs.h). */
void outbox_examine_calendars(struct outbox *o, mailbox_id_t home);

/* Lent for the life of O. */
struct send_limit *outbox_send_limit(struct outbox *o);

/* Append members of a JSON object; of the array "problems"; Prometheus lines. */
void outbox_status_json(struct outbox *o, struct buffer *to);
void outbox_problems_json(struct outbox *o, struct buffer *to);
void outbox_metrics(struct outbox *o, struct buffer *to);

#endif
