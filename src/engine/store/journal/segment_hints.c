/* segment_hints.c - the file LSN.starts beside a closed segment, which lists where its entries begin, so that reading
 * one message does not scan the segment (docs/internals/formats.md, "Journal").
 *
 * The file is not synced, and earlier releases neither update nor remove it. So its offsets are only hints: a reader
 * checks the entry that it finds, and scans the segment if that is the wrong one. Nothing is written by a hint. */
#include <fcntl.h>
#include <stdlib.h>
#include <unistd.h>

#include "alloc.h"
#include "cursor.h"
#include "file.h"
#include "journal_private.h"
#include "partition_files.h"

#define HINTS_SUFFIX ".starts"
#define HINTS_MAGIC "ROOSTOF1"
#define HINTS_HEADER (sizeof(HINTS_MAGIC) - 1)
#define HINT_UNIT 8 /* bytes; entries are aligned to it */

static char *hints_path(const char *dir, lsn_t first)
{
	return must_printf("%s/%016llx" HINTS_SUFFIX, dir, (unsigned long long)first);
}

void segment_remove_hints(const char *dir, lsn_t first)
{
	char *path = hints_path(dir, first);

	(void)unlink(path);
	free(path);
}

/* The closed segment that begins with FIRST, unless it is sparse. */
static const struct segment *find_closed(const struct journal *j, lsn_t first)
{
	for (size_t i = j->count; i > 1; i--) {
		if (j->segments[i - 2]->first == first)
			return j->segments[i - 2]->is_sparse ? NULL : j->segments[i - 2];
	}
	return NULL;
}

/* False: there is nothing to list. */
static bool encode_hints(struct journal *j, lsn_t first, struct buffer *to)
{
	const struct segment *s;

	buffer_add_str(to, HINTS_MAGIC);
	(void)pthread_mutex_lock(&j->lock);
	s = find_closed(j, first);
	for (size_t i = 0; s != NULL && i < s->offset_count && s->offsets[i] / HINT_UNIT <= UINT32_MAX; i++)
		buffer_add_u32le(to, (uint32_t)(s->offsets[i] / HINT_UNIT));
	(void)pthread_mutex_unlock(&j->lock);
	if (to->n == HINTS_HEADER)
		return false;
	buffer_add_u64le(to, entry_hash(buffer_bytes(to)));
	return true;
}

void journal_write_hints(struct journal *j, lsn_t first)
{
	char *path = hints_path(j->dir, first);
	struct buffer hints = { 0 };
	int fd = encode_hints(j, first, &hints) ? file_open(path, O_WRONLY | O_CREAT | O_TRUNC, 0600, NULL) : -1;
	struct iovec v = { hints.p, hints.n };
	size_t written;

	if (fd >= 0 && !file_pwritev(fd, &v, 1, 0, path, &written, NULL))
		(void)unlink(path);
	file_close(&fd);
	buffer_fini(&hints);
	free(path);
}

void journal_remove_unused_hints(const struct journal *j)
{
	lsn_t *firsts;
	size_t count;

	if (!store_list_lsns(j->dir, HINTS_SUFFIX, &firsts, &count, NULL))
		return;
	for (size_t i = 0; i < count; i++) {
		if (find_closed(j, firsts[i]) == NULL)
			segment_remove_hints(j->dir, firsts[i]);
	}
	free(firsts);
}

/* The offsets in FILE; none if it is damaged. */
static struct bytes decode_hints(struct bytes file)
{
	const struct bytes hashed = bytes_sub(file, 0, file.n < sizeof(uint64_t) ? 0 : file.n - sizeof(uint64_t));
	struct cursor end = cursor_of(bytes_from(file, hashed.n));
	uint64_t hash;

	if (!bytes_starts(hashed, BYTES_LIT(HINTS_MAGIC)) || !cursor_u64le(&end, &hash) || hash != entry_hash(hashed))
		return BYTES_NONE;
	return bytes_from(hashed, HINTS_HEADER);
}

void journal_load_hints(struct journal *j, struct segment *s)
{
	char *path = hints_path(j->dir, s->first);
	struct buffer file = { 0 };
	const bool is_read = file_read_all(path, (size_t)s->size, &file, NULL, NULL);
	const struct bytes hints = is_read ? decode_hints(buffer_bytes(&file)) : BYTES_NONE;

	(void)pthread_mutex_lock(&j->lock);
	if (s->hints.n == 0)
		buffer_add(&s->hints, hints);
	(void)pthread_mutex_unlock(&j->lock);
	buffer_fini(&file);
	free(path);
}

bool segment_find_hint(const struct segment *s, lsn_t lsn, uint64_t *off_r)
{
	struct cursor c = cursor_of(bytes_from(buffer_bytes(&s->hints), (lsn - s->first) * sizeof(uint32_t)));
	uint32_t units;

	if (!cursor_u32le(&c, &units))
		return false;
	*off_r = (uint64_t)units * HINT_UNIT;
	return true;
}
