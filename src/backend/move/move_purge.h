/* move_purge.h - removes the copies that moves leave behind (names_is_stale()). */
#ifndef ROOST_BACKEND_USER_MOVE_PURGE_H
#define ROOST_BACKEND_USER_MOVE_PURGE_H

#include "background.h"

/* Wake it when there may be such copies. */
extern struct background_job move_purge;

#endif
