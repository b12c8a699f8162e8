/* fe_queue.h - follows the queue service at `queue_socket`: the figures of Postfix's queue go to the status, and its
 * log to the trace record. Without that key the functions do nothing. */
#ifndef ROOST_FRONTEND_QUEUE_FE_QUEUE_H
#define ROOST_FRONTEND_QUEUE_FE_QUEUE_H

#include "buffer.h"
#include "config.h"

/* On the main thread. CONFIG is borrowed until fe_queue_stop(), which may be called without a start. */
void fe_queue_start(const struct config *config);
void fe_queue_stop(void);
/* Append "queue" to a JSON object; append the metrics. Any thread. */
void fe_queue_json(struct buffer *to);
void fe_queue_metrics(struct buffer *to);

#endif
