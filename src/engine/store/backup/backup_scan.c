/* backup_scan.c - each segment is read into memory, and searched for heads at the multiples of eight. */
#include "backup_scan.h"

#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#include "alloc.h"
#include "entry_placeholder.h"
#include "file.h"
#include "partition_files.h"
#include "segment.h"

#define SCAN_PIECE (64u << 10)

/* What the disk cannot read becomes zeros. */
static void load_next_segment(struct backup_scan *scan)
{
	char *path = segment_path(scan->base, scan->segments[--scan->left]);
	int fd = file_open(path, O_RDONLY, 0, NULL);
	struct stat st;
	const size_t size = fd >= 0 && fstat(fd, &st) == 0 ? (size_t)st.st_size : 0;

	buffer_clear(&scan->file);
	while (scan->file.n < size) {
		const size_t n = size - scan->file.n < SCAN_PIECE ? size - scan->file.n : SCAN_PIECE;
		uint8_t *to = buffer_reserve(&scan->file, n);

		if (!file_pread(fd, to, n, (off_t)scan->file.n, path, NULL))
			memset(to, 0, n);
		scan->file.n += n;
	}
	scan->offset = SEGMENT_HEADER;
	file_close(&fd);
	free(path);
}

static bool is_in_loaded_range(const struct backup_scan *scan, lsn_t lsn)
{
	return lsn > scan->lsn && lsn >= scan->segments[scan->left] &&
	       (scan->left == 0 || lsn < scan->segments[scan->left - 1]);
}

/* Read the entry with the header H from REST, which may end within its body. */
static bool take_scanned_entry(struct backup_scan *scan, const struct entry_header *h, struct bytes rest)
{
	const struct bytes head = bytes_sub(rest, 0, h->head_size), body = bytes_sub(rest, h->head_size, h->body_size);
	struct entry *e = &scan->entry;

	buffer_clear(&scan->raw);
	arena_fini(&scan->arena);
	scan->is_damaged = !entry_read(head, body, true, &scan->arena, e, NULL);
	if (!scan->is_damaged) {
		buffer_add(&scan->raw, head);
	} else if (entry_read(head, body, false, &scan->arena, e, NULL) && e->type == ENTRY_APPEND &&
	           entry_make_placeholder(e, h->is_compressed ? e->append.compressed.size : h->body_size, body,
	                                  &scan->arena)) {
		entry_write(&scan->raw, e);
	} else {
		return false;
	}
	buffer_add(&scan->raw, e->body);
	return true;
}

static bool find_in_loaded_segment(struct backup_scan *scan)
{
	for (; scan->offset < scan->file.n; scan->offset += 8) {
		const struct bytes rest = bytes_from(buffer_bytes(&scan->file), scan->offset);
		struct entry_header h;

		if (entry_header_read(rest, &h) && is_in_loaded_range(scan, h.lsn) &&
		    take_scanned_entry(scan, &h, rest)) {
			scan->lsn = h.lsn;
			scan->offset += (size_t)journal_padded((uint64_t)h.head_size + h.body_size);
			return true;
		}
	}
	return false;
}

static void scan_next_entry(struct backup_scan *scan)
{
	while (!find_in_loaded_segment(scan)) {
		if (scan->left == 0) {
			scan->lsn = 0;
			return;
		}
		load_next_segment(scan);
	}
}

bool backup_scan_open(struct backup_scan *scan, const char *base, struct fault *why)
{
	*scan = (struct backup_scan){ .base = must_strdup(base) };
	if (!store_list_lsns(base, ".seg", &scan->segments, &scan->left, why))
		return false;
	scan_next_entry(scan);
	return true;
}

void backup_scan_seek(struct backup_scan *scan, lsn_t lsn)
{
	while (scan->lsn != 0 && scan->lsn < lsn)
		scan_next_entry(scan);
}

void backup_scan_close(struct backup_scan *scan)
{
	buffer_fini(&scan->raw);
	buffer_fini(&scan->file);
	arena_fini(&scan->arena);
	free(scan->segments);
	free(scan->base);
	*scan = (struct backup_scan){ 0 };
}
