/* compressed_body.c - the only user of zstd.h. Each thread keeps its contexts: making one costs more than a small
 * message. */
#include "compressed_body.h"

#include <pthread.h>
#include <stdlib.h>

#include <zstd.h>

#include "alloc.h"
#include "cursor.h"
#include "liveness.h"
#include "store_types.h"

struct zstd_contexts {
	ZSTD_CCtx *compress;
	ZSTD_DCtx *decompress;
};

static pthread_key_t contexts_key;

static void free_contexts(void *arg)
{
	struct zstd_contexts *c = arg;

	(void)ZSTD_freeCCtx(c->compress);
	(void)ZSTD_freeDCtx(c->decompress);
	free(c);
}

static void make_contexts_key(void)
{
	if (pthread_key_create(&contexts_key, free_contexts) != 0)
		abort();
}

static struct zstd_contexts *contexts_of_thread(void)
{
	static pthread_once_t once = PTHREAD_ONCE_INIT;
	struct zstd_contexts *c;

	(void)pthread_once(&once, make_contexts_key);
	c = pthread_getspecific(contexts_key);
	if (c != NULL)
		return c;
	c = must_alloc(sizeof(*c));
	*c = (struct zstd_contexts){ ZSTD_createCCtx(), ZSTD_createDCtx() };
	if (c->compress == NULL || c->decompress == NULL || pthread_setspecific(contexts_key, c) != 0)
		abort(); /* a small allocation has failed */
	return c;
}

bool body_add_frame(struct buffer *to, struct bytes block, int level)
{
	const size_t most = ZSTD_compressBound(block.n);
	const size_t n = ZSTD_compressCCtx(contexts_of_thread()->compress, buffer_reserve(to, most), most, block.p,
	                                   block.n, level);

	liveness_note();
	if (ZSTD_isError(n))
		return false;
	to->n += n;
	return true;
}

bool body_decompress(struct bytes frames, size_t size, struct buffer *to)
{
	const size_t n = ZSTD_decompressDCtx(contexts_of_thread()->decompress, buffer_reserve(to, size), size, frames.p,
	                                     frames.n);

	if (ZSTD_isError(n) || n != size)
		return false;
	to->n += n;
	return true;
}

bool body_decompress_stream(struct bytes file, size_t limit, struct buffer *to)
{
	ZSTD_DCtx *context = contexts_of_thread()->decompress;
	ZSTD_inBuffer in = { file.p, file.n, 0 };
	const size_t piece = ZSTD_DStreamOutSize();

	(void)ZSTD_DCtx_reset(context, ZSTD_reset_session_only);
	while (to->n <= limit) {
		ZSTD_outBuffer out = { buffer_reserve(to, piece), piece, 0 };
		const size_t pending = ZSTD_decompressStream(context, &out, &in);

		to->n += out.pos;
		if (ZSTD_isError(pending) || (in.pos == in.size && (pending == 0 || out.pos < out.size)))
			return pending == 0;
	}
	return true;
}

uint32_t body_frame_start(struct bytes ends, size_t block)
{
	struct cursor c = cursor_of(block == 0 ? BYTES_NONE : bytes_from(ends, 4 * (block - 1)));
	uint32_t at;

	return cursor_u32le(&c, &at) ? at : 0;
}

bool body_frames_fit(struct bytes ends, uint32_t stored)
{
	struct cursor c = cursor_of(ends);
	uint32_t last = 0, end;

	for (; cursor_u32le(&c, &end); last = end) {
		if (end <= last)
			return false;
	}
	return last == stored;
}
