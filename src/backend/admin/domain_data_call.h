/* domain_data_call.h - the handler of the call in domain_data_wire.h. */
#ifndef ROOST_BACKEND_ADMIN_DOMAIN_DATA_CALL_H
#define ROOST_BACKEND_ADMIN_DOMAIN_DATA_CALL_H

#include "backend_private.h"
#include "call.h"

extern const struct call_handler domain_data_calls[];

#endif
