/* role_settings.c - reports a daemon's settings on its status page. The files that keys name can change without a
 * reload, and may be on a slow disk, so a job reads them in the background. */
#include "role_settings.h"

#include <pthread.h>
#include <string.h>

#include "clock.h"
#include "json.h"
#include "json_values.h"
#include "lookup_rules.h"
#include "pool.h"
#include "runner.h"
#include "separation.h"
#include "setting_digests.h"

#define SETTINGS_FILES_MS 10000

static struct {
	pthread_mutex_t lock;
	json_t *values; /* NULL until the job has run */
	uint64_t changed_ms;
} own_settings = { .lock = PTHREAD_MUTEX_INITIALIZER };

static bool is_published_key(const struct role *r, const struct config_key *key)
{
	static const char letters[] = { [ROSTER_MUPDATE] = 'M', [ROSTER_MEMBER] = 'B', [ROSTER_FRONTEND] = 'F' };

	return config_key_is_compared(key) && strchr(key->used_by, letters[r->class->kind]) != NULL;
}

static bool is_left_out(const json_t *values, const struct config_key *key)
{
	return strcmp(json_get_text(values, key->name), SETTING_NOT_COMPARED) == 0;
}

/* Whether VALUES has the digest of a path, in place of that of the file. */
static bool needs_file_content(const json_t *values, const struct config_key *key)
{
	if (!config_key_has(key, KEY_COPIED_FILE))
		return false;
	return json_get_text(values, key->name)[0] == SETTING_DIGEST_MARK[0];
}

static bool is_set_in_login_file(const struct config *config, const struct config_key *key)
{
	const char *path = config_path_of(config, key->name);

	if (path == NULL)
		return config_is_set(config, key->name); /* by a variable */
	return strcmp(path, config_string(config, "frontend_config")) != 0;
}

/* A login process reports only what replaces the values of its frontend. An empty text restores the default. */
static void keep_login_value(json_t *values, const struct config *config, const struct config_key *key)
{
	if (is_left_out(values, key))
		return;
	if (!is_set_in_login_file(config, key))
		(void)json_object_del(values, key->name);
	else if (json_object_get(values, key->name) == NULL)
		(void)json_object_set_new(values, key->name, json_string(""));
}

static json_t *values_without_files(const struct role *r)
{
	json_t *values = json_object();

	for (const struct config_key *key = config_keys; key->name != NULL; key++) {
		if (!is_published_key(r, key))
			continue;
		setting_digests_add(values, r->config, key);
		if (is_login_process(r->config))
			keep_login_value(values, r->config, key);
	}
	return values;
}

/* On a pool thread. A reload may have removed a key since; the job then runs again. */
static void add_file_contents(void *values)
{
	for (const struct config_key *key = config_keys; key->name != NULL; key++) {
		const char *path = needs_file_content(values, key) ? config_string(settings_job.config, key->name)
		                                                   : NULL;

		if (path != NULL)
			(void)json_object_set_new(values, key->name, setting_digest_of_file(path));
	}
}

/* VALUES is given. */
static void publish_values(json_t *values)
{
	(void)pthread_mutex_lock(&own_settings.lock);
	if (!json_equal(values, own_settings.values))
		own_settings.changed_ms = clock_mono_ms();
	json_decref(own_settings.values);
	own_settings.values = values;
	(void)pthread_mutex_unlock(&own_settings.lock);
}

static void file_contents_added(void *values)
{
	publish_values(values);
	runner_wake_on_beat(&settings_job, SETTINGS_FILES_MS);
	runner_release(&settings_job);
}

static void digest_settings(struct runner_job *job)
{
	json_t *values = values_without_files(job->arg);

	for (const struct config_key *key = config_keys; key->name != NULL; key++) {
		if (!needs_file_content(values, key))
			continue;
		runner_hold(job);
		(void)pool_run(loop_current(), POOL_READ, BYTES_NONE, add_file_contents, file_contents_added, values);
		return;
	}
	publish_values(values);
}

struct runner_job settings_job = {
	.name = "settings",
	.processes = RUNS_EVERYWHERE,
	.run = digest_settings,
	.start = runner_wake_now,
	.reload = runner_wake_now,
	.runs_offline = true,
	/* A mupdate server inherits `strict_accounts` from this record. */
	.on_records = { SITE_RECORDS SITE_NAMING_RECORD },
	.delay_ms = 1000,
};

void role_settings_json(const struct role *r, struct buffer *to)
{
	json_t *settings, *values;
	uint64_t age_s;

	(void)pthread_mutex_lock(&own_settings.lock);
	values = json_deep_copy(own_settings.values);
	age_s = (clock_mono_ms() - own_settings.changed_ms) / 1000;
	(void)pthread_mutex_unlock(&own_settings.lock);
	if (values == NULL)
		return;
	settings = json_pack("{s:o,s:I,s:o}", "table", setting_digest_of_table(), "age_s", (json_int_t)age_s, "values",
	                     values);
	if (r->class->kind == ROSTER_FRONTEND && !is_login_process(r->config))
		lookup_rules_report(r, settings);
	json_key(to, "settings");
	jmap_json_write(to, settings);
	json_decref(settings);
}
