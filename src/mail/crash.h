/* crash.h - a backend that crashes while it runs a command reports that on the command's connection, so that the
 * frontend does not send the command to the next master. This is best effort: nothing is sent within a response, or if
 * the process is killed from outside. */
#ifndef ROOST_MAIL_CRASH_H
#define ROOST_MAIL_CRASH_H

#include <stdint.h>

struct shard;

/* The client for which a thread works. */
struct crash_suspect {
	struct shard *shard; /* NULL: none */
	uint64_t client;
};

/* Handle the signals of a crash. Call it before a store is opened: the store's handlers must see a signal first, as a
 * damaged file is not the fault of a command. */
void crash_install(void);
/* The calling thread works for CLIENT until the result is passed to crash_leave(). Calls may nest. Any thread. */
struct crash_suspect crash_enter(struct shard *shard, uint64_t client);
void crash_leave(struct crash_suspect outer);

#endif
