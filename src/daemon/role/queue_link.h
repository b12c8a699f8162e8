/* queue_link.h - a frontend's connections to the queue service at `queue_socket`. The functions block. Any thread. */
#ifndef ROOST_ROLE_QUEUE_LINK_H
#define ROOST_ROLE_QUEUE_LINK_H

#include <stdatomic.h>

#include "config.h"
#include "queue_request.h"

/* Connect, and send R. Returns the socket from which the response is read, or -1 with WHY. */
int queue_link_open(const struct config *config, const struct queue_request *r, struct fault *why);
/* Send R, and append the complete response. Gives up soon after *IS_CANCELLED is set. */
bool queue_link_ask(const struct config *config, const struct queue_request *r, const atomic_bool *is_cancelled,
                    struct buffer *response, struct fault *why);

#endif
