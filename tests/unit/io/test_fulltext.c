/* test_fulltext.c - what is found by the index, against looking at each text; and a file that is damaged. */
#include <fcntl.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cmocka.h>

#include "buffer.h"
#include "compression.h"
#include "file.h"
#include "fulltext.h"
#include "fulltext_private.h"
#include "mime_loose.h"

#define TEXTS 300
#define MARKED 4000

static unsigned seed = 11;
static char dir[64], path[80];

static unsigned below(unsigned n)
{
	return (unsigned)rand_r(&seed) % n;
}

static int make_dir(void **state)
{
	(void)state;
	(void)snprintf(dir, sizeof(dir), "/tmp/roost-fulltext.XXXXXX");
	assert_non_null(mkdtemp(dir));
	(void)snprintf(path, sizeof(path), "%s/1.db", dir);
	return 0;
}

static int remove_dir(void **state)
{
	static const char *const names[] = { "1.db", "1.db-wal", "1.db-shm", "kept" };
	char name[100];

	(void)state;
	for (size_t i = 0; i < sizeof(names) / sizeof(names[0]); i++) {
		(void)snprintf(name, sizeof(name), "%s/%s", dir, names[i]);
		(void)unlink(name);
	}
	return rmdir(dir);
}

/* Few different characters, of one to four bytes, so that strings are often there. */
static void random_text(struct buffer *to, size_t characters)
{
	static const char *const alphabet[] = { "a",
		                                "b",
		                                "@",
		                                "7",
		                                " ",
		                                "-",
		                                "\xcc\x81",
		                                "\xe2\x80\x99",
		                                "\xe3\x81\x82",
		                                "\xf0\x9f\x90\xa6",
		                                "\x01",
		                                "abababab7abababab7abababab7" };

	buffer_clear(to);
	for (size_t i = 0; i < characters; i++)
		buffer_add_str(to, alphabet[below(sizeof(alphabet) / sizeof(alphabet[0]))]);
}

static struct fulltext *open_it(void)
{
	struct fulltext *f;
	struct fault why;

	assert_int_equal(fulltext_open(path, &f, &why), FULLTEXT_OK);
	return f;
}

static struct fulltext_reader *open_reader(void)
{
	struct fulltext_reader *r;
	struct fault why;

	assert_int_equal(fulltext_reader_open(path, &r, &why), FULLTEXT_OK);
	return r;
}

/* The position of UID, or their count. */
static size_t position_of(const struct fulltext_hits *hits, uint32_t uid)
{
	size_t i = 0;

	for (; i < hits->count && hits->uids[i] != uid; i++)
		assert_true(i == 0 || hits->uids[i - 1] < hits->uids[i]);
	return i;
}

static bool is_among(const struct fulltext_hits *hits, uint32_t uid)
{
	return position_of(hits, uid) < hits->count;
}

static bool is_certain(const struct fulltext_hits *hits, uint32_t uid)
{
	return is_among(hits, uid) && hits->is_certain[position_of(hits, uid)];
}

static struct filter_maker *maker;
static struct index_maker *indexes;

/* The id of its body is its UID. */
static void add_to_set(struct entry_set *set, uint32_t uid, struct bytes subject, struct bytes body)
{
	index_maker_begin(indexes, set);
	index_maker_add_header(indexes, subject, false);
	index_maker_add_value(indexes, TERM_SUBJECT, subject, false);
	index_maker_add_body(indexes, body, false);
	(void)index_maker_finish(indexes, uid, uid);
}

static void add(struct fulltext *f, uint64_t mailbox, uint32_t uid, struct bytes subject, struct bytes body)
{
	struct entry_set set = { 0 };

	add_to_set(&set, uid, subject, body);
	assert_true(fulltext_add(f, mailbox, &set));
	entry_set_fini(&set);
}

static void end(struct fulltext *f, bool is_kept)
{
	struct fault why;

	assert_int_equal(fulltext_end(f, is_kept, &why), FULLTEXT_OK);
}

/* fulltext_keep_fn. ARG has a bool for each UID. */
static bool is_alive(void *arg, uint32_t uid)
{
	return !((const bool *)arg)[uid];
}

/* Returns the bytes that were changed. */
static uint64_t prune(struct fulltext *f, uint64_t mailbox, bool merges, bool *is_gone)
{
	assert_true(fulltext_begin(f));
	for (uint32_t position = 1; position != 0;)
		assert_true(fulltext_prune(f, mailbox, &position, merges, is_alive, is_gone));
	end(f, true);
	return fulltext_changed(f);
}

static struct fulltext_hits find(struct fulltext_reader *r, struct fulltext_range range, struct fulltext_query q)
{
	struct fulltext_hits hits;
	struct fault why;

	assert_int_equal(fulltext_find(r, &range, &q, &hits, &why), FULLTEXT_OK);
	return hits;
}

static struct fulltext_query in_body(struct bytes string)
{
	return (struct fulltext_query){ .string = string, .field = TERM_BODY };
}

static bool contains(const struct buffer *text, const struct fulltext_query *q)
{
	struct buffer squeezed = { 0 };
	bool has;

	if (q->is_loose)
		return mime_loose_contains(buffer_bytes(text), q->string);
	buffer_add(&squeezed, buffer_bytes(text));
	mime_squeeze(&squeezed, 0);
	has = bytes_search(buffer_bytes(&squeezed), q->string) < squeezed.n;
	buffer_fini(&squeezed);
	return has;
}

static struct fulltext_query random_query(struct buffer *key)
{
	static const struct fulltext_query kinds[] = { { .field = TERM_BODY },
		                                       { .field = TERM_BODY, .in_header = true },
		                                       { .field = TERM_SUBJECT },
		                                       { .field = TERM_FIELDS, .in_header = true } };
	struct fulltext_query q = kinds[below(4)];
	struct buffer typed = { 0 };

	q.is_loose = below(2) == 0;
	do {
		random_text(&typed, 1 + below(4));
		buffer_clear(key);
		if (q.is_loose)
			mime_loose_key(buffer_bytes(&typed), key);
		else
			assert_true(mime_fold_key(buffer_bytes(&typed), BYTES_NONE, key));
		q.string = buffer_bytes(key);
	} while (!fulltext_may_ask(&q));
	buffer_fini(&typed);
	return q;
}

/* Message UID is in mailbox 1 or 2, by turns. Returns the number of certain hits. */
static size_t check_random_search(struct fulltext_reader *r, struct buffer texts[][FILTER_PARTS], const bool *is_gone)
{
	const struct fulltext_range range = { 1 + below(2), 1 + below(TEXTS / 2), TEXTS - below(TEXTS / 2) };
	struct buffer key = { 0 };
	const struct fulltext_query q = random_query(&key);
	struct fulltext_hits hits = find(r, range, q);
	size_t certain = 0;

	for (uint32_t uid = 1; uid <= TEXTS; uid++) {
		const bool in_field = contains(&texts[uid][q.field == TERM_BODY ? FILTER_BODY : FILTER_HEADER], &q);

		if (1 + uid % 2 != range.mailbox || uid < range.first || uid > range.last || is_gone[uid])
			assert_false(is_among(&hits, uid));
		else if (in_field || (q.in_header && contains(&texts[uid][FILTER_HEADER], &q)))
			assert_true(is_among(&hits, uid));
		assert_true(in_field || !is_certain(&hits, uid));
		certain += is_certain(&hits, uid);
	}
	fulltext_hits_fini(&hits);
	buffer_fini(&key);
	return certain;
}

static void no_hit_is_missing_and_no_certain_one_is_wrong(void **state)
{
	struct buffer texts[TEXTS + 1][FILTER_PARTS] = { 0 };
	bool is_gone[TEXTS + 1] = { false };
	struct fulltext *f = open_it();
	struct fulltext_reader *r = open_reader();
	uint64_t count = TEXTS;
	size_t certain = 0;

	(void)state;
	assert_true(fulltext_begin(f));
	for (uint32_t uid = 1; uid <= TEXTS; uid++) {
		random_text(&texts[uid][FILTER_HEADER], below(20));
		random_text(&texts[uid][FILTER_BODY], below(600));
		add(f, 1 + uid % 2, uid, buffer_bytes(&texts[uid][FILTER_HEADER]),
		    buffer_bytes(&texts[uid][FILTER_BODY]));
	}
	end(f, true);
	for (unsigned round = 0; round < 8; round++) {
		assert_int_equal(fulltext_texts(f), count);
		for (unsigned i = 0; i < 60; i++)
			certain += check_random_search(r, texts, is_gone);
		for (unsigned i = 0; i < round * round * 4; i++) {
			const uint32_t uid = 1 + below(TEXTS);

			count -= !is_gone[uid];
			is_gone[uid] = true;
		}
		(void)prune(f, 1, round > 2, is_gone);
		(void)prune(f, 2, false, is_gone);
	}
	assert_true(certain > 1000);
	fulltext_reader_close(&r);
	fulltext_close(&f);
	for (size_t i = 0; i <= TEXTS; i++) {
		buffer_fini(&texts[i][FILTER_HEADER]);
		buffer_fini(&texts[i][FILTER_BODY]);
	}
}

/* N letters, in words of WORD letters each. */
static struct bytes random_letters(struct buffer *to, size_t n, size_t word)
{
	buffer_clear(to);
	for (size_t i = 1; i <= n; i++)
		buffer_add_u8(to, (uint8_t)(i % (word + 1) == 0 ? ' '
		                            : n > 100000        ? 0x80 + below(64)
		                                                : 'a' + below(26)));
	return buffer_bytes(to);
}

static int64_t ask_file(const char *sql)
{
	enum fulltext_result result;
	struct fault why;
	sqlite3 *db = fulltext_connect(path, false, &result, &why);
	int64_t rows;

	assert_int_equal(fulltext_ask_number(db, sql, &rows), SQLITE_OK);
	(void)sqlite3_close(db);
	return rows;
}

static int64_t count_blocks(void)
{
	return ask_file("SELECT count(*) FROM block");
}

/* Odd messages are one long token each, and even ones have short words. Message 5 has too much for a filter. */
static void large_blocks_give_few_false_hits_and_are_pruned_one_by_one(void **state)
{
	const struct fulltext_range all = { 2, 1, UINT32_MAX };
	bool is_gone[TEXTS + 1] = { false };
	struct buffer text = { 0 };
	struct fulltext *f = open_it();
	struct fulltext_reader *r = open_reader();
	uint8_t keys[TEXTS + 1][12];
	size_t found = 0;

	(void)state;
	for (uint32_t uid = 1; uid <= TEXTS; uid++) {
		const struct bytes t = random_letters(&text, uid == 5 ? 200000 : 50 + below(30000),
		                                      uid % 2 ? 1 << 20 : 12);

		memcpy(keys[uid], t.p + 13 * below((unsigned)t.n / 13), 12);
		/* An attempt that is rolled back leaves nothing. */
		for (int is_kept = uid % 7 > 0; is_kept < 2; is_kept++) {
			assert_true(fulltext_begin(f));
			add(f, 2, uid, BYTES_NONE, t);
			end(f, is_kept);
		}
	}
	assert_in_range(count_blocks(), 3, 20);
	is_gone[7] = true;
	assert_in_range(prune(f, 2, false, is_gone), BLOCK_FULL, 3 * BLOCK_FULL);
	assert_int_equal(prune(f, 2, false, is_gone), 0);
	(void)prune(f, 2, true, is_gone);
	assert_in_range(count_blocks(), 2, 4);
	for (uint32_t uid = 1; uid <= TEXTS; uid++) {
		struct fulltext_hits hits = find(r, all, in_body(bytes_make(keys[uid] + uid % 3, 9 + uid % 2)));

		assert_true(is_among(&hits, uid) == (uid != 7) && is_among(&hits, 5));
		assert_true(is_certain(&hits, uid) == (uid % 2 == 0));
		found += hits.count;
		fulltext_hits_fini(&hits);
	}
	assert_in_range(found, TEXTS, TEXTS * TEXTS / 50);
	fulltext_reader_close(&r);
	fulltext_close(&f);
	buffer_fini(&text);
}

/* One character of Chinese has no trigram, so no filter can exclude it. */
static void a_short_string_needs_no_message(void **state)
{
	struct fulltext *f = open_it();
	struct fulltext_reader *r = open_reader();
	struct fulltext_hits hits;

	(void)state;
	assert_true(fulltext_begin(f));
	add(f, 1, 1, BYTES_LIT("one"), BYTES_LIT("\xe6\x9d\xb1\xe4\xba\xac"));
	add(f, 1, 2, BYTES_LIT("two"), BYTES_LIT("a0123456789b0123456789c0123456789 ox"));
	add(f, 1, 3, BYTES_LIT("three"), BYTES_LIT("box"));
	add(f, 1, 4, BYTES_LIT("ox"), BYTES_LIT("nothing"));
	end(f, true);
	hits = find(r, (struct fulltext_range){ 1, 1, 4 }, in_body(BYTES_LIT("\xe4\xba\xac")));
	assert_true(hits.count == 1 && is_certain(&hits, 1));
	fulltext_hits_fini(&hits);
	hits = find(r, (struct fulltext_range){ 1, 1, 4 }, in_body(BYTES_LIT("ox")));
	assert_true(hits.count == 2 && is_certain(&hits, 2) && is_certain(&hits, 3));
	fulltext_hits_fini(&hits);
	fulltext_reader_close(&r);
	fulltext_close(&f);
}

/* Unfolding leaves tabs in a value, and an encoded word may have the byte that ends a term. */
static void white_space_in_a_value_is_one_blank(void **state)
{
	static const char *const subjects[] = { "annual\treport", "annual   report", "annual\r\nreport",
		                                "annual report" };
	const struct fulltext_query q = { .string = BYTES_LIT("annual report"), .field = TERM_SUBJECT };
	const uint32_t count = sizeof(subjects) / sizeof(subjects[0]);
	struct fulltext *f = open_it();
	struct fulltext_reader *r = open_reader();
	struct fulltext_hits hits;

	(void)state;
	assert_true(fulltext_begin(f));
	for (uint32_t uid = 1; uid <= count; uid++)
		add(f, 1, uid, bytes_of(subjects[uid - 1]), BYTES_NONE);
	end(f, true);
	hits = find(r, (struct fulltext_range){ 1, 1, count }, q);
	for (uint32_t uid = 1; uid <= count; uid++)
		assert_true(is_certain(&hits, uid));
	fulltext_hits_fini(&hits);
	fulltext_reader_close(&r);
	fulltext_close(&f);
}

/* A value and a list of words that exceed their limits. */
static void text_beyond_the_limits_of_terms_is_found(void **state)
{
	struct buffer subject = { 0 }, body = { 0 };
	struct fulltext *f = open_it();
	struct fulltext_reader *r = open_reader();
	const struct fulltext_range all = { 1, 1, 1 };
	struct fulltext_hits hits;

	(void)state;
	(void)random_letters(&subject, MAX_TERM_BYTES + 1, 9);
	for (unsigned i = 0; i < 20000; i++)
		buffer_addf(&body, "word%u ", i);
	buffer_add_str(&body, "\xd0\xb4\xd0\xb0");
	assert_true(fulltext_begin(f));
	add(f, 1, 1, buffer_bytes(&subject), buffer_bytes(&body));
	end(f, true);
	hits = find(r, all, (struct fulltext_query){ .string = bytes_make(subject.p, 8), .field = TERM_SUBJECT });
	assert_true(hits.count == 1 && !is_certain(&hits, 1));
	fulltext_hits_fini(&hits);
	hits = find(r, all, in_body(BYTES_LIT("\xd0\xb4\xd0\xb0")));
	assert_true(hits.count == 1 && !is_certain(&hits, 1));
	fulltext_hits_fini(&hits);
	fulltext_reader_close(&r);
	fulltext_close(&f);
	buffer_fini(&subject);
	buffer_fini(&body);
}

static void deferred_messages_get_their_index_later(void **state)
{
	struct entry_set without = { 0 }, with = { 0 };
	struct buffer text = { 0 };
	struct fulltext *f = open_it();
	struct fulltext_reader *r = open_reader();
	uint32_t uids[FULLTEXT_ADD_MAX];
	uint8_t keys[TEXTS][20];
	size_t count;

	(void)state;
	for (uint32_t uid = 1; uid <= TEXTS; uid++)
		*entry_set_extend(&without, 1) = (struct filter_entry){ .uid = uid, .seed = DEFERRED_SEED };
	assert_true(fulltext_begin(f) && fulltext_add(f, 2, &without));
	assert_true(fulltext_list_deferred(f, 2, 2, TEXTS - 1, uids, &count) && count == TEXTS - 2);
	for (size_t i = 0; i < count; i++) {
		add_to_set(&with, uids[i], BYTES_NONE, random_letters(&text, 20000, 20));
		memcpy(keys[i], text.p, 20);
	}
	assert_true(fulltext_replace(f, 2, &with));
	assert_true(fulltext_replace(f, 2, &without));
	end(f, true);
	assert_true(count_blocks() > 1 && fulltext_texts(f) == TEXTS);
	for (uint32_t i = 0; i < count; i++) {
		struct fulltext_hits hits = find(r, (struct fulltext_range){ 2, 1, TEXTS },
		                                 in_body(bytes_make(keys[i], 20)));

		assert_true(hits.count == 3 && is_certain(&hits, i + 2) && is_among(&hits, 1) &&
		            is_among(&hits, TEXTS));
		fulltext_hits_fini(&hits);
	}
	assert_true(fulltext_list_deferred(f, 2, 1, TEXTS, uids, &count) && count == 2);
	fulltext_reader_close(&r);
	fulltext_close(&f);
	entry_set_fini(&without);
	entry_set_fini(&with);
	buffer_fini(&text);
}

static void a_copy_is_located_until_it_is_pruned(void **state)
{
	bool is_gone[4] = { [2] = true };
	struct fulltext *f = open_it();
	struct entry_set set = { 0 };
	struct fulltext_place place;

	(void)state;
	assert_true(fulltext_begin(f));
	for (uint32_t uid = 1; uid <= 3; uid++)
		add(f, 7, uid, BYTES_LIT("subject"), BYTES_LIT("two words"));
	end(f, true);
	(void)prune(f, 7, true, is_gone);
	assert_true(fulltext_locate(f, 2, &place) && place.mailbox == 0);
	assert_true(fulltext_locate(f, 3, &place) && place.mailbox == 7 && place.uid == 3);
	assert_true(fulltext_load(f, &place, &set) && set.count == 2);
	assert_true(set.entries[1].body == 3 && set.entries[1].use_count == 3);
	assert_int_equal(ask_file("SELECT count(*) FROM body"), 2);
	entry_set_fini(&set);
	fulltext_close(&f);
}

static bool files_contain(struct bytes marker)
{
	struct buffer content = { 0 };
	struct fault why;
	char log[100];
	bool has;

	(void)snprintf(log, sizeof(log), "%s-wal", path);
	assert_true(file_read_all(path, SIZE_MAX / 2, &content, NULL, &why) &&
	            file_read_all(log, SIZE_MAX / 2, &content, NULL, &why));
	has = bytes_search(buffer_bytes(&content), marker) < content.n;
	buffer_fini(&content);
	return has;
}

/* Many small rows are added and deleted, so that SQLite moves them between pages. */
static void removed_words_leave_no_trace_after_a_scrub(void **state)
{
	const struct bytes secret = BYTES_LIT("SECRET"), kept = BYTES_LIT("remains");
	static bool is_gone[MARKED + 1];
	struct fulltext *f = open_it();
	struct fulltext_reader *r = open_reader();
	enum fulltext_result result;
	struct fault why;
	uint32_t next;

	(void)state;
	assert_true(fulltext_begin(f));
	for (uint32_t uid = 1; uid <= MARKED; uid++) {
		is_gone[uid] = below(4) == 0;
		add(f, 1 + below(MARKED / 8), uid, is_gone[uid] ? secret : kept, is_gone[uid] ? secret : kept);
	}
	end(f, true);
	for (uint64_t mailbox = 1; mailbox <= MARKED / 8; mailbox++)
		(void)prune(f, mailbox, false, is_gone);
	assert_true(files_contain(secret));
	assert_int_equal(fulltext_read_begin(r, 1, &next, &why), FULLTEXT_OK);
	assert_int_equal(sqlite3_busy_timeout(f->db, 0), SQLITE_OK);
	for (int i = 0; i < 3; i++)
		assert_int_equal(fulltext_scrub(f, &why), FULLTEXT_BUSY);
	fulltext_read_end(r);
	do
		result = fulltext_scrub(f, &why);
	while (result == FULLTEXT_BUSY);
	assert_int_equal(result, FULLTEXT_OK);
	assert_true(files_contain(kept) && !files_contain(secret));
	fulltext_reader_close(&r);
	fulltext_close(&f);
}

/* Whether WORD is in any zstd frame among the pieces, which a search of the files would miss. */
static bool frames_contain(struct fulltext *f, struct bytes word)
{
	const struct bytes magic = BYTES_LIT("\x28\xb5\x2f\xfd");
	struct buffer pieces = { 0 }, content = { 0 };
	sqlite3_stmt *s;
	bool has_word;

	assert_int_equal(sqlite3_prepare_v2(f->db, "SELECT bits FROM piece ORDER BY id", -1, &s, NULL), SQLITE_OK);
	while (sqlite3_step(s) == SQLITE_ROW)
		buffer_add(&pieces, bytes_make(sqlite3_column_blob(s, 0), (size_t)sqlite3_column_bytes(s, 0)));
	assert_int_equal(sqlite3_finalize(s), SQLITE_OK);
	for (struct bytes rest = buffer_bytes(&pieces); rest.n > 0; rest = bytes_from(rest, 1)) {
		rest = bytes_from(rest, bytes_search(rest, magic));
		(void)decompress_stream(rest, SIZE_MAX, &content); /* it fails behind the frame */
	}
	has_word = bytes_search(buffer_bytes(&content), word) < content.n;
	buffer_fini(&pieces);
	buffer_fini(&content);
	return has_word;
}

static void compressed_groups_are_searched_and_lose_removed_words(void **state)
{
	const struct bytes secret = BYTES_LIT("secret123"), kept = BYTES_LIT("remains123");
	const struct fulltext_range all = { 1, 1, UINT32_MAX };
	bool is_gone[TEXTS + 1] = { [7] = true };
	struct fulltext *f = open_it();
	struct fulltext_reader *r = open_reader();
	struct buffer text = { 0 };
	struct fulltext_hits hits;

	(void)state;
	assert_true(fulltext_begin(f));
	for (uint32_t uid = 1; uid <= TEXTS; uid++) {
		(void)random_letters(&text, 2000, 12);
		buffer_add_u8(&text, ' ');
		buffer_add(&text, is_gone[uid] ? secret : kept);
		add(f, 1, uid, BYTES_NONE, buffer_bytes(&text));
	}
	end(f, true);
	assert_true(frames_contain(f, secret));
	hits = find(r, all, in_body(secret));
	assert_true(hits.count == 1 && is_certain(&hits, 7));
	fulltext_hits_fini(&hits);
	(void)prune(f, 1, false, is_gone);
	assert_true(frames_contain(f, kept) && !frames_contain(f, secret));
	fulltext_reader_close(&r);
	fulltext_close(&f);
	buffer_fini(&text);
}

static bool lets_pass(struct bytes text, uint8_t filter_seed, struct bytes key)
{
	struct filter_probe probes[FILTER_PROBES_MAX];
	const size_t count = filter_probes(key, probes);
	struct buffer filter = { 0 };
	bool passes = true;
	uint8_t width;

	filter_add_text(maker, text);
	width = filter_finish(maker, filter_seed, 1, &filter);
	for (size_t i = 0; passes && i < count; i++)
		passes = filter_passes(filter.p + probes[i].slice * width, width, filter_seed, probes[i]);
	buffer_fini(&filter);
	return passes;
}

static void a_string_is_found_between_broken_characters(void **state)
{
	static const uint8_t broken[] = { 0, 0x80, 0xa9, 0xc0, 0xc3, 0xe3, 0x81, 0xf0, 0x9f, 0xff };
	struct buffer text = { 0 }, key = { 0 };

	(void)state;
	for (unsigned round = 0; round < 3000; round++) {
		random_text(&key, 3 + round % 70);
		buffer_clear(&text);
		while (below(3) > 0)
			buffer_add_u8(&text, broken[below(sizeof(broken))]);
		buffer_add(&text, buffer_bytes(&key));
		while (below(3) > 0)
			buffer_add_u8(&text, broken[below(sizeof(broken))]);
		assert_true(lets_pass(buffer_bytes(&text), (uint8_t)round, buffer_bytes(&key)));
	}
	buffer_fini(&text);
	buffer_fini(&key);
}

static void case_and_white_space_make_no_difference(void **state)
{
	(void)state;
	assert_true(lets_pass(BYTES_LIT("Dear\r\n\t ANN@Example.org"), 1, BYTES_LIT("ear ann@example.org")));
	assert_false(lets_pass(BYTES_LIT("Dear\r\n\t ANN@Example.org"), 1, BYTES_LIT("dearann")));
}

/* Other bits would hide the mail in existing files: whoever changes them raises FULLTEXT_FORMAT. */
static void the_bits_are_those_of_the_format(void **state)
{
	struct buffer filter = { 0 };
	uint32_t sum = 0;

	(void)state;
	filter_add_text(maker, BYTES_LIT("Caf\xc3\xa9 \xe3\x81\x82\xf0\x9f\x90\xa6 \xff a1@end"));
	assert_int_equal(filter_finish(maker, 77, 1, &filter), 1);
	for (size_t i = 0; i < filter.n; i++)
		sum = sum * 31 + filter.p[i];
	assert_int_equal(sum, 0x27d6681e);
	buffer_fini(&filter);
}

static bool may_ask_header(const char *string)
{
	return fulltext_may_ask(
		&(struct fulltext_query){ .string = bytes_of(string), .field = TERM_FIELDS, .in_header = true });
}

static void strings_without_a_trigram_are_not_asked_for(void **state)
{
	(void)state;
	assert_false(may_ask_header("ab"));
	assert_false(may_ask_header("ab-cd 12.5"));
	assert_false(may_ask_header("\xc3\xa9\xc3\xa9"));
	assert_true(may_ask_header("abc"));
	assert_true(may_ask_header("\xc3\xa9\xc3\xa9\xc3\xa9"));
	assert_true(may_ask_header("\xe6\x9d\xb1\xe4\xba\xac"));
}

static void what_is_not_kept_leaves_nothing(void **state)
{
	struct fulltext_mailbox m;
	struct fulltext *f = open_it();
	uint64_t mailbox;

	(void)state;
	assert_true(fulltext_begin(f) && fulltext_set_fact(f, FULLTEXT_LSN, 9));
	add(f, 5, 99, BYTES_LIT("text"), BYTES_NONE);
	end(f, true);
	assert_true(fulltext_begin(f) && fulltext_set_fact(f, FULLTEXT_LSN, 10));
	add(f, 6, 77, BYTES_LIT("text"), BYTES_NONE);
	end(f, false);
	for (int i = 0; i < 2; i++) {
		assert_int_equal(fulltext_fact(f, FULLTEXT_LSN), 9);
		assert_int_equal(fulltext_texts(f), 1);
		assert_true(fulltext_mailbox(f, 5, &m) && m.count == 1 && m.next == 100);
		assert_true(fulltext_mailbox(f, 6, &m) && m.count == 0 && m.next == 1);
		assert_true(fulltext_next_mailbox(f, 0, &mailbox) && mailbox == 5);
		assert_true(fulltext_next_mailbox(f, 5, &mailbox) && mailbox == 0);
		fulltext_close(&f);
		f = open_it();
	}
	fulltext_close(&f);
}

static void fill(void)
{
	struct buffer text = { 0 };
	struct fulltext *f = open_it();

	assert_true(fulltext_begin(f));
	for (unsigned i = 0; i < 100; i++) {
		buffer_clear(&text);
		for (unsigned k = 0; k < 600; k++)
			buffer_addf(&text, "%x ", below(65536));
		buffer_addf(&text, "number%uend", i);
		add(f, 1, i + 1, BYTES_NONE, buffer_bytes(&text));
	}
	end(f, true);
	fulltext_close(&f);
	buffer_fini(&text);
}

static void copy(const char *from, const char *to)
{
	static uint8_t bytes[1 << 22];
	int in = open(from, O_RDONLY), out = open(to, O_WRONLY | O_CREAT | O_TRUNC, 0600);
	ssize_t n = read(in, bytes, sizeof(bytes));

	assert_true(n > 0 && (size_t)n < sizeof(bytes) && write(out, bytes, (size_t)n) == n);
	(void)close(in);
	(void)close(out);
}

/* Each answer is whole, or the file is called damaged: no hit is missing. */
static bool is_whole_or_damaged(void)
{
	struct fulltext_reader *r;
	const struct fulltext_range all = { 1, 1, UINT32_MAX };
	struct fulltext_hits hits;
	struct fault why;
	uint32_t next;
	char key[32];
	bool is_well = true;
	enum fulltext_result result = fulltext_reader_open(path, &r, &why);

	if (result != FULLTEXT_OK) {
		assert_int_equal(result, FULLTEXT_DAMAGED);
		return false;
	}
	for (unsigned i = 0; i < 100 && is_well; i++) {
		result = fulltext_read_begin(r, 1, &next, &why);
		(void)snprintf(key, sizeof(key), "number%uend", i);
		if (result == FULLTEXT_OK) {
			/* One digit is looked up in all groups of terms. */
			const struct fulltext_query q = { .string = bytes_of(i % 10 == 0 ? "a" : key),
				                          .in_header = true };

			result = fulltext_find(r, &all, &q, &hits, &why);
			if (result == FULLTEXT_OK)
				assert_true(next == 101 && is_among(&hits, i + 1));
			fulltext_hits_fini(&hits);
		}
		is_well = result == FULLTEXT_OK;
		assert_true(is_well || result == FULLTEXT_DAMAGED);
		fulltext_read_end(r);
	}
	fulltext_reader_close(&r);
	return is_well;
}

static void a_damaged_file_loses_no_hit_unseen(void **state)
{
	char kept[100];
	struct stat st;
	unsigned found = 0, rounds = 150;

	(void)state;
	fill();
	(void)snprintf(kept, sizeof(kept), "%s/kept", dir);
	copy(path, kept);
	assert_int_equal(stat(path, &st), 0);
	assert_true(is_whole_or_damaged());
	for (unsigned round = 0; round < rounds; round++) {
		uint8_t byte;
		off_t at = (off_t)below((unsigned)st.st_size);
		int fd;

		copy(kept, path);
		fd = open(path, O_RDWR);
		if (round % 3 == 0) {
			at = round % 2 == 0 ? st.st_size - 1 - at % FULLTEXT_PAGE : at;
			assert_int_equal(ftruncate(fd, at), 0);
		} else {
			assert_int_equal(pread(fd, &byte, 1, at), 1);
			byte = (uint8_t)(byte ^ (1u << below(8)));
			assert_int_equal(pwrite(fd, &byte, 1, at), 1);
		}
		(void)close(fd);
		found += !is_whole_or_damaged();
	}
	/* Some pages are not looked at by these questions. */
	assert_true(found > rounds / 2);
}

/* Some builds of SQLite read a page that a row goes on in without its end, where the hash is. */
static void a_page_without_its_end_is_compared_too(void **state)
{
	enum fulltext_result result;
	struct fulltext *f = open_it();
	uint8_t page[FULLTEXT_PAGE];
	sqlite3_file *file = NULL;
	struct fault why;
	sqlite3 *db;
	int fd;

	(void)state;
	fulltext_close(&f);
	db = fulltext_connect(path, true, &result, &why);
	assert_non_null(db);
	assert_int_equal(sqlite3_file_control(db, "main", SQLITE_FCNTL_FILE_POINTER, &file), SQLITE_OK);
	assert_int_equal(file->pMethods->xRead(file, page, FULLTEXT_PAGE - 8, FULLTEXT_PAGE), SQLITE_OK);
	assert_int_equal(file->pMethods->xDeviceCharacteristics(file) & 0x8000, 0);
	fd = open(path, O_RDWR | O_CLOEXEC);
	assert_true(fd >= 0);
	page[100] ^= 1;
	assert_int_equal(pwrite(fd, page + 100, 1, FULLTEXT_PAGE + 100), 1);
	assert_int_equal(file->pMethods->xRead(file, page, FULLTEXT_PAGE - 8, FULLTEXT_PAGE), SQLITE_IOERR_DATA);
	assert_int_equal(file->pMethods->xRead(file, page, FULLTEXT_PAGE, FULLTEXT_PAGE), SQLITE_IOERR_DATA);
	/* The lock is by process: not closed before the database is. */
	assert_int_equal(sqlite3_close(db), SQLITE_OK);
	assert_int_equal(close(fd), 0);
}

static void what_is_no_index_is_called_damaged(void **state)
{
	struct fulltext *f;
	struct fault why;
	FILE *file;

	(void)state;
	file = fopen(path, "w");
	(void)fprintf(
		file,
		"This is something else, and long enough to have a header of a hundred octets or so if one should look.\n");
	(void)fclose(file);
	assert_int_equal(fulltext_open(path, &f, &why), FULLTEXT_DAMAGED);
	assert_null(f);
	assert_non_null(strstr(why.what, path));
}

static void execute(const char *sql)
{
	struct fulltext *f = open_it();

	assert_int_equal(sqlite3_exec(f->db, sql, NULL, NULL, NULL), SQLITE_OK);
	fulltext_close(&f);
}

/* A damaged log can leave pages of different commits, each with a correct hash. */
static void pieces_of_another_block_are_noticed(void **state)
{
	(void)state;
	fill();
	execute("UPDATE piece SET owner = owner + 1");
	assert_false(is_whole_or_damaged());
}

/* One message with UID 4 in mailbox 1, as format 5 has stored it. */
static void write_format_5(struct bytes body)
{
	struct block_row b = { .mailbox = 1, .next = 5, .shape.count = 1 };
	struct buffer filter = { 0 }, sql = { 0 };

	filter_add_text(maker, body);
	b.shape.width[FILTER_BODY] = filter_finish(maker, 9, 1, &filter);
	buffer_addf(&sql,
	            "DROP TABLE body; ALTER TABLE block DROP group_count; ALTER TABLE block DROP group_width;"
	            "ALTER TABLE block DROP group_bytes; PRAGMA user_version = 5; INSERT INTO fact VALUES(3, 1);"
	            "INSERT INTO block VALUES(1, 5, 1, 0, %u, 1); INSERT INTO piece VALUES(1, %lld, x'040000000900%02x",
	            b.shape.width[FILTER_BODY], (long long)block_row_owner(&b), b.shape.width[FILTER_BODY]);
	buffer_add_hex(&sql, buffer_bytes(&filter));
	buffer_add(&sql, bytes_make("')", 3));
	execute((const char *)sql.p);
	buffer_fini(&filter);
	buffer_fini(&sql);
}

static void blocks_of_format_5_are_searched_and_merged(void **state)
{
	const struct fulltext_range all = { 1, 1, UINT32_MAX };
	bool is_gone[10] = { false };
	struct fulltext_reader *r;
	struct fulltext *f;

	(void)state;
	write_format_5(BYTES_LIT("an ancient message"));
	f = open_it();
	r = open_reader();
	assert_int_equal(fulltext_fact(f, FULLTEXT_OLD_MAILBOX), 1);
	for (uint32_t uid = 5; uid <= 6; uid++) {
		struct fulltext_hits hits = find(r, all, in_body(BYTES_LIT("ncient")));

		assert_true(hits.count == 1 && hits.uids[0] == 4 && !hits.is_certain[0]);
		fulltext_hits_fini(&hits);
		hits = find(r, all, in_body(BYTES_LIT("modernized")));
		assert_int_equal(hits.count, uid - 5);
		fulltext_hits_fini(&hits);
		assert_true(fulltext_begin(f));
		add(f, 1, uid, BYTES_NONE, BYTES_LIT("modernized"));
		end(f, true);
		(void)prune(f, 1, true, is_gone);
	}
	assert_true(count_blocks() == 1 && fulltext_texts(f) == 3);
	fulltext_reader_close(&r);
	fulltext_close(&f);
}

static void a_file_of_another_version_is_outdated(void **state)
{
	struct fulltext *f;
	struct fault why;

	(void)state;
	execute("PRAGMA user_version = 3");
	assert_int_equal(fulltext_open(path, &f, &why), FULLTEXT_OUTDATED);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test_setup_teardown(no_hit_is_missing_and_no_certain_one_is_wrong, make_dir, remove_dir),
		cmocka_unit_test_setup_teardown(a_short_string_needs_no_message, make_dir, remove_dir),
		cmocka_unit_test_setup_teardown(white_space_in_a_value_is_one_blank, make_dir, remove_dir),
		cmocka_unit_test_setup_teardown(text_beyond_the_limits_of_terms_is_found, make_dir, remove_dir),
		cmocka_unit_test_setup_teardown(a_copy_is_located_until_it_is_pruned, make_dir, remove_dir),
		cmocka_unit_test(strings_without_a_trigram_are_not_asked_for),
		cmocka_unit_test_setup_teardown(what_is_not_kept_leaves_nothing, make_dir, remove_dir),
		cmocka_unit_test_setup_teardown(a_damaged_file_loses_no_hit_unseen, make_dir, remove_dir),
		cmocka_unit_test_setup_teardown(a_page_without_its_end_is_compared_too, make_dir, remove_dir),
		cmocka_unit_test_setup_teardown(what_is_no_index_is_called_damaged, make_dir, remove_dir),
		cmocka_unit_test_setup_teardown(deferred_messages_get_their_index_later, make_dir, remove_dir),
		cmocka_unit_test_setup_teardown(large_blocks_give_few_false_hits_and_are_pruned_one_by_one, make_dir,
		                                remove_dir),
		cmocka_unit_test(a_string_is_found_between_broken_characters),
		cmocka_unit_test_setup_teardown(removed_words_leave_no_trace_after_a_scrub, make_dir, remove_dir),
		cmocka_unit_test_setup_teardown(compressed_groups_are_searched_and_lose_removed_words, make_dir,
		                                remove_dir),
		cmocka_unit_test_setup_teardown(pieces_of_another_block_are_noticed, make_dir, remove_dir),
		cmocka_unit_test_setup_teardown(a_file_of_another_version_is_outdated, make_dir, remove_dir),
		cmocka_unit_test_setup_teardown(blocks_of_format_5_are_searched_and_merged, make_dir, remove_dir),
		cmocka_unit_test(case_and_white_space_make_no_difference),
		cmocka_unit_test(the_bits_are_those_of_the_format),
	};
	int failed;

	maker = filter_maker_new();
	indexes = index_maker_new();
	failed = cmocka_run_group_tests(tests, NULL, NULL);
	free(maker);
	index_maker_free(&indexes);
	return failed;
}
