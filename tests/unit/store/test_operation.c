/* Intents with an id: done once, answered the same by whoever has the journal, and forgotten in time. */
#include "store_lib.h"

#include "clock.h"
#include "entry.h"
#include "index_operation.h"
#include "index_tables.h"
#include "store.h"
#include "store_core.h"

static struct operation_id id_of(uint8_t session, uint32_t number)
{
	struct operation_id id = { .number = number, .command = 77 };

	id.session[0] = session;
	return id;
}

static void raise_level(struct store *s)
{
	struct arena a = { 0 };

	assert_int_equal(run(s, (struct intent){ .op = INTENT_LEVEL, .level = { 1 } }, &a).result, STORE_OK);
	arena_fini(&a);
}

static mailbox_id_t mailbox_with(struct store *s, const char *name, int messages)
{
	struct arena a = { 0 };
	mailbox_id_t id = run(s, create(name), &a).mailbox;

	for (int i = 0; i < messages; i++)
		assert_int_equal(append(s, name, "body", "", NULL), STORE_OK);
	arena_fini(&a);
	return id;
}

static struct intent copy(mailbox_id_t from, const struct uid_range *uids, size_t count, struct operation_id id)
{
	return (struct intent){
		.op = INTENT_COPY,
		.operation = id,
		.copy = { .mailbox = from, .uids = uids, .uid_count = count, .target = BYTES_LIT("user.to") }
	};
}

static void assert_same(const struct intent_answer *a, const struct intent_answer *b)
{
	assert_int_equal(a->result, b->result);
	assert_int_equal(a->mailbox, b->mailbox);
	assert_int_equal(a->uidvalidity, b->uidvalidity);
	assert_int_equal(a->modseq, b->modseq);
	assert_int_equal(a->message_count, b->message_count);
	assert_int_equal(a->uid_count, b->uid_count);
	assert_int_equal(a->new_uid_count, b->new_uid_count);
	for (size_t i = 0; i < a->uid_count; i++)
		assert_memory_equal(&a->uids[i], &b->uids[i], sizeof(a->uids[i]));
	for (size_t i = 0; i < a->new_uid_count; i++)
		assert_memory_equal(&a->new_uids[i], &b->new_uids[i], sizeof(a->new_uids[i]));
}

static void effect_is_had_once_on_every_member(void **state)
{
	const struct uid_range some[] = { { 1, 2 }, { 4, 4 } };
	struct store *m = must_open("once-m"), *f = must_open("once-f");
	struct store_options o = options("once-m");
	struct arena a = { 0 };
	struct intent_answer first, again;
	mailbox_id_t from;
	lsn_t last;

	(void)state;
	raise_level(m);
	from = mailbox_with(m, "user.from", 4);
	(void)mailbox_with(m, "user.to", 0);
	first = run(m, copy(from, some, 2, id_of(1, 5)), &a);
	assert_int_equal(first.result, STORE_OK);
	assert_int_equal(first.uid_count, 2);
	last = store_last_lsn(m);
	again = run(m, copy(from, some, 2, id_of(1, 5)), &a);
	assert_same(&first, &again);
	assert_int_equal(store_last_lsn(m), last);
	copy_entries(m, f);
	again = run(f, copy(from, some, 2, id_of(1, 5)), &a);
	assert_same(&first, &again);
	assert_int_equal(store_last_lsn(f), last);
	/* It is in a checkpoint, from which the index is made again. */
	checkpoint(m);
	store_close(&m);
	o.rebuilds = true;
	m = store_open(&o, &(struct fault){ 0 });
	assert_non_null(m);
	again = run(m, copy(from, some, 2, id_of(1, 5)), &a);
	assert_same(&first, &again);
	/* What has another id is another copy. */
	again = run(m, copy(from, some, 2, id_of(1, 6)), &a);
	assert_int_equal(again.new_uids[0].first, 4);
	again = run(m, copy(from, some, 2, id_of(2, 5)), &a);
	assert_int_equal(again.new_uids[0].first, 7);
	arena_fini(&a);
	store_close(&m);
	store_close(&f);
	assert_int_equal(verify("once-m"), 0);
	assert_int_equal(verify("once-f"), 0);
}

static void other_commands_of_the_session_are_refused(void **state)
{
	const struct uid_range one = { 1, 1 };
	struct store *s = must_open("other");
	struct operation_id other = id_of(1, 5), next = id_of(1, 5);
	struct intent repeat = { .op = INTENT_COPY, .operation = id_of(1, 6), .only_repeats = true };
	struct arena a = { 0 };
	mailbox_id_t from;

	(void)state;
	other.command++;
	next.step++;
	raise_level(s);
	from = mailbox_with(s, "user.from", 1);
	(void)mailbox_with(s, "user.to", 0);
	assert_int_equal(run(s, repeat, &a).result, STORE_CONFLICT);
	assert_int_equal(run(s, copy(from, &one, 1, id_of(1, 5)), &a).result, STORE_OK);
	assert_int_equal(run(s, copy(from, &one, 1, other), &a).result, STORE_CONFLICT);
	assert_int_equal(run(s, copy(from, &one, 1, id_of(1, 4)), &a).result, STORE_CONFLICT);
	/* Both intents of a command are remembered. */
	assert_int_equal(run(s, copy(from, &one, 1, next), &a).new_uids[0].first, 2);
	assert_int_equal(run(s, copy(from, &one, 1, next), &a).new_uids[0].first, 2);
	assert_int_equal(run(s, copy(from, &one, 1, id_of(1, 5)), &a).new_uids[0].first, 1);
	arena_fini(&a);
	store_close(&s);
}

static void below_the_level_nothing_is_remembered(void **state)
{
	const struct uid_range one = { 1, 1 };
	struct store *s = must_open("below");
	struct arena a = { 0 };
	mailbox_id_t from;

	(void)state;
	from = mailbox_with(s, "user.from", 1);
	(void)mailbox_with(s, "user.to", 0);
	for (uint32_t i = 1; i <= 2; i++)
		assert_int_equal(run(s, copy(from, &one, 1, id_of(1, 5)), &a).new_uids[0].first, i);
	arena_fini(&a);
	store_close(&s);
}

/* A COPY whose lists would be too long is done once all the same. */
static void very_scattered_copy_is_remembered_without_its_uids(void **state)
{
	enum { RANGES = 33000 };
	struct store *s = must_open("scattered");
	struct arena a = { 0 };
	struct uid_range *odd = arena_array(&a, RANGES, sizeof(*odd));
	struct place_message *m = arena_array(&a, 2 * RANGES, sizeof(*m));
	struct intent in = { .op = INTENT_PLACE,
		             .place = { .target = BYTES_LIT("user.from"), m, 2 * RANGES, 0, 0, BYTES_NONE } };
	struct intent_answer first, again;
	mailbox_id_t from;

	(void)state;
	raise_level(s);
	from = mailbox_with(s, "user.from", 0);
	(void)mailbox_with(s, "user.to", 0);
	for (size_t i = 0; i < 2 * RANGES; i++)
		m[i] = (struct place_message){ .body = BYTES_LIT("x"), .internaldate = 1 };
	assert_int_equal(run(s, in, &a).result, STORE_OK);
	for (uint32_t i = 0; i < RANGES; i++)
		odd[i] = (struct uid_range){ 2 * i + 1, 2 * i + 1 };
	first = run(s, copy(from, odd, RANGES, id_of(1, 5)), &a);
	assert_int_equal(first.uid_count, RANGES);
	again = run(s, copy(from, odd, RANGES, id_of(1, 5)), &a);
	assert_int_equal(again.result, STORE_OK);
	assert_int_equal(again.lsn, 0);
	assert_int_equal(again.message_count, RANGES);
	assert_int_equal(again.uid_count + again.new_uid_count, 0);
	arena_fini(&a);
	store_close(&s);
}

/* Two deliveries have run the script at the same time, and each has decided to send the vacation reply. */
static void only_one_delivery_acts_on_a_new_memory(void **state)
{
	const struct append_memory reply = { BYTES_LIT("sender"), clock_wall_s() + 3600, .is_new = true };
	const struct append_decision decision = { .inbox = BYTES_LIT("user.to"),
		                                  .memories = &reply,
		                                  .memory_count = 1 };
	struct append_target target = { .mailbox = decision.inbox, .decision = &decision };
	struct intent in = { .op = INTENT_APPEND,
		             .append = { &target, 1, BYTES_LIT("one"), .body = BYTES_LIT("text") } };
	struct store *s = must_open("memory");
	struct arena a = { 0 };

	(void)state;
	(void)run(s, (struct intent){ .op = INTENT_LEVEL, .level = { STORE_FORMAT_LEVEL } }, &a);
	(void)mailbox_with(s, "user.to", 0);
	assert_true(run(s, in, &a).result == STORE_OK && !target.was_done);
	assert_true(run(s, in, &a).result == STORE_OK && target.was_done);
	in.append.op_id = BYTES_LIT("two");
	assert_int_equal(run(s, in, &a).result, STORE_CONFLICT);
	in.append.also_id = BYTES_LIT("one");
	assert_true(run(s, in, &a).result == STORE_OK && target.was_done);
	arena_fini(&a);
	store_close(&s);
}

/* The table by itself: command NUMBER at TIME of sessions FROM to BELOW, spread over all ids. */
static void put_sessions(struct store *s, unsigned from, unsigned below, uint32_t number, int64_t time)
{
	struct fault why;
	struct kv_txn *t = kv_write(s->kv, &why);

	for (unsigned i = from; i < below; i++) {
		struct entry_operation o = { .id = id_of((uint8_t)(i * 37), number), .time = time };

		o.id.session[1] = (uint8_t)i;
		assert_int_equal(index_put_operation(t, &o), KV_OK);
	}
	assert_true(kv_commit(&t, &why));
}

static size_t sessions(struct store *s)
{
	struct fault why;
	struct kv_txn *t = kv_read(s->kv, &why);
	size_t n = kv_count(t, T_OPERATION);

	kv_end(&t);
	return n;
}

static void old_records_expire(void **state)
{
	struct store *s = must_open("expire");

	(void)state;
	put_sessions(s, 0, 100, 1, 1000);
	assert_int_equal(sessions(s), 100);
	put_sessions(s, 0, 100, 2, 1000 + OPERATION_KEEP_S);
	assert_int_equal(sessions(s), 100);
	/* One that goes on removes all others in time. */
	for (uint32_t i = 3; i < 50; i++)
		put_sessions(s, 7, 8, i, 1001 + 2 * OPERATION_KEEP_S);
	assert_int_equal(sessions(s), 1);
	/* So do many with one command each: there are no more than came while a record is kept, and some. */
	for (unsigned i = 0; i < 250; i++)
		put_sessions(s, i, i + 1, 1, 10000 + i * OPERATION_KEEP_S / 50);
	assert_in_range(sessions(s), 50, 80);
	/* A clock that was far ahead keeps nothing for ever. */
	put_sessions(s, 0, 100, 1, 1000000);
	for (uint32_t i = 50; i < 100; i++)
		put_sessions(s, 7, 8, i, 2000);
	assert_int_equal(sessions(s), 1);
	store_close(&s);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(effect_is_had_once_on_every_member),
		cmocka_unit_test(other_commands_of_the_session_are_refused),
		cmocka_unit_test(below_the_level_nothing_is_remembered),
		cmocka_unit_test(very_scattered_copy_is_remembered_without_its_uids),
		cmocka_unit_test(only_one_delivery_acts_on_a_new_memory),
		cmocka_unit_test(old_records_expire),
	};

	return cmocka_run_group_tests(tests, make_base, drop_base);
}
