/* event_history.h - the cluster's history of failovers, outages and moves, in the registry.
 *
 * Each subject, such as a member, has one record with its last known state and its latest events. The history is
 * therefore bounded, and one unstable daemon cannot displace the events of others. */
#ifndef ROOST_ACCOUNTS_EVENT_HISTORY_H
#define ROOST_ACCOUNTS_EVENT_HISTORY_H

#include "registry_txn.h"

#define HISTORY_MAX_EVENTS 100 /* in one record */

struct cluster_event {
	uint64_t time_us;
	const char *kind; /* such as "member_down" */
	bool is_warning;
	const char *server; /* may be empty */
	const char *subject, *text;
};

/* Append E to the record NAME, and drop its oldest event if it is full. Only in an update. */
void event_history_add(struct registry_txn *t, const char *name, const struct cluster_event *e);
/* Record that the host of the frontend TAKER has taken over COUNT messages from the queue of FRONTEND. */
void event_history_add_takeover(struct registry_txn *t, const char *taker, const char *frontend, uint64_t count,
                                uint64_t time_us);
/* The sums of these counts after the time AFTER_US, as an object by FRONTEND. The caller owns it. */
json_t *event_history_takeovers(struct registry_txn *t, uint64_t after_us);
/* The number of RECORD's events after the time AFTER_US. RECORD may be NULL. */
size_t event_history_count(const json_t *record, uint64_t after_us);

/* All events, the newest first, as objects with id, time, kind, severity, server, subject and text. The ids descend in
 * byte order. The caller owns the array. */
json_t *event_history_read(struct registry_txn *t);

#endif
