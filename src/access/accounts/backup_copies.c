/* backup_copies.c - stores the holders' reports on their copies, and judges them.
 *
 * A report is part of the check record of the holder's server, because a restricted backend may write that. Its
 * `points` has the `oldest` and `newest` serial of each server, and the number of `holes` between them. */
#include "backup_copies.h"

#include <stdlib.h>

#include "clock.h"
#include "words.h"

#define MAX_COPY_DELAY_S 60

bool backup_holders_next(struct bytes *holders, struct backup_holder *holder_r)
{
	if (!words_next(holders, &holder_r->address))
		return false;
	holder_r->name = bytes_cut(&holder_r->address, '=');
	return true;
}

bool backup_is_holder(const struct config *c)
{
	struct backup_holder h;

	for (struct bytes rest = config_words(c, "backup_holders"); backup_holders_next(&rest, &h);) {
		if (bytes_equal(h.name, bytes_of(config_string(c, "member"))))
			return config_string(c, "backup_url") != NULL;
	}
	return false;
}

static bool collect_serials(void *servers, struct bytes server, const json_t *run)
{
	const json_t *serials = json_object_get(run, "serials");

	(void)json_object_setn_new(servers, (const char *)server.p, server.n,
	                           serials != NULL ? json_deep_copy(serials) : json_object());
	return true;
}

static bool collect_reports(void *copies, struct bytes server, const json_t *check)
{
	(void)json_object_update_new(copies, json_deep_copy(json_object_get(check, "copies")));
	return true;
}

json_t *backup_copies_read(struct registry_txn *t)
{
	const json_t *request = backup_round_request(t);
	json_t *state = json_pack("{s:{}, s:{}}", "servers", "copies");

	registry_set_number(state, "request", json_get_number(request, "comparison"));
	registry_set_number(state, "round", json_get_number(request, "round"));
	registry_list(t, BACKUP_RUN_RECORDS, BYTES_NONE, BYTES_NONE, collect_serials,
	              json_object_get(state, "servers"));
	registry_list(t, BACKUP_CHECK_RECORDS, BYTES_NONE, BYTES_NONE, collect_reports,
	              json_object_get(state, "copies"));
	return state;
}

const json_t *backup_copy_report(const json_t *state, struct bytes name)
{
	return json_object_getn(json_object_get(state, "copies"), (const char *)name.p, name.n);
}

static const json_t *points_in_copy(const json_t *state, struct bytes name, const char *server)
{
	return json_object_get(json_object_get(backup_copy_report(state, name), "points"), server);
}

/* All terms only rise. */
uint64_t backup_copies_stamp(const json_t *state, struct bytes holders)
{
	uint64_t stamp = json_get_number(state, "request") + json_get_number(state, "round");
	struct backup_holder h;
	const char *server;
	json_t *serials;

	json_object_foreach (json_object_get(state, "servers"), server, serials)
		stamp += json_get_number(serials, "last_serial") + json_get_number(serials, "kept_from");
	while (backup_holders_next(&holders, &h))
		stamp += json_get_number(backup_copy_report(state, h.name), "started");
	return stamp;
}

uint64_t backup_copies_last_serial(const json_t *state, struct bytes holders, const char *server)
{
	uint64_t last = json_get_number(json_object_get(json_object_get(state, "servers"), server), "last_serial");
	struct backup_holder h;

	while (backup_holders_next(&holders, &h)) {
		const uint64_t newest = json_get_number(points_in_copy(state, h.name, server), "newest");

		last = newest > last ? newest : last;
	}
	return last;
}

static bool check_has_latest(const json_t *state, struct bytes name, bool allows_delay, struct fault *why)
{
	const char *server;
	json_t *serials;

	json_object_foreach (json_object_get(state, "servers"), server, serials) {
		const bool is_recent = llabs(clock_wall_s() - (int64_t)json_get_number(serials, "time")) <
		                       MAX_COPY_DELAY_S;

		if (json_get_number(points_in_copy(state, name, server), "newest") + (allows_delay && is_recent) <
		    json_get_number(serials, "last_serial"))
			return fault_set(why, FAULT_TRANSIENT, "it lacks the latest backup of %s", server);
	}
	return true;
}

/* While a holder cannot be reached, its last report shows what it has. */
static bool check_has_history(const json_t *state, struct bytes name, struct bytes other, struct fault *why)
{
	const char *server;
	json_t *theirs;

	json_object_foreach (json_object_get(backup_copy_report(state, other), "points"), server, theirs) {
		const json_t *own = points_in_copy(state, name, server);
		const json_t *serials = json_object_get(json_object_get(state, "servers"), server);
		const uint64_t oldest = json_get_number(own, "oldest");

		if (json_get_number(theirs, "oldest") == 0)
			continue;
		if (oldest == 0 || json_get_number(own, "holes") > json_get_number(theirs, "holes") ||
		    json_get_number(own, "newest") < json_get_number(theirs, "newest") ||
		    (oldest > json_get_number(theirs, "oldest") && oldest > json_get_number(serials, "kept_from")))
			return fault_set(why, FAULT_TRANSIENT, "it lacks backups of %s that %.*s has", server,
			                 BYTES_FMT(other));
	}
	return true;
}

bool backup_copy_is_complete(const json_t *state, struct bytes holders, struct bytes name, bool allows_delay,
                             struct fault *why)
{
	const json_t *report = backup_copy_report(state, name);
	const char *unreached = json_get_text(report, "unreached");
	struct backup_holder other;
	struct fault lack;
	bool ok;

	if (report == NULL)
		return fault_set(why, FAULT_TRANSIENT, "its member has not reported on it yet");
	if (!json_get_flag(report, "is_checked"))
		return fault_set(why, FAULT_TRANSIENT, "it is being checked and filled");
	if (json_object_get(report, "error") != NULL)
		return fault_set(why, FAULT_OPERATOR, "%s", json_get_text(report, "error"));
	ok = check_has_latest(state, name, allows_delay, &lack);
	while (ok && unreached[0] != '\0' && backup_holders_next(&holders, &other))
		ok = check_has_history(state, name, other.name, &lack);
	return ok || fault_set(why, FAULT_TRANSIENT, "%s%s%s", lack.what, unreached[0] != '\0' ? "; " : "", unreached);
}

uint64_t backup_copies_request(struct registry_txn *t)
{
	json_t *request = registry_edit(t, BACKUP_ROUND_RECORDS, BYTES_LIT("request"));
	const uint64_t next = json_get_number(request, "comparison") + 1;

	registry_set_number(request, "comparison", next);
	return next;
}

static json_t *provide_object(json_t *parent, const char *field)
{
	if (!json_is_object(json_object_get(parent, field)))
		(void)json_object_set_new(parent, field, json_object());
	return json_object_get(parent, field);
}

/* Once recorded, the serials continue at any backup_url, so `kept_from` never applies to a newer point. */
void backup_copies_note_run(struct registry_txn *t, const struct config *c, const json_t *job, const json_t *outcome)
{
	json_t *serials;

	if (!backup_run_is_current(t, job) ||
	    (config_words(c, "backup_holders").n == 0 && json_object_get(job, "serials") == NULL))
		return;
	serials = provide_object(registry_edit(t, BACKUP_RUN_RECORDS, bytes_of(json_get_text(job, "server"))),
	                         "serials");
	if (json_get_number(outcome, "serial") > json_get_number(serials, "last_serial")) {
		registry_set_number(serials, "last_serial", json_get_number(outcome, "serial"));
		registry_set_number(serials, "time", (uint64_t)clock_wall_s());
	}
	if (json_get_number(outcome, "kept_from") > json_get_number(serials, "kept_from"))
		registry_set_number(serials, "kept_from", json_get_number(outcome, "kept_from"));
}

static json_t *edit_own_report(struct registry_txn *t, struct bytes server, const struct config *c)
{
	return provide_object(provide_object(registry_edit(t, BACKUP_CHECK_RECORDS, server), "copies"),
	                      config_string(c, "member"));
}

void backup_copy_note_start(struct registry_txn *t, struct bytes server, const struct config *c, uint64_t started)
{
	json_t *report = edit_own_report(t, server, c);

	registry_set_number(report, "started", started);
	registry_set_flag(report, "is_checked", false);
}

void backup_copy_note_outcome(struct registry_txn *t, struct bytes server, const struct config *c, const json_t *job,
                              const json_t *outcome)
{
	json_t *report = edit_own_report(t, server, c);

	registry_set_flag(report, "is_checked", true);
	registry_set_number(report, "began", json_get_number(job, "began"));
	registry_set_number(report, "request", json_get_number(json_object_get(job, "copy"), "request"));
	registry_set_text(report, "error", bytes_of(json_get_text(outcome, "error")));
	registry_set_text(report, "unreached", bytes_of(json_get_text(outcome, "unreached")));
	(void)json_object_del(report, "points");
	(void)json_object_set_new(report, "points", json_deep_copy(json_object_get(outcome, "points")));
	if (json_object_get(outcome, "read_back") != NULL)
		(void)json_object_set_new(report, "read_back", json_deep_copy(json_object_get(outcome, "read_back")));
}
