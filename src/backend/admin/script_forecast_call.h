/* script_forecast_call.h - the handler of the call in script_forecast_wire.h. */
#ifndef ROOST_BACKEND_ADMIN_SCRIPT_FORECAST_CALL_H
#define ROOST_BACKEND_ADMIN_SCRIPT_FORECAST_CALL_H

#include "backend_private.h"
#include "call.h"

extern const struct call_handler script_forecast_calls[];

#endif
