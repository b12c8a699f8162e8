/* push_sender.h - encrypts, signs and posts push messages (RFC 8030), on a thread that starts with the first one.
 * Requests run concurrently, and one push service can occupy only a quarter of them. */
#ifndef ROOST_BACKEND_JMAP_PUSH_SENDER_H
#define ROOST_BACKEND_JMAP_PUSH_SENDER_H

#include <jansson.h>

#include "config.h"
#include "loop.h"

struct push_sender;

struct push_outcome {
	const char *root, *id; /* of the account and the subscription */
	const char *known;     /* as given */
	long status;           /* 0: there was no response */
	uint64_t retry_after_s;
};

/* DONE(ARG) is called on LOOP, which must run until push_sender_stop() has returned. The outcome is borrowed. */
struct push_sender *push_sender_new(const struct config *config, struct loop *loop,
                                    void (*done)(void *arg, const struct push_outcome *outcome), void *arg);
/* Drop all messages, now and later. Outcomes that are already posted to the loop still arrive. */
void push_sender_stop(struct push_sender *s);
/* After that. Sets *S to NULL; NULL is allowed. */
void push_sender_free(struct push_sender **s);

/* Send OBJECT to the SUBSCRIPTION, a record of the account ROOT, once. The outcome is reported unless KNOWN is NULL.
 * All is copied. Any thread. */
void push_sender_send(struct push_sender *s, const char *root, const json_t *subscription, const json_t *object,
                      const char *known);
/* push_origins_json(). Any thread. */
void push_sender_status_json(struct push_sender *s, struct buffer *to);

#endif
