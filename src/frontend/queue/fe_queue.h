/* fe_queue.h - follows the queue service at `queue_socket`: the figures of Postfix's queue go to the status, and its
 * log to the trace record. It also has messages held (fe_queue_holds.h). Without that key the part does nothing. */
#ifndef ROOST_FRONTEND_QUEUE_FE_QUEUE_H
#define ROOST_FRONTEND_QUEUE_FE_QUEUE_H

extern const struct fe_part fe_queue_part;

#endif
