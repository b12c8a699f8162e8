/* The extension of structures: it answers as the header does, and the summaries of earlier releases gain it. */
#include "../pack_lib.h"

#include "cyrus_ids.h"
#include "mime.h"
#include "mime_kept.h"
#include "pack_job.h"
#include "store_message.h"

#define COUNT_OF(array) (sizeof(array) / sizeof((array)[0]))
#define MESSAGES 60
#define TAG_AND_LENGTH 5 /* before an extension */
#define MARK_SIZE 8      /* behind it */

static const struct mime_limits limits = { 100, 20, 1 << 20 };
static const char *const names[] = { "Subject",  "to",       "References", "CONTENT-TYPE", "List-Post",
	                             "Priority", "Received", "X-Other",    "X-Absent" };
#define STORED_NAMES 6 /* the first ones */

/* BLOB as an earlier release writes it. */
static void remove_extension(struct buffer *blob)
{
	struct mime_kept k;

	assert_true(mime_blob_kept(buffer_bytes(blob), &k) && k.extension.n > 0);
	blob->n -= TAG_AND_LENGTH + k.extension.n;
	memmove(blob->p + blob->n - MARK_SIZE, k.extension.p + k.extension.n, MARK_SIZE);
}

/* Whether BLOB answers for the names in the bit set CHOSEN. A wrong answer fails the test. */
static bool answers(struct bytes blob, struct bytes message, unsigned chosen)
{
	struct buffer got = { 0 }, expected = { 0 };
	struct bytes list[COUNT_OF(names)];
	struct mime_field_request request;
	struct mime_kept k;
	size_t count = 0;

	for (size_t i = 0; i < COUNT_OF(names); i++) {
		if (chosen >> i & 1)
			list[count++] = bytes_of(names[i]);
	}
	mime_field_request_init(&request, list, count);
	if (!mime_blob_kept(blob, &k) || !mime_kept_answers(&k, &request))
		return false;
	mime_kept_pick(&k, &request, &got);
	mime_header_fields(&expected, mime_header_of(message), list, count, false);
	assert_true(bytes_equal(buffer_bytes(&got), buffer_bytes(&expected)));
	buffer_fini(&got);
	buffer_fini(&expected);
	return true;
}

/* Returns the bit set of its names. */
static unsigned make_odd_message(struct buffer *to, unsigned seed)
{
	static const char *const forms[] = { "%s: v\r\n", "%s \t: v\n", "%s:\r\n", "%s: a\r\n\tb: c\r\n",
		                             "no colon\r\n%s: v\r\r\n" };
	unsigned present = 0;

	buffer_add_str(to, rand_r(&seed) % 4 == 0 ? " " : "");
	for (int n = rand_r(&seed) % 9 + 1; n > 0; n--) {
		const size_t name = (size_t)rand_r(&seed) % (COUNT_OF(names) - 1);

		buffer_addf(to, forms[(size_t)rand_r(&seed) % COUNT_OF(forms)], names[name]);
		present |= 1u << name;
	}
	if (rand_r(&seed) % 4 == 0)
		to->n--; /* it ends within its last field */
	else
		buffer_add_str(to, "\r\nPriority: in the body\r\n");
	return present;
}

static void fields_are_the_same_as_in_the_header(void **state)
{
	for (unsigned seed = 0; seed < 300; seed++) {
		struct buffer message = { 0 }, blob = { 0 };
		const unsigned omitted = make_odd_message(&message, seed) >> STORED_NAMES << STORED_NAMES;

		mime_blob_write(&blob, buffer_bytes(&message), &limits);
		for (unsigned chosen = 1 + seed % 7; chosen < 1u << COUNT_OF(names); chosen += 7)
			assert_int_equal(answers(buffer_bytes(&blob), buffer_bytes(&message), chosen),
			                 (chosen & omitted) == 0);
		for (size_t n = 0; n < blob.n; n++)
			(void)answers(bytes_sub(buffer_bytes(&blob), 0, n), buffer_bytes(&message), 0x3f);
		buffer_fini(&message);
		buffer_fini(&blob);
	}
}

static void long_fields_and_many_names_need_the_header(void **state)
{
	struct buffer message = { 0 }, blob = { 0 };

	buffer_addf(&message, "List-Post: %05000d\r\nPriority: low\r\nSubject: s\r\n", 0);
	for (int count = 2; count <= 300; count++) {
		buffer_addf(&message, "X-Field-%d: v\r\n", count);
		buffer_clear(&blob);
		mime_blob_write(&blob, buffer_bytes(&message), &limits);
		assert_true(answers(buffer_bytes(&blob), buffer_bytes(&message), 1));
		assert_false(answers(buffer_bytes(&blob), buffer_bytes(&message), 1 << 4));
		if (count <= 255 || count == 300) /* in between, it depends on equal hashes */
			assert_int_equal(answers(buffer_bytes(&blob), buffer_bytes(&message), 1 << 5), count <= 255);
	}
	buffer_fini(&message);
	buffer_fini(&blob);
}

static void an_extended_structure_equals_a_new_one(void **state)
{
	const struct bytes message = BYTES_LIT("To: a@x\r\nContent-Type: text/plain\r\nX-Other: o\r\n\r\ntext\r\n");
	struct cyrus_ids ids = { .thread = 7 };

	for (int id_count = 0; id_count <= 2; id_count++) {
		struct buffer blob = { 0 }, old = { 0 }, renewed = { 0 };

		mime_blob_write(&blob, message, &limits);
		if (id_count > 0)
			mime_blob_add_id(&blob, (const uint8_t *)"012345678901234567890123");
		if (id_count > 1)
			mime_blob_add_cyrus_ids(&blob, &ids);
		assert_int_equal(mime_blob_id(buffer_bytes(&blob)) != NULL, id_count > 0);
		assert_int_equal(mime_blob_cyrus_ids(buffer_bytes(&blob), &ids), id_count > 1);
		buffer_add(&old, buffer_bytes(&blob));
		remove_extension(&old);
		assert_true(mime_blob_lacks_extension(buffer_bytes(&old)));
		assert_false(mime_blob_renew(&renewed, buffer_bytes(&old), message, &limits));
		assert_false(mime_blob_extend(&old, BYTES_LIT("To: another@x\r\n\r\n")));
		assert_true(mime_blob_extend(&old, mime_header_of(message)));
		assert_true(bytes_equal(buffer_bytes(&old), buffer_bytes(&blob)));
		buffer_fini(&blob);
		buffer_fini(&old);
		buffer_fini(&renewed);
	}
}

/* ---- summaries ---- */

static void make_listed_message(struct buffer *to, unsigned number)
{
	buffer_addf(to, "List-Post: <%u@x>\r\nReceived: by x\r\n", number);
	make_message(to, number);
}

static void deliver_as_earlier_release(struct store *s, unsigned box, unsigned number)
{
	struct append_target target = { .mailbox = bytes_of(box_name(box)), .internaldate = number };
	struct intent in = { .op = INTENT_APPEND, .append = { .targets = &target, .target_count = 1 } };
	struct buffer message = { 0 }, blob = { 0 };
	struct arena a = { 0 };

	make_listed_message(&message, number);
	mime_blob_write(&blob, buffer_bytes(&message), &limits);
	remove_extension(&blob);
	in.append.body = buffer_bytes(&message);
	in.append.structure = buffer_bytes(&blob);
	assert_int_equal(run(s, in, &a).result, STORE_OK);
	buffer_fini(&message);
	buffer_fini(&blob);
	arena_fini(&a);
}

struct earlier_job {
	struct message_lookup lookup;
	mailbox_id_t mailbox;
};

static bool load_earlier_summary(void *arg, uint64_t uid, struct pack_item *item)
{
	struct earlier_job *j = arg;
	struct summary summary;
	struct message m;

	assert_int_equal(index_message(j->lookup.t, j->mailbox, (uint32_t)uid, &m), KV_OK);
	assert_int_equal(lookup_summary(&j->lookup, j->mailbox, m.body, &summary, NULL), STORE_OK);
	summary_write(&item->bytes, j->mailbox, &summary);
	return true;
}

static void summarize_as_earlier_release(struct store *s, unsigned box)
{
	struct earlier_job earlier = { .mailbox = box_id(s, box) };
	struct pack_change list[MESSAGES];
	const struct pack_changes changes = { PACK_SUMMARIES, earlier.mailbox,      list,
		                              MESSAGES,       load_earlier_summary, &earlier };
	struct kv_txn *t = kv_read(s->kv, NULL);
	struct pack_job job;
	struct fault why;

	for (size_t i = 0; i < MESSAGES; i++)
		list[i] = (struct pack_change){ .key = i + 1 };
	message_lookup_init(&earlier.lookup, s, t);
	assert_true(pack_job_begin(&job, s->packs, &(struct pack_job_options){ .is_summary = true, .level = 1 }, &why));
	assert_int_equal(pack_job_apply(&job, &changes, &why), MESSAGES);
	assert_true(pack_job_commit(&job, &why));
	message_lookup_fini(&earlier.lookup);
	kv_end(&t);
}

/* Every message must have a structure. */
static size_t count_extended(struct store *s, unsigned box)
{
	const mailbox_id_t mailbox = box_id(s, box);
	struct store_view *v = store_view_open(s, NULL);
	struct view_messages it;
	struct message m;
	size_t count = 0;

	store_view_messages(v, mailbox, 1, &it);
	while (view_messages_next(&it, &m)) {
		struct buffer message = { 0 };
		struct bytes structure;

		make_listed_message(&message, (unsigned)m.internaldate);
		assert_int_equal(store_view_summary(v, &m, &structure, NULL), STORE_OK);
		count += answers(structure, buffer_bytes(&message), 0x13f);
		buffer_fini(&message);
	}
	view_messages_end(&it);
	store_view_close(&v);
	return count;
}

static struct store *open_with_earlier_mail(const char *name)
{
	struct store *s = open_with_boxes(name, STORE_LEVEL_PACKS);

	for (unsigned number = 0; number < 2 * MESSAGES; number++)
		deliver_as_earlier_release(s, number % 2, number);
	return s;
}

static struct store *restart_and_compact(struct store *s, const char *name)
{
	s = reopen(s, name);
	must_compact(s, (struct store_compact_options){ .level = 1, .may_convert = true });
	return s;
}

static uint64_t next_pack(struct store *s, bool is_summary)
{
	return packs_number(s->packs, packs_counter(is_summary));
}

static void only_summaries_change_and_only_once(void **state)
{
	struct store *s = open_with_earlier_mail("upgraded");
	uint64_t messages, summaries;
	lsn_t last;

	summarize_as_earlier_release(s, 0);
	assert_int_equal(count_extended(s, 0) + count_extended(s, 1), 0);
	s = restart_and_compact(s, "upgraded");
	assert_int_equal(count_extended(s, 0) + count_extended(s, 1), 2 * MESSAGES);

	/* The mail is packed, and a downgraded member makes its summaries again. */
	pack_everything(s);
	assert_int_equal(packs_number(s->packs, "extended"), next_pack(s, true));
	summarize_as_earlier_release(s, 1);
	assert_int_equal(count_extended(s, 1), 0);
	messages = next_pack(s, false);
	last = store_last_lsn(s);
	s = restart_and_compact(s, "upgraded");
	assert_int_equal(count_extended(s, 0) + count_extended(s, 1), 2 * MESSAGES);
	assert_int_equal(next_pack(s, false), messages);
	assert_int_equal(store_last_lsn(s), last);

	summaries = next_pack(s, true);
	assert_int_equal(packs_number(s->packs, "extended"), summaries);
	s = restart_and_compact(s, "upgraded");
	assert_int_equal(next_pack(s, true), summaries);
	store_close(&s);
}

static void a_damaged_message_keeps_its_summary(void **state)
{
	struct store *s = open_with_earlier_mail("damaged");
	struct arena a = { 0 };
	char **paths;

	pack_everything(s);
	summarize_as_earlier_release(s, 0);
	summarize_as_earlier_release(s, 1);
	assert_true(list_packs("damaged", PACK_SUFFIX, &a, &paths) > 0);
	flip_bit(paths[0], 100);
	s = restart_and_compact(s, "damaged");
	assert_in_range(count_extended(s, 0) + count_extended(s, 1), MESSAGES, 2 * MESSAGES - 1);
	store_close(&s);
	arena_fini(&a);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(fields_are_the_same_as_in_the_header),
		cmocka_unit_test(long_fields_and_many_names_need_the_header),
		cmocka_unit_test(an_extended_structure_equals_a_new_one),
		cmocka_unit_test(only_summaries_change_and_only_once),
		cmocka_unit_test(a_damaged_message_keeps_its_summary),
	};

	return cmocka_run_group_tests(tests, make_base, drop_base);
}
