/* upload_expiry.h - the master deletes JMAP's uploads after `jmap_upload_expiry`, in the background. */
#ifndef ROOST_BACKEND_JMAP_READING_UPLOAD_EXPIRY_H
#define ROOST_BACKEND_JMAP_READING_UPLOAD_EXPIRY_H

#include "upkeep.h"

extern struct upkeep upload_expiry;

#endif
