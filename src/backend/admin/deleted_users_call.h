/* deleted_users_call.h - serves the calls of deleted_users_wire.h. */
#ifndef ROOST_BACKEND_ADMIN_DELETED_USERS_CALL_H
#define ROOST_BACKEND_ADMIN_DELETED_USERS_CALL_H

#include "call.h"

extern const struct call_handler deleted_users_calls[];

#endif
