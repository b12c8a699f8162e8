/* recent.h - which messages are \Recent (RFC 3501 section 2.3.2).
 *
 * A message is recent for the first session that selects its mailbox read-write after it arrived: that session claims
 * it. The highest claimed UID of a mailbox is in the master's memory, and is stored in an attribute of the mailbox
 * without anybody waiting for that. If a claim is lost, its messages are recent again, as the RFC prefers. */
#ifndef ROOST_BACKEND_RECENT_H
#define ROOST_BACKEND_RECENT_H

#include <pthread.h>
#include <stdint.h>

#include "map.h"
#include "store_view.h"

struct client;

struct recent {
	pthread_mutex_t lock; /* guards the map */
	struct map claimed;   /* mailbox id -> struct recent_row, owned */
};

void recent_init(struct recent *r);
void recent_fini(struct recent *r);
/* The highest UID of M that has been claimed. Any thread. */
uint32_t recent_claimed(struct recent *r, struct store_view *v, const struct mailbox *m);
/* The same as far as it is stored. */
uint32_t recent_stored(struct store_view *v, const struct mailbox *m);
/* C claims the messages of M up to the UID LAST. Returns what recent_claimed() was before. The claim is stored now if
 * IS_SELECT, and otherwise at most once a minute. On C's loop. */
uint32_t recent_claim(struct client *c, struct store_view *v, const struct mailbox *m, uint32_t last, bool is_select);
/* C leaves MAILBOX: store the claims that are only in memory. On C's loop. */
void recent_leave(struct client *c, mailbox_id_t mailbox);

#endif
