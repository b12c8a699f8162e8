/* role_forgetting.h - a backend or frontend answers the directory's rounds (forgetting.h). On the main thread. */
#ifndef ROOST_ROLE_ROLE_FORGETTING_H
#define ROOST_ROLE_ROLE_FORGETTING_H

#include "role.h"

void role_forgetting_start(struct role *r);
void role_forgetting_stop(void);

#endif
