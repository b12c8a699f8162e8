/* recent.h - which messages are \Recent (RFC 3501 section 2.3.2).
 *
 * A message is recent for the first session that selects its mailbox read-write after it arrived: that session claims
 * it. The highest claimed UID of a mailbox is in the master's memory, and is stored in an attribute of the mailbox
 * without anybody waiting for that: immediately on a quiet server, otherwise once a second for all mailboxes together.
 * If a claim is lost, its messages are recent again, as the RFC prefers. */
#ifndef ROOST_BACKEND_RECENT_H
#define ROOST_BACKEND_RECENT_H

#include <pthread.h>
#include <stdint.h>

#include "map.h"
#include "store_view.h"

struct backend;
struct shard;

struct recent {
	pthread_mutex_t lock; /* guards the rest */
	struct map claimed;   /* mailbox id -> struct recent_row, owned */
	struct map unstored;  /* the rows whose claims are only in memory, by the same key */
	struct timer *timer;  /* runs until a second has passed without a claim; NULL: the server is quiet */
	struct shard *shard;  /* on whose loop it runs */
};

void recent_init(struct recent *r);
void recent_fini(struct recent *r);
/* The highest UID of M that has been claimed. Any thread. */
uint32_t recent_claimed(struct recent *r, struct store_view *v, const struct mailbox *m);
/* The same as far as it is stored. */
uint32_t recent_stored(struct store_view *v, const struct mailbox *m);
/* A session on SHARD claims the messages of M up to the UID LAST. Returns what recent_claimed() was before. On SHARD's
 * loop. */
uint32_t recent_claim(struct shard *shard, struct store_view *v, const struct mailbox *m, uint32_t last);
/* Submit all claims that are only in memory, so that they share a commit. On any loop. */
void recent_store(struct backend *b);
/* SHARD is about to end: store what waits for its timer, and free that. On SHARD's loop. */
void recent_stop(struct shard *shard);

#endif
