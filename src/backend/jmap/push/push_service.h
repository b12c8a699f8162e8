/* push_service.h - a master watches the accounts that have a PushSubscription, and pushes their changes. It finds them
 * in the store when its term begins, and when an INBOX arrives by a move or a rename. It runs on the first shard.
 * In a cluster that has never offered JMAP, it searches for nothing. */
#ifndef ROOST_BACKEND_JMAP_PUSH_SERVICE_H
#define ROOST_BACKEND_JMAP_PUSH_SERVICE_H

#include "backend_private.h"

/* For the main thread: once B has its shards, when it stops, and after the loops have ended. The last two allow NULL.
 */
struct push_service *push_service_new(struct backend *b);
void push_service_stop(struct push_service *s);
void push_service_free(struct push_service **s);

/* Any thread. */
void push_service_set_serving(struct push_service *s, bool may_serve);
void push_service_status_json(struct push_service *s, struct buffer *to);

#endif
