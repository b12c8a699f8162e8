/* test_rule_pause.c - which forwarding and replies of an account that is not enabled are in force. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "account_login.h"
#include "domain.h"
#include "rule_pause.h"
#include "txn_lib.h"

#define DOMAIN "a.example"
#define THIEF "thief@example.net"
#define HEIR "heir@example.net"

static const bool on = true, off = false;
static struct registry_txn *txn;
static struct account ben;

static json_t *bens_rules(void)
{
	return registry_edit(txn, RULES_RECORDS, bytes_of(ben.id));
}

static struct rule_pause bens_pause(void)
{
	assert_true(account_by_id(txn, bytes_of(ben.id), &ben));
	return rule_pause_of(txn, &ben);
}

static void forward(enum approval_scope scope, const char *first, const char *second)
{
	const struct forwarding f = { { first, second }, (size_t)(first != NULL) + (second != NULL), false };

	rule_pause_set_forwarding(account_edit(txn, &ben), bens_rules(), &f, scope);
}

static void reply(enum approval_scope scope, struct vacation_change change)
{
	rule_pause_change_reply(account_edit(txn, &ben), bens_rules(), &change, scope);
}

static struct forwarding forwarding_in_force(void)
{
	const struct rule_pause pause = bens_pause();
	const struct forwarding stored = forwarding_from_record(bens_rules());

	return rule_pause_filter(&pause, &stored);
}

static bool is_answered(void)
{
	const struct rule_pause pause = bens_pause();
	const struct vacation v = vacation_from_record(bens_rules());

	return v.is_enabled && !rule_pause_stops_reply(&pause, &v);
}

/* Ben is disabled, after somebody has set a reply and forwarding without a copy. */
static int disable_ben(void **state)
{
	const struct vacation earlier = {
		.is_enabled = true, .subject = "Cheap", .text = "Buy\nnow", .html = "<p>Buy", .end = 99
	};

	txn = begin_update();
	account_create(txn, BYTES_LIT("ben@" DOMAIN), &ben);
	forward(APPROVE_NOTHING, THIEF, NULL);
	vacation_to_record(&earlier, bens_rules());
	assert_true(is_answered() && forwarding_in_force().count == 1);
	account_set_disabled(txn, &ben, true);
	return 0;
}

static int end_txn(void **state)
{
	registry_end(&txn);
	return 0;
}

static void only_new_addresses_come_into_force(void **state)
{
	assert_int_equal(forwarding_in_force().count, 0);
	forward(APPROVE_CHANGES, "Thief@Example.net", NULL);
	assert_int_equal(forwarding_in_force().count, 0);
	for (int round = 0; round < 2; round++) {
		forward(APPROVE_CHANGES, THIEF, HEIR);
		assert_int_equal(forwarding_in_force().count, 1);
		assert_string_equal(forwarding_in_force().addresses[0], HEIR);
		assert_true(forwarding_in_force().keeps_copy);
	}
	forward(APPROVE_ALL, THIEF, HEIR);
	assert_int_equal(forwarding_in_force().count, 2);
	assert_false(forwarding_in_force().keeps_copy);
	assert_false(is_answered());

	/* An address that was removed loses its approval, so an import cannot bring it back. */
	forward(APPROVE_CHANGES, HEIR, NULL);
	forwarding_to_record(&(struct forwarding){ { THIEF }, 1, true }, bens_rules());
	assert_int_equal(forwarding_in_force().count, 0);
}

static void only_a_new_reply_comes_into_force(void **state)
{
	const uint64_t end = 100;
	struct vacation v;

	reply(APPROVE_CHANGES,
	      (struct vacation_change){ .is_enabled = &on, .subject = "Cheap", .text = " Buy\r\nnow\n" });
	assert_false(is_answered());
	reply(APPROVE_CHANGES, (struct vacation_change){ .subject = "Left", .end = &end });
	assert_false(is_answered());
	reply(APPROVE_CHANGES, (struct vacation_change){ .is_enabled = &off });
	reply(APPROVE_CHANGES, (struct vacation_change){ .is_enabled = &on });
	assert_false(is_answered());

	reply(APPROVE_CHANGES, (struct vacation_change){ .text = "Ben has left." });
	v = vacation_from_record(bens_rules());
	assert_true(is_answered() && v.subject[0] == '\0' && v.html[0] == '\0' && v.end == 0);
	reply(APPROVE_CHANGES, (struct vacation_change){ .subject = "Left" });
	assert_true(is_answered());
	assert_int_equal(forwarding_in_force().count, 0);

	/* A backend may write the reply, but not the approval. */
	registry_set_text(bens_rules(), "html", BYTES_LIT("<p>Buy"));
	assert_false(is_answered());
	reply(APPROVE_ALL, (struct vacation_change){ 0 });
	assert_true(is_answered());
	assert_string_equal(vacation_from_record(bens_rules()).html, "");
}

static void assert_in_force(enum pause_cause cause, bool is_in_force)
{
	assert_int_equal(bens_pause().cause, cause);
	assert_int_equal(is_answered(), is_in_force);
	assert_int_equal(forwarding_in_force().count, is_in_force);
}

/* Returns the id of the approval. */
static const char *approve_both(void)
{
	struct rule_pause pause;

	forward(APPROVE_ALL, HEIR, NULL);
	reply(APPROVE_ALL, (struct vacation_change){ 0 });
	pause = bens_pause();
	return registry_copy(txn, bytes_of(rule_pause_approval(&pause)));
}

static void approvals_last_for_one_disabling(void **state)
{
	const char *first = approve_both();

	account_set_disabled(txn, &ben, true);
	assert_in_force(PAUSE_DISABLED, true);
	domain_set_state(registry_edit(txn, DOMAIN_RECORDS, BYTES_LIT(DOMAIN)), DOMAIN_SUSPENDED);
	assert_in_force(PAUSE_SUSPENDED, false);
	domain_set_state(registry_edit(txn, DOMAIN_RECORDS, BYTES_LIT(DOMAIN)), DOMAIN_ACTIVE);
	assert_in_force(PAUSE_DISABLED, true);
	account_set_disabled(txn, &ben, false);
	assert_in_force(PAUSE_NONE, true);
	account_set_disabled(txn, &ben, true);
	assert_in_force(PAUSE_DISABLED, false);

	assert_string_not_equal(approve_both(), first);
	account_lock(txn, &ben);
	assert_in_force(PAUSE_LOCKED, false);
	assert_false(bens_pause().accepts_approvals);
	account_unlock(txn, &ben, 1);
	assert_in_force(PAUSE_DISABLED, false);

	/* An earlier release enables the account, and leaves the approvals. */
	(void)approve_both();
	registry_set_flag(account_edit(txn, &ben), "disabled", false);
	account_set_disabled(txn, &ben, true);
	assert_in_force(PAUSE_DISABLED, false);
}

static void the_source_continues_a_disabling(void **state)
{
	(void)approve_both();
	rule_pause_set_state_flag(txn, &ben, "source_disabled", true);
	account_set_disabled(txn, &ben, false);
	assert_in_force(PAUSE_DISABLED_IN_SOURCE, true);
	rule_pause_set_state_flag(txn, &ben, "source_disabled", false);
	rule_pause_set_state_flag(txn, &ben, "source_disabled", true);
	assert_in_force(PAUSE_DISABLED_IN_SOURCE, false);
	account_set_login(txn, &ben, BYTES_LIT("hash"));
	assert_in_force(PAUSE_NONE, true);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test_setup_teardown(only_new_addresses_come_into_force, disable_ben, end_txn),
		cmocka_unit_test_setup_teardown(only_a_new_reply_comes_into_force, disable_ben, end_txn),
		cmocka_unit_test_setup_teardown(approvals_last_for_one_disabling, disable_ben, end_txn),
		cmocka_unit_test_setup_teardown(the_source_continues_a_disabling, disable_ben, end_txn),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
