/* crash.h - a backend that crashes while it runs a command reports that on the command's connection, so that the
 * frontend does not send the command to the next master. This is best effort: nothing is sent within a response, or if
 * the process is killed from outside. */
#ifndef ROOST_MAIL_CRASH_H
#define ROOST_MAIL_CRASH_H

#include "suspect.h"

struct client;
struct shard;

/* A scope of suspect.h in which a thread works for a client. */
struct crash_scope {
	struct suspect_scope scope; /* first */
	struct shard *shard;
	uint64_t client;
};

/* The calling thread works on SUSPECT, which may be NULL, for CLIENT until crash_leave(). Any thread. */
void crash_enter(struct crash_scope *s, struct shard *shard, uint64_t client, const struct suspect *suspect);
/* The same on C's loop, for whichever command C->suspect names. */
void crash_enter_client(struct crash_scope *s, const struct client *c);
void crash_leave(struct crash_scope *s);

#endif
