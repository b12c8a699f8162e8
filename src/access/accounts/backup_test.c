/* backup_test.c - decides when a server's backup is tested, and how long a finding is reported. */
#include "backup_test.h"

#include <stdlib.h>

#include "backup_directory.h"
#include "clock.h"

#define FIRST_TEST_DELAY_S 3600
#define TEST_RETRY_S 86400
#define TEST_MARGIN_S 60

/* A time in the future counts too, so that a clock which was ahead does not suspend the tests. */
static uint64_t distance_from_now(uint64_t time)
{
	return (uint64_t)llabs(clock_wall_s() - (int64_t)time);
}

const json_t *backup_test_state(struct registry_txn *t, struct bytes server)
{
	return registry_peek(t, BACKUP_CHECK_RECORDS, server);
}

uint64_t backup_test_last_passed(struct registry_txn *t, struct bytes server, const char **error_r)
{
	if (registry_peek(t, BACKUP_RUN_RECORDS, server) == NULL)
		return backup_directory_last_test(t, server, error_r);
	*error_r = json_get_text(registry_peek(t, BACKUP_TEST_RECORDS, server), "error");
	return json_get_number(backup_test_state(t, server), "passed");
}

bool backup_test_is_due(struct registry_txn *t, struct bytes server, const struct config *c)
{
	const json_t *state = backup_test_state(t, server);
	const uint64_t interval = config_number(c, "backup_test_interval_s"), time = json_get_number(state, "time");
	const uint64_t since = time != 0 ? time : json_get_number(state, "since");
	const uint64_t delay = time == 0                         ? FIRST_TEST_DELAY_S
	                       : json_get_flag(state, "retries") ? TEST_RETRY_S
	                                                         : interval;

	return interval != 0 && since != 0 && distance_from_now(since) >= (delay < interval ? delay : interval);
}

bool backup_test_is_overdue(uint64_t since, const struct config *c)
{
	const uint64_t interval = config_number(c, "backup_test_interval_s");

	return interval != 0 && since != 0 && distance_from_now(since) > 2 * interval + TEST_MARGIN_S;
}

void backup_test_expect(struct registry_txn *t, struct bytes server)
{
	if (json_get_number(backup_test_state(t, server), "since") == 0)
		registry_set_number(registry_edit(t, BACKUP_CHECK_RECORDS, server), "since", (uint64_t)clock_wall_s());
}

void backup_test_record(struct registry_txn *t, struct bytes server, const struct backup_test_outcome *o)
{
	json_t *state = registry_edit(t, BACKUP_CHECK_RECORDS, server);

	registry_set_number(state, "began", o->began);
	registry_set_number(state, "time", (uint64_t)clock_wall_s());
	registry_set_flag(state, "retries",
	                  o->error != NULL && (o->is_inconclusive || !json_get_flag(state, "has_failed")));
	if (o->error == NULL || !o->is_inconclusive) {
		registry_set_flag(state, "has_failed", o->error != NULL);
		registry_set_flag(state, "verifies_all", o->error != NULL);
	}
	if (o->error != NULL) {
		registry_set_text(registry_edit(t, BACKUP_TEST_RECORDS, server), "error", bytes_of(o->error));
		return;
	}
	registry_set_number(state, "passed", (uint64_t)clock_wall_s());
	if (o->stored >= json_get_number(state, "damage_round"))
		registry_set_text(state, "damage", BYTES_NONE);
	if (registry_get(t, BACKUP_TEST_RECORDS, server) != NULL)
		registry_remove(t, BACKUP_TEST_RECORDS, server);
}

void backup_test_note_run(struct registry_txn *t, const json_t *job, const json_t *outcome)
{
	json_t *state = registry_edit(t, BACKUP_CHECK_RECORDS, bytes_of(json_get_text(job, "server")));
	const bool is_full = json_get_flag(job, "is_full") && json_get_flag(outcome, "is_stored");
	const char *damage = json_get_text(outcome, "damage");

	if (is_full || damage[0] != '\0') {
		registry_set_text(state, "damage", bytes_of(damage));
		registry_set_number(state, "damage_round", json_get_number(job, "round"));
	}
	if (is_full || json_get_flag(outcome, "has_verified_all"))
		registry_set_flag(state, "verifies_all", false);
	if (damage[0] != '\0' ||
	    (json_get_flag(state, "has_failed") && (is_full || json_get_number(outcome, "replaced") > 0)))
		registry_set_flag(state, "retries", true);
}
