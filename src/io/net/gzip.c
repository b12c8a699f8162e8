/* gzip.c - calls zlib at a low level of compression, which is fast and suffices for JSON and XML. */
#include "gzip.h"

#include <stdlib.h>
#include <zlib.h>

#include "alloc.h"

#define GZIP_INPUT_STEP (512 * 1024)
#define GZIP_OUTPUT_STEP (64 * 1024)
#define GZIP_LEVEL 2
#define GZIP_WINDOW_BITS (MAX_WBITS + 16) /* the addition selects the gzip format */
#define GZIP_MEMORY_LEVEL 7

struct gzip {
	struct bytes rest;
	z_stream z;
};

struct gzip *gzip_new(struct bytes plain)
{
	struct gzip *g = must_calloc(1, sizeof(*g));

	g->rest = plain;
	if (deflateInit2(&g->z, GZIP_LEVEL, Z_DEFLATED, GZIP_WINDOW_BITS, GZIP_MEMORY_LEVEL, Z_DEFAULT_STRATEGY) !=
	    Z_OK)
		abort(); /* only an allocation can fail */
	return g;
}

bool gzip_step(struct gzip *g, struct buffer *to)
{
	const struct bytes in = bytes_sub(g->rest, 0, GZIP_INPUT_STEP);
	int result;

	g->z.next_in = (Bytef *)(uintptr_t)in.p;
	g->z.avail_in = (uInt)in.n;
	g->z.next_out = buffer_reserve(to, GZIP_OUTPUT_STEP);
	g->z.avail_out = GZIP_OUTPUT_STEP;
	result = deflate(&g->z, in.n == g->rest.n ? Z_FINISH : Z_NO_FLUSH);
	g->rest = bytes_from(g->rest, in.n - g->z.avail_in);
	to->n += GZIP_OUTPUT_STEP - g->z.avail_out;
	return result == Z_STREAM_END;
}

void gzip_free(struct gzip **g)
{
	if (*g != NULL)
		(void)deflateEnd(&(*g)->z);
	free(*g);
	*g = NULL;
}
