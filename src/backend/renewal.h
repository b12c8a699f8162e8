/* renewal.h - mail that an earlier version has parsed is parsed again, in the background, by the master. What differs
 * is journaled, so all members answer alike. Until then a message is shown as before. */
#ifndef ROOST_BACKEND_RENEWAL_H
#define ROOST_BACKEND_RENEWAL_H

#include "backend_private.h"

/* Once B has its shards. It begins by itself. */
struct renewal *renewal_new(struct backend *b, size_t partition);
/* Nothing new is begun. While the loops run. */
void renewal_stop(struct renewal *r);
/* When they have ended. Sets *R to NULL; NULL is allowed. */
void renewal_free(struct renewal **r);

#endif
