/* settings_check.c - checks the settings for every host before any host gets them. */
#include <openssl/sha.h>
#include <string.h>

#include "cli_daemon.h"
#include "config_keys.h"
#include "file.h"
#include "local_edits.h"
#include "partition_files.h"
#include "program_settings.h"
#include "settings_trial.h"
#include "site_files.h"
#include "site_hosts.h"

#define KEY_DIGEST_BYTES 3

/* A daemon's check also reads the files that its configuration names, so these get paths in DIR. */
static struct bytes with_paths_of_check(struct setup *s, const struct setup_folder *f, struct bytes text,
                                        const char *dir)
{
	struct buffer moved = { 0 };

	while (text.n > 0) {
		const struct bytes line = bytes_cut(&text, '\n');
		const size_t at = bytes_search(line, BYTES_LIT(" /etc/"));
		const char *path = at < line.n ? arena_str(&s->arena, bytes_from(line, at + 1)) : "";
		const struct setup_file *named = site_files_find(s, f, path);

		if (named == NULL && bytes_starts(bytes_of(path), BYTES_LIT(INSTALLED_DIR "/")))
			named = setup_folder_find(f, path + strlen(INSTALLED_DIR "/"));
		if (named != NULL)
			buffer_addf(&moved, "%.*s %s/%s\n", BYTES_FMT(bytes_sub(line, 0, at)), dir, named->name);
		else
			buffer_addf(&moved, "%.*s\n", BYTES_FMT(line));
	}
	return arena_adopt(&s->arena, &moved);
}

static bool write_files_to_check(struct setup *s, const struct setup_folder *f, const char *dir, struct fault *why)
{
	if (!store_remove_tree(dir, 1, why) || !file_make_dirs(dir, 0700, why))
		return false;
	for (const struct setup_file *file = f->files; file < f->files + f->count; file++) {
		struct bytes content;

		if (!setup_file_outcome(s, f, file, &content, why))
			return false;
		if (bytes_ends(bytes_of(file->name), BYTES_LIT(".conf")))
			content = with_paths_of_check(s, f, content, dir);
		if (!file_replace(arena_printf(&s->arena, "%s/%s", dir, file->name), content, 0600, why))
			return false;
	}
	return true;
}

static bool examine_planned_config(struct setup *s, const struct installed_file *file, struct fault *why)
{
	const struct cli_daemon *daemon = s->daemons;
	struct config *c = config_read(file->path, why);
	struct fault_list problems = { 0 };
	bool is_sound;

	if (c == NULL)
		return false;
	while (daemon->name != NULL && strcmp(daemon->name, file->role) != 0)
		daemon++;
	if (daemon->name != NULL)
		daemon->examine(c, &problems);
	is_sound = problems.count == 0;
	if (!is_sound)
		*why = problems.at[0];
	fault_list_fini(&problems);
	config_free(&c);
	return is_sound;
}

static bool check_planned_folder(struct setup *s, const struct setup_folder *f, const char *host, const char *dir,
                                 struct fault *why)
{
	struct installed_file *file;
	struct fault problem;

	if (!write_files_to_check(s, f, dir, why) || !installed_list(&s->arena, dir, &file, why))
		return fault_context(why, "no host was changed");
	for (; file != NULL; file = file->next) {
		const char *text = problem.what;

		if (examine_planned_config(s, file, &problem))
			continue;
		if (bytes_starts(bytes_of(text), bytes_of(dir)))
			text += strlen(dir) + 1;
		return fault_set(why, FAULT_CLIENT, "no host was changed, because %s would refuse this: %s", host,
		                 text);
	}
	return true;
}

static bool check_postfix_limit(struct setup *s, const char *host, struct fault *why)
{
	const struct setting_place place = { .file = SITE_FILE_FRONTEND, .host = host };
	const struct site_setting *x = setting_at(s, &place, POSTFIX_SIZE_KEY);
	uint64_t size;

	if (x == NULL)
		return true;
	if (bytes_to_u64(bytes_of(x->value), program_settings_max_message(s, host), &size) && size > 0)
		return true;
	return fault_set(why, FAULT_CLIENT,
	                 POSTFIX_SIZE_KEY " must be a number of bytes up to maxmessagesize, or mail bounces; set only "
	                                  "maxmessagesize, which gives all programs their limits");
}

bool settings_check_folders(struct setup *s, const struct setup_folder *folders, struct fault *why)
{
	const char *dir = arena_printf(&s->arena, "%s/.check", s->dir);

	for (size_t i = 0; i < s->hosts.count; i++) {
		bool is_sound;

		if (!check_postfix_limit(s, s->hosts.at[i], why))
			return false;
		if (s->daemons == NULL)
			continue;
		is_sound = check_planned_folder(s, &folders[i], s->hosts.at[i], dir, why);
		(void)store_remove_tree(dir, 1, NULL);
		if (!is_sound)
			return false;
	}
	return true;
}

static void add_key_digest(struct buffer *to, const struct config_key *key)
{
	uint8_t digest[SHA256_DIGEST_LENGTH];

	buffer_add_hex(to, bytes_make(SHA256((const uint8_t *)key->name, strlen(key->name), digest), KEY_DIGEST_BYTES));
}

/* A host that has returned to an earlier release keeps these members, but no longer updates the serial. */
void settings_describe_known_keys(struct setup *s, json_t *record)
{
	struct buffer digests = { 0 };

	for (const struct config_key *key = config_keys; key->name != NULL; key++) {
		add_key_digest(&digests, key);
		buffer_add_u8(&digests, ' ');
	}
	registry_set_text(record, "known_keys", buffer_bytes(&digests));
	registry_set_number(record, "known_keys_at", plan_serial(s));
	buffer_fini(&digests);
}

static bool check_host_knows_keys(struct setup *s, const char *host, const json_t *record, struct fault *why)
{
	const struct bytes known = json_get_bytes(record, "known_keys");

	if (known.n == 0 || json_get_number(record, "known_keys_at") != json_get_number(record, "fetched"))
		return fault_set(why, FAULT_OPERATOR,
		                 "%s runs an earlier release, which would ignore the settings; upgrade all hosts first",
		                 host);
	for (const struct site_setting *x = s->settings->first; x != NULL; x = x->next) {
		const struct config_key *key = config_key_of(bytes_of(x->key));
		struct buffer digest = { 0 };

		if (key == NULL)
			continue;
		add_key_digest(&digest, key);
		if (!bytes_has_word(known, arena_adopt(&s->arena, &digest)))
			return fault_set(why, FAULT_OPERATOR,
			                 "%s runs an earlier release, which does not know %s; upgrade all hosts first",
			                 host, x->key);
	}
	return true;
}

bool settings_check_hosts(struct setup *s, struct fault *why)
{
	const json_t *records, *planned;
	size_t i;

	if (json_array_size(json_object_get(plan_summary(s), "hosts")) < 2)
		return true;
	records = host_records_read(s);
	if (records == NULL)
		return fault_set(
			why, FAULT_TRANSIENT,
			"the directory cannot be reached, so the other hosts could not follow; see `roost status`");
	json_array_foreach (json_object_get(plan_summary(s), "hosts"), i, planned) {
		const json_t *record = host_record_of(records, planned);
		const char *host = json_get_text(planned, "name");

		if (planned == plan_own_host(s))
			continue;
		if (record != NULL && !check_host_knows_keys(s, host, record, why))
			return false;
		if (record == NULL && host_answers(s, host))
			return fault_set(why, FAULT_OPERATOR,
			                 "%s does not follow the plan yet; `roost setup` prints its invitation", host);
	}
	return true;
}

bool settings_check_changed(struct setup *s, struct fault *why)
{
	const json_t *shared = json_object_get(json_object_get(s->revision, "files"), SITE_SETTINGS_FILE);
	struct bytes text;

	/* Hosts know the keys of the earlier settings, to which an undone trial returns. */
	if (s->follows || s->has_begun_install || s->revision == NULL)
		return true;
	if (!setup_read(s, arena_printf(&s->arena, "%s/" SITE_SETTINGS_FILE, s->dir), &text, NULL))
		return true;
	return bytes_equal_str(text, json_is_string(shared) ? json_string_value(shared) : "") ||
	       settings_check_hosts(s, why);
}
