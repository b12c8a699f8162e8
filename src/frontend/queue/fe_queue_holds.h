/* fe_queue_holds.h - has the queue service put messages on hold that are left out after crashes, so that Postfix does
 * not bounce them when their queue lifetime ends. */
#ifndef ROOST_FRONTEND_QUEUE_FE_QUEUE_HOLDS_H
#define ROOST_FRONTEND_QUEUE_FE_QUEUE_HOLDS_H

#include <stdatomic.h>

#include "bytes.h"
#include "config.h"

/* The message with the queue id ID has to be held. An invalid id is ignored. Any thread. */
void fe_queue_holds_add(struct bytes id);
/* Send the request that has been due longest, if there is one. It blocks until the service answers, or until
 * *IS_CANCELLED is set. One thread only. */
void fe_queue_holds_send(const struct config *config, const atomic_bool *is_cancelled);

#endif
