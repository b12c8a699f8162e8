/* queue_copy_calls.h - the master's side of queue_copy_wire.h. */
#ifndef ROOST_BACKEND_ADMIN_QUEUE_COPY_CALLS_H
#define ROOST_BACKEND_ADMIN_QUEUE_COPY_CALLS_H

#include "call.h"

extern const struct call_handler queue_copy_calls[];

#endif
