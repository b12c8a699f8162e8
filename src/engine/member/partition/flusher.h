/* flusher.h - a thread writes and syncs the journal, while the writer loop goes on. On that loop. */
#ifndef ROOST_MEMBER_FLUSHER_H
#define ROOST_MEMBER_FLUSHER_H

#include <stdint.h>

#include "fault.h"

struct member_partition;

void flusher_open(struct member_partition *p);
void flusher_free(struct member_partition *p);
bool flusher_start(struct member_partition *p, struct fault *why);
/* The loop has ended. */
void flusher_stop(struct member_partition *p);

/* Have what was appended written and synced, unless that is under way; the core hears when it is durable. */
void flusher_begin(struct member_partition *p);
/* Have everything that was appended flushed before the journal is changed or read otherwise, or the flusher stopped. */
void flusher_wait(struct member_partition *p);
bool flusher_is_busy(const struct member_partition *p);
/* For how long the present flush has been running; 0: there is none. */
uint64_t flusher_busy_ms(const struct member_partition *p);
/* The journal has failed outside a flush. The next tick ends the process, so that its next start recovers and another
 * member serves. Until then, committed changes are still answered. */
void flusher_note_failure(struct member_partition *p);
/* Look whether the disk hangs. */
void flusher_tick(struct member_partition *p);

#endif
