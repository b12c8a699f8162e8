/* Messages that earlier versions compressed in the journal: whoever reads one gets its bytes, or is told that it is
 * damaged. */
#include "pack_lib.h"

#include <malloc.h>

#include "backup_lib.h"
#include "body.h"
#include "compression.h"
#include "entry.h"
#include "salvage_file.h"
#include "store.h"
#include "store_compact.h"
#include "store_core.h"
#include "store_entry.h"
#include "store_repair.h"
#include "thread.h"

#define FRED "user.fred"
#define LONG_SIZE (3 * ENTRY_BLOCK + 1234)

/* Of so many different bytes: 16 compress to a half, 256 not at all. */
static struct bytes text_of(size_t size, unsigned letters, unsigned seed, struct arena *a)
{
	uint8_t *p = arena_alloc(a, size + 1);

	for (size_t i = 0; i < size; i++)
		p[i] = (uint8_t)('a' + (unsigned)rand_r(&seed) % letters);
	return bytes_make(p, size);
}

static struct store *open_at(const char *name, uint64_t level)
{
	struct store *s = must_open(name);
	struct arena a = { 0 };

	assert_int_equal(run(s, (struct intent){ .op = INTENT_LEVEL, .level = { level } }, &a).result, STORE_OK);
	assert_int_equal(run(s, create(FRED), &a).result, STORE_OK);
	arena_fini(&a);
	return s;
}

/* Apply the entry that a master of such a version sends. Returns its body. */
static lsn_t deliver_compressed(struct store *s, struct bytes message)
{
	struct store_view *v = store_view_open(s, NULL);
	struct buffer frames = { 0 }, ends = { 0 }, sums = { 0 }, raw = { 0 };
	struct entry e = {
		.type = ENTRY_APPEND, .lsn = store_last_lsn(s) + 1, .epoch = epoch, .count = 1, .body = message
	};
	struct entry_delivery delivery;
	struct mailbox m;

	assert_int_equal(store_view_mailbox(v, BYTES_LIT(FRED), &m, NULL), STORE_OK);
	store_view_close(&v);
	delivery = (struct entry_delivery){ .mailbox = m.id, .uid = m.uidnext, .modseq = m.highestmodseq + 1 };
	for (struct bytes rest = message; rest.n > 0; rest = bytes_from(rest, ENTRY_BLOCK)) {
		assert_true(compress_frame(&frames, bytes_sub(rest, 0, ENTRY_BLOCK), 1));
		buffer_add_u32le(&ends, (uint32_t)frames.n);
	}
	entry_sums(message, &sums);
	e.append = (struct entry_append){ entry_hash(message), buffer_bytes(&sums), .deliveries = &delivery };
	if (frames.n < message.n) {
		e.body = buffer_bytes(&frames);
		e.append.compressed = (struct entry_compressed){ (uint32_t)message.n, entry_hash(e.body),
			                                         buffer_bytes(&ends) };
	}
	entry_write(&raw, &e);
	buffer_add(&raw, e.body);
	assert_int_equal(store_follow_append(s, buffer_bytes(&raw), &(struct fault){ 0 }), STORE_FOLLOW_OK);
	flush(s);
	assert_int_equal(store_apply_committed(s, e.lsn, NULL, &(struct fault){ 0 }), STORE_OK);
	buffer_fini(&frames);
	buffer_fini(&ends);
	buffer_fini(&sums);
	buffer_fini(&raw);
	return e.lsn;
}

static size_t stored_size(struct store *s, lsn_t body)
{
	struct bytes head, stored;
	struct fault why;

	assert_true(journal_find(&s->journal, body, &head, &stored, &why));
	return stored.n;
}

/* What is read is that part of MESSAGE, behind what the buffer had. */
static enum body_result read_part(struct store *s, lsn_t body, struct bytes message, size_t off, size_t n)
{
	struct fault why;
	struct store_view *v = store_view_open(s, &why);
	struct buffer got = { 0 };
	struct body_handle h;
	enum body_result result;

	assert_int_equal(body_find(v, body, &h, &why), BODY_OK);
	store_view_close(&v);
	buffer_add_u8(&got, '>');
	result = body_read_blocking(&h, (struct body_range){ off, n }, &got, &why);
	assert_int_equal(got.p[0], '>');
	assert_true(bytes_equal(bytes_from(buffer_bytes(&got), 1),
	                        result == BODY_OK ? bytes_sub(message, off, n) : BYTES_NONE));
	buffer_fini(&got);
	return result;
}

/* Turn over the byte AT of an entry, counted from its body; below 0 that is in its head. */
static void spoil(struct store *s, lsn_t lsn, long at)
{
	struct bytes head, body;
	struct segment *in;
	struct fault why;
	uint64_t off;
	uint8_t byte;

	assert_true(journal_find(&s->journal, lsn, &head, &body, &why));
	assert_int_equal(journal_locate(&s->journal, lsn, &in, &off, &why), JOURNAL_FOUND);
	byte = (uint8_t)~body.p[at];
	assert_int_equal(pwrite(in->fd, &byte, 1, body.p + at - in->map), 1);
}

static void every_part_is_read_on_master_and_replica(void **state)
{
	static const size_t sizes[] = { 0, 1, 500, ENTRY_BLOCK, ENTRY_BLOCK + 1, 2 * ENTRY_BLOCK, LONG_SIZE };
	static const size_t places[] = {
		0, 1, 499, ENTRY_BLOCK - 1, ENTRY_BLOCK, 2 * ENTRY_BLOCK, LONG_SIZE, SIZE_MAX
	};
	struct store *m = open_at("parts-m", STORE_LEVEL_COMPRESSED), *f = must_open("parts-f");
	struct arena a = { 0 };

	(void)state;
	for (size_t i = 0; i < sizeof(sizes) / sizeof(sizes[0]); i++) {
		const struct bytes message = text_of(sizes[i], 16, 1, &a);
		const lsn_t body = deliver_compressed(m, message);

		copy_entries(m, f);
		assert_true(sizes[i] < 500 ? stored_size(f, body) == sizes[i]
		                           : stored_size(f, body) < sizes[i] * 2 / 3);
		for (size_t k = 0; k < 8 * 8; k++)
			assert_int_equal(read_part(k % 3 ? m : f, body, message, places[k / 8], places[k % 8]),
			                 BODY_OK);
	}
	arena_fini(&a);
	store_close(&m);
	store_close(&f);
	assert_int_equal(verify("parts-m") + verify("parts-f"), 0);
}

static void they_are_packed_like_others(void **state)
{
	struct store *s = open_at("packed", STORE_LEVEL_COMPRESSED);
	struct arena a = { 0 };
	const struct bytes message = text_of(LONG_SIZE, 16, 1, &a);
	const lsn_t body = deliver_compressed(s, message);

	raise_level(s, STORE_LEVEL_PACKS);
	pack_everything(s);
	assert_true(store_first_lsn(s) > body);
	assert_int_equal(read_part(s, body, message, 0, SIZE_MAX), BODY_OK);
	assert_int_equal(read_part(s, body, message, ENTRY_BLOCK - 5, 10), BODY_OK);
	arena_fini(&a);
	store_close(&s);
	assert_int_equal(verify("packed"), 0);
}

static void no_damaged_byte_is_handed_out(void **state)
{
	struct store *s = open_at("bytes", STORE_LEVEL_COMPRESSED);
	struct arena a = { 0 };
	const struct bytes message = text_of(600, 16, 1, &a);
	const lsn_t body = deliver_compressed(s, message);
	struct buffer raw = { 0 };
	struct fault why;

	(void)state;
	for (long at = 0; at < (long)stored_size(s, body); at++) {
		spoil(s, body, at);
		(void)read_part(s, body, message, 0, SIZE_MAX);
		assert_int_equal(store_entry_read(s, body, &raw, &why), STORE_DAMAGED);
		spoil(s, body, at);
	}
	buffer_fini(&raw);
	arena_fini(&a);
	store_close(&s);
}

static void damage_costs_one_block_and_is_repaired(void **state)
{
	struct store *s = open_at("block", STORE_LEVEL_COMPRESSED);
	struct arena a = { 0 };
	const struct bytes message = text_of(LONG_SIZE, 16, 1, &a);
	const lsn_t body = deliver_compressed(s, message);
	struct buffer raw = { 0 };
	struct fault why;

	(void)state;
	assert_int_equal(store_entry_read(s, body, &raw, &why), STORE_OK);
	spoil(s, body, ENTRY_BLOCK * 3 / 4); /* in the second frame */
	assert_int_equal(read_part(s, body, message, 0, ENTRY_BLOCK), BODY_OK);
	assert_int_equal(read_part(s, body, message, ENTRY_BLOCK + 5, 10), BODY_DAMAGED);
	assert_int_equal(read_part(s, body, message, 2 * ENTRY_BLOCK, SIZE_MAX), BODY_OK);
	assert_int_equal(store_entry_repair(s, body, buffer_bytes(&raw), &why), STORE_OK);
	spoil(s, body, -1); /* without its head it is read as a whole */
	assert_int_equal(read_part(s, body, message, ENTRY_BLOCK + 5, 10), BODY_OK);
	buffer_fini(&raw);
	arena_fini(&a);
	store_close(&s);
}

static void frames_that_do_not_fit_their_body_are_refused(void **state)
{
	static const struct {
		uint32_t size, end;
		bool is_good;
	} rows[] = { { 100, 10, true },
		     { 100, 9, false },
		     { 100, 11, false },
		     { 10, 10, false },
		     { ENTRY_BLOCK + 1, 10, false },
		     { UINT32_MAX, 10, false } };

	(void)state;
	for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
		const uint8_t end[4] = { (uint8_t)rows[i].end };
		struct entry e = { .type = ENTRY_APPEND,
			           .lsn = 1,
			           .body = BYTES_LIT("ten bytes."),
			           .append.compressed = { rows[i].size, 7, { end, sizeof(end) } } };
		struct buffer head = { 0 };
		struct arena a = { 0 };
		struct fault why;

		entry_write(&head, &e);
		assert_int_equal(entry_read(buffer_bytes(&head), BYTES_NONE, false, &a, &e, &why), rows[i].is_good);
		buffer_fini(&head);
		arena_fini(&a);
	}
}

/* By the sizes of the messages that are left the segments would seem full. */
static void compaction_and_backups_go_by_stored_sizes(void **state)
{
	const struct store_compact_options at_once = { 0 };
	struct store *s = open_at("room", STORE_LEVEL_COMPRESSED);
	const struct store_options from = options("room"), backup = options("room-backup"), to = options("room-again");
	struct arena a = { 0 };
	const struct bytes message = text_of(40000, 4, 1, &a);
	struct store_compacted what;
	struct fault why;
	uint64_t given_back = 0, problems;
	lsn_t kept = 0;

	(void)state;
	for (uint32_t uid = 2; uid <= 40; uid += 2) {
		const struct uid_range gone = { uid, uid };

		kept = deliver_compressed(s, message);
		(void)deliver_compressed(s, message);
		(void)run(s,
		          (struct intent){ .op = INTENT_EXPUNGE,
		                           .expunge = { .mailbox = 1, .uids = &gone, .uid_count = 1 } },
		          &a);
	}
	checkpoint(s);
	(void)run(s, create("user.mary"), &a);
	checkpoint(s);
	while (store_wants_compaction(s, &at_once)) {
		store_compact_begin(s, &at_once);
		store_compact_run(s);
		assert_true(store_compact_done(s, &what, &why));
		given_back += what.before - what.after;
	}
	assert_true(given_back > 10 * stored_size(s, kept));
	store_close(&s);
	assert_true(backup_partition(&from, backup.dir, stdout, &why));
	assert_true(store_backup_verify(backup.dir, stdout, &problems, &why));
	assert_int_equal(problems, 0);
	assert_true(restore_partition(&to, backup.dir, 0, true, stdout, &why));
	s = must_open("room-again");
	assert_int_equal(read_part(s, kept, message, 0, SIZE_MAX), BODY_OK);
	store_close(&s);
	arena_fini(&a);
}

/* One is a copy of a message that both members have; the other has only come here. */
static void salvaged_messages_are_decompressed(void **state)
{
	struct store *s = open_at("lost", STORE_LEVEL_COMPRESSED);
	struct arena a = { 0 };
	const struct bytes messages[] = { text_of(5000, 16, 1, &a), text_of(LONG_SIZE, 16, 2, &a) };
	const lsn_t common = deliver_compressed(s, messages[0]);
	const struct uid_range first = { 1, 1 };
	struct salvage_file *f;
	struct salvage_item item;
	struct fault why;

	(void)state;
	(void)run(s,
	          (struct intent){
			  .op = INTENT_COPY,
			  .copy = { .mailbox = 1, .uids = &first, .uid_count = 1, .target = BYTES_LIT(FRED) } },
	          &a);
	(void)deliver_compressed(s, messages[1]);
	assert_int_equal(store_save_after(s, common, &why), STORE_OK);
	f = salvage_file_open(s->salvage_dir, (struct salvage_name){ epoch, common + 1 }, &why);
	assert_non_null(f);
	assert_int_equal(salvage_file_count(f), 2);
	for (size_t i = 0; i < 2; i++) {
		assert_true(salvage_file_item(f, i, &a, &item, &why));
		assert_true(bytes_equal(item.body, messages[i]));
	}
	salvage_file_close(&f);
	arena_fini(&a);
	store_close(&s);
}

static size_t allocated_bytes(void)
{
	const struct mallinfo2 heap = mallinfo2();

	return heap.uordblks + heap.hblkhd;
}

/* BARRIER lets the main thread measure while this one is still alive. */
static void *compress_and_wait(void *barrier)
{
	static const uint8_t block[ENTRY_BLOCK];
	struct buffer frame = { 0 }, content = { 0 };

	if (!compress_frame(&frame, bytes_make(block, sizeof(block)), 3) ||
	    !decompress_frames(buffer_bytes(&frame), sizeof(block), &content))
		abort();
	buffer_fini(&frame);
	buffer_fini(&content);
	(void)pthread_barrier_wait(barrier);
	(void)pthread_barrier_wait(barrier);
	return NULL;
}

static void idle_threads_keep_no_contexts(void **state)
{
	const size_t before = allocated_bytes(), less_than_a_context = 64 << 10;
	pthread_barrier_t barrier;
	pthread_t thread;
	size_t after;

	assert_int_equal(pthread_barrier_init(&barrier, NULL, 2), 0);
	assert_true(thread_start(&thread, "compressor", compress_and_wait, &barrier, NULL));
	(void)pthread_barrier_wait(&barrier);
	compression_free_spares();
	after = allocated_bytes();
	(void)pthread_barrier_wait(&barrier);
	assert_int_equal(pthread_join(thread, NULL), 0);
	(void)pthread_barrier_destroy(&barrier);
	assert_true(after < before + less_than_a_context);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(idle_threads_keep_no_contexts),
		cmocka_unit_test(every_part_is_read_on_master_and_replica),
		cmocka_unit_test(they_are_packed_like_others),
		cmocka_unit_test(no_damaged_byte_is_handed_out),
		cmocka_unit_test(damage_costs_one_block_and_is_repaired),
		cmocka_unit_test(frames_that_do_not_fit_their_body_are_refused),
		cmocka_unit_test(compaction_and_backups_go_by_stored_sizes),
		cmocka_unit_test(salvaged_messages_are_decompressed),
	};

	return cmocka_run_group_tests(tests, make_base, drop_base);
}
