/* core_events.h - what happens to the member is told to the replica core, which says what to do. On the writer loop.
 *
 * An event may come up while the actions of another one are done: it waits until they are, and then must not point to
 * anything that is gone by then. */
#ifndef ROOST_MEMBER_CORE_EVENTS_H
#define ROOST_MEMBER_CORE_EVENTS_H

#include "replica.h"

struct writer;

void core_events_open(struct writer *w);
void core_events_free(struct writer *w);

void core_event(struct writer *w, const struct replica_event *ev);
/* An event of TYPE with LSN and EPOCH. */
void core_event_lsn(struct writer *w, enum replica_event_type type, uint64_t lsn, uint64_t epoch);
/* An event of TYPE, START or COPIED, with what the journal holds. */
void core_event_journal(struct writer *w, enum replica_event_type type);

/* Actions are being done: no turn begins now. */
bool core_is_acting(const struct writer *w);
/* So many events wait that no more should be added by choice. */
bool core_is_crowded(const struct writer *w);

/* Tell who serves, to sessions and to whoever asks /role. */
void core_publish_role(struct writer *w);

#endif
