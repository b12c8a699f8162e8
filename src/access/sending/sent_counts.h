/* sent_counts.h - the recipients of the last hour, counted by all daemons together (docs/internals/site.md).
 *
 * A process counts in its own memory and publishes its part in the registry, so no function waits for the directory.
 * SUBJECT is an account's id, or a domain_id(). Any thread. */
#ifndef ROOST_SENDING_SENT_COUNTS_H
#define ROOST_SENDING_SENT_COUNTS_H

#include "registry_txn.h"

/* The published count of SUBJECT, for commands. */
uint64_t sent_counts_published(struct registry_txn *t, const char *subject);
/* The count of SUBJECT as this daemon knows it. */
uint64_t sent_counts_read(struct registry_txn *t, const char *subject);
/* Add COUNT at NOW_MS, a monotonic time. False, and nothing is added: the sum would exceed MAX. */
bool sent_counts_add(struct registry_txn *t, const char *subject, uint32_t count, uint64_t max, uint64_t now_ms);
/* Subtract recipients that were added at ADDED_MS. */
void sent_counts_subtract(const char *subject, uint32_t count, uint64_t added_ms);
/* Publishes the changed counts (runner.h). */
extern struct runner_job sent_counts_job;

#endif
