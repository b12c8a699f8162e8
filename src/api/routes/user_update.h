/* user_update.h - the handler of PATCH /users/{user}. */
#ifndef ROOST_API_USER_UPDATE_H
#define ROOST_API_USER_UPDATE_H

#include "api.h"

json_t *user_update(struct api_call *call);

#endif
