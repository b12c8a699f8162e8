/* summaries.c - summaries as rows of the engine, or as compressed extents in a file, which one row for each mailbox
 * locates. */
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>
#include <zstd.h>

#include "prototype.h"

enum { BLOCK_SIZE = 64 << 10, MERGE_FACTOR = 4, MAX_EXTENTS = 64, ZSTD_LEVEL = 3 };

struct extent {
	uint64_t offset;
	uint32_t size, generation; /* MERGE_FACTOR extents of one generation become one of the next */
};

struct text {
	char *data;
	size_t size;
};

static int file = -1;
static struct text pending[MAX_MAILBOXES];
static ZSTD_CCtx *compressor;
static ZSTD_DCtx *decompressor;

void summaries_use_extents(const char *dir)
{
	if (chdir(dir) != 0 || (file = open("summaries", O_RDWR | O_CREAT | O_CLOEXEC, 0600)) < 0)
		err(1, "%s", dir);
	(void)posix_fadvise(file, 0, 0, POSIX_FADV_RANDOM);
	compressor = ZSTD_createCCtx();
	decompressor = ZSTD_createDCtx();
}

/* Space for SIZE more bytes, which do not count yet. */
static char *reserve(struct text *t, size_t size)
{
	if ((t->data = realloc(t->data, t->size + size + 1)) == NULL)
		err(1, "realloc");
	return t->data + t->size;
}

static void append(struct text *t, const void *data, size_t size)
{
	if (size > 0)
		memcpy(reserve(t, size), data, size);
	t->size += size;
}

static size_t checked(size_t result)
{
	if (ZSTD_isError(result))
		errx(1, "zstd: %s", ZSTD_getErrorName(result));
	return result;
}

static void read_extent(struct extent e, struct text *out)
{
	struct text in = { 0 };

	if (pread(file, reserve(&in, e.size), e.size, (off_t)e.offset) != e.size)
		err(1, "pread");
	for (size_t at = 0, size; at < e.size; at += size) {
		char *block = reserve(out, BLOCK_SIZE);

		size = checked(ZSTD_findFrameCompressedSize(in.data + at, e.size - at));
		out->size += checked(ZSTD_decompressDCtx(decompressor, block, BLOCK_SIZE, in.data + at, size));
	}
	free(in.data);
}

static struct extent write_extent(struct text t, uint32_t generation)
{
	struct text out = { 0 };
	off_t offset = lseek(file, 0, SEEK_END);

	for (size_t at = 0; at < t.size; at += BLOCK_SIZE) {
		size_t room = ZSTD_COMPRESSBOUND(BLOCK_SIZE),
		       size = t.size - at < BLOCK_SIZE ? t.size - at : BLOCK_SIZE;
		char *block = reserve(&out, room);

		out.size += checked(ZSTD_compressCCtx(compressor, block, room, t.data + at, size, ZSTD_LEVEL));
	}
	if (pwrite(file, out.data, out.size, offset) != (ssize_t)out.size)
		err(1, "pwrite");
	free(out.data);
	return (struct extent){ (uint64_t)offset, (uint32_t)out.size, generation };
}

static size_t find_extents(uint32_t mailbox, struct extent extents[MAX_EXTENTS])
{
	struct value v = engine->get(TABLE_SUMMARY, mailbox);

	if (v.data != NULL)
		memcpy(extents, v.data, v.size);
	return v.size / sizeof(*extents);
}

/* Extends DEAD, or frees it and starts again. Extents share disk blocks, so only runs of them free much. */
static void discard(struct extent *dead, struct extent next)
{
	if (dead->offset + dead->size == next.offset) {
		dead->size += next.size;
		return;
	}
	if (dead->size > 0 &&
	    fallocate(file, FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE, (off_t)dead->offset, dead->size) != 0)
		err(1, "fallocate");
	*dead = next;
}

static void flush_mailbox(uint32_t mailbox, bool is_thorough, struct extent dead[MAX_EXTENTS])
{
	struct extent extents[MAX_EXTENTS];
	size_t count = find_extents(mailbox, extents), kept = is_thorough ? 0 : count;
	struct text merged = { 0 };
	uint32_t generation = 0;

	if (pending[mailbox].size == 0 && (!is_thorough || count <= 1))
		return;
	for (; kept >= MERGE_FACTOR - 1 && extents[kept - (MERGE_FACTOR - 1)].generation == generation; generation++)
		kept -= MERGE_FACTOR - 1;
	for (size_t i = kept; i < count; i++) {
		read_extent(extents[i], &merged);
		discard(&dead[i], extents[i]);
	}
	append(&merged, pending[mailbox].data, pending[mailbox].size);
	pending[mailbox].size = 0;
	extents[kept] = write_extent(merged, is_thorough ? UINT32_MAX : generation);
	engine->put(TABLE_SUMMARY, mailbox, (struct value){ extents, (kept + 1) * sizeof(*extents) });
	free(merged.data);
}

void summaries_flush(bool is_thorough)
{
	struct extent dead[MAX_EXTENTS] = { 0 };

	if (file < 0)
		return;
	for (uint32_t mailbox = 0; mailbox < MAX_MAILBOXES; mailbox++)
		flush_mailbox(mailbox, is_thorough, dead);
	for (size_t i = 0; i < MAX_EXTENTS; i++)
		discard(&dead[i], (struct extent){ .offset = UINT64_MAX });
	if (fdatasync(file) != 0)
		err(1, "fdatasync");
}

void summaries_add(uint32_t mailbox, uint32_t uid, struct value summary)
{
	if (file < 0)
		engine->put(TABLE_SUMMARY, key_of(mailbox, uid), summary);
	else
		append(&pending[mailbox], summary.data, summary.size);
}

static void sum_summaries(uint64_t key, struct value value)
{
	checksum += value.size;
}

void summaries_scan(uint32_t mailbox)
{
	struct extent extents[MAX_EXTENTS];
	struct text all = { 0 };

	if (file < 0) {
		engine->scan(TABLE_SUMMARY, mailbox, sum_summaries);
		return;
	}
	for (size_t i = 0, count = find_extents(mailbox, extents); i < count; i++)
		read_extent(extents[i], &all);
	checksum += all.size;
	free(all.data);
}
