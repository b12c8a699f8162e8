/* test_imap_event.c - what the store keeps for IMAP events that wait, and its limits. */
#include "store_lib.h"

#include "body.h"
#include "clock.h"
#include "entry.h"
#include "entry_event.h"
#include "imap_event.h"
#include "store.h"
#include "store_core.h"
#include "store_level.h"

static struct store *store;
static struct arena arena;
static mailbox_id_t inbox, junk;

static struct intent_answer must_run(struct intent in)
{
	const struct intent_answer out = run(store, in, &arena);

	assert_int_equal(out.result, STORE_OK);
	return out;
}

static int begin(void **state)
{
	(void)make_base(state);
	store = must_open("master");
	(void)must_run((struct intent){ .op = INTENT_LEVEL, .level = { STORE_LEVEL_EVENTS } });
	inbox = must_run(create("user.fred")).mailbox;
	junk = must_run(create("user.fred.Junk")).mailbox;
	assert_int_equal(place(store, "user.fred", 4, "a message", 0, 0).result, STORE_OK);
	return 0;
}

/* Each test also shows that a follower comes to the same state. */
static int end(void **state)
{
	struct store *follower = must_open("follower");
	char *ours = dump(store), *theirs;

	copy_entries(store, follower);
	theirs = dump(follower);
	assert_string_equal(ours, theirs);
	free(ours);
	free(theirs);
	store_close(&follower);
	store_close(&store);
	arena_fini(&arena);
	return drop_base(state);
}

static struct intent moving(mailbox_id_t from, uint32_t first, uint32_t last, const char *to, enum event_cause cause)
{
	struct uid_range *uids = arena_alloc(&arena, sizeof(*uids));

	*uids = (struct uid_range){ first, last };
	return (struct intent){ .op = INTENT_MOVE,
		                .event = { cause, BYTES_LIT("fred") },
		                .copy = { .mailbox = from, .uids = uids, .uid_count = 1, .target = bytes_of(to) } };
}

/* The modseq of the first event from FROM on; 0: there is none. */
static modseq_t next_event(mailbox_id_t mailbox, modseq_t from)
{
	struct imap_event e;
	struct fault why;
	struct store_view *v = store_view_open(store, &why);

	(void)store_view_event(v, mailbox, from, &arena, &e);
	store_view_close(&v);
	return e.modseq;
}

static void finish_event(const char *mailbox, modseq_t modseq)
{
	const char *name = arena_str(&arena, imap_event_name(modseq, &arena));

	assert_int_equal(set_attribute(store, mailbox, SCRIPTS_USER, name, NULL, &arena).result, STORE_OK);
}

/* How many of Junk's first four messages a script can read. */
static unsigned count_readable(void)
{
	struct body_handle h;
	struct buffer body = { 0 };
	struct message m;
	struct fault why;
	struct store_view *v = store_view_open(store, &why);
	unsigned count = 0;

	for (uint32_t uid = 1; uid <= 4; uid++)
		count += store_view_event_message(v, junk, uid, &m, &why) == STORE_OK &&
		         body_find(v, m.body, &h, &why) == BODY_OK &&
		         body_read_blocking(&h, BODY_ALL, &body, &why) == BODY_OK;
	store_view_close(&v);
	buffer_fini(&body);
	return count;
}

static size_t reclaim(int64_t before)
{
	const bool is_due = store_has_reclaimable(store, before);
	const size_t count =
		must_run((struct intent){ .op = INTENT_RECLAIM, .reclaim = { before, 100 } }).message_count;

	assert_int_equal(is_due, count > 0);
	return count;
}

/* By MOVE, EXPUNGE and REPLACE. Returns the event. */
static modseq_t take_three_from_junk(void)
{
	const modseq_t event = must_run(moving(inbox, 1, 4, "user.fred.Junk", EVENT_COPY)).modseq;

	(void)must_run(moving(junk, 1, 1, "user.fred", EVENT_NONE));
	(void)must_run(
		(struct intent){ .op = INTENT_EXPUNGE,
	                         .expunge = { .mailbox = junk, .uids = &(struct uid_range){ 2, 2 }, .uid_count = 1 } });
	assert_int_equal(place(store, "user.fred", 1, "another", junk, 3).result, STORE_OK);
	return event;
}

static void messages_that_leave_are_kept_while_events_wait(void **state)
{
	const modseq_t event = take_three_from_junk();
	const struct intent undelete = { .op = INTENT_UNDELETE, .undelete.name = BYTES_LIT("user.fred.Junk") };
	const mailbox_id_t later = must_run(create("user.fred.Later")).mailbox;
	const modseq_t later_event = must_run(moving(inbox, 5, 5, "user.fred.Later", EVENT_COPY)).modseq;

	(void)must_run(moving(later, 1, 1, "user.fred", EVENT_NONE));
	assert_int_equal(reclaim(1000), 0);
	finish_event("user.fred.Later", later_event);
	assert_int_equal(reclaim(1000), 1);
	assert_int_equal(count_readable(), 4);
	assert_int_equal(must_run(undelete).message_count, 0);
	finish_event("user.fred.Junk", event);
	assert_int_equal(reclaim(-1), 3);
	(void)must_run(moving(junk, 4, 4, "user.fred", EVENT_NONE));
	assert_int_equal(count_readable(), 0);
}

static void a_full_disk_takes_them_back(void **state)
{
	(void)take_three_from_junk();
	assert_int_equal(reclaim(clock_wall_s() + 1000), 3);
}

static void a_repeated_command_has_one_event(void **state)
{
	struct intent in = moving(inbox, 1, 2, "user.fred.Junk", EVENT_COPY);
	modseq_t modseq;

	in.op = INTENT_COPY;
	in.operation = (struct operation_id){ .session = { 1 }, .number = 1 };
	modseq = must_run(in).modseq;
	(void)must_run(in);
	assert_int_equal(next_event(junk, 0), modseq);
	assert_int_equal(next_event(junk, modseq + 1), 0);
}

static void progress_is_stored_by_id_however_many_events_wait(void **state)
{
	const struct attribute_change progress = { .user = BYTES_LIT(SCRIPTS_USER),
		                                   .name = BYTES_LIT(SCRIPT_PROGRESS),
		                                   .value = BYTES_LIT("1"),
		                                   .is_set = true };
	const struct attribute of = { .user = progress.user, .name = progress.name };
	struct store_view *v;
	struct bytes value;
	struct fault why;

	(void)must_run(moving(inbox, 1, 1, "user.fred.Junk", EVENT_COPY));
	(void)must_run((struct intent){ .op = INTENT_ATTRIBUTE,
	                                .attribute = { .mailbox = junk,
	                                               .is_of_mailbox = true,
	                                               .changes = { .at = &progress, .count = 1, .most = 1 } } });
	v = store_view_open(store, &why);
	assert_int_equal(store_view_attribute(v, junk, &of, &value, &why), STORE_OK);
	store_view_close(&v);
}

/* Whether a change of COUNT scattered messages of Junk at MODSEQ would get an event. */
static bool gets_event(modseq_t modseq, uint32_t count)
{
	struct entry e = { .type = ENTRY_FLAGS, .mailbox = junk, .modseq = modseq, .count = count };
	struct buffer event = { 0 };
	struct fault why;
	struct kv_txn *t = kv_read(store->kv, &why);
	bool gets;

	e.flags.changes = arena_array(&arena, count, sizeof(*e.flags.changes));
	for (uint32_t i = 0; i < count; i++)
		e.flags.changes[i] = (struct entry_flag){ .uid = 1 + 2 * i };
	imap_event_write(t, &e, EVENT_FLAG, BYTES_LIT("fred"), &event);
	gets = event.n > 0;
	kv_end(&t);
	buffer_fini(&event);
	return gets;
}

static void events_are_dropped_if_too_many_wait(void **state)
{
	const modseq_t first = must_run(moving(inbox, 1, 1, "user.fred.Junk", EVENT_COPY)).modseq;

	assert_true(gets_event(first + 500000, 1));
	assert_false(gets_event(first + 500001, 1));
	assert_true(gets_event(first + 1, 150000));
	assert_false(gets_event(first + 1, 180000));
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test_setup_teardown(messages_that_leave_are_kept_while_events_wait, begin, end),
		cmocka_unit_test_setup_teardown(a_full_disk_takes_them_back, begin, end),
		cmocka_unit_test_setup_teardown(a_repeated_command_has_one_event, begin, end),
		cmocka_unit_test_setup_teardown(progress_is_stored_by_id_however_many_events_wait, begin, end),
		cmocka_unit_test_setup_teardown(events_are_dropped_if_too_many_wait, begin, end),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
