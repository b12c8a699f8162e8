/* settings_trial.c - keeps the earlier settings in the shared plan while hosts apply new ones, and restores them. */
#include "settings_trial.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "clock.h"
#include "file.h"
#include "local_edits.h"
#include "setup_apply.h"
#include "site_files.h"
#include "site_hosts.h"
#include "site_programs.h"

/* The first line of both files is the trial's id, which is its time in microseconds. */
#define EARLIER_SETTINGS_FILE "private/settings.previous"
#define TRIAL_FAILURE_FILE "private/settings.failure"
/* After an interrupted command, a host that fails much later must not take back what the others have served with. */
#define MAX_TRIAL_S 3600

/* The id in the file NAME, or 0. */
static uint64_t read_trial_file(struct setup *s, const char *name, struct bytes *rest_r)
{
	uint64_t id;

	if (!setup_read(s, arena_printf(&s->arena, "%s/%s", s->dir, name), rest_r, NULL))
		return 0;
	return bytes_to_u64(bytes_cut(rest_r, '\n'), INT64_MAX, &id) ? id : 0;
}

static bool write_trial_file(struct setup *s, const char *name, uint64_t id, struct bytes rest, struct fault *why)
{
	return site_copy_put(s, s->dir, name,
	                     bytes_of(arena_printf(&s->arena, "%" PRIu64 "\n%.*s", id, BYTES_FMT(rest))), why);
}

uint64_t settings_trial_begin(struct setup *s, struct fault *why)
{
	const char *path = arena_printf(&s->arena, "%s/" SITE_SETTINGS_FILE, s->dir);
	const uint64_t id = (uint64_t)clock_wall_us();
	struct bytes text = BYTES_NONE;

	if (setup_exists(path) && !setup_read(s, path, &text, why))
		return 0;
	return write_trial_file(s, EARLIER_SETTINGS_FILE, id, text, why) ? id : 0;
}

uint64_t settings_trial_id(struct setup *s)
{
	struct bytes text;
	const uint64_t id = read_trial_file(s, EARLIER_SETTINGS_FILE, &text);

	return llabs(clock_wall_s() - (long long)(id / 1000000)) <= MAX_TRIAL_S ? id : 0;
}

bool settings_trial_confirm(struct setup *s, struct fault *why)
{
	if (!file_remove_in(s->dir, EARLIER_SETTINGS_FILE, why))
		return false;
	site_files_delete_unused(s);
	return true;
}

bool settings_trial_undo(struct setup *s, const char *cause, struct fault *why)
{
	struct bytes text;
	const uint64_t id = read_trial_file(s, EARLIER_SETTINGS_FILE, &text);

	if (id == 0)
		return true;
	if (!write_trial_file(s, TRIAL_FAILURE_FILE, id, bytes_of(cause), why))
		return false;
	if (!site_copy_put(s, s->dir, SITE_SETTINGS_FILE, text, why))
		return false;
	return settings_trial_confirm(s, why);
}

const char *settings_trial_failure(struct setup *s, uint64_t id)
{
	struct bytes cause;

	return read_trial_file(s, TRIAL_FAILURE_FILE, &cause) == id ? arena_str(&s->arena, cause) : NULL;
}

static bool has_other_value(const struct site_setting *x, const struct site_settings *others)
{
	const struct site_setting *other = settings_find(others, &x->scope, x->key);

	return other == NULL || strcmp(other->value, x->value) != 0;
}

static bool has_other_mail_setting(const struct site_settings *all, const struct site_settings *others)
{
	for (const struct site_setting *x = all->first; x != NULL; x = x->next) {
		if (setting_key_matches(POSTFIX_KEY_PREFIX "* /etc/postfix/* /etc/rspamd/* lmtp_listen virus_scanner",
		                        x->key) &&
		    has_other_value(x, others))
			return true;
	}
	return false;
}

static bool changes_mail_programs(struct setup *s)
{
	const struct site_settings *earlier;
	struct bytes text;

	if (read_trial_file(s, EARLIER_SETTINGS_FILE, &text) == 0)
		return false;
	earlier = settings_parse(s, text, EARLIER_SETTINGS_FILE, NULL);
	if (earlier == NULL)
		return false;
	return has_other_mail_setting(s->settings, earlier) || has_other_mail_setting(earlier, s->settings);
}

/* Postfix starts with many wrong values, and then defers or refuses all mail. */
static bool prove_trial(struct setup *s, struct fault *why)
{
	if (!changes_mail_programs(s) || !setup_unit_is(s, "is-active", "roost-frontend"))
		return true;
	return setup_unit_stays_stopped(s, "postfix") || programs_prove(s, why);
}

/* The command's own host has published nothing if the checks have failed, so its caller restores the files. */
bool settings_trial_apply(struct setup *s, struct fault *why)
{
	const uint64_t serial = plan_serial(s);
	const char *own = local_edits_own_host(s), *cause;
	struct fault second;

	if (settings_trial_id(s) == 0)
		return site_apply(s, why);
	s->after_start = prove_trial;
	s->has_started = false;
	if (site_apply(s, why))
		return true;
	s->after_start = NULL;
	if (s->has_started)
		return false; /* another host has failed */
	if (!s->follows && !s->has_begun_install && plan_serial(s) == serial)
		return false;
	cause = arena_printf(&s->arena, "it failed on %s: %s", own != NULL ? own : setup_machine_name(s), why->what);
	(void)printf("error: %s\nReturning to the earlier settings.\n", cause);
	s->lacks_directory = false;
	if (!settings_trial_undo(s, cause, &second) || (s->follows && !plan_publish(s, plan_summary(s), &second)) ||
	    !site_apply(s, &second))
		return fault_set(why, second.kind, "%s. The change could not be undone: %s", cause, second.what);
	return s->follows || fault_set(why, FAULT_OPERATOR, "the change was undone, because %s", cause);
}
