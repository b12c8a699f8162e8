/* test_relief.c - when a pair moves its role because of the frontends' complaints. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "relief.h"

static struct relief members[2];
static struct relief_facts facts;
static struct relief_complaint complaint;
static uint64_t epoch;

static void move_role(void)
{
	epoch++;
	complaint.partner = (epoch + 1) % 2;
	for (size_t i = 0; i < 2; i++)
		relief_note_term(&members[i], epoch, (int)(epoch % 2), facts.now_ms);
}

static int start_pair(void **state)
{
	relief_fini(&members[0]);
	relief_fini(&members[1]);
	facts = (struct relief_facts){ .now_ms = 1000000, .lease_ms = 1000, .could_take_over = true };
	complaint = (struct relief_complaint){ .frontends = 1 };
	move_role();
	return 0;
}

/* COUNT frontends complain once a second. Returns the seconds until STEP, or 0 if it is not taken within LIMIT_S. */
static unsigned await_step(enum relief_step step, unsigned count, unsigned limit_s)
{
	for (unsigned second = 1; second <= limit_s; second++) {
		bool is_taken = false;

		facts.now_ms += 1000;
		for (complaint.frontend = 0; complaint.frontend < count; complaint.frontend++) {
			for (facts.self = 0; facts.self < 2; facts.self++)
				is_taken |= relief_note_complaint(&members[facts.self], &complaint, &facts) == step;
		}
		if (is_taken)
			return second;
	}
	return 0;
}

static void more_than_half_of_the_frontends_must_agree(void **state)
{
	for (unsigned frontends = 1; frontends < 6; frontends++) {
		(void)start_pair(state);
		complaint.frontends = frontends;
		assert_int_equal(await_step(RELIEF_ASK, frontends / 2, 60), 0);
		assert_int_equal(await_step(RELIEF_ASK, frontends / 2 + 1, 60), 1);
		assert_int_equal(await_step(RELIEF_FORCE, frontends / 2 + 1, 60), 2);
		facts.now_ms += 60000;
		assert_int_equal(await_step(RELIEF_ASK, frontends / 2, 60), 0);
	}
}

static void abstain(uint64_t frontend, uint64_t kinds, size_t partner)
{
	const struct relief_complaint c = { .frontend = frontend,
		                            .frontends = complaint.frontends,
		                            .partner = partner,
		                            .stance = RELIEF_ABSTAINS,
		                            .kinds = kinds };

	for (facts.self = 0; facts.self < 2; facts.self++)
		assert_int_equal(relief_note_complaint(&members[facts.self], &c, &facts), RELIEF_WAIT);
}

static void only_fresh_and_fitting_abstentions_count(void **state)
{
	complaint.frontends = 3;
	complaint.kinds = 6;
	abstain(1, 7, complaint.partner);
	assert_int_equal(await_step(RELIEF_ASK, 1, 1), 0);
	abstain(2, 3, complaint.partner);
	assert_int_equal(await_step(RELIEF_ASK, 1, 1), 0);
	abstain(2, 7, 2);
	assert_int_equal(await_step(RELIEF_ASK, 1, 8), 0);
	abstain(2, 7, complaint.partner);
	assert_int_equal(await_step(RELIEF_ASK, 1, 1), 0);
	abstain(1, 7, complaint.partner);
	complaint.kinds = 0;
	assert_int_equal(await_step(RELIEF_ASK, 1, 1), 0);
	complaint.kinds = 6;
	assert_int_equal(await_step(RELIEF_ASK, 1, 1), 1);
}

static void probes_alone_do_not_outvote_a_frontend_with_users(void **state)
{
	const struct relief_complaint objection = { .frontend = 2, .frontends = 3, .stance = RELIEF_OBJECTS };

	complaint.frontends = 3;
	complaint.is_only_of_probes = true;
	assert_int_equal(await_step(RELIEF_ASK, 2, 1), 0);
	for (int i = 0; i < 10; i++) {
		(void)relief_note_complaint(&members[complaint.partner], &objection, &facts);
		assert_int_equal(await_step(RELIEF_ASK, 2, 4), 0);
	}
	complaint.is_only_of_probes = false;
	assert_int_equal(await_step(RELIEF_ASK, 1, 1), 1);
	move_role();
	facts.now_ms += 3600000;
	complaint.is_only_of_probes = true;
	assert_int_equal(await_step(RELIEF_ASK, 2, 9), 2);
}

static void an_expired_objection_can_be_repeated(void **state)
{
	const struct relief_complaint objection = { .frontend = 2, .frontends = 3, .stance = RELIEF_OBJECTS };

	complaint.frontends = 3;
	complaint.is_only_of_probes = true;
	(void)relief_note_complaint(&members[complaint.partner], &objection, &facts);
	assert_int_equal(await_step(RELIEF_ASK, 2, 1), 0);
	facts.now_ms += 5500;
	assert_int_equal(await_step(RELIEF_ASK, 2, 9), 2);
}

static void a_lagging_partner_waits_for_ten_seconds(void **state)
{
	for (int trouble = 0; trouble < 2; trouble++) {
		unsigned seconds = 0;

		do {
			facts.lagged_ms = facts.now_ms;
			seconds++;
		} while (seconds < 60 && await_step(RELIEF_ASK, 1, 1) == 0);
		assert_int_equal(seconds, 11);
		move_role();
		facts.now_ms += 3600000;
	}
	facts.lagged_ms = facts.now_ms - 5000;
	assert_int_equal(await_step(RELIEF_ASK, 1, 60), 5);
}

static void futile_moves_become_rare_and_are_forgiven(void **state)
{
	assert_int_equal(await_step(RELIEF_ASK, 1, 1), 1);
	for (unsigned i = 0; i < 9; i++) {
		move_role();
		assert_int_equal(await_step(RELIEF_ASK, 1, 86400), 300u << (i < 6 ? i : 6));
	}
	move_role();
	facts.now_ms += 4 * 3600000;
	assert_int_equal(await_step(RELIEF_ASK, 1, 1), 1);
	move_role();
	assert_int_equal(relief_wait_ms(&members[0], facts.now_ms), 60000);
}

static void other_failovers_do_not_count(void **state)
{
	move_role();
	assert_int_equal(await_step(RELIEF_ASK, 1, 1), 1);
}

static void a_partner_that_may_be_the_cause_holds_back(void **state)
{
	facts.shares_cause = true;
	assert_int_equal(await_step(RELIEF_ASK, 1, 60), 0);
	facts.shares_cause = false;
	facts.sync_ms = 3000;
	complaint.is_silent = true;
	assert_int_equal(await_step(RELIEF_ASK, 1, 60), 0);
	complaint.is_silent = false;
	assert_int_equal(await_step(RELIEF_ASK, 1, 60), 1);
	assert_int_equal(await_step(RELIEF_FORCE, 1, 60), 0);
}

static void a_master_first_gets_the_time_to_drop_its_partner(void **state)
{
	facts.lease_ms = 3000;
	complaint.is_silent = true;
	assert_in_range(7 + await_step(RELIEF_FORCE, 1, 60), 31, 34);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test_setup(more_than_half_of_the_frontends_must_agree, start_pair),
		cmocka_unit_test_setup(only_fresh_and_fitting_abstentions_count, start_pair),
		cmocka_unit_test_setup(probes_alone_do_not_outvote_a_frontend_with_users, start_pair),
		cmocka_unit_test_setup(an_expired_objection_can_be_repeated, start_pair),
		cmocka_unit_test_setup(a_lagging_partner_waits_for_ten_seconds, start_pair),
		cmocka_unit_test_setup(futile_moves_become_rare_and_are_forgiven, start_pair),
		cmocka_unit_test_setup(other_failovers_do_not_count, start_pair),
		cmocka_unit_test_setup(a_partner_that_may_be_the_cause_holds_back, start_pair),
		cmocka_unit_test_setup(a_master_first_gets_the_time_to_drop_its_partner, start_pair),
	};

	return cmocka_run_group_tests(tests, NULL, start_pair);
}
