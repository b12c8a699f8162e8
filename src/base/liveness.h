/* liveness.h - tells a thread that hangs from one that has much to do.
 *
 * A watched thread is nudged, and answers with liveness_note(). Work that can keep it from answering for long, such as
 * replaying a journal, calls that for each of its steps. */
#ifndef ROOST_BASE_LIVENESS_H
#define ROOST_BASE_LIVENESS_H

/* Watch the calling thread until it calls liveness_unwatch(). NAME is borrowed until then. NUDGE(ARG) is called on
 * another thread, and must not wait for this one. */
void liveness_watch(const char *name, void (*nudge)(void *arg), void *arg);
void liveness_unwatch(void);
/* The calling thread has got a step further. Any thread; it costs two stores. */
void liveness_note(void);
/* Whether each watched thread has made progress since the last call. REPORT is called for each one that has not,
 * because a thread that hangs can block others. It must not start or end a watched thread. */
bool liveness_check(void (*report)(const char *name));

#endif
