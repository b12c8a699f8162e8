/* backup_directory.c - keeps the outcomes of each backup directory, and decides which of them are problems. */
#include "backup_directory.h"

#include <stdlib.h>
#include <string.h>

#include "backup_test.h"
#include "clock.h"
#include "user_name.h"

#define MAX_BACKUP_DIRECTORIES 16
#define VERIFICATION_INTERVAL_S 86400

static const char *lower_server_name(struct registry_txn *t, const char *server)
{
	return (const char *)registry_lower(t, bytes_of(server)).p;
}

static const json_t *read_directory_list(struct registry_txn *t, struct bytes server)
{
	return json_object_get(registry_peek(t, BACKUP_DIRECTORY_RECORDS, server), "list");
}

static json_t *edit_directory_list(struct registry_txn *t, const char *server)
{
	json_t *record = registry_edit(t, BACKUP_DIRECTORY_RECORDS, bytes_of(lower_server_name(t, server)));

	if (!json_is_array(json_object_get(record, "list")))
		(void)json_object_set_new(record, "list", json_array());
	return json_object_get(record, "list");
}

/* MEMBER may be NULL, which matches all. */
static bool is_directory_entry(const json_t *entry, const char *member, const char *directory)
{
	return (member == NULL || strcmp(json_get_text(entry, "member"), member) == 0) &&
	       strcmp(json_get_text(entry, "directory"), directory) == 0;
}

static json_t *find_directory_entry(const json_t *list, const char *member, const char *directory)
{
	for (size_t i = 0; i < json_array_size(list); i++) {
		if (is_directory_entry(json_array_get(list, i), member, directory))
			return json_array_get(list, i);
	}
	return NULL;
}

static uint64_t age_of_field(const json_t *entry, const char *field)
{
	return (uint64_t)llabs(clock_wall_s() - (int64_t)json_get_number(entry, field));
}

bool backup_directory_is_due(struct registry_txn *t, const struct backup_outcome *o, enum backup_check check,
                             const struct config *c)
{
	const json_t *list = read_directory_list(t, bytes_of(lower_server_name(t, o->server)));
	const json_t *entry = find_directory_entry(list, o->member, o->directory);
	uint64_t interval = config_number(c, "backup_test_interval_s");

	if (interval == 0 && check == BACKUP_RESTORE_TEST)
		return false;
	if (check == BACKUP_VERIFICATION && json_get_text(entry, "damage")[0] != '\0')
		return true;
	if (interval == 0 || (interval > VERIFICATION_INTERVAL_S &&
	                      (check == BACKUP_VERIFICATION || json_get_text(entry, "test_error")[0] != '\0')))
		interval = VERIFICATION_INTERVAL_S;
	return age_of_field(entry, check == BACKUP_VERIFICATION ? "verified" : "tested") >= interval;
}

uint64_t backup_directory_last_test(struct registry_txn *t, struct bytes server, const char **error_r)
{
	const json_t *list = read_directory_list(t, server);
	uint64_t last = 0;

	*error_r = "";
	for (size_t i = 0; i < json_array_size(list); i++) {
		const json_t *entry = json_array_get(list, i);

		if (json_get_number(entry, "passed") > last)
			last = json_get_number(entry, "passed");
		if (json_get_text(entry, "test_error")[0] != '\0')
			*error_r = json_get_text(entry, "test_error");
	}
	return last;
}

/* IS_RELIED_ON: it is expected to continue. A directory that has had only one run may be a copy for a special occasion.
 */
static void add_directory_problem(json_t *problems, const json_t *entry, bool is_relied_on, const struct config *c)
{
	static const char *const errors[] = { "error", "damage", "test_error" };
	const uint64_t max_age = config_number(c, "backup_directory_max_age_s");
	const uint64_t passed = json_get_number(entry, "passed"), expected = json_get_number(entry, "expected");
	const bool is_overdue = is_relied_on && max_age != 0 && json_get_number(entry, "time") != 0 &&
	                        age_of_field(entry, "time") > max_age;
	json_t *problem = json_object();

	for (size_t i = 0; i < sizeof(errors) / sizeof(errors[0]); i++)
		registry_set_text(problem, errors[i], bytes_of(json_get_text(entry, errors[i])));
	registry_set_flag(problem, "is_overdue", is_overdue);
	registry_set_flag(problem, "is_test_overdue",
	                  !is_overdue && expected != 0 &&
	                          backup_test_is_overdue(passed > expected ? passed : expected, c));
	if (json_object_size(problem) > 0) {
		registry_set_text(problem, "member", bytes_of(json_get_text(entry, "member")));
		registry_set_text(problem, "directory", bytes_of(json_get_text(entry, "directory")));
		(void)json_array_append(problems, problem);
	}
	json_decref(problem);
}

json_t *backup_directory_problems(struct registry_txn *t, struct bytes server, const struct config *c)
{
	const json_t *list = read_directory_list(t, server);
	const json_t *record = config_string(c, "backup_url") == NULL ? registry_peek(t, BACKUP_RECORDS, server) : NULL;
	const json_t *success = json_object_get(record, "success");
	const json_t *last = json_get_flag(record, "has_failed") ? json_object_get(record, "failure") : success;
	json_t *problems = json_array();

	for (size_t i = 0; i < json_array_size(list); i++) {
		const json_t *entry = json_array_get(list, i);
		const bool is_newest = success != NULL && is_directory_entry(entry, json_get_text(success, "member"),
		                                                             json_get_text(success, "directory"));

		add_directory_problem(problems, entry, is_newest || json_get_flag(entry, "is_repeated"), c);
	}
	/* Older releases record only the server's last run. */
	if (last != NULL &&
	    find_directory_entry(list, json_get_text(last, "member"), json_get_text(last, "directory")) == NULL)
		add_directory_problem(problems, last, true, c);
	return problems;
}

/* A path that has never worked was probably mistyped, so the member's next success replaces it. */
static void drop_mistyped_directories(json_t *list, const char *member)
{
	for (size_t i = json_array_size(list); i-- > 0;) {
		const json_t *entry = json_array_get(list, i);

		if (json_get_number(entry, "time") == 0 && strcmp(json_get_text(entry, "member"), member) == 0)
			(void)json_array_remove(list, i);
	}
}

/* The list is in the order of the first runs. Scripts that use a new directory each time must not displace others. */
static void make_room_for_directory(json_t *list)
{
	size_t oldest = 0;

	if (json_array_size(list) < MAX_BACKUP_DIRECTORIES)
		return;
	while (oldest < json_array_size(list) && json_get_flag(json_array_get(list, oldest), "is_repeated"))
		oldest++;
	(void)json_array_remove(list, oldest < json_array_size(list) ? oldest : 0);
}

static void set_directory_error(json_t *entry, const char *field, const char *error)
{
	(void)json_object_del(entry, field);
	if (error != NULL)
		(void)json_object_set_new(entry, field, backup_record_text(error));
}

void backup_directory_note_run(struct registry_txn *t, const struct backup_outcome *o, bool is_checked)
{
	json_t *list = edit_directory_list(t, o->server), *entry;

	if (o->error == NULL)
		drop_mistyped_directories(list, o->member);
	if ((entry = find_directory_entry(list, o->member, o->directory)) == NULL) {
		if ((entry = json_pack("{s:s, s:s}", "member", o->member, "directory", o->directory)) == NULL)
			return; /* the path is not valid UTF-8 */
		make_room_for_directory(list);
		(void)json_array_append_new(list, entry);
	}
	set_directory_error(entry, "error", o->error);
	if (o->error != NULL)
		return;
	registry_set_flag(entry, "is_repeated", is_checked || json_get_number(entry, "time") != 0);
	registry_set_number(entry, "time", (uint64_t)o->time);
	if (!is_checked || json_get_number(entry, "expected") == 0)
		registry_set_number(entry, "expected", is_checked ? (uint64_t)o->time : 0);
}

void backup_directory_note_check(struct registry_txn *t, const struct backup_outcome *o, enum backup_check check)
{
	json_t *entry = find_directory_entry(edit_directory_list(t, o->server), o->member, o->directory);

	if (entry == NULL)
		return;
	set_directory_error(entry, check == BACKUP_VERIFICATION ? "damage" : "test_error", o->error);
	registry_set_number(entry, check == BACKUP_VERIFICATION ? "verified" : "tested", (uint64_t)o->time);
	if (check == BACKUP_RESTORE_TEST && o->error == NULL)
		registry_set_number(entry, "passed", (uint64_t)o->time);
}

bool backup_directory_retire(struct registry_txn *t, const char *server, const char *directory)
{
	json_t *list = edit_directory_list(t, server);
	json_t *record = registry_edit(t, BACKUP_RECORDS, bytes_of(lower_server_name(t, server)));
	const size_t before = json_array_size(list) + json_object_size(record);

	for (size_t i = json_array_size(list); i-- > 0;) {
		if (is_directory_entry(json_array_get(list, i), NULL, directory))
			(void)json_array_remove(list, i);
	}
	if (is_directory_entry(json_object_get(record, "success"), NULL, directory))
		(void)json_object_del(record, "success");
	if (is_directory_entry(json_object_get(record, "failure"), NULL, directory)) {
		(void)json_object_del(record, "failure");
		registry_set_flag(record, "has_failed", false);
	}
	return json_array_size(list) + json_object_size(record) < before;
}
