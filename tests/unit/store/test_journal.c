/* A small journal of several segments with entries of all types, each byte of it changed in three ways, and the files
 * cut at every length. Each time what is damaged is told, by file and place, and all else is there as it was. */
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <pthread.h>
#include <stdatomic.h>
#include <time.h>
#include <unistd.h>

#include <cmocka.h>

#include "alloc.h"
#include "entry.h"
#include "file.h"
#include "journal_private.h"
#include "log.h"
#include "sparse.h"
#include "sync_lib.h"

#define SEGMENT_SIZE (SEGMENT_HEADER + 1800)
#define ENTRIES 26
#define FILES_MAX 8

static char dir[96], path_of[FILES_MAX][128];
static struct buffer whole[FILES_MAX]; /* the segments' bytes, undamaged */
static size_t files;
static struct buffer entries[ENTRIES + 1]; /* of each entry */
static struct {
	size_t file;
	uint64_t at, end, batch_end;
} place[ENTRIES + 1];

static void write_file(const char *path, struct bytes b)
{
	int fd = open(path, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0600);

	assert_true(fd >= 0 && write(fd, b.p, b.n) == (ssize_t)b.n);
	(void)close(fd);
}

static struct entry entry_of(lsn_t lsn)
{
	static struct entry_delivery delivery = { 1, 1, 2, 1000, 8, 1 };
	static struct entry_flag flag = { 1, 1, 1 };
	static uint32_t uid = 1;
	static struct entry_copy copy = { 1, 1, 7, 11, 1000, 1, 1 };
	static struct bytes names[2];
	static mailbox_id_t ids[2] = { 1, 2 };
	struct entry e = { .type = (enum entry_type)(1 + (lsn - 1) % ENTRY_SUBSCRIBE),
		           .lsn = lsn,
		           .epoch = 1 + lsn / 9,
		           .committed = lsn / 2,
		           .mailbox = 1,
		           .modseq = 2,
		           .count = 1 };
	const struct bytes name = BYTES_LIT("user.fred"), acl = BYTES_LIT("fred\tlrs\t");

	names[0] = BYTES_LIT("name");
	switch (e.type) {
	case ENTRY_EPOCH:
		e.term = (struct entry_epoch){ .master = BYTES_LIT("a1"),
			                       .in_sync = BYTES_LIT("a1 a2"),
			                       .uidvalidity = 1000 };
		break;
	case ENTRY_CREATE:
		e.create = (struct entry_create){ name, acl, BYTES_LIT("default"), 1000 };
		break;
	case ENTRY_RENAME:
		e.rename = (struct entry_rename){ ids, names };
		break;
	case ENTRY_ACL:
		e.acl = acl;
		break;
	case ENTRY_KEYWORDS:
		e.keywords = names;
		break;
	case ENTRY_APPEND:
		e.body = BYTES_LIT("Subject: x\r\n\r\nHello\r\n");
		e.append = (struct entry_append){ .body_hash = entry_hash(e.body),
			                          .op_id = BYTES_LIT("op"),
			                          .structure = BYTES_LIT("structure"),
			                          .deliveries = &delivery };
		break;
	case ENTRY_FLAGS:
		e.flags.changes = &flag;
		break;
	case ENTRY_EXPUNGE:
		e.expunge.uids = &uid;
		break;
	case ENTRY_COPY:
		e.copy.copies = &copy;
		break;
	case ENTRY_SUBSCRIBE:
		e.subscribe = (struct entry_subscribe){ BYTES_LIT("fred"), name, true };
		break;
	default:
		break;
	}
	return e;
}

static void must(bool ok, const struct fault *why)
{
	if (!ok)
		fail_msg("%s", why->what);
}

/* Batches of one to three entries. */
static void fill(void)
{
	struct journal j;
	struct fault why;
	lsn_t lsn = 0;

	must(journal_open(&j, dir, SEGMENT_SIZE, false, entry_check, &why), &why);
	for (size_t batch = 0; lsn < ENTRIES; batch++) {
		assert_int_equal(journal_reserve(&j, 700, false, &why), STORE_OK);
		for (size_t i = 0; i <= batch % 3 && lsn < ENTRIES; i++) {
			struct entry e = entry_of(++lsn);
			struct buffer head = { 0 };

			entry_write(&head, &e);
			assert_true(journal_append(&j, e.epoch, buffer_bytes(&head), e.body, true));
			buffer_add(&entries[lsn], buffer_bytes(&head));
			buffer_add(&entries[lsn], e.body);
			buffer_fini(&head);
		}
		assert_true(journal_flush_begin(&j));
		journal_flush_run(&j);
		must(journal_flush_done(&j, &why), &why);
	}
	files = j.count;
	assert_in_range(files, 3, FILES_MAX);
	for (size_t i = 0; i < files; i++)
		(void)snprintf(path_of[i], sizeof(path_of[i]), "%s", j.segments[i]->path);
	journal_close(&j);
}

/* Remember all bytes, and where each entry is. */
static void look(void)
{
	for (size_t i = 0; i < files; i++) {
		struct fault why;
		uint64_t off = SEGMENT_HEADER, at;
		struct segment *s = segment_open(path_of[i], true, &why);
		uint64_t bytes;
		lsn_t first;

		must(s != NULL, &why);
		must(file_read_all(path_of[i], 1u << 20, &whole[i], NULL, &why), &why);
		for (; segment_batch(s, off, &bytes, &first); off += BATCH_HEADER + bytes) {
			for (at = off + BATCH_HEADER; at < off + BATCH_HEADER + bytes;
			     at += journal_padded(entries[first].n), first++) {
				place[first].file = i;
				place[first].at = at;
				place[first].end = at + entries[first].n;
				place[first].batch_end = off + BATCH_HEADER + bytes;
			}
		}
		segment_free(s);
	}
	assert_int_equal(place[ENTRIES].file, files - 1);
}

static int make(void **state)
{
	(void)state;
	(void)snprintf(dir, sizeof(dir), "%s/roost-test-journal-XXXXXX",
	               access("/dev/shm", W_OK) == 0 ? "/dev/shm" : "/tmp");
	assert_non_null(mkdtemp(dir));
	log_set_level((enum log_level) - 1); /* a line for each damage would be many */
	fill();
	look();
	return 0;
}

static int clean_up(void **state)
{
	char newest[128];

	(void)state;
	(void)snprintf(newest, sizeof(newest), "%s/newest", dir);
	(void)unlink(newest);
	for (size_t i = 0; i < files; i++) {
		(void)unlink(path_of[i]);
		buffer_fini(&whole[i]);
	}
	for (size_t i = 0; i <= ENTRIES; i++)
		buffer_fini(&entries[i]);
	return rmdir(dir);
}

/* Whether entry LSN reads as it was written; else WHY names the entry. */
static bool reads(struct journal *j, lsn_t lsn, struct fault *why)
{
	struct bytes head, body;
	struct arena a = { 0 };
	struct entry e = { 0 };
	bool ok = journal_find(j, lsn, &head, &body, why) && entry_read(head, body, true, &a, &e, why);

	arena_fini(&a);
	if (ok)
		assert_true(head.n + body.n == entries[lsn].n && memcmp(head.p, entries[lsn].p, entries[lsn].n) == 0);
	return ok;
}

/* Octet AT of FILE is damaged. Which entry is it in? 0: none, but a header, padding, or room. */
static lsn_t hit(size_t file, uint64_t at)
{
	for (lsn_t lsn = 1; lsn <= ENTRIES; lsn++) {
		if (place[lsn].file == file && at >= place[lsn].at && at < place[lsn].end)
			return lsn;
	}
	return 0;
}

static uint64_t used_end(size_t file)
{
	uint64_t end = SEGMENT_HEADER;

	for (lsn_t lsn = 1; lsn <= ENTRIES; lsn++) {
		if (place[lsn].file == file)
			end = place[lsn].batch_end;
	}
	return end;
}

static char *findings(struct journal *j, uint64_t *count_r)
{
	char *text = NULL;
	size_t n = 0;
	FILE *out = open_memstream(&text, &n);

	*count_r = 0;
	for (size_t i = 0; i < j->count; i++)
		*count_r += journal_verify_segment(j, i, j->last, out);
	(void)fclose(out);
	return text;
}

/* As a reader: all that is whole is there, and `verify` names the place. */
static void check_reader(size_t file, uint64_t at)
{
	lsn_t damaged = hit(file, at);
	bool in_header = at < SEGMENT_HEADER, is_lost = in_header && file < files - 1;
	struct journal j;
	struct fault why = { 0 };
	uint64_t count;
	char *text;

	if (!journal_open(&j, dir, SEGMENT_SIZE, true, entry_check, &why)) {
		assert_true(in_header && strstr(why.what, path_of[file]) != NULL);
		journal_close(&j);
		return;
	}
	assert_true(!in_header || is_lost);
	for (lsn_t lsn = 1; lsn <= j.last; lsn++) {
		if (!reads(&j, lsn, &why) && lsn != damaged && !(is_lost && place[lsn].file == file))
			fail_msg("octet %llu of file %zu: entry %llu: %s", (unsigned long long)at, file,
			         (unsigned long long)lsn, why.what);
	}
	/* Nothing but the end of the last batch may seem not to be there. */
	assert_true(j.last == ENTRIES || (file == files - 1 && at >= place[j.last].batch_end - BATCH_HEADER) ||
	            damaged > j.last);
	text = findings(&j, &count);
	if (at < used_end(file) && j.last == ENTRIES && (count == 0 || strstr(text, path_of[file]) == NULL))
		fail_msg("octet %llu of file %zu: nothing is found: %s", (unsigned long long)at, file, text);
	free(text);
	journal_close(&j);
}

/* As the member: it opens, or says what is wrong and where; and what was known to be whole is never cut. */
static void check_member(size_t file, uint64_t at, struct bytes damaged)
{
	struct journal j;
	struct fault why = { 0 };
	struct buffer now = { 0 };
	bool ok = journal_open(&j, dir, SEGMENT_SIZE, false, entry_check, &why) && journal_settle(&j, ENTRIES, &why);

	if (ok)
		assert_int_equal(j.last, ENTRIES);
	else if (strstr(why.what, path_of[file]) == NULL)
		fail_msg("octet %llu of file %zu: %s", (unsigned long long)at, file, why.what);
	journal_close(&j);
	if (at < used_end(file)) {
		must(file_read_all(path_of[file], 1u << 20, &now, NULL, &why), &why);
		assert_true(bytes_equal(buffer_bytes(&now), damaged));
	}
	buffer_fini(&now);
	/* Without knowing, the end of the last batch may be taken for torn, and nothing else. */
	if (journal_open(&j, dir, SEGMENT_SIZE, false, entry_check, &why) && journal_settle(&j, 0, &why)) {
		assert_true(j.last == ENTRIES || place[j.last + 1].batch_end == place[ENTRIES].batch_end);
		for (lsn_t lsn = 1; lsn <= j.last; lsn++)
			assert_true(reads(&j, lsn, &why) || lsn == hit(file, at) || place[lsn].file != files - 1);
	} else if (strstr(why.what, path_of[file]) == NULL) {
		fail_msg("octet %llu of file %zu: %s", (unsigned long long)at, file, why.what);
	}
	journal_close(&j);
}

static void every_changed_byte_is_told_and_all_else_is_kept(void **state)
{
	static const uint8_t masks[] = { 0x01, 0x80, 0xff };
	const size_t stride = getenv("TEST_SAMPLE") != NULL ? 7 : 1;

	(void)state;
	for (size_t file = 0; file < files; file++) {
		uint64_t end = used_end(file) + 64;

		for (uint64_t at = 0; at < end && at < whole[file].n; at++) {
			/* Of the zeros in the header some are enough. */
			if (at > 400 && at < SEGMENT_HEADER - 16 && at % 1000 != 0)
				continue;
			for (size_t i = at * 2 % stride; i < sizeof(masks); i += stride) {
				whole[file].p[at] ^= masks[i];
				write_file(path_of[file], buffer_bytes(&whole[file]));
				check_reader(file, at);
				check_member(file, at, buffer_bytes(&whole[file]));
				whole[file].p[at] ^= masks[i];
				write_file(path_of[file], buffer_bytes(&whole[file]));
			}
		}
	}
}

static void a_journal_cut_anywhere_keeps_what_is_whole_or_says_what_is_missing(void **state)
{
	struct fault why;
	struct journal j;

	(void)state;
	for (size_t file = 0; file < files; file++) {
		for (uint64_t cut = 0; cut < used_end(file); cut += cut < SEGMENT_HEADER - 8 ? 3000 : 1) {
			bool ok;

			if (cut > 0 && cut < SEGMENT_HEADER && cut + 3000 > SEGMENT_HEADER)
				cut = SEGMENT_HEADER - 1;
			write_file(path_of[file], bytes_sub(buffer_bytes(&whole[file]), 0, (size_t)cut));
			ok = journal_open(&j, dir, SEGMENT_SIZE, false, entry_check, &why) &&
			     journal_settle(&j, ENTRIES, &why);
			if (!ok)
				assert_non_null(strstr(why.what, path_of[file]));
			for (lsn_t lsn = 1; ok && lsn <= ENTRIES; lsn++) {
				if (reads(&j, lsn, &why) ? place[lsn].file == file && place[lsn].end > cut
				                         : place[lsn].file != file || place[lsn].batch_end < cut)
					fail_msg("file %zu cut at %llu: entry %llu", file, (unsigned long long)cut,
					         (unsigned long long)lsn);
			}
			journal_close(&j);
			/* What has lost its end is written on. */
			ok = journal_open(&j, dir, SEGMENT_SIZE, false, entry_check, &why) &&
			     journal_settle(&j, 0, &why);
			if (ok && file == files - 1) {
				struct entry e = entry_of(j.last + 1);
				struct buffer head = { 0 };

				assert_int_equal(journal_reserve(&j, 700, false, &why), STORE_OK);
				entry_write(&head, &e);
				assert_true(journal_append(&j, 99, buffer_bytes(&head), e.body, true));
				buffer_fini(&head);
				assert_true(journal_flush_begin(&j));
				journal_flush_run(&j);
				must(journal_flush_done(&j, &why), &why);
				must(journal_truncate_after(&j, j.last - 1, &why) == STORE_OK, &why);
			}
			if (ok && j.count > files)
				(void)unlink(j.segments[j.count - 1]->path);
			journal_close(&j);
			write_file(path_of[file], buffer_bytes(&whole[file]));
		}
	}
}

static bool is_without_holes;

int __real_fallocate64(int fd, int mode, off_t off, off_t n);
int __wrap_fallocate64(int fd, int mode, off_t off, off_t n);

int __wrap_fallocate64(int fd, int mode, off_t off, off_t n)
{
	if (!is_without_holes)
		return __real_fallocate64(fd, mode, off, n);
	errno = EOPNOTSUPP;
	return -1;
}

/* The machine goes down when of the last batch only the first bytes are on the disk, and zeros where the others should
 * be. */
static void what_is_written_after_a_torn_batch_is_found_again(void **state)
{
	size_t file = files - 1;
	uint64_t batch = place[ENTRIES].batch_end;
	lsn_t first = ENTRIES;
	struct buffer torn = { 0 };
	struct fault why;
	struct journal j;

	(void)state;
	while (place[first].file == file && place[first].batch_end == batch)
		first--;
	first++;
	for (uint64_t kept = place[first].at - BATCH_HEADER; kept < batch; kept += 8) {
		struct entry e = entry_of(ENTRIES);
		struct buffer head = { 0 };
		lsn_t last;

		buffer_clear(&torn);
		buffer_add(&torn, buffer_bytes(&whole[file]));
		memset(torn.p + kept, 0, torn.n - kept);
		write_file(path_of[file], buffer_bytes(&torn));
		must(journal_open(&j, dir, SEGMENT_SIZE, false, entry_check, &why) &&
		             journal_settle(&j, first - 1, &why),
		     &why);
		last = j.last;
		e.lsn = last + 1;
		entry_write(&head, &e);
		assert_int_equal(journal_reserve(&j, 100, false, &why), STORE_OK);
		assert_true(journal_append(&j, 99, buffer_bytes(&head), e.body, true));
		buffer_fini(&head);
		assert_true(journal_flush_begin(&j));
		journal_flush_run(&j);
		must(journal_flush_done(&j, &why), &why);
		journal_close(&j);
		must(journal_open(&j, dir, SEGMENT_SIZE, false, entry_check, &why) &&
		             journal_settle(&j, last + 1, &why),
		     &why);
		assert_true(j.last == last + 1 && j.count == files);
		journal_close(&j);
	}
	write_file(path_of[file], buffer_bytes(&whole[file]));
	buffer_fini(&torn);
}

static void so_it_is_where_the_file_system_makes_no_holes(void **state)
{
	is_without_holes = true;
	what_is_written_after_a_torn_batch_is_found_again(state);
	is_without_holes = false;
}

static void a_missing_segment_is_told(void **state)
{
	struct fault why;
	struct journal j;
	uint64_t count;

	(void)state;
	for (size_t file = 0; file < files; file++) {
		bool ok;
		char *text;

		(void)unlink(path_of[file]);
		ok = journal_open(&j, dir, SEGMENT_SIZE, true, entry_check, &why) && journal_settle(&j, ENTRIES, &why);
		assert_int_equal(ok, file < files - 1);
		if (ok) {
			text = findings(&j, &count);
			assert_true(count > 0);
			for (lsn_t lsn = 1; lsn <= ENTRIES; lsn++)
				assert_true(reads(&j, lsn, &why) == (place[lsn].file != file));
			free(text);
		} else {
			assert_true(strstr(why.what, "missing") != NULL);
		}
		journal_close(&j);
		/* A member does without any but the last, also where it does not know how far it was. */
		ok = journal_open(&j, dir, SEGMENT_SIZE, false, entry_check, &why);
		assert_int_equal(ok, file < files - 1);
		assert_true(ok ? journal_gap(&j) != NULL && strcmp(journal_gap(&j)->path, path_of[file]) == 0
		               : strstr(why.what, path_of[file]) != NULL);
		journal_close(&j);
		write_file(path_of[file], buffer_bytes(&whole[file]));
	}
}

/* Put B in the place of PATH, as a whole. */
static void put_file(const char *path, struct bytes b)
{
	char fresh[128];

	(void)snprintf(fresh, sizeof(fresh), "%s/fresh", dir);
	write_file(fresh, b);
	assert_int_equal(rename(fresh, path), 0);
}

/* What compaction makes of the first two files. */
static struct buffer merged(void)
{
	const struct store_epoch epochs[] = { { 1, 1 }, { 2, 9 }, { 3, 18 } };
	struct buffer made = { 0 };
	struct sparse_writer w;
	struct fault why;
	char fresh[128];
	lsn_t last = 0;

	(void)snprintf(fresh, sizeof(fresh), "%s/fresh", dir);
	must(sparse_begin(&w, fresh, 1, &why), &why);
	while (place[last + 1].file < 2) {
		struct entry_header h;

		last++;
		assert_true(entry_header_read(buffer_bytes(&entries[last]), &h));
		must(sparse_add(&w, last, bytes_sub(buffer_bytes(&entries[last]), 0, h.head_size),
		                bytes_from(buffer_bytes(&entries[last]), h.head_size), &why),
		     &why);
	}
	must(sparse_end(&w, last, 0, epochs, 3, &why) && file_read_all(fresh, 1u << 20, &made, NULL, &why), &why);
	(void)unlink(fresh);
	return made;
}

struct merging {
	struct buffer made;
	atomic_bool is_over;
};

/* Merge the first two files, and take them apart again, so that all is there at any moment. */
static void *merge(void *arg)
{
	struct merging *m = arg;

	while (!atomic_load(&m->is_over)) {
		put_file(path_of[0], buffer_bytes(&m->made));
		(void)unlink(path_of[1]);
		(void)nanosleep(&(struct timespec){ .tv_nsec = 1000000 }, NULL);
		put_file(path_of[1], buffer_bytes(&whole[1]));
		put_file(path_of[0], buffer_bytes(&whole[0]));
		(void)nanosleep(&(struct timespec){ .tv_nsec = 1000000 }, NULL);
	}
	return NULL;
}

static void a_reader_beside_a_compaction_misses_nothing(void **state)
{
	struct merging m = { .made = merged() };
	pthread_t thread;
	struct fault why;
	size_t missed = 0;

	(void)state;
	assert_int_equal(pthread_create(&thread, NULL, merge, &m), 0);
	for (int i = 0; i < 2000; i++) {
		struct journal j;

		missed += !journal_open(&j, dir, SEGMENT_SIZE, true, entry_check, &why) || journal_gap(&j) != NULL ? 1
		                                                                                                   : 0;
		journal_close(&j);
	}
	atomic_store(&m.is_over, true);
	(void)pthread_join(thread, NULL);
	buffer_fini(&m.made);
	assert_int_equal(missed, 0);
}

static void what_a_merge_has_left_over_need_not_be_readable(void **state)
{
	struct buffer made = merged();
	struct fault why;
	struct journal j;

	(void)state;
	write_file(path_of[0], buffer_bytes(&made));
	write_file(path_of[1], BYTES_NONE);
	must(journal_open(&j, dir, SEGMENT_SIZE, false, entry_check, &why), &why);
	assert_null(journal_gap(&j));
	assert_int_equal(access(path_of[1], F_OK), -1);
	journal_close(&j);
	write_file(path_of[0], buffer_bytes(&whole[0]));
	write_file(path_of[1], buffer_bytes(&whole[1]));
	buffer_fini(&made);
}

static void a_missing_segment_is_cut_off_with_the_others(void **state)
{
	struct fault why = { .what = "" };
	struct journal j;
	lsn_t last = 0;

	(void)state;
	while (place[last + 1].file == 0)
		last++;
	(void)unlink(path_of[1]);
	must(journal_open(&j, dir, SEGMENT_SIZE, false, entry_check, &why) && journal_settle(&j, last, &why), &why);
	assert_non_null(journal_gap(&j));
	must(journal_truncate_after(&j, last, &why) == STORE_OK, &why);
	assert_null(journal_gap(&j));
	journal_close(&j);
	must(journal_open(&j, dir, SEGMENT_SIZE, false, entry_check, &why), &why);
	assert_true(j.last == last && j.count == 1);
	journal_close(&j);
	for (size_t i = 0; i < files; i++)
		write_file(path_of[i], buffer_bytes(&whole[i]));
}

static void a_journal_that_is_cut_within_a_missing_segment_goes_on_behind_it(void **state)
{
	struct buffer head = { 0 };
	struct fault why;
	struct journal j;
	struct entry e;
	lsn_t first = 1, last;

	(void)state;
	while (place[first].file == 0)
		first++;
	last = first + 1;
	assert_int_equal(place[last + 1].file, 1);
	(void)unlink(path_of[1]);
	must(journal_open(&j, dir, SEGMENT_SIZE, false, entry_check, &why) && journal_settle(&j, last, &why), &why);
	must(journal_truncate_after(&j, last, &why) == STORE_OK, &why);
	e = entry_of(last + 1);
	entry_write(&head, &e);
	assert_int_equal(journal_reserve(&j, 700, false, &why), STORE_OK);
	assert_true(journal_append(&j, 99, buffer_bytes(&head), e.body, true));
	assert_true(journal_flush_begin(&j));
	journal_flush_run(&j);
	must(journal_flush_done(&j, &why), &why);
	for (int i = 0; i < 2; i++) {
		assert_true(j.last == last + 1 && journal_gap(&j) != NULL);
		assert_true(journal_gap(&j)->first == first && journal_gap(&j)->last == last);
		journal_close(&j);
		must(journal_open(&j, dir, SEGMENT_SIZE, false, entry_check, &why), &why);
	}
	(void)unlink(j.segments[j.count - 1]->path);
	journal_close(&j);
	buffer_fini(&head);
	for (size_t i = 0; i < files; i++)
		write_file(path_of[i], buffer_bytes(&whole[i]));
}

/* The released version cuts a segment off and goes on in the one before it, and leaves the file "newest" as it is. */
static void what_an_older_version_has_written_on_is_complete(void **state)
{
	char newest[128], text[32];
	struct fault why;
	struct journal j;

	(void)state;
	(void)snprintf(newest, sizeof(newest), "%s/newest", dir);
	assert_int_equal(place[ENTRIES - 1].file, files - 1);
	for (lsn_t lsn = ENTRIES; lsn <= ENTRIES + 2; lsn++) {
		(void)snprintf(text, sizeof(text), "%016llx\n", (unsigned long long)lsn);
		write_file(newest, bytes_of(text));
		/* With the next it would be a segment that was begun, and is gone. */
		assert_int_equal(journal_open(&j, dir, SEGMENT_SIZE, false, entry_check, &why), lsn <= ENTRIES);
		journal_close(&j);
	}
	(void)unlink(newest);
}

/* The previous process may have been killed between writing its last batch and syncing it. */
static void recovery_succeeds_only_after_syncing_what_it_found(void **state)
{
	struct fault why;
	struct journal j;

	for (int is_failing = 0; is_failing <= 1; is_failing++) {
		record_syncs(is_failing);
		must(journal_open(&j, dir, SEGMENT_SIZE, false, entry_check, &why), &why);
		assert_int_equal(journal_settle(&j, 0, &why), !is_failing);
		if (!is_failing) {
			assert_int_equal(j.durable, ENTRIES);
			assert_true(is_synced(path_of[files - 1]));
			assert_true(is_synced(dir));
		}
		journal_close(&j);
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test_teardown(recovery_succeeds_only_after_syncing_what_it_found, stop_recording_syncs),
		cmocka_unit_test(a_missing_segment_is_told),
		cmocka_unit_test(every_changed_byte_is_told_and_all_else_is_kept),
		cmocka_unit_test(a_journal_cut_anywhere_keeps_what_is_whole_or_says_what_is_missing),
		cmocka_unit_test(what_is_written_after_a_torn_batch_is_found_again),
		cmocka_unit_test(so_it_is_where_the_file_system_makes_no_holes),
		cmocka_unit_test(a_reader_beside_a_compaction_misses_nothing),
		cmocka_unit_test(what_a_merge_has_left_over_need_not_be_readable),
		cmocka_unit_test(a_missing_segment_is_cut_off_with_the_others),
		cmocka_unit_test(a_journal_that_is_cut_within_a_missing_segment_goes_on_behind_it),
		cmocka_unit_test(what_an_older_version_has_written_on_is_complete),
	};

	return cmocka_run_group_tests(tests, make, clean_up);
}
