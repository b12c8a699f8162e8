/* user_data_call.h - the handler of the call in user_data_wire.h. */
#ifndef ROOST_BACKEND_ACCOUNTS_USER_DATA_CALL_H
#define ROOST_BACKEND_ACCOUNTS_USER_DATA_CALL_H

#include "backend_private.h"
#include "call.h"

extern const struct call_handler user_data_calls[];

#endif
