/* faults.h - the faults of a run. docs/internals/testing.md describes their syntax and effects.
 *
 * Delays act during the complete run. The other faults break a daemon, so they act only while the test has opened a
 * window for them. Some last as long as the window. The rest count their opportunities in it, and happen once, at the
 * given one. The report counts the opportunities, too, so that a search can choose among them. */
#ifndef ROOST_SCHEDULER_FAULTS_H
#define ROOST_SCHEDULER_FAULTS_H

#include "tracee.h"

#define FAULT_CRASH (-1)

/* Returns NULL, or the reason why TEXT is no fault. A fault that is added in a window ends with it. */
const char *faults_add(const char *text);

/* Notifies the test and the report of the faults that act during the complete run. */
void faults_start(void);

/* Outside a window, no thread is delayed by more than NS from now on. */
void faults_limit_delays(uint64_t ns);

void faults_open_window(void);
void faults_close_window(void);
bool faults_window_is_open(void);

/* Updates t->faults for the thread's label. */
void faults_select(struct thread *t);

/* How long T pauses before its next step. IS_WAKEUP: it has been waiting. */
uint64_t faults_delay_ns(const struct thread *t, bool is_wakeup);

/* T is about to take a step. Returns true if a stall begins instead. */
bool faults_stall(struct thread *t);

/* The test begins its next operation, which ends the present hangs and starts the next ones. */
void faults_begin_operation(void);
/* Until when T hangs. This includes a thread that has started after its hang began. */
uint64_t faults_hang_end_ns(const struct thread *t);

/* How much longer a sync of T takes. */
uint64_t faults_sync_ns(const struct thread *t);

/* T is about to change a file. Returns 0, FAULT_CRASH, or the errno with which the call fails. */
int faults_at_disk(const struct thread *t, const char *point);

/* Whether that change waits until the window closes. */
bool faults_block_change(const struct thread *t, const char *point);

bool faults_concern_network(void);

/* Whether data in this direction is held until the window closes. */
bool faults_mute(const char *from, const char *to);

/* One process sends to another. Returns false for a reset. Otherwise it may raise *DUE_NS, the time of arrival. */
bool faults_at_send(const char *from, const char *to, uint64_t *due_ns);

bool faults_take_rare_path(const char *name);

#endif
