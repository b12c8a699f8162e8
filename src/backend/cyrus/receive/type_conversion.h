/* type_conversion.h - the master gives mailboxes that an earlier version received from Cyrus their type and the
 * original names of their annotations (imported_type.h), in the background. */
#ifndef ROOST_BACKEND_RECEIVE_TYPE_CONVERSION_H
#define ROOST_BACKEND_RECEIVE_TYPE_CONVERSION_H

#include "backend_private.h"

/* Call it once B has its shards. The conversion starts automatically. */
struct type_conversion *type_conversion_new(struct backend *b, size_t partition);
/* Start no further work. Call it while the loops run. */
void type_conversion_stop(struct type_conversion *c);
/* Call it after the loops have ended. Sets *C to NULL; NULL is allowed. */
void type_conversion_free(struct type_conversion **c);

#endif
