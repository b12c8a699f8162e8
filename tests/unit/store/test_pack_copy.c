/* Streamed copies of packs are checked while they arrive, copies are durable, and direct I/O keeps every byte. */
#include "pack_lib.h"

#include "bulk_io.h"
#include "pack_copy.h"
#include "sync_lib.h"

#define BULK_FILE_SIZE ((5u << 20) + 123)
#define NO_PIECE SIZE_MAX

static struct store *open_with_packs(const char *name)
{
	struct store *s = open_with_boxes(name, STORE_LEVEL_PACKS);

	for (unsigned n = 1; n <= 40; n++)
		deliver_number(s, n % BOXES, 1, n % 10 == 0 ? WITH_ATTACHMENT + n : n);
	age_journal(s);
	must_compact(s, (struct store_compact_options){ 0 });
	return s;
}

/* Stream the packs of S, with a wrong bit in piece number DAMAGED. Returns how many pieces were accepted. */
static size_t stream_packs(struct store *s, size_t damaged)
{
	char *dir = must_printf("%s/staged-%zu", s->dir, damaged);
	struct pack_target *t = pack_target_open(dir, NULL);
	struct pack_source *src = pack_source_open(s, BYTES_NONE, NULL);
	struct pack_damage found = { 0 };
	struct buffer data = { 0 };
	struct pack_piece piece;
	size_t count = 0;

	pack_source_stream(src);
	pack_source_accept_damage(src, NULL, &found);
	for (;; count++) {
		buffer_clear(&data);
		assert_true(pack_source_next(src, 1, &piece, &data, NULL));
		assert_true(count > 0 || piece.offset == PACK_PIECE_CONTENTS);
		if (count == damaged)
			data.p[data.n - 1] ^= 1;
		if (piece.number == 0 || !pack_target_add(t, &piece, buffer_bytes(&data), NULL))
			break;
	}
	assert_true(piece.number == 0 || damaged != NO_PIECE);
	pack_source_close(&src);
	pack_target_close(&t);
	number_set_fini(&found.bodies);
	buffer_fini(&data);
	free(dir);
	return count;
}

static void each_damaged_piece_is_refused_when_it_arrives(void **state)
{
	struct store *s = open_with_packs("refused");
	const size_t count = stream_packs(s, NO_PIECE);

	assert_true(count > BOXES);
	for (size_t i = 0; i < count; i++)
		assert_int_equal(stream_packs(s, i), i);
	store_close(&s);
}

static void lost_blocks_are_accepted(void **state)
{
	struct store *s = open_with_packs("lost");
	const size_t count = stream_packs(s, NO_PIECE);
	char *path = pack_path(s->packs->dir, 1);

	assert_int_equal(truncate(path, 100), 0);
	assert_int_equal(stream_packs(s, NO_PIECE), count);
	free(path);
	store_close(&s);
}

/* Copy the packs of S into the directory JOURNAL. Returns the last pack's number, or 0 if the target failed. */
static uint64_t copy_packs(struct store *s, const char *journal, bool is_streamed)
{
	char *dir = must_printf("%s/staged", journal);
	struct pack_target *t = pack_target_open(dir, NULL);
	struct pack_source *src = pack_source_open(s, BYTES_NONE, NULL);
	struct buffer data = { 0 };
	struct pack_piece piece = { 0 };
	uint64_t last;

	if (is_streamed)
		pack_source_stream(src);
	do {
		last = piece.number;
		buffer_clear(&data);
		assert_true(pack_source_next(src, 1, &piece, &data, NULL));
	} while (piece.number != 0 && pack_target_add(t, &piece, buffer_bytes(&data), NULL));
	if (piece.number != 0 || !pack_target_finish(t, journal, NULL))
		last = 0;
	pack_source_close(&src);
	pack_target_close(&t);
	buffer_fini(&data);
	free(dir);
	return last;
}

static void a_copy_succeeds_only_after_syncing_every_pack(void **state)
{
	struct store *s = open_with_packs("synced");
	char *journal = must_printf("%s/copy", s->dir), *packs = must_printf("%s/" PACKS_DIR, journal);

	for (int is_streamed = 0; is_streamed <= 1; is_streamed++) {
		uint64_t last;

		record_syncs(false);
		last = copy_packs(s, journal, is_streamed);
		assert_true(last > 0);
		assert_true(is_synced(packs));
		for (uint64_t number = 1; number <= last; number++) {
			char *path = pack_path(packs, number);

			assert_true(is_synced(path));
			free(path);
		}
		record_syncs(true);
		assert_int_equal(copy_packs(s, journal, is_streamed), 0);
	}
	(void)stop_recording_syncs(state);
	free(packs);
	free(journal);
	store_close(&s);
}

static void write_and_read(const char *path, struct bytes content, size_t step, bool is_direct)
{
	int fd = file_open(path, O_RDWR | O_CREAT | O_TRUNC, 0600, NULL);
	uint8_t *got = must_alloc(step);
	struct bulk_buffer b = { 0 };

	assert_true(bulk_begin(&b, fd, is_direct, NULL));
	for (size_t at = 0; at < content.n; at += step)
		assert_true(bulk_append(&b, fd, bytes_sub(content, at, step), at + step >= content.n, path, NULL));
	assert_true(bulk_begin(&b, fd, !is_direct, NULL));
	for (size_t at = 0; at < content.n; at += step) {
		const struct bytes expected = bytes_sub(content, at, step);

		assert_true(bulk_read(&b, fd, got, expected.n, at, path, NULL));
		assert_memory_equal(got, expected.p, expected.n);
	}
	assert_false(bulk_read(&b, fd, got, 2, content.n - 1, path, NULL));
	bulk_fini(&b);
	file_close(&fd);
	free(got);
}

static void pieces_of_any_size_come_back(void **state)
{
	static const size_t steps[] = { 70001, 1u << 20, BULK_FILE_SIZE };
	char *path = must_printf("%s/bulk", base);
	struct buffer content = { 0 };

	add_noise(&content, 1, BULK_FILE_SIZE);
	for (size_t i = 0; i < sizeof(steps) / sizeof(steps[0]); i++) {
		write_and_read(path, buffer_bytes(&content), steps[i], true);
		write_and_read(path, buffer_bytes(&content), steps[i], false);
	}
	buffer_fini(&content);
	free(path);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(each_damaged_piece_is_refused_when_it_arrives),
		cmocka_unit_test(lost_blocks_are_accepted),
		cmocka_unit_test_teardown(a_copy_succeeds_only_after_syncing_every_pack, stop_recording_syncs),
		cmocka_unit_test(pieces_of_any_size_come_back),
	};

	return cmocka_run_group_tests(tests, make_base, drop_base);
}
