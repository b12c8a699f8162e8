/* test_entry.c STORED: entries of the journal as bytes. STORED holds segments that the released version has written:
 * each entry in them is read, and written again to the same bytes. And each type has what its row must have. */
#include <fcntl.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cmocka.h>

#include "entry_row.h"
#include "liveness.h"

static const char *stored;

static void check_same_bytes(struct bytes head, struct bytes body, bool check_body, const char *where)
{
	struct arena a = { 0 };
	struct buffer again = { 0 };
	struct fault why;
	struct entry e;

	if (!entry_read(head, body, check_body, &a, &e, &why))
		fail_msg("%s: %s", where, why.what);
	entry_write(&again, &e);
	if (!bytes_equal(buffer_bytes(&again), head))
		fail_msg("%s: is written to other bytes than it was read from", where);
	buffer_fini(&again);
	arena_fini(&a);
}

/* Entries stand at multiples of 8. What was compacted has heads without their bodies: they are of no use here. */
static void test_released_entries_are_written_to_the_same_bytes(void **state)
{
	unsigned counts[ENTRY_TYPES_END] = { 0 };
	int fd = open(stored, O_RDONLY);
	struct stat st;
	struct bytes all;
	void *map;

	(void)state;
	assert_true(fd >= 0 && fstat(fd, &st) == 0 && st.st_size > 0);
	map = mmap(NULL, (size_t)st.st_size, PROT_READ, MAP_PRIVATE, fd, 0);
	assert_true(map != MAP_FAILED);
	all = bytes_make(map, (size_t)st.st_size);
	for (size_t at = 0; at < all.n; at += 8) {
		struct bytes rest = bytes_from(all, at), head, body;
		struct entry_header h;
		char where[64];

		if (!entry_header_read(rest, &h) || h.head_size > rest.n || h.body_size > rest.n - h.head_size)
			continue;
		head = bytes_sub(rest, 0, h.head_size);
		body = bytes_sub(rest, h.head_size, h.body_size);
		if (!entry_head_is_whole(head))
			continue;
		(void)snprintf(where, sizeof(where), "entry %llu of type %d at %zu", (unsigned long long)h.lsn, h.type,
		               at);
		check_same_bytes(head, body, true, where);
		counts[h.type]++;
		at += (h.head_size + h.body_size - 1) / 8 * 8;
	}
	/* What a compacted journal of some hours holds: the other types are in the next test. */
	assert_true(counts[ENTRY_APPEND] > 50 && counts[ENTRY_FLAGS] > 0 && counts[ENTRY_COPY] > 0 &&
	            counts[ENTRY_ATTRIBUTE] > 0 && counts[ENTRY_QUOTA] > 0);
	(void)munmap(map, (size_t)st.st_size);
	(void)close(fd);
}

/* One entry of each type, with all that it can have, and the hash of its bytes as the released version writes them;
 * LEVEL and operations came after that. */
static const struct {
	struct entry e;
	uint64_t hash;
} known[] = {
#define TEXT(s) \
	{ \
		(const uint8_t *)(s), sizeof(s) - 1 \
	}
#define NAME TEXT("user.fred")
#define WHO .lsn = 77, .epoch = 5, .committed = 70
#define GIVEN \
	.given_count = 1, .given = &(struct entry_given) \
	{ \
		0, NAME, TEXT("/comment"), TEXT("value") \
	}
	{ { .type = ENTRY_EPOCH, WHO, .term.master = NAME, .term.in_sync = TEXT("a b"), .term.uidvalidity = 9 },
	  0x9affae8224c6c2f2 },
	{ { .type = ENTRY_CREATE,
	    WHO,
	    .mailbox = 3,
	    .create.uidvalidity = 9,
	    .create.name = NAME,
	    .create.acl = TEXT("x"),
	    GIVEN },
	  0x34e12974554b406e },
	{ { .type = ENTRY_DELETE, WHO, .mailbox = 3 }, 0x698b6ab1c91c9d00 },
	{ { .type = ENTRY_RENAME,
	    WHO,
	    .count = 1,
	    .rename.mailboxes = &(mailbox_id_t){ 3 },
	    .rename.names = &(struct bytes)NAME },
	  0x2bc778e9ccd0b97 },
	{ { .type = ENTRY_ACL, WHO, .mailbox = 3, .acl = TEXT("x") }, 0x885f5ab3096e1db5 },
	{ { .type = ENTRY_KEYWORDS, WHO, .mailbox = 3, .count = 1, .keywords = &(struct bytes)NAME },
	  0xe8393f4b5a7e9bc4 },
	{ { .type = ENTRY_APPEND,
	    WHO,
	    .append.body_hash = 8,
	    .time = 4,
	    .append.op_id = TEXT("id"),
	    .append.structure = TEXT("structure"),
	    .count = 1,
	    .append.deliveries = &(struct entry_delivery){ 3, 4, 5, -6, 7, 8 },
	    GIVEN },
	  0x8b7468bf3b673057 },
	{ { .type = ENTRY_FLAGS,
	    WHO,
	    .mailbox = 3,
	    .modseq = 4,
	    .count = 1,
	    .flags.changes = &(struct entry_flag){ 5, 6, 7 } },
	  0xfe9fe2fb8cf523f0 },
	{ { .type = ENTRY_FLAGS,
	    WHO,
	    .mailbox = 3,
	    .modseq = 4,
	    .count = 4,
	    .flags.is_short = true,
	    .flags.changes =
	            (struct entry_flag[]){ { 5, 6, 7 }, { 6, 6, 7 }, { UINT32_MAX, 0, 7 }, { 1, 0, UINT64_MAX } } },
	  0xadba1b326a9e2d7d },
	{ { .type = ENTRY_EXPUNGE, WHO, .mailbox = 3, .modseq = 4, .count = 1, .expunge.uids = &(uint32_t){ 5 } },
	  0x65520973758b31a9 },
	{ { .type = ENTRY_COPY,
	    WHO,
	    .mailbox = 3,
	    .modseq = 4,
	    .copy.source = 5,
	    .copy.source_modseq = 6,
	    .time = 7,
	    .count = 1,
	    .copy.copies = &(struct entry_copy){ 8, 9, 10, 11, -12, 13, 14 },
	    GIVEN },
	  0xb0e6b8f740a4a710 },
	{ { .type = ENTRY_SUBSCRIBE,
	    WHO,
	    .subscribe.user = TEXT("fred"),
	    .subscribe.name = NAME,
	    .subscribe.is_on = true },
	  0xbf738899e885fbe5 },
	{ { .type = ENTRY_RETAIN,
	    WHO,
	    .mailbox = 3,
	    .modseq = 4,
	    .expunge.kept_at = 5,
	    .count = 1,
	    .expunge.uids = &(uint32_t){ 6 } },
	  0x2998e286aa8cbf53 },
	{ { .type = ENTRY_RECLAIM,
	    WHO,
	    .count = 1,
	    .reclaim.mailboxes = &(mailbox_id_t){ 3 },
	    .reclaim.uids = &(uint32_t){ 4 } },
	  0xf531fcd00cf37efb },
	{ { .type = ENTRY_DIGEST,
	    WHO,
	    .digest.all = 3,
	    .count = 1,
	    .digest.slice = &(struct entry_digest){ 4, 5, 6, 7, 8 } },
	  0x1b7aa7c1d47815ad },
	{ { .type = ENTRY_SALVAGED, WHO, .salvaged.key = TEXT("key"), .salvaged.value = 3 }, 0x3a93ed084aa08219 },
	{ { .type = ENTRY_ATTRIBUTE,
	    WHO,
	    .mailbox = 3,
	    .modseq = 4,
	    .count = 1,
	    .attributes = &(struct entry_attribute){ { 5, NAME, TEXT("/comment"), TEXT("value") }, true } },
	  0xe25657b263b577e7 },
	{ { .type = ENTRY_QUOTA, WHO, .quota.root = NAME, .quota.limits = { .is_limited = { true }, .limit = { 3 } } },
	  0xe1b9039902d43a26 },
	{ { .type = ENTRY_PLACE,
	    WHO,
	    .mailbox = 3,
	    .modseq = 4,
	    .copy.source = 5,
	    .copy.replaced = 6,
	    .copy.source_modseq = 7,
	    .copy.kept_at = 8,
	    .time = 9,
	    .count = 1,
	    .copy.copies = &(struct entry_copy){ 0, 9, 10, 11, -12, 13, 14 },
	    GIVEN },
	  0xb95291e161ee59b3 },
	{ { .type = ENTRY_SEEN,
	    WHO,
	    .mailbox = 3,
	    .modseq = 4,
	    .flags.reader = TEXT("bob"),
	    .flags.is_seen = true,
	    .flags.seen = { (struct uid_range[]){ { 5, 6 }, { 8, 8 } }, 2 },
	    .count = 1,
	    .flags.changes = &(struct entry_flag){ 5, 6, 7 } },
	  0xe0253645529fd32d },
	{ { .type = ENTRY_DELETE,
	    WHO,
	    .mailbox = 3,
	    .operation = { .id = { "0123456789abcde", 4, 5, 6 }, .time = 7, .answer = TEXT("answer") } },
	  0xbb3cf1395f304787 },
	{ { .type = ENTRY_USER,
	    WHO,
	    .user.from = NAME,
	    .user.to = TEXT("bob"),
	    .count = 2,
	    .user.mailboxes = (mailbox_id_t[]){ 0, 3 },
	    .user.uids = (uint32_t[]){ 0, 4 } },
	  0xa79ac9111e7d9a11 },
	{ { .type = ENTRY_ARRIVE, WHO, .arrive.root = NAME }, 0x487f748b9eaf4e8f },
	{ { .type = ENTRY_RENEW,
	    WHO,
	    .renew.progress = 3,
	    .count = 1,
	    .renew.bodies = &(struct renewed){ 4, 5, TEXT("structure") } },
	  0x11fd1176a592d748 },
	{ { .type = ENTRY_IMPORT,
	    WHO,
	    .mailbox = 2,
	    .import.object_id = TEXT("id"),
	    .import.uidvalidity = 3,
	    .import.uidnext = 9,
	    .modseq = 8,
	    .count = 1,
	    .import.gone = &(struct entry_gone){ 4, 5 } },
	  0x7f3af265c26a062a },
	{ { .type = ENTRY_KEYWORD_ROWS,
	    WHO,
	    .mailbox = 3,
	    .count = 2,
	    .keyword_rows = (struct entry_keyword_row[]){ { 70, TEXT("tag") }, { 0xc5a3000000000001, TEXT("\1D") } } },
	  0xf79d59a9cbdf4b4c },
	{ { .type = ENTRY_APPEND,
	    WHO,
	    .append.body_hash = 0x2d06800538d394c2,
	    .append.op_id = TEXT("id"),
	    .append.decision_count = 1,
	    .append.decisions = &(struct entry_decision){ 4, 5, true, &(struct entry_memory){ TEXT("key"), 6 }, 1 } },
	  0x528cc3b326163560 },
	{ { .type = ENTRY_APPEND,
	    WHO,
	    .append = { .body_hash = 3, .stub = { 4, 5, TEXT("place") }, .structure = TEXT("structure") } },
	  0x32bb9a0e4c685d0c },
	{ { .type = ENTRY_ARCHIVE,
	    WHO,
	    .count = 1,
	    .archive.record = &(struct archive_record){ .number = 1,
	                                                .object = { "id", 2, 3, 4, 5 },
	                                                .claim = { 6, 7 },
	                                                .lender = { 8, 9 },
	                                                .state = ARCHIVE_STORED,
	                                                .since = 10 },
	    .archive.bodies = &(struct archived_body){ .body = 2, .place = TEXT("place") } },
	  0x68f77a139db56ae },
};

static void test_each_type_has_the_released_form(void **state)
{
	(void)state;
	for (size_t i = 0; i < sizeof(known) / sizeof(known[0]); i++) {
		struct buffer head = { 0 };
		struct entry_header h;
		char where[32];

		(void)snprintf(where, sizeof(where), "type %d", known[i].e.type);
		entry_write(&head, &known[i].e);
		assert_true(entry_header_read(buffer_bytes(&head), &h));
		if (entry_hash(buffer_bytes(&head)) != known[i].hash)
			fail_msg("%s: other bytes, of hash %#llx", where,
			         (unsigned long long)entry_hash(buffer_bytes(&head)));
		check_same_bytes(buffer_bytes(&head), BYTES_NONE, false, where);
		buffer_fini(&head);
	}
}

static void test_each_type_has_its_row(void **state)
{
#define TYPE_OF(type, number, row, parts) type,
	static const enum entry_type types[] = { ENTRY_TYPES(TYPE_OF) };

	(void)state;
	assert_null(entry_row((enum entry_type)0));
	assert_null(entry_row(ENTRY_TYPES_END));
	for (size_t i = 0; i < sizeof(types) / sizeof(types[0]); i++) {
		const struct entry_row *row = entry_row(types[i]);

		assert_non_null(row);
		assert_true(row->write != NULL && row->read != NULL && row->apply != NULL);
		assert_int_equal((entry_parts(types[i]) & ENTRY_PART_GIVEN) != 0, row->made != NULL);
	}
}

static void test_an_event_ends_an_entry_that_changes_messages(void **state)
{
	struct entry e = { .type = ENTRY_FLAGS,
		           .lsn = 1,
		           .mailbox = 1,
		           .modseq = 2,
		           .count = 1,
		           .flags.changes = &(struct entry_flag){ .uid = 1 },
		           .event = BYTES_LIT("event") };
	struct buffer head = { 0 };
	struct arena a = { 0 };
	struct fault why;

	entry_write(&head, &e);
	assert_int_equal(head.p[14], 1);
	assert_true(bytes_ends(buffer_bytes(&head), BYTES_LIT("\5\0\0\0event")));
	check_same_bytes(buffer_bytes(&head), BYTES_NONE, false, "FLAGS");
	buffer_clear(&head);
	entry_write(&head, &(struct entry){ .type = ENTRY_DELETE, .lsn = 1, .mailbox = 1, .event = e.event });
	assert_false(entry_read(buffer_bytes(&head), BYTES_NONE, false, &a, &e, &why));
	buffer_fini(&head);
	arena_fini(&a);
}

static void ignore_nudge(void *arg) {}

static void report_stuck(const char *name)
{
	check_expected_ptr(name);
}

/* As a writer that replays a long journal within one turn of its loop. */
static void test_checking_entries_is_a_sign_of_life(void **state)
{
	liveness_watch("writer", ignore_nudge, NULL);
	assert_true(liveness_check(report_stuck));
	expect_string(report_stuck, name, "writer");
	assert_false(liveness_check(report_stuck));
	(void)entry_hash(BYTES_LIT("entry"));
	assert_true(liveness_check(report_stuck));
	liveness_unwatch();
	assert_true(liveness_check(report_stuck));
}

int main(int argc, char **argv)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_released_entries_are_written_to_the_same_bytes),
		cmocka_unit_test(test_each_type_has_the_released_form),
		cmocka_unit_test(test_each_type_has_its_row),
		cmocka_unit_test(test_an_event_ends_an_entry_that_changes_messages),
		cmocka_unit_test(test_checking_entries_is_a_sign_of_life),
	};

	stored = argc > 1 ? argv[1] : "";
	return cmocka_run_group_tests(tests, NULL, NULL);
}
