/* test_archived.c - the store's records of the archive, stubs and recalled copies, with a directory as the archive. */
#include "pack_lib.h"

#include "archive_verify.h"
#include "store_archived.h"
#include "store_stubs.h"

static struct config *config;
static struct archive *archive;

static int open_archive(void **state)
{
	char text[128];

	if (make_base(state) != 0)
		return -1;
	(void)snprintf(text, sizeof(text), "archive_url: %s/archive\n", base);
	config = config_parse(bytes_of(text), "test", NULL);
	return config != NULL && archive_open(config, &archive, NULL) ? 0 : -1;
}

static int close_archive(void **state)
{
	archive_close(&archive);
	config_free(&config);
	return drop_base(state);
}

static struct store *with_archive(struct store *s)
{
	store_use_archive(s, archive);
	return s;
}

static enum store_result submit(struct store *s, struct intent_archive in)
{
	struct arena a = { 0 };
	const enum store_result result = run(s, (struct intent){ .op = INTENT_ARCHIVE, .archive = in }, &a).result;

	arena_fini(&a);
	return result;
}

static struct archive_record record_of(struct store *s, lsn_t number)
{
	struct archive_record r;

	assert_int_equal(store_archived(s, number, &r, NULL), STORE_OK);
	return r;
}

static struct bytes read_body(struct store *s, lsn_t body, struct arena *a)
{
	struct store_view *v = store_view_open(s, NULL);
	struct buffer message = { 0 };
	struct body_handle h;
	struct fault why;

	assert_int_equal(body_find(v, body, &h, &why), BODY_OK);
	store_view_close(&v);
	assert_int_equal(body_read_blocking(&h, BODY_ALL, &message, &why), BODY_OK);
	arena_on_free(a, free, message.p);
	return buffer_bytes(&message);
}

/* Plan and upload an object with all messages of BOX. */
static struct archive_record upload(struct store *s, unsigned box, struct archive_builder *b)
{
	struct object_request put = { .method = OBJECT_PUT };
	struct store_view *v = store_view_open(s, NULL);
	struct archive_record r = { .claim.holder = 1 };
	struct arena a = { 0 };
	struct archive_name name;
	struct view_messages it;
	struct message m;

	assert_true(archive_builder_begin(b, archive->keys, (int)box % 2, NULL));
	for (store_view_messages(v, box_id(s, box), 1, &it); view_messages_next(&it, &m);)
		archive_builder_add(b, m.body, read_body(s, m.body, &a));
	view_messages_end(&it);
	store_view_close(&v);
	archive_builder_finish(b);
	r.object = b->object;
	assert_int_equal(submit(s, (struct intent_archive){ ARCHIVE_PLAN, &r, .count = 1 }), STORE_OK);
	name = archive_object_name(r.object.id);
	put.name = name.text;
	put.content = buffer_bytes(&b->stored);
	assert_int_equal(object_store_send(archive->objects, &put), OBJECT_OK);
	assert_int_equal(archive_verify(archive, &r.object, b->bodies, b->count, &put.why), ARCHIVE_INTACT);
	arena_fini(&a);
	return record_of(s, r.number);
}

static enum store_result fill(struct store *s, struct archive_record r, const struct archive_builder *b)
{
	return submit(s, (struct intent_archive){ ARCHIVE_FILL, &r, 1, b->bodies, NULL, b->count });
}

static enum archive_state retire(struct store *s, struct archive_record r)
{
	assert_int_equal(submit(s, (struct intent_archive){ ARCHIVE_RETIRE, &r, .count = 1 }), STORE_OK);
	return store_archived(s, r.number, &r, NULL) == STORE_OK ? r.state : ARCHIVE_DELETED;
}

static lsn_t archive_box(struct store *s, unsigned box)
{
	struct archive_builder b;
	const struct archive_record r = upload(s, box, &b);
	struct fault why;

	assert_int_equal(fill(s, r, &b), STORE_OK);
	assert_true(store_keep_local_bodies(s, b.bodies, &b.count, &why));
	assert_true(store_make_stubs(s, &(struct stub_request){ .bodies = b.bodies, .count = b.count }, &why));
	assert_true(store_keep_local_bodies(s, b.bodies, &b.count, &why));
	assert_int_equal(b.count, 0);
	archive_builder_fini(&b);
	return r.number;
}

static void recall(struct store *s, struct archive_record r)
{
	struct recalled_message *messages;
	struct archived_body *bodies;
	struct arena a = { 0 };
	size_t count;

	assert_true(store_archived_bodies(s, r.number, &a, &bodies, &count, NULL));
	messages = arena_array(&a, count, sizeof(*messages));
	for (size_t i = 0; i < count; i++)
		messages[i] = (struct recalled_message){ read_body(s, bodies[i].body, &a), BYTES_LIT("copy") };
	assert_int_equal(submit(s, (struct intent_archive){ ARCHIVE_RECALL, &r, 1, bodies, messages, count }),
	                 STORE_OK);
	assert_int_equal(record_of(s, r.number).live_bytes, 0);
	arena_fini(&a);
}

static void test_only_the_structure_stays_in_the_packs(void **state)
{
	struct store *s = with_archive(open_with_boxes("stubs", STORE_LEVEL_ARCHIVE));
	lsn_t object;

	deliver_number(s, 0, 2, WITH_ATTACHMENT);
	pack_everything(s);
	deliver_number(s, 0, 1, 97);
	object = archive_box(s, 0);
	pack_everything(s);
	assert_false(packs_contain("stubs", BYTES_LIT("secret-")));
	assert_true(store_packed_bytes(s) < 1000);
	assert_int_equal(must_be_intact(s), 3);
	store_use_archive(s, NULL);
	assert_non_null(strstr(check_messages(s, false).why.what, "archive_url is not set"));
	recall(with_archive(s), record_of(s, object));
	s = reopen(s, "stubs");
	assert_int_equal(must_be_intact(s), 3);
	store_close(&s);
}

static void test_stale_steps_change_nothing(void **state)
{
	struct store *s = with_archive(open_with_boxes("stale", STORE_LEVEL_ARCHIVE));
	struct archive_builder b;
	struct archive_record r;

	deliver_number(s, 0, 1, 1);
	deliver_number(s, 0, 1, 2);
	r = upload(s, 0, &b);
	assert_int_equal(retire(s, r), ARCHIVE_RELEASED);
	assert_int_equal(retire(s, r), ARCHIVE_RELEASED);
	assert_int_equal(fill(s, r, &b), STORE_CONFLICT);
	archive_builder_fini(&b);

	r = upload(s, 0, &b);
	expunge_uids(s, 0, 1, 1);
	assert_int_equal(fill(s, r, &b), STORE_OK);
	assert_int_equal(record_of(s, r.number).live_bytes, b.bodies[1].size);
	assert_int_equal(retire(s, record_of(s, r.number)), ARCHIVE_STORED);
	archive_builder_fini(&b);
	store_close(&s);
}

static void test_a_backup_keeps_copies_from_being_released(void **state)
{
	struct store *s = with_archive(open_with_boxes("held", STORE_LEVEL_ARCHIVE));
	struct archive_builder b;
	struct fault why;
	int hold;

	deliver_number(s, 0, 1, 1);
	hold = packs_hold(s->journal.dir, &why);
	assert_int_equal(fill(s, upload(s, 0, &b), &b), STORE_OK);
	assert_false(store_make_stubs(s, &(struct stub_request){ .bodies = b.bodies, .count = b.count }, &why));
	assert_int_equal(why.kind, FAULT_TRANSIENT);
	file_close(&hold);
	archive_builder_fini(&b);
	store_close(&s);
}

static void test_every_changed_byte_of_an_object_is_noticed(void **state)
{
	struct buffer message = { 0 };
	struct archive_builder b;

	assert_true(archive_builder_begin(&b, archive->keys, 1, NULL));
	archive_builder_add(&b, 1, BYTES_LIT("Subject: one\r\n\r\n"));
	archive_builder_finish(&b);
	for (size_t at = 0; at < b.stored.n; at++) {
		struct archive_decoder d = { .key = b.key, .stored = buffer_bytes(&b.stored) };

		b.stored.p[at] ^= 1;
		assert_int_equal(archive_header_matches(&b.key, &b.object, bytes_sub(d.stored, 0, ARCHIVE_HEADER_SIZE)),
		                 at >= ARCHIVE_HEADER_SIZE);
		assert_int_equal(archive_decode(&d, b.bodies, &message), at < ARCHIVE_HEADER_SIZE);
		b.stored.p[at] ^= 1;
		archive_decoder_fini(&d);
	}
	buffer_fini(&message);
	archive_builder_fini(&b);
}

static struct store *rebuild_everything(struct store *s, const char *name)
{
	struct store_options o = options(name);
	struct fault why;

	store_close(&s);
	remove_catalog(name);
	o.rebuilds = true;
	o.archive = archive;
	return store_open(&o, &why);
}

static void test_random_steps_keep_all_mail_and_leave_nothing_behind(void **state)
{
	struct store *s = with_archive(open_with_boxes("random", STORE_LEVEL_ARCHIVE));
	struct archive_totals totals;
	struct archive_record r;
	unsigned seed = 32;

	for (unsigned step = 1; step <= 70; step++) {
		const unsigned choice = (unsigned)rand_r(&seed) % 12, box = (unsigned)rand_r(&seed) % BOXES;

		if (choice < 4)
			deliver_number(s, box, 1 + choice % 2, choice == 0 ? WITH_ATTACHMENT + step : step);
		else if (choice < 7)
			(void)archive_box(s, box);
		else if (choice == 7)
			expunge_uids(s, box, 1, 1 + step / 20);
		else if (choice == 8)
			pack_everything(s);
		else if (choice == 9)
			s = rebuild_everything(s, "random");
		else if (store_next_archived(s, (lsn_t)rand_r(&seed) % store_last_lsn(s), &r, NULL) == STORE_OK)
			recall(s, r);
		(void)must_be_intact(s);
	}
	assert_true(store_archive_totals(s).mail_bytes > 0);
	for (unsigned box = 0; box < BOXES; box++)
		expunge_uids(s, box, 1, 1000);
	while (store_next_archived(s, 0, &r, NULL) == STORE_OK)
		assert_true(retire(s, r) > r.state);
	totals = store_archive_totals(s);
	assert_int_equal(totals.objects | totals.bytes | totals.unused_bytes | totals.mail_bytes, 0);
	pack_everything(s);
	assert_int_equal(store_packed_bytes(s), 0);
	store_close(&s);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_only_the_structure_stays_in_the_packs),
		cmocka_unit_test(test_stale_steps_change_nothing),
		cmocka_unit_test(test_a_backup_keeps_copies_from_being_released),
		cmocka_unit_test(test_every_changed_byte_of_an_object_is_noticed),
		cmocka_unit_test(test_random_steps_keep_all_mail_and_leave_nothing_behind),
	};

	return cmocka_run_group_tests(tests, open_archive, close_archive);
}
