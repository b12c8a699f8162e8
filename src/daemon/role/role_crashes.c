/* role_crashes.c - a start moves the note ROLE.crash into the file ROLE.crashes, which lasts until the registry has its
 * crashes. Both sources count, so a daemon protects itself without the directory too. A frontend with a login process
 * is not trusted to have others leave inputs out, and keeps its crashes to itself. */
#include "role_crashes.h"

#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "clock.h"
#include "crash_note.h"
#include "crash_records.h"
#include "file.h"
#include "log.h"
#include "loop_beat.h"
#include "registry.h"
#include "role_private.h"
#include "runner.h"
#include "separation.h"
#include "suspect.h"

#define MAX_SHOWN_SUSPECTS 20

static struct {
	struct role *role;
	char name[128], note_path[PATH_MAX], list_path[PATH_MAX];
	struct timer *timer; /* for hangs, which must not wait for the job's updates */
	bool has_any;        /* there are crashes or exits, which expire */

	pthread_mutex_t lock; /* guards the rest, and is never held during I/O */
	json_t *unshared;     /* this daemon's crashes */
	struct buffer status;
} crashes = { .lock = PTHREAD_MUTEX_INITIALIZER };

static json_t *copy_unshared_crashes(void)
{
	json_t *copy;

	(void)pthread_mutex_lock(&crashes.lock);
	copy = json_deep_copy(crashes.unshared);
	(void)pthread_mutex_unlock(&crashes.lock);
	return copy;
}

static void drop_unshared_crashes(void)
{
	bool had_any;

	(void)pthread_mutex_lock(&crashes.lock);
	had_any = json_array_size(crashes.unshared) > 0;
	(void)json_array_clear(crashes.unshared);
	(void)pthread_mutex_unlock(&crashes.lock);
	if (had_any)
		(void)unlink(crashes.list_path);
}

/* Frees OWN. */
static json_t *merge_own_crashes(struct registry_txn *t, json_t *own)
{
	const uint64_t cleared = registry_version(t, CRASHES_CLEARED_RECORD, BYTES_NONE);
	json_t *record;

	for (size_t i = json_array_size(own); i-- > 0;) {
		if (json_get_number(json_array_get(own, i), "cleared") < cleared)
			(void)json_array_remove(own, i);
	}
	record = crash_record_merged(t, own, crashes.role->class->kind == ROSTER_MEMBER ? crashes.name : "",
	                             (uint64_t)clock_wall_s());
	json_decref(own);
	return record;
}

static bool share_crashes(void *unused, struct registry_txn *t, struct fault *why)
{
	json_t *record = merge_own_crashes(t, copy_unshared_crashes());

	crash_record_store(t, record);
	json_decref(record);
	return true;
}

static void crashes_shared(void *unused, const struct fault *why)
{
	if (why == NULL)
		drop_unshared_crashes();
}

static void add_crash_status(const char *key, const json_t *value)
{
	char *text = json_array_size(value) + json_object_size(value) > 0 ? json_dumps(value, JSON_COMPACT) : NULL;

	if (text != NULL)
		buffer_addf(&crashes.status, ",\"%s\":%s", key, text);
	free(text);
}

static void apply_crash_record(const json_t *record)
{
	json_t *suspects = crash_list_suspects(json_object_get(record, "list"), (uint64_t)clock_wall_s());
	uint64_t keys[SUSPECT_MAX_LEFT_OUT];
	size_t count = 0, others = 0;

	for (size_t i = json_array_size(suspects); i-- > 0;) {
		json_t *s = json_array_get(suspects, i);
		const bool is_left_out = json_get_flag(s, "left_out") && count < SUSPECT_MAX_LEFT_OUT;

		registry_set_flag(s, "local", role_is_separated(crashes.role));
		if (is_left_out)
			keys[count++] = strtoull(json_get_text(s, "id"), NULL, 16);
		if ((is_left_out ? count : ++others) > MAX_SHOWN_SUSPECTS)
			(void)json_array_remove(suspects, i);
	}
	suspect_set_left_out(keys, count);
	(void)pthread_mutex_lock(&crashes.lock);
	buffer_fini(&crashes.status);
	add_crash_status("crashes", suspects);
	add_crash_status("exits", json_object_get(record, "exits"));
	crashes.has_any = crashes.status.n > 0;
	(void)pthread_mutex_unlock(&crashes.lock);
	json_decref(suspects);
}

/* Returns whether the site's record has to be updated. */
static bool review_crashes(void)
{
	json_t *own = copy_unshared_crashes(); /* first, so that a crash that is just being shared is not missed */
	const bool has_own = json_array_size(own) > 0;
	struct registry_txn *t = registry_read();
	const json_t *stored = registry_peek(t, CRASH_RECORD, BYTES_NONE);
	json_t *record = merge_own_crashes(t, own);
	const bool is_due = has_own || (stored != NULL && !json_equal(stored, record));

	crash_note_set_cleared(registry_version(t, CRASHES_CLEARED_RECORD, BYTES_NONE));
	registry_end(&t);
	apply_crash_record(record);
	json_decref(record);
	if (role_is_separated(crashes.role) && !crashes.has_any)
		drop_unshared_crashes();
	return is_due && !role_is_separated(crashes.role);
}

static void check_crashes(struct runner_job *job)
{
	if (review_crashes() && registry_can_update())
		runner_update(job, share_crashes, crashes_shared, NULL);
	if (crashes.has_any)
		runner_wake_on_beat(job, TRAFFIC_STEP_S * 1000);
}

static void check_hangs(void *unused)
{
	const uint64_t limit_s = config_number(crashes.role->config, "hang_timeout_s");

	if (limit_s > 0 && suspect_check_hangs(limit_s))
		timer_start(crashes.timer, 1000, 0);
	else
		timer_start_on_beat(crashes.timer, crashes.role->home, TRAFFIC_STEP_S * 1000);
}

/* The last line of the file that is valid JSON, or NULL. */
static json_t *read_last_json_line(const char *path)
{
	struct buffer file = { 0 };
	json_t *last = NULL;
	struct fault why;

	(void)file_read_all(path, REGISTRY_MAX_VALUE, &file, NULL, &why);
	for (struct bytes rest = buffer_bytes(&file); rest.n > 0;) {
		const struct bytes line = bytes_cut(&rest, '\n');
		json_t *value = json_loadb((const char *)line.p, line.n, 0, NULL);

		if (value != NULL) {
			json_decref(last);
			last = value;
		}
	}
	buffer_fini(&file);
	return last;
}

static void adopt_crash_note(json_t *note)
{
	const json_t *input = json_array_get(json_object_get(note, "inputs"), 0);
	json_t *added = json_pack("[o]", note);
	struct fault why;
	char *text;

	log_event(LOG_WARNING, "role.crash.found", LOG_STR("why", json_get_text(note, "cause")),
	          LOG_STR("id", json_get_text(input, "id")), LOG_STR("kind", json_get_text(input, "kind")),
	          LOG_STR("user", json_get_text(input, "user")), LOG_STR("what", json_get_text(input, "what")));
	registry_set_text(note, "daemon", bytes_of(crashes.name));
	crash_list_merge(crashes.unshared, added, (uint64_t)clock_wall_s());
	text = json_dumps(crashes.unshared, JSON_COMPACT);
	if (file_replace(crashes.list_path, bytes_of(text), 0600, &why))
		(void)unlink(crashes.note_path);
	free(text);
	json_decref(added);
}

void role_crashes_install(struct role *r)
{
	const char *directory = config_string(r->config, "configdirectory"), *partition;
	const char *name = r->class->identity != NULL ? r->class->identity : config_string(r->config, "member");
	const bool is_login = is_login_process(r->config);
	const char *file = is_login ? "login" : r->class->name;

	crashes.role = r;
	(void)snprintf(crashes.name, sizeof(crashes.name), "%s%s", name != NULL ? name : file,
	               is_login ? "-login" : "");
	if (directory != NULL ||
	    (r->class->kind == ROSTER_MEMBER && config_family(r->config, "partition-", 0, &partition, &directory))) {
		(void)snprintf(crashes.note_path, sizeof(crashes.note_path), "%s/%s.crash", directory, file);
		(void)snprintf(crashes.list_path, sizeof(crashes.list_path), "%s/%s.crashes", directory, file);
	}
	crash_note_install(crashes.note_path);
}

void role_crashes_load(void)
{
	json_t *stored = read_last_json_line(crashes.list_path), *note = read_last_json_line(crashes.note_path);

	crashes.unshared = json_array();
	(void)json_array_extend(crashes.unshared, stored);
	json_decref(stored);
	if (note != NULL)
		adopt_crash_note(note);
	(void)review_crashes();
}

static void start_crash_checks(struct runner_job *job)
{
	struct loop *home = crashes.role->home;

	crashes.timer = timer_new(home, check_hangs, NULL);
	timer_start_on_beat(crashes.timer, home, TRAFFIC_STEP_S * 1000);
	runner_wake_now(job);
}

static void stop_crash_checks(struct runner_job *job)
{
	timer_free(&crashes.timer);
}

struct runner_job crashes_job = {
	.name = "crashes",
	.processes = RUNS_EVERYWHERE,
	.run = check_crashes,
	.start = start_crash_checks,
	.stop = stop_crash_checks,
	.runs_offline = true,
	.on_records = { CRASH_RECORD, CRASHES_CLEARED_RECORD },
};

void role_crashes_json(struct buffer *to)
{
	(void)pthread_mutex_lock(&crashes.lock);
	buffer_add(to, buffer_bytes(&crashes.status));
	(void)pthread_mutex_unlock(&crashes.lock);
}
