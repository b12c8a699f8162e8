/* upload_expiry.h - the master deletes JMAP's uploads after `jmap_upload_expiry`, in the background. */
#ifndef ROOST_BACKEND_JMAP_READING_UPLOAD_EXPIRY_H
#define ROOST_BACKEND_JMAP_READING_UPLOAD_EXPIRY_H

#include "backend_private.h"

/* Call it once B has its shards. */
void upload_expiry_start(struct backend *b);
/* Call it while the loops run. It is harmless without a start. */
void upload_expiry_stop(void);

#endif
