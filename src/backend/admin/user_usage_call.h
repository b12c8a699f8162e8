/* user_usage_call.h - the handler of the call in user_usage_wire.h. */
#ifndef ROOST_BACKEND_ACCOUNTS_USER_USAGE_CALL_H
#define ROOST_BACKEND_ACCOUNTS_USER_USAGE_CALL_H

#include "backend_private.h"
#include "call.h"

extern const struct call_handler user_usage_calls[];

#endif
