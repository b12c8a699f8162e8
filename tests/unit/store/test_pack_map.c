/* test_pack_map.c - a full backup uploads only the blocks that have changed, and erased mail expires with the points.
 * With --half-year, it measures the size of the backups of users who delete mail every day. */
#include "repository_lib.h"

#include "pack_map.h"

#define LARGE 97 /* a message whose number is a multiple of this has 200 kB */

static unsigned last_number;

static size_t size_of_message(unsigned number)
{
	struct buffer text = { 0 };
	size_t size;

	make_message(&text, number);
	size = text.n;
	buffer_fini(&text);
	return size;
}

/* Each mailbox gets COUNT messages, of which every EVERY-th is large. */
static void fill_boxes(unsigned count, unsigned every)
{
	for (unsigned i = 1; i <= count; i++) {
		for (unsigned box = 0; box < BOXES; box++)
			deliver_number(live, box, 1, ++last_number * LARGE + (i % every != 0));
	}
	pack_everything(live);
}

static int set_up_with_mail(void **state)
{
	uses_maps = true;
	last_number = 0;
	(void)set_up(state);
	fill_boxes(40, 10);
	return 0;
}

static void erase_message(unsigned box, uint32_t uid)
{
	expunge_uids(live, box, uid, uid);
	pack_everything(live);
}

static uint64_t count_upload(struct repository_run *r)
{
	const uint64_t before = repo.uploaded;

	(void)back_up(r);
	return repo.uploaded - before;
}

static size_t count_files_with(const struct repository_run *r, const char *field)
{
	size_t count = 0;

	for (size_t i = 0; i < json_array_size(files_of(r)); i++)
		count += point_number(json_array_get(files_of(r), i), field) != 0;
	return count;
}

static void a_deletion_uploads_little(void **state)
{
	uint64_t first;

	fill_boxes(20, 1);
	first = count_upload(run_after(HOUR));
	expunge_uids(live, 1, 5, 5);
	erase_message(2, 21);
	assert_in_range(count_upload(run_after(HOUR)), 1, first / 20);
	check_points("++");
}

static void a_repeated_run_uploads_no_block_again(void **state)
{
	const uint64_t before = repo.uploaded;
	uint64_t first;

	assert_true(repository_upload(run_after(HOUR), &failure));
	first = repo.uploaded - before;
	assert_in_range(count_upload(run_after(HOUR)), 1, first / 20);
	check_points("+");
}

static void an_unreadable_or_lost_chunk_is_replaced_alone(void **state)
{
	struct repository_run *r = run_after(HOUR);
	const uint64_t first = count_upload(r);

	fail_requests(OBJECT_GET, strstr(mail_chunk_of(r), REPOSITORY_CHUNKS));
	assert_in_range(count_upload(r = run_after(HOUR)), first / 8, first / 2);
	failing.prefix = NULL;
	flip_bit(mail_chunk_of(r), 200);
	assert_in_range(count_upload(r = run_after(HOUR)), first / 8, first / 2);
	repository_repair(r);
	check_points("+++");
}

/* The decrypted content of all objects. */
static struct bytes read_repository(void)
{
	struct repository_listing l;
	struct buffer all = { 0 };

	assert_true(repository_list(&repo, "", &l, &failure));
	for (size_t i = 0; i < l.count; i++)
		assert_true(repository_read(&repo, l.at[i].name, &all, &failure));
	return arena_adopt(&repo.arena, &all);
}

static bool contains(struct bytes all, const void *part, size_t size)
{
	return bytes_search(all, bytes_make(part, size)) < all.n;
}

/* The row of R's block with this HASH, and the path of its chunk. */
static const char *find_block(const struct repository_run *r, uint64_t hash, struct mapped_block *b_r)
{
	struct buffer map = { 0 };
	json_t *file;
	size_t i;

	*b_r = (struct mapped_block){ 0 };
	json_array_foreach (files_of(r), i, file) {
		struct bytes rows;

		if (point_number(file, "blocks") == 0 || b_r->hash == hash)
			continue;
		assert_true(chunks_read(&repo, json_object_get(file, "chunks"), &map, &failure));
		rows = arena_adopt(&repo.arena, &map);
		for (uint64_t left = point_number(file, "blocks"); left > 0 && b_r->hash != hash; left--)
			assert_true(mapped_block_read(&rows, b_r));
	}
	assert_true(b_r->hash == hash);
	json_array_foreach (files_of(r), i, file) {
		if (point_number(file, "number") == b_r->chunk)
			return path_of(first_chunk_of(file));
	}
	return NULL;
}

/* The first extent of STREAM; the caller frees it. */
static struct extent first_extent(enum pack_stream stream)
{
	struct kv_txn *t = kv_read(live->packs->catalog, NULL);
	struct bytes description;
	struct pack_key end;
	struct extent e;

	assert_true(catalog_seek(t, (struct pack_key){ .stream = stream }, &end, &description));
	assert_true(extent_read(description, &e));
	kv_end(&t);
	return e;
}

/* The message is in a segment of the second point, and its attachment in a block of the third. */
static void erased_mail_is_unreadable_when_its_points_have_expired(void **state)
{
	static const char subject[] = "secret-1000002.";
	struct buffer attachment = { 0 };
	struct repository_run *r;
	struct mapped_block b;
	const char *chunk;
	struct bytes all;
	struct extent e;

	(void)back_up(run_after(DAY));
	deliver_number(live, 3, 1, WITH_ATTACHMENT + 2);
	(void)back_up(run_after(DAY));
	fill_boxes(1, 1);
	r = back_up(run_after(DAY));
	e = first_extent(PACK_ATTACHMENTS);
	assert_true(pack_read_extent(live->packs->dir, &e, &attachment, &failure));
	assert_non_null(chunk = find_block(r, e.blocks[0].hash, &b));
	all = read_repository();
	assert_true(contains(all, subject, strlen(subject)));
	assert_true(contains(all, b.secret, sizeof(b.secret)));
	assert_true(contains(all, r->seed, sizeof(r->seed)));

	erase_message(3, 41);
	while (prune(back_up(run_after(DAY))) <= r->point.serial)
		continue;
	assert_int_equal(access(chunk, F_OK), 0); /* it has other mail too */
	all = read_repository();
	assert_false(contains(all, subject, strlen(subject)));
	assert_false(contains(all, attachment.p + 100, 32));
	assert_false(contains(all, b.id, sizeof(b.id)));
	assert_false(contains(all, b.secret, sizeof(b.secret)));
	assert_false(contains(all, r->seed, sizeof(r->seed)));
	check_points("++++");
	buffer_fini(&attachment);
	extent_fini(&e);
}

static uint64_t measure_repository(void)
{
	struct repository_listing l;
	uint64_t size = 0;

	assert_true(repository_list(&repo, "", &l, &failure));
	for (size_t i = 0; i < l.count; i++)
		size += l.at[i].size;
	return size;
}

/* Every second large message goes, so no block chunk becomes empty. */
static void erase_half_of_the_mail(void)
{
	for (unsigned box = 0; box < BOXES; box++) {
		expunge_uids(live, box, 9, 12);
		expunge_uids(live, box, 29, 32);
	}
	pack_everything(live);
}

static void the_space_of_erased_mail_is_freed(void **state)
{
	const uint64_t first = count_upload(run_after(DAY));

	erase_half_of_the_mail();
	for (int day = 0; day < 4; day++)
		(void)prune(back_up(run_after(DAY)));
	assert_in_range(measure_repository(), 1, first * 3 / 4);
	check_points("++++");
}

static void flip_bit_in_each_pack(void)
{
	char **packs;
	struct extent e;

	for (size_t i = list_packs("live", PACK_SUFFIX, &repo.arena, &packs); i-- > 0;) {
		struct buffer contents = { 0 };
		int fd = file_open(packs[i], O_RDONLY, 0, NULL);

		assert_true(pack_read_contents(fd, packs[i], &contents, NULL));
		for (struct bytes rest = buffer_bytes(&contents); pack_next_extent(&rest, &e); extent_fini(&e)) {
			for (size_t k = 0; k < e.block_count; k++) {
				if (e.blocks[k].size == 128u << 10) /* of a large message, so no erasure changes it */
					flip_bit(packs[i], (off_t)(e.offset + e.blocks[k].offset));
			}
		}
		buffer_fini(&contents);
		file_close(&fd);
	}
}

/* The blocks are damaged on the member after they were uploaded. */
static void stored_blocks_are_not_read_and_outlast_damage(void **state)
{
	struct repository_run *r;
	struct store *copy;

	(void)back_up(run_after(HOUR));
	erase_message(1, 5);
	flip_bit_in_each_pack();
	assert_false(back_up(run_after(HOUR))->point.is_incomplete);
	flip_bit_in_each_pack();

	erase_half_of_the_mail();
	flip_bit_in_each_pack();
	r = run_after(HOUR);
	assert_true(repository_upload(r, &failure) && repository_commit(r, &failure));
	assert_true(r->point.is_incomplete); /* it has tried to move them */
	assert_true(restore(&r->point, "copy"));
	copy = must_open("copy");
	assert_int_equal(must_be_intact(copy), check_messages(live, false).messages);
	store_close(&copy);
}

/* A message that is lost with its pack has no structure either. */
static struct checked count_unreadable(struct store *s)
{
	struct store_view *v = store_view_open(s, NULL);
	struct buffer text = { 0 };
	struct checked c = { 0 };

	for (unsigned box = 0; box < BOXES; box++) {
		struct view_messages it;
		struct body_handle h;
		struct message m;

		store_view_messages(v, box_id(s, box), 1, &it);
		for (; view_messages_next(&it, &m); c.messages++) {
			buffer_clear(&text);
			if (body_of(v, &m, &h, &c.why) == BODY_OK &&
			    body_read_blocking(&h, BODY_ALL, &text, &c.why) == BODY_OK)
				assert_true(check_message(v, &m, false, &c.why));
			else
				c.damaged++;
		}
		view_messages_end(&it);
	}
	buffer_fini(&text);
	store_view_close(&v);
	return c;
}

static struct checked restore_by_force(struct backup_point *p)
{
	bool is_damaged = false;
	const struct restore_request request = {
		.server = "a", .is_exact = true, .is_forced = true, .out = stdout, .is_damaged_r = &is_damaged
	};
	const struct partition_options to = partition("copy");
	struct checked result;
	struct store *copy;

	assert_false(restore(p, "copy"));
	assert_true(repository_restore(&repo, p, &to, NULL, &request, &failure));
	assert_true(is_damaged);
	copy = must_open("copy");
	result = count_unreadable(copy);
	store_close(&copy);
	return result;
}

static void a_damaged_object_costs_only_its_own_mail(void **state)
{
	struct repository_run *r = back_up(run_after(HOUR));
	const char *chunk = mail_chunk_of(r), *aside = options("aside").dir;
	const size_t all = must_be_intact(live);
	struct checked flipped, missing, unmapped;

	aside = arena_str(&repo.arena, bytes_of(aside));
	flip_bit(chunk, 200);
	flipped = restore_by_force(&r->point);
	flip_bit(chunk, 200);
	assert_int_equal(rename(chunk, aside), 0);
	missing = restore_by_force(&r->point);
	assert_int_equal(rename(aside, chunk), 0);
	assert_int_equal(unlink(chunk_of(r, MAP_SUFFIX)), 0);
	unmapped = restore_by_force(&r->point);
	assert_in_range(flipped.damaged, 1, missing.damaged - 1);
	assert_in_range(missing.damaged, 1, all / 2);
	assert_in_range(unmapped.damaged, 1, all / 2);
	assert_true(flipped.messages == all && missing.messages == all && unmapped.messages == all);
	(void)back_up(run_after(HOUR));
	check_points("-+");
}

static void the_forms_can_alternate(void **state)
{
	struct repository_run *r;

	uses_maps = false;
	r = back_up(run_after(HOUR));
	assert_int_equal(count_files_with(r, "format"), 0);
	uses_maps = true;
	erase_message(1, 5);
	r = back_up(run_after(HOUR));
	assert_true(count_files_with(r, "pack") > 0 && count_files_with(r, "blocks") > 0);
	uses_maps = false;
	(void)back_up(run_after(HOUR));
	erase_message(2, 5);
	r = back_up(run_after(HOUR));
	assert_int_equal(count_files_with(r, "format") + count_files_with(r, "number"), 0);
	check_points("++++");
}

static void a_later_format_and_a_wrong_map_are_refused(void **state)
{
	struct repository_run *r = back_up(run_after(HOUR));
	json_t *file;
	size_t i;

	json_array_foreach (files_of(r), i, file) {
		static const char *const fields[] = { "format", "number", "blocks" };

		for (size_t k = 0; k < sizeof(fields) / sizeof(fields[0]); k++) {
			const uint64_t value = point_number(file, fields[k]);

			if (value == 0)
				continue;
			point_set_number(file, fields[k], value + 1000);
			assert_false(restore(&r->point, "copy"));
			point_set_number(file, fields[k], value);
		}
	}
	assert_true(restore(&r->point, "copy"));
}

/* ---- half a year ---- */

#define DAYS 183
#define KEPT_DAYS 30
#define ERASURE_DAYS 14
/* As in docs/sizing.md. */
#define STORED_MESSAGES 5000
#define DAILY_MESSAGES 30

static struct user {
	size_t sizes[STORED_MESSAGES + DAYS * DAILY_MESSAGES + 1]; /* by UID; 0: it is deleted */
	uint32_t oldest, newest;
} users[BOXES - 1]; /* the first mailbox gets the mail of run_after() */

static uint64_t receive_mail(unsigned count)
{
	uint64_t bytes = 0;

	while (count-- > 0) {
		for (unsigned i = 0; i < BOXES - 1; i++) {
			deliver_number(live, i + 1, 1, ++last_number);
			bytes += users[i].sizes[++users[i].newest] = size_of_message(last_number);
		}
	}
	return bytes;
}

static uint64_t delete_message(unsigned i, uint32_t uid)
{
	const size_t size = users[i].sizes[uid];

	expunge_uids(live, i + 1, uid, uid);
	users[i].sizes[uid] = 0;
	return size;
}

/* Each user deletes SCATTERED messages of any age, and otherwise the oldest ones. */
static uint64_t delete_daily_mail(int scattered, unsigned *seed)
{
	uint64_t bytes = 0;

	for (unsigned i = 0; i < BOXES - 1; i++) {
		struct user *u = &users[i];

		for (int k = 0; k < scattered; k++)
			bytes += delete_message(i, u->oldest + 1 + (uint32_t)rand_r(seed) % (u->newest - u->oldest));
		for (int k = scattered; k < DAILY_MESSAGES; k++)
			bytes += delete_message(i, ++u->oldest);
	}
	return bytes;
}

static int set_up_half_year(void **state)
{
	memset(users, 0, sizeof(users));
	last_number = 0;
	keep_s = KEPT_DAYS * DAY;
	return set_up(state);
}

/* Returns the largest size of the backups without the deleted mail that they must keep, as a multiple of the stored
 * mail. Mail counts with the size that it has in a first backup. */
static double simulate_half_year(int scattered)
{
	uint64_t stored = receive_mail(STORED_MESSAGES), deleted[DAYS] = { 0 };
	double share, worst = 0;
	unsigned seed = 1;
	struct store *copy;

	pack_everything(live);
	share = (double)count_upload(run_after(DAY)) / (double)stored;
	for (int day = 0; day < DAYS; day++) {
		uint64_t kept = 0;
		struct repository_run *r;
		double ratio;

		stored += receive_mail(DAILY_MESSAGES);
		stored -= deleted[day] = delete_daily_mail(scattered, &seed);
		if (day % ERASURE_DAYS == ERASURE_DAYS - 1)
			pack_everything(live);
		r = run_after(DAY);
		assert_true(repository_upload(r, &failure) && repository_commit(r, &failure));
		(void)prune(r);
		for (int i = day; i >= 0 && i > day - KEPT_DAYS; i--)
			kept += deleted[i];
		ratio = ((double)measure_repository() / share - (double)kept) / (double)stored;
		worst = ratio > worst ? ratio : worst;
	}
	printf("beside the deleted mail of %d days, the backups took at most %.2f times the stored mail\n", KEPT_DAYS,
	       worst);
	for (size_t i = 0; i < points().count; i += KEPT_DAYS / 2) {
		assert_true(restore(&points().at[i], "copy"));
		copy = must_open("copy");
		assert_true(must_be_intact(copy) >= (BOXES - 1) * STORED_MESSAGES);
		store_close(&copy);
	}
	return worst;
}

static void half_a_year_of_deleting_the_oldest_mail(void **state)
{
	assert_true(simulate_half_year(0) <= 1.5);
}

/* Each such deletion replaces a block with about 25 messages. */
static void half_a_year_with_deletions_of_any_age(void **state)
{
	assert_true(simulate_half_year(1) <= 2.2);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up_with_mail, tear_down)

int main(int argc, char **argv)
{
	const struct CMUnitTest half_year[] = {
		cmocka_unit_test_setup_teardown(half_a_year_of_deleting_the_oldest_mail, set_up_half_year, tear_down),
		cmocka_unit_test_setup_teardown(half_a_year_with_deletions_of_any_age, set_up_half_year, tear_down),
	};
	const struct CMUnitTest tests[] = {
		TEST(a_deletion_uploads_little),
		TEST(a_repeated_run_uploads_no_block_again),
		TEST(an_unreadable_or_lost_chunk_is_replaced_alone),
		TEST(erased_mail_is_unreadable_when_its_points_have_expired),
		TEST(the_space_of_erased_mail_is_freed),
		TEST(stored_blocks_are_not_read_and_outlast_damage),
		TEST(a_damaged_object_costs_only_its_own_mail),
		TEST(the_forms_can_alternate),
		TEST(a_later_format_and_a_wrong_map_are_refused),
	};

	if (argc == 1)
		return cmocka_run_group_tests(tests, NULL, NULL);
	if (strcmp(argv[1], "--half-year") != 0) {
		(void)fprintf(stderr, "usage: %s [--half-year]\n", argv[0]);
		return 2;
	}
	return cmocka_run_group_tests(half_year, NULL, NULL);
}
