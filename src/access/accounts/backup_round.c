/* backup_round.c - requests, runs, and the rule for users who move during a round. */
#include "backup_round.h"

#include <stdlib.h>
#include <string.h>

#include "account.h"
#include "backup_test.h"
#include "change.h"
#include "clock.h"
#include "config_places.h"

#define MAX_ROUND_REPEATS 5
#define MAX_MOVE_PAUSE_S 30

const json_t *backup_round_request(struct registry_txn *t)
{
	return registry_get(t, BACKUP_ROUND_RECORDS, BYTES_LIT("request"));
}

const char *backup_round_repository(struct registry_txn *t, const struct config *c)
{
	return json_get_text(json_object_get(backup_round_request(t), "repositories"),
	                     registry_copy(t, config_url(c, "backup_url")));
}

bool backup_run_is_open(const json_t *run)
{
	return json_get_number(run, "round") > json_get_number(run, "done");
}

bool backup_run_is_current(struct registry_txn *t, const json_t *job)
{
	const json_t *run = registry_get(t, BACKUP_RUN_RECORDS, bytes_of(json_get_text(job, "server")));

	return backup_run_is_open(run) && json_get_number(run, "attempt") == json_get_number(job, "attempt");
}

static uint64_t last_arrival(json_t *arrivals)
{
	uint64_t last = 0;
	const char *server;
	json_t *number;

	json_object_foreach (arrivals, server, number) {
		if ((uint64_t)json_integer_value(number) > last)
			last = (uint64_t)json_integer_value(number);
	}
	return last;
}

bool backup_run_needs_repeat(const json_t *job, json_t *arrivals)
{
	return last_arrival(arrivals) > json_get_number(job, "change") ||
	       json_get_number(arrivals, json_get_text(job, "server")) > json_get_number(job, "settled");
}

static bool lower_to_done(void *arg, struct bytes server, const json_t *run)
{
	uint64_t *round = arg;

	(void)server;
	if (json_get_number(run, "done") < *round)
		*round = json_get_number(run, "done");
	return true;
}

bool backup_round_pauses_moves(struct registry_txn *t)
{
	const json_t *request = backup_round_request(t);
	uint64_t done = UINT64_MAX;

	if (json_get_number(request, "repeats") == 0 ||
	    llabs(clock_wall_s() - (int64_t)json_get_number(request, "time")) > MAX_MOVE_PAUSE_S)
		return false;
	registry_list(t, BACKUP_RUN_RECORDS, BYTES_NONE, BYTES_NONE, lower_to_done, &done);
	return done < json_get_number(request, "round");
}

static json_t *next_round(struct registry_txn *t, uint64_t repeats)
{
	json_t *request = registry_edit(t, BACKUP_ROUND_RECORDS, BYTES_LIT("request"));
	const uint64_t next = json_get_number(request, "round") + 1, now = (uint64_t)clock_wall_us();

	registry_set_number(request, "previous", json_get_number(request, "round"));
	/* The clock keeps the numbers rising if the directory has been lost. */
	registry_set_number(request, "round", next > now ? next : now);
	registry_set_number(request, "time", (uint64_t)clock_wall_s());
	registry_set_number(request, "change", change_last(t));
	registry_set_number(request, "repeats", repeats);
	if (repeats > 0)
		registry_set_number(request, "repeated", json_get_number(request, "round"));
	return request;
}

uint64_t backup_round_begin(struct registry_txn *t, bool is_full)
{
	json_t *request = next_round(t, 0);

	if (is_full)
		registry_set_number(request, "full", json_get_number(request, "round"));
	return json_get_number(request, "round");
}

uint64_t backup_round_time(uint64_t round)
{
	return round / 1000000;
}

void backup_round_forget_repositories(struct registry_txn *t)
{
	json_t *request = registry_edit(t, BACKUP_ROUND_RECORDS, BYTES_LIT("request"));

	(void)json_object_del(request, "repositories");
	registry_set_number(request, "init", json_get_number(request, "round"));
}

void backup_round_note_repository(struct registry_txn *t, const struct config *c, const json_t *job,
                                  const json_t *outcome)
{
	json_t *request;

	if (!json_get_flag(outcome, "is_stored") || backup_round_repository(t, c)[0] != '\0' ||
	    json_get_number(job, "round") < json_get_number(backup_round_request(t), "init"))
		return;
	request = registry_edit(t, BACKUP_ROUND_RECORDS, BYTES_LIT("request"));
	if (json_object_get(request, "repositories") == NULL)
		(void)json_object_set_new(request, "repositories", json_object());
	(void)json_object_set_new(json_object_get(request, "repositories"),
	                          registry_copy(t, config_url(c, "backup_url")),
	                          json_string(json_get_text(outcome, "repository")));
}

/* False: it has been repeated too often. */
static bool repeat_round(struct registry_txn *t, const json_t *job, json_t *arrivals)
{
	const json_t *request = backup_round_request(t);
	const uint64_t repeats = json_get_number(request, "repeats");

	if (repeats > 0 && json_get_number(request, "round") > json_get_number(job, "round") &&
	    json_get_number(request, "change") >= last_arrival(arrivals))
		return true;
	if (repeats < MAX_ROUND_REPEATS)
		(void)next_round(t, repeats + 1);
	return repeats < MAX_ROUND_REPEATS;
}

void backup_run_finish(struct registry_txn *t, const json_t *job, const json_t *outcome)
{
	struct backup_outcome o = { .server = json_get_text(job, "server"),
		                    .member = json_get_text(job, "member"),
		                    .directory = json_get_text(outcome, "url"),
		                    .time = (int64_t)json_get_number(outcome, "time"),
		                    .error = json_string_value(json_object_get(outcome, "error")) };
	json_t *arrivals = json_object_get(outcome, "arrivals"), *run;

	if (!backup_run_is_current(t, job))
		return;
	if (backup_run_needs_repeat(job, arrivals) && !repeat_round(t, job, arrivals) && o.error == NULL)
		o.error = "users kept moving, so the servers' backups may not fit together; see `roost user jobs`";
	run = registry_edit(t, BACKUP_RUN_RECORDS, bytes_of(o.server));
	registry_set_number(run, "done", json_get_number(job, "round"));
	(void)json_object_set_new(run, "outcome",
	                          json_pack("{s:s, s:b, s:s, s:I, s:s*}", "member", o.member, "can_test", true,
	                                    "repository", json_get_text(outcome, "repository"), "bytes",
	                                    (json_int_t)json_get_number(outcome, "bytes"), "error", o.error));
	(void)json_object_del(run, "waiting");
	registry_set_text(run, "damage", bytes_of(json_get_text(outcome, "damage")));
	if (json_get_flag(outcome, "is_stored")) {
		registry_set_number(run, "stored", json_get_number(job, "round"));
		registry_set_number(run, "offline", json_get_number(outcome, "offline"));
		registry_set_flag(run, "keeps_versions", json_get_flag(outcome, "keeps_versions"));
	}
	if (o.error == NULL)
		registry_set_number(run, "success", (uint64_t)o.time);
	backup_test_note_run(t, job, outcome);
	if (o.directory[0] != '\0')
		backup_record_write(t, &o);
}
