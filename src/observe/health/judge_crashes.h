/* judge_crashes.h - the problems that come from crashes, hangs and exits of daemons. */
#ifndef ROOST_OBSERVE_HEALTH_JUDGE_CRASHES_H
#define ROOST_OBSERVE_HEALTH_JUDGE_CRASHES_H

#include "health.h"

void judge_crashes(struct health *h);

#endif
