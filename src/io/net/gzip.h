/* gzip.h - compresses bytes that are in memory (RFC 1952), in steps of a few milliseconds. One thread at a time. */
#ifndef ROOST_NET_GZIP_H
#define ROOST_NET_GZIP_H

#include "buffer.h"

/* PLAIN is borrowed until gzip_free(). */
struct gzip *gzip_new(struct bytes plain);
/* Append more of the result to TO. Returns true when it is complete. */
bool gzip_step(struct gzip *g, struct buffer *to);
/* Sets *G to NULL; NULL is allowed. */
void gzip_free(struct gzip **g);

#endif
