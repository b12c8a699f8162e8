/* script_forecast_wire.h - the call that asks a user's master what will fail or have no effect when their active Sieve
 * script runs for the next messages. It changes nothing.
 *
 * It has no arguments. In the response, "findings" is a list of texts such as "rules: line 3: fails, because ...", and
 * "is_complete" is false if there may be more. */
#ifndef ROOST_PROTOCOL_CALL_SCRIPT_FORECAST_WIRE_H
#define ROOST_PROTOCOL_CALL_SCRIPT_FORECAST_WIRE_H

#define SCRIPT_FORECAST_CALL "Roost/scriptForecast"
#define MAX_SCRIPT_FINDINGS 20

#endif
