/* prefetch_private.h - shared by prefetch*.c. */
#ifndef ROOST_STORE_VIEW_PREFETCH_PRIVATE_H
#define ROOST_STORE_VIEW_PREFETCH_PRIVATE_H

#include "index_probe.h"
#include "prefetch.h"
#include "store_view_private.h"

/* A probe of PART, which is one partition of P's view. */
struct index_probe prefetch_probe(struct prefetch *p, const struct store_view *part);

#endif
