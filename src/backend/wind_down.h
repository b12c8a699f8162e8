/* wind_down.h - a backend between SIGTERM and its stop (docs/reference/balancers.md "Graceful stops"). */
#ifndef ROOST_BACKEND_WIND_DOWN_H
#define ROOST_BACKEND_WIND_DOWN_H

#include "role.h"

/* role_class.wind_down. */
enum role_wind wind_down_step(void *backend);

#endif
