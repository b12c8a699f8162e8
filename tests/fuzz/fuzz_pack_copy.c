/* fuzz_pack_copy.c - a pack that arrives for a snapshot, and the list of a backup's packs. The input is a byte for the
 * size of the pieces, a line with the stored blocks, and the description of an extent, which gets correct checksums.
 * With the first byte 0, the rest is the file itself. A pack that was accepted must be readable for a restore.
 *
 * From 128 on, the table of contents arrives first, as in a member's fill. With 255, the rest is that table. */
#include <unistd.h>

#include "alloc.h"
#include "backup_packs.h"
#include "file.h"
#include "fuzz.h"
#include "pack_check.h"
#include "pack_file.h"
#include "partition_files.h"

static void make_pack(struct bytes in, struct buffer *file, struct buffer *contents)
{
	buffer_add(file, fuzz_take_line(&in));
	buffer_add_u32le(contents, (uint32_t)in.n + 8);
	buffer_add(contents, in);
	buffer_add_u64le(contents, entry_hash(in));
	pack_add_tail(file, buffer_bytes(contents));
}

static bool receive(struct pack_target *t, struct bytes file, struct bytes contents, bool is_fill, size_t step)
{
	struct pack_piece piece = { .number = 1, .id = entry_hash(contents) };
	const struct pack_piece first = { .number = 1, .id = piece.id, .offset = PACK_PIECE_CONTENTS };
	bool ok = file.n > 0 && (!is_fill || pack_target_add(t, &first, contents, NULL));

	while (ok && piece.offset < file.n) {
		const struct bytes data = bytes_sub(file, piece.offset, step);

		piece.size = piece.offset + data.n == file.n ? file.n : 0;
		ok = pack_target_add(t, &piece, data, NULL);
		piece.offset += data.n;
	}
	return ok;
}

/* A block that is marked as lost is accepted. The verification then reports it, and a restore needs --force. */
static void restore(const char *dir, bool has_lost_byte)
{
	FILE *ignored = fopen("/dev/null", "we");
	char *journal = must_printf("%s/journal", dir);
	struct number_set bodies = { 0 };
	const bool has_lost_block = backup_packs_verify(dir, &bodies, ignored) > 0;
	struct fault why;

	FUZZ_CHECK(has_lost_byte || !has_lost_block);
	FUZZ_CHECK(backup_packs_restore(dir, journal, has_lost_block ? ignored : NULL, false, &why));
	number_set_fini(&bodies);
	(void)fclose(ignored);
	free(journal);
}

static void check_list(const char *dir, struct bytes numbers)
{
	char *path = must_printf("%s/packs.list", dir);
	struct buffer list = { 0 };

	buffer_add(&list, numbers);
	if (numbers.n % 2 == 0)
		buffer_add_u64le(&list, entry_hash(numbers));
	FUZZ_CHECK(file_replace(path, buffer_bytes(&list), 0600, NULL));
	(void)backup_packs_check_files(dir, NULL);
	buffer_fini(&list);
	free(path);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	char *dir = must_printf("%s/roost-fuzz.XXXXXX", getenv("TMPDIR") != NULL ? getenv("TMPDIR") : "/tmp"), *staging;
	struct bytes in = bytes_make(data, size);
	const uint8_t first = fuzz_take_byte(&in);
	struct buffer file = { 0 }, contents = { 0 };
	struct pack_target *t;

	make_pack(in, &file, &contents);
	FUZZ_CHECK(mkdtemp(dir) != NULL);
	staging = must_printf("%s/staging", dir);
	t = pack_target_open(staging, NULL);
	if (receive(t, first == 0 ? in : buffer_bytes(&file), first == 255 ? in : buffer_bytes(&contents), first >= 128,
	            fuzz_chunk(first))) {
		FUZZ_CHECK(pack_target_finish(t, dir, NULL));
		restore(dir, bytes_find(in, PACK_LOST_BYTE) < in.n);
	}
	pack_target_close(&t);
	check_list(dir, in);
	FUZZ_CHECK(store_remove_tree(dir, 2, NULL));
	buffer_fini(&file);
	buffer_fini(&contents);
	free(staging);
	free(dir);
	return 0;
}
