/* compression.c - the only user of zstd.h. Contexts are kept, because making one costs more than a small message.
 * All threads share them, so there are only as many as have been in use at the same time. */
#include "compression.h"

#include <stdatomic.h>
#include <stdlib.h>

#include <zstd.h>

#include "liveness.h"

#define SPARE_CONTEXTS 64

static _Atomic(void *) spare_compressors[SPARE_CONTEXTS], spare_decompressors[SPARE_CONTEXTS];

/* NULL: all contexts are in use. */
static void *take_spare_context(_Atomic(void *) *spares)
{
	void *context = NULL;

	for (size_t i = 0; context == NULL && i < SPARE_CONTEXTS; i++) {
		if (atomic_load(&spares[i]) != NULL)
			context = atomic_exchange(&spares[i], NULL);
	}
	return context;
}

/* False: there is no room for it. */
static bool keep_spare_context(_Atomic(void *) *spares, void *context)
{
	for (size_t i = 0; i < SPARE_CONTEXTS; i++) {
		void *none = NULL;

		if (atomic_compare_exchange_strong(&spares[i], &none, context))
			return true;
	}
	return false;
}

void compression_free_spares(void)
{
	for (size_t i = 0; i < SPARE_CONTEXTS; i++) {
		(void)ZSTD_freeCCtx(atomic_exchange(&spare_compressors[i], NULL));
		(void)ZSTD_freeDCtx(atomic_exchange(&spare_decompressors[i], NULL));
	}
}

bool compress_frame(struct buffer *to, struct bytes block, int level)
{
	const size_t most = ZSTD_compressBound(block.n);
	ZSTD_CCtx *context = take_spare_context(spare_compressors);
	size_t n;

	if (context == NULL && (context = ZSTD_createCCtx()) == NULL)
		abort(); /* a small allocation has failed */
	n = ZSTD_compressCCtx(context, buffer_reserve(to, most), most, block.p, block.n, level);
	if (!keep_spare_context(spare_compressors, context))
		(void)ZSTD_freeCCtx(context);
	liveness_note();
	if (ZSTD_isError(n))
		return false;
	to->n += n;
	return true;
}

static ZSTD_DCtx *take_decompressor(void)
{
	ZSTD_DCtx *context = take_spare_context(spare_decompressors);

	if (context == NULL && (context = ZSTD_createDCtx()) == NULL)
		abort();
	return context;
}

static void release_decompressor(ZSTD_DCtx *context)
{
	if (!keep_spare_context(spare_decompressors, context))
		(void)ZSTD_freeDCtx(context);
}

bool decompress_frames(struct bytes frames, size_t size, struct buffer *to)
{
	ZSTD_DCtx *context = take_decompressor();
	const size_t n = ZSTD_decompressDCtx(context, buffer_reserve(to, size), size, frames.p, frames.n);

	release_decompressor(context);
	if (ZSTD_isError(n) || n != size)
		return false;
	to->n += n;
	return true;
}

static bool decompress_stream_with(ZSTD_DCtx *context, struct bytes file, size_t limit, struct buffer *to)
{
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

bool decompress_stream(struct bytes file, size_t limit, struct buffer *to)
{
	ZSTD_DCtx *context = take_decompressor();
	const bool ok = decompress_stream_with(context, file, limit, to);

	release_decompressor(context);
	return ok;
}
