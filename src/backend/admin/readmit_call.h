/* readmit_call.h - the handler of the call in readmit_wire.h. */
#ifndef ROOST_BACKEND_ADMIN_READMIT_CALL_H
#define ROOST_BACKEND_ADMIN_READMIT_CALL_H

#include "backend_private.h"
#include "call.h"

extern const struct call_handler readmit_calls[];

#endif
