/* fuzz_pack_copy.c - a pack that arrives for a snapshot, and the list of a backup's packs. The input is a byte for the
 * size of the pieces, a line with the stored blocks, and the description of an extent, which gets correct checksums.
 * With the first byte 0, the rest is the file itself. A pack that was accepted must be readable for a restore. */
#include <unistd.h>

#include "alloc.h"
#include "backup_packs.h"
#include "file.h"
#include "fuzz.h"
#include "pack_check.h"
#include "pack_file.h"
#include "partition_files.h"

/* Returns its id. */
static uint64_t make_pack(struct bytes in, struct buffer *file)
{
	struct buffer contents = { 0 };
	uint64_t id;

	buffer_add(file, fuzz_take_line(&in));
	buffer_add_u32le(&contents, (uint32_t)in.n + 8);
	buffer_add(&contents, in);
	buffer_add_u64le(&contents, entry_hash(in));
	pack_add_tail(file, buffer_bytes(&contents));
	id = entry_hash(buffer_bytes(&contents));
	buffer_fini(&contents);
	return id;
}

static bool receive(struct pack_target *t, struct bytes file, uint64_t id, size_t step)
{
	struct pack_piece piece = { .number = 1, .id = id };
	bool ok = file.n > 0;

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
	struct buffer file = { 0 };
	const uint64_t id = make_pack(in, &file);
	struct pack_target *t;

	FUZZ_CHECK(mkdtemp(dir) != NULL);
	staging = must_printf("%s/staging", dir);
	t = pack_target_open(staging, NULL);
	if (receive(t, first == 0 ? in : buffer_bytes(&file), id, fuzz_chunk(first))) {
		FUZZ_CHECK(pack_target_finish(t, dir, NULL));
		restore(dir, bytes_find(in, PACK_LOST_BYTE) < in.n);
	}
	pack_target_close(&t);
	check_list(dir, in);
	FUZZ_CHECK(store_remove_tree(dir, 2, NULL));
	buffer_fini(&file);
	free(staging);
	free(dir);
	return 0;
}
