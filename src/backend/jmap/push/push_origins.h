/* push_origins.h - what a backend remembers about each push service: its VAPID token, and its recent failures. Any
 * thread. */
#ifndef ROOST_BACKEND_JMAP_PUSH_ORIGINS_H
#define ROOST_BACKEND_JMAP_PUSH_ORIGINS_H

#include "arena.h"
#include "config.h"

struct push_origins *push_origins_new(const struct config *config);
void push_origins_free(struct push_origins **o);

/* The field Authorization for ORIGIN, in A. NULL: the cluster has no key. */
const char *push_origins_authorization(struct push_origins *o, const char *origin, struct arena *a);
/* A request for the account ROOT has ended with STATUS, or without a response if that is 0. */
void push_origins_note(struct push_origins *o, const char *origin, const char *root, long status);
/* Append the member "push_refused" of the status if a service keeps failing. */
void push_origins_json(struct push_origins *o, struct buffer *to);

#endif
