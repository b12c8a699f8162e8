/* backup_record.c - stores the outcomes of backups, and describes them. */
#include "backup_record.h"

#include "backup_test.h"
#include "buffer.h"
#include "clock.h"
#include "json.h"
#include "user_name.h"
#include "utc.h"

json_t *backup_record_text(const char *text)
{
	struct buffer quoted = { 0 };
	json_t *value;

	json_add_text(&quoted, bytes_of(text));
	value = json_loadb((const char *)quoted.p, quoted.n, JSON_DECODE_ANY, NULL);
	buffer_fini(&quoted);
	return value;
}

void backup_record_write(struct registry_txn *t, const struct backup_outcome *outcome)
{
	const struct bytes server = registry_lower(t, bytes_of(outcome->server));
	json_t *record, *run = json_pack("{s:I}", "time", (json_int_t)outcome->time);

	/* A text that is not valid UTF-8 is left out. */
	(void)json_object_set_new(run, "member", json_string(outcome->member));
	(void)json_object_set_new(run, "directory", json_string(outcome->directory));
	(void)json_object_set_new(run, "error", outcome->error != NULL ? backup_record_text(outcome->error) : NULL);
	record = registry_edit(t, BACKUP_RECORDS, server);
	(void)json_object_set_new(record, outcome->error != NULL ? "failure" : "success", run);
	registry_set_flag(record, "has_failed", outcome->error != NULL);
}

static json_t *describe_run(const json_t *run, bool is_failure)
{
	char time[UTC_TEXT];

	if (run == NULL)
		return json_null();
	utc_text((int64_t)json_get_number(run, "time"), UTC_READABLE, time);
	return json_pack("{s:s, s:s, s:s, s:s*}", "time", time, "member", json_get_text(run, "member"), "directory",
	                 json_get_text(run, "directory"), "error", is_failure ? json_get_text(run, "error") : NULL);
}

/* NULL if there has been none. */
static json_t *describe_restore_test(struct registry_txn *t, struct bytes server)
{
	const char *error;
	const int64_t passed = (int64_t)backup_test_last_passed(t, server, &error), age = clock_wall_s() - passed;
	char time[UTC_TEXT];

	if (passed == 0 && error[0] == '\0')
		return NULL;
	utc_text(passed, UTC_READABLE, time);
	return json_pack("{s:s, s:s?, s:o, s:s?}", "state", error[0] != '\0' ? "failed" : "passed", "last_passed",
	                 passed != 0 ? time : NULL, "age_seconds",
	                 passed != 0 ? json_integer(age > 0 ? age : 0) : json_null(), "error",
	                 error[0] != '\0' ? error : NULL);
}

json_t *backup_record_read(struct registry_txn *t, const char *server)
{
	const struct bytes name = registry_lower(t, bytes_of(server));
	const json_t *record, *success;
	json_t *test;
	int64_t age;

	record = registry_peek(t, BACKUP_RECORDS, name);
	test = describe_restore_test(t, name);
	success = json_object_get(record, "success");
	age = clock_wall_s() - (int64_t)json_get_number(success, "time");
	return json_pack("{s:s, s:o, s:o, s:o, s:o*}", "state",
	                 json_get_flag(record, "has_failed") ? "failed"
	                 : success != NULL                   ? "ok"
	                                                     : "never",
	                 "age_seconds", success != NULL ? json_integer(age > 0 ? age : 0) : json_null(), "last_success",
	                 describe_run(success, false), "last_failure",
	                 describe_run(json_object_get(record, "failure"), true), "restore_test", test);
}
