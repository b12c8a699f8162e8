/* suspect.h - lets a thread name the input that it is working on, so that a crash or a hang can be attributed to that
 * input, and the input left out afterwards (docs/reference/cluster.md). Any thread, unless stated otherwise. */
#ifndef ROOST_BASE_SUSPECT_H
#define ROOST_BASE_SUSPECT_H

#include "bytes.h"

#define SUSPECT_MAX_LEFT_OUT 256
/* Follows "this command" or the like in a reply. */
#define SUSPECT_REFUSAL "has crashed the server before, and is not processed for now"

enum suspect_kind { SUSPECT_COMMAND, SUSPECT_DELIVERY, SUSPECT_MESSAGE, SUSPECT_SCRIPT, SUSPECT_JOB };

struct suspect {
	uint64_t key; /* the same for the same input, in any process; 0: there is no input */
	enum suspect_kind kind;
	uint32_t uid;            /* of a message in the mailbox WHAT, or 0 */
	size_t size;             /* bytes; a larger input may take longer */
	struct bytes user, what; /* borrowed, and may be empty. The status shows them, so they hold no secrets */
};

/* What a healthy thread may sleep for within a scope. Any other long sleep is a hang. */
enum suspect_waits { WAITS_NEVER, WAITS_FOR_LOCKS, WAITS_FOR_ANYTHING };

/* On the thread's stack. After suspect_enter(), the caller may set the functions, which the signal handler calls. */
struct suspect_scope {
	const struct suspect *suspect;
	void (*complete)(struct suspect_scope *s); /* fill in the fields that are too expensive to set each time */
	void (*report)(struct suspect_scope *s);   /* notify the client */
	struct suspect_scope *outer;
	enum suspect_waits waits;
	size_t size;
};

/* The calling thread works on SUSPECT, which is borrowed and may change, until suspect_leave(). Scopes nest. With NULL,
 * the scope only changes what the thread may wait for. After a thread's first call, both cost a few stores. */
void suspect_enter(struct suspect_scope *s, const struct suspect *suspect, enum suspect_waits waits);
void suspect_leave(struct suspect_scope *s);
/* The calling thread does not hang. Entering and leaving a scope imply this. */
void suspect_note_progress(void);
/* The calling thread's innermost scope, or NULL. Safe in a signal handler. */
struct suspect_scope *suspect_innermost(void);
/* The calling thread's innermost input, whose key is 0 if there is none. */
struct suspect suspect_current(void);

/* Mix DATA into KEY. Beyond 128 KiB, only its size and both ends count. */
uint64_t suspect_hash(uint64_t key, struct bytes data);
/* Whether the work on this input must not be done. One load while nothing is left out. */
bool suspect_is_left_out(uint64_t key);
/* The same if only the bits MASK of the key are known. */
bool suspect_may_be_left_out(uint64_t key, uint64_t mask);
/* Replace the set with at most SUSPECT_MAX_LEFT_OUT keys. One thread at a time. */
void suspect_set_left_out(const uint64_t *keys, size_t count);

/* Send SIGABRT to a thread that has spun or slept in one step for LIMIT_S. Returns whether any thread is in a scope;
 * the next call is then due in one second. One thread only. */
bool suspect_check_hangs(uint64_t limit_s);
/* For the signal handler: whether the calling thread got that signal, and if so, whether it is still in that step. */
bool suspect_has_hung(bool *is_same_step_r);

#endif
