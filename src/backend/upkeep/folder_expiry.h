/* folder_expiry.h - expunges what has been in a user's Trash or Junk for trash_expire or junk_expire. */
#ifndef ROOST_BACKEND_UPKEEP_FOLDER_EXPIRY_H
#define ROOST_BACKEND_UPKEEP_FOLDER_EXPIRY_H

#include "upkeep.h"

extern struct upkeep folder_expiry;

#endif
