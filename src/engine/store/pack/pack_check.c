/* pack_check.c - compares blocks with their hashes, and the catalog with the packs. */
#include "pack_check.h"

#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "alloc.h"
#include "bulk_io.h"
#include "file.h"
#include "kv_verify.h"
#include "pack_file.h"
#include "pack_reclaim.h"
#include "partition_files.h"

#define CHECKED_TOGETHER (1u << 20)
#define HOLE_ALIGNMENT (64u << 10) /* at least the block size of the file system */

static bool decode_contents(struct opened_pack *p, struct bytes contents, uint64_t number)
{
	struct buffer list = { 0 };
	struct extent e;
	bool ok = true;

	p->contents_hash = entry_hash(contents);
	for (; pack_next_extent(&contents, &e); p->count++) {
		buffer_add(&list, bytes_make(&e, sizeof(e)));
		ok = ok && e.pack == number;
	}
	p->extents = (void *)list.p;
	return ok && contents.n == 0;
}

bool opened_pack_open(struct opened_pack *p, const char *path, uint64_t number, struct fault *why)
{
	struct buffer contents = { 0 };
	bool ok;

	*p = (struct opened_pack){ .path = must_strdup(path), .fd = file_open(path, O_RDONLY, 0, why) };
	ok = p->fd >= 0 && pack_read_contents(p->fd, path, &contents, why) &&
	     (decode_contents(p, buffer_bytes(&contents), number) ||
	      fault_set(why, FAULT_OPERATOR, "%s: the table of contents is malformed, or of another pack", path));
	buffer_fini(&contents);
	return ok;
}

void opened_pack_close(struct opened_pack *p)
{
	if (p->path == NULL)
		return;
	extents_free(p->extents, p->count);
	file_close(&p->fd);
	free(p->path);
	*p = (struct opened_pack){ 0 };
}

static bool report_bad_block(const char *path, uint64_t offset, struct fault *why)
{
	return fault_set(why, FAULT_OPERATOR, "%s: the block at %llu has a wrong checksum", path,
	                 (unsigned long long)offset);
}

bool opened_pack_read(const struct opened_pack *p, const struct extent *e, size_t *block, size_t max, struct buffer *to,
                      struct fault *why)
{
	const struct extent_block *first = &e->blocks[*block];
	size_t end = *block + 1, size = first->stored;
	uint8_t *stored;

	while (end < e->block_count && size + e->blocks[end].stored <= max)
		size += e->blocks[end++].stored;
	stored = buffer_reserve(to, size);
	if (p->bulk != NULL ? !bulk_read(p->bulk, p->fd, stored, size, e->offset + first->offset, p->path, why)
	                    : !file_pread(p->fd, stored, size, (off_t)(e->offset + first->offset), p->path, why))
		return false;
	for (; *block < end; ++*block) {
		const struct extent_block *b = &e->blocks[*block];

		if (entry_hash(bytes_make(stored + (b->offset - first->offset), b->stored)) != b->hash)
			return report_bad_block(p->path, e->offset + b->offset, why);
	}
	to->n += size;
	return true;
}

static bool consists_of(struct bytes b, uint8_t byte)
{
	return b.n > 0 && b.p[0] == byte && memcmp(b.p, b.p + 1, b.n - 1) == 0;
}

static bool is_block_lost(const struct opened_pack *p, const struct extent *e, const struct extent_block *b)
{
	uint8_t *stored = must_alloc(b->stored);
	const bool is_lost = file_pread(p->fd, stored, b->stored, (off_t)(e->offset + b->offset), p->path, NULL) &&
	                     consists_of(bytes_make(stored, b->stored), PACK_LOST_BYTE);

	free(stored);
	return is_lost;
}

bool opened_pack_check(const struct opened_pack *p, bool accepts_lost, struct fault *why)
{
	struct buffer stored = { 0 };
	bool ok = true;

	for (size_t i = 0; ok && i < p->count; i++) {
		const struct extent *e = &p->extents[i];

		for (size_t block = 0; ok && block < e->block_count; buffer_clear(&stored))
			ok = opened_pack_read(p, e, &block, CHECKED_TOGETHER, &stored, why) ||
			     (accepts_lost && is_block_lost(p, e, &e->blocks[block++]));
	}
	buffer_fini(&stored);
	return ok;
}

/* NULL: its description is malformed. */
static const struct extent_block *next_arriving_block(struct arriving_pack *p)
{
	struct bytes rest = bytes_from(buffer_bytes(&p->contents), p->decoded);

	if (p->block == p->extent.block_count) {
		extent_fini(&p->extent);
		p->block = 0;
		if (!pack_next_extent(&rest, &p->extent))
			return NULL;
		p->decoded = p->contents.n - rest.n;
	}
	return &p->extent.blocks[p->block];
}

bool arriving_pack_check(struct arriving_pack *p, uint64_t offset, struct bytes data, const char *path,
                         struct fault *why)
{
	for (; data.n > 0 && !arriving_pack_is_checked(p); p->block++) {
		const struct extent_block *b = next_arriving_block(p);
		struct bytes stored;

		if (b == NULL || p->extent.offset + b->offset != offset || b->stored > data.n)
			return fault_set(why, FAULT_OPERATOR, "%s: does not match its table of contents", path);
		stored = bytes_sub(data, 0, b->stored);
		if (entry_hash(stored) != b->hash && !consists_of(stored, PACK_LOST_BYTE))
			return report_bad_block(path, offset, why);
		offset += stored.n;
		data = bytes_from(data, stored.n);
	}
	return true;
}

bool arriving_pack_is_checked(const struct arriving_pack *p)
{
	return p->decoded == p->contents.n && p->block == p->extent.block_count;
}

void arriving_pack_fini(struct arriving_pack *p)
{
	buffer_fini(&p->contents);
	extent_fini(&p->extent);
	*p = (struct arriving_pack){ 0 };
}

bool extent_block_is_intact(const struct extent *e, size_t block, struct bytes stored)
{
	const struct extent_block *b = &e->blocks[block];

	return stored.n == e->stored && entry_hash(bytes_sub(stored, b->offset, b->stored)) == b->hash;
}

bool pack_read_checked(const char *dir, const struct extent *e, struct buffer *stored, struct fault *why)
{
	bool ok = pack_read_extent(dir, e, stored, why);

	for (size_t i = 0; ok && i < e->block_count; i++)
		ok = extent_block_is_intact(e, i, buffer_bytes(stored)) || pack_report_damage(dir, e, i, why);
	return ok;
}

bool extent_is_erased(int fd, const char *dir, const struct extent *e)
{
	const off_t middle = (off_t)(e->offset + e->stored / 2);
	struct buffer stored = { 0 };
	uint8_t first = 1;
	bool is_erased;

	if (e->stored > 2 * HOLE_ALIGNMENT ? lseek(fd, middle, SEEK_DATA) == middle
	                                   : pread(fd, &first, 1, (off_t)e->offset) != 1 || first != 0)
		return false;
	is_erased = pack_read_extent(dir, e, &stored, NULL) && consists_of(buffer_bytes(&stored), 0) &&
	            !extent_block_is_intact(e, 0, buffer_bytes(&stored));
	buffer_fini(&stored);
	return is_erased;
}

void pack_list_files(const char *dir, struct number_set *packs)
{
	uint64_t *numbers;
	size_t count;

	(void)store_list_lsns(dir, PACK_SUFFIX, &numbers, &count, NULL);
	while (count > 0)
		number_set_add(packs, numbers[--count]);
	free(numbers);
}

bool packs_report_catalog(const char *dir, struct fault *why)
{
	return fault_set(why, FAULT_OPERATOR, "%s/catalog: damaged; \"roost rebuild\" recreates it", dir);
}

static void add_current_extents(struct kv_txn *t, struct number_set *extents)
{
	struct bytes key, description;
	struct kv_cursor *c = kv_seek(t, CATALOG_EXTENT, BYTES_NONE, &key, &description);

	for (bool has = c != NULL; has && key.p[0] != PACK_SUMMARIES; has = kv_next(c, &key, &description))
		number_set_add(extents, entry_hash(description));
	kv_cursor_end(&c);
}

bool packs_list_current(struct packs *p, struct number_set *packs, struct number_set *extents, struct fault *why)
{
	bool is_failed;
	struct kv_txn *t = packs_snapshot(p, &is_failed, why);

	if (t == NULL)
		return !is_failed;
	if (extents != NULL)
		add_current_extents(t, extents);
	for (struct catalog_pack row = { 0 }; catalog_next_pack(t, row.id + 1, &row) && !pack_is_summary(row.id);) {
		if (row.live > 0)
			number_set_add(packs, row.id);
	}
	is_failed = kv_has_failed(t);
	kv_end(&t);
	return !is_failed || packs_report_catalog(p->dir, why);
}

/* A pack exists before the catalog names it, and is deleted after its last extent was superseded. So only one that is
 * needed both before and after the listing is missing. */
bool packs_find_missing(struct packs *p, struct number_set *missing, struct fault *why)
{
	struct number_set before = { 0 }, after = { 0 }, listed = { 0 };
	bool ok = packs_list_current(p, &before, NULL, why);

	if (ok && before.count > 0) {
		pack_list_files(p->dir, &listed);
		ok = packs_list_current(p, &after, NULL, why);
	}
	for (size_t i = 0; ok && i < after.count; i++) {
		if (number_set_has(&before, after.at[i]) && !number_set_has(&listed, after.at[i]))
			number_set_add(missing, after.at[i]);
	}
	number_set_fini(&before);
	number_set_fini(&after);
	number_set_fini(&listed);
	return ok;
}

struct catalog_sums {
	uint64_t uses;
	uint64_t live; /* bytes of the extents, each multiplied by a hash of its pack's number */
};

static uint64_t weight_of_pack(uint64_t pack)
{
	return entry_hash(bytes_make(&pack, sizeof(pack))) | 1;
}

static bool sum_extent(struct kv_txn *t, struct bytes key, struct bytes description, struct catalog_sums *sums)
{
	uint8_t room[CATALOG_KEY_SIZE];
	struct number_set uses = { 0 }; /* a message may have one attachment twice */
	struct extent e;
	bool ok = extent_read(description, &e) &&
	          bytes_equal(key, catalog_extent_key(room, (struct pack_key){ e.stream, e.owner, e.last }));

	sums->live += e.stored * weight_of_pack(e.pack);
	for (size_t i = 0; ok && i < e.use_count; i++) {
		ok = catalog_is_used_by(t, e.uses[i].attachment, (struct pack_key){ e.stream, e.owner, e.uses[i].key });
		number_set_add(&uses, entry_hash(bytes_make(&e.uses[i], sizeof(e.uses[i]))));
	}
	number_set_sort(&uses);
	sums->uses += uses.count;
	number_set_fini(&uses);
	extent_fini(&e);
	return ok;
}

bool packs_check_catalog(struct packs *p, struct fault *why)
{
	struct catalog_sums sums = { 0 };
	struct bytes key, description;
	struct kv_cursor *c;
	bool is_failed, ok = true;
	struct kv_txn *t = packs_snapshot(p, &is_failed, why);

	if (t == NULL)
		return !is_failed;
	c = kv_seek(t, CATALOG_EXTENT, BYTES_NONE, &key, &description);
	for (bool has = c != NULL; ok && has && key.p[0] != PACK_SUMMARIES; has = kv_next(c, &key, &description))
		ok = sum_extent(t, key, description, &sums);
	kv_cursor_end(&c);
	for (struct catalog_pack row = { 0 }; catalog_next_pack(t, row.id + 1, &row) && !pack_is_summary(row.id);)
		sums.live -= row.live * weight_of_pack(row.id);
	ok = ok && sums.live == 0 && sums.uses == kv_count(t, CATALOG_USE) && !kv_has_failed(t);
	kv_end(&t);
	return (ok && kv_verify(p->catalog, NULL)) || packs_report_catalog(p->dir, why);
}
