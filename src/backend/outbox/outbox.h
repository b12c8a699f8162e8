/* outbox.h - the master works off the outboxes of its partitions (sieve_records.h, docs/reference/sieve.md),
 * in turns of the job queue. */
#ifndef ROOST_BACKEND_SIEVE_OUTBOX_H
#define ROOST_BACKEND_SIEVE_OUTBOX_H

#include "job_queue.h"

/* Whether the keys about the MTA fit together. */
bool outbox_check(const struct config *c, struct fault *why);
/* False: the sendmail program cannot be run, so no mail can be sent. */
bool outbox_has_mta(const struct config *c);

/* Set b->outbox, after b->job_queue. These three functions are for the main thread, and the other two allow NULL. */
void outbox_start(struct backend *b);
/* Stop the job queue. This waits at most a second for the attempts that are running, and then has them broken off. */
void outbox_stop(struct outbox *o);
/* After the loops have ended. */
void outbox_free(struct outbox **o);

/* The rest: any thread. A commit has made CHANGES. */
void outbox_changed(struct outbox *o, size_t partition, const struct store_changes *changes);
/* A store was replaced. Any thread. */
void outbox_recount(struct outbox *o);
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
