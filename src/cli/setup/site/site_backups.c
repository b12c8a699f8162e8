/* site_backups.c - the encrypted backups of a site. They go to the storage that the operator has described, or else to
 * a directory on each of the first two hosts with a member. A server without a member on these keeps the hourly timer.
 */
#include <stdio.h>
#include <string.h>

#include "clock.h"
#include "config_keys.h"
#include "config_lines.h"
#include "copy_watch.h"
#include "file.h"
#include "json_get.h"
#include "keyring.h"
#include "public_seal.h"
#include "rotation.h"
#include "site_settings.h"
#include "site_setup.h"
#include "thread.h"

#define LOCAL_BACKUP_URL SETUP_BACKUP_DIR "/site"
#define INSTALLED_KEY INSTALLED_DIR "/" SITE_KEY_FILE
#define COMPARISON_MS 5000 /* the least time that the holders get for one */
#define COMPARISON_PAUSE_US 2000000

static const char *backup_secret_path(struct setup *s, const char *name)
{
	return arena_printf(&s->arena, "%s/private/%s", s->dir, name);
}

bool site_backups_set(struct setup *s, const char *value, struct fault *why)
{
	struct bytes text;

	s->has_encrypted_backups = true;
	if (strcmp(value, "local") == 0)
		return true;
	if (strcmp(value, "shared") != 0)
		return fault_set(why, FAULT_CLIENT, "write \"backup local\" or \"backup shared\"");
	if (!setup_read(s, backup_secret_path(s, "storage.conf"), &text, why))
		return false;
	s->backup_storage = arena_str(&s->arena, text);
	return true;
}

static bool is_storage_key(struct bytes name)
{
	return !bytes_has_word(
		       BYTES_LIT("archive_key_file backup_holders backup_member backup_key_reminder backup_public_key"),
		       name) &&
	       (bytes_starts(name, BYTES_LIT("backup_")) || bytes_starts(name, BYTES_LIT("archive_")) ||
	        bytes_starts(name, BYTES_LIT("s3_")));
}

static bool check_storage(const struct config *c, const char *path, struct fault *why)
{
	for (const struct config_key *key = config_keys; key->name != NULL; key++) {
		const bool is_setups_key = strcmp(key->name, "archive_key_file") == 0;

		if (config_is_set(c, key->name) && !is_storage_key(bytes_of(key->name)))
			return config_fault(c, key->name, why, "%s",
			                    is_setups_key ? "setup sets this key to " INSTALLED_KEY "; remove the line"
			                                  : "does not describe the storage of backups");
	}
	return config_is_set(c, "backup_url") || fault_set(why, FAULT_CLIENT, "%s does not set backup_url", path);
}

/* An earlier `roost config set` of the same key would win. */
static bool unset_overriding_settings(struct setup *s, const struct config *storage, struct fault *why)
{
	for (const struct config_line *line = config_first_line(storage); line != NULL; line = line->next) {
		if (line->verdict == CONFIG_TAKEN && !site_settings_set(s, setting_usual_key(s, line->name), NULL, why))
			return false;
	}
	return true;
}

bool site_backups_choose(struct setup *s, const char *value, struct fault *why)
{
	struct config *c;
	struct bytes text;
	bool ok;

	s->has_encrypted_backups = true;
	s->backup_storage = NULL;
	if (strcmp(value, "local") == 0)
		return true;
	if (!setup_read(s, value, &text, why) || (c = config_parse(text, value, why)) == NULL)
		return false;
	ok = check_storage(c, value, why) && unset_overriding_settings(s, c, why);
	config_free(&c);
	if (bytes_starts(text, BYTES_LIT("\xef\xbb\xbf")))
		text = bytes_from(text, strlen("\xef\xbb\xbf"));
	s->backup_storage = arena_printf(&s->arena, "%.*s\n", BYTES_FMT(bytes_trim(text)));
	return ok;
}

/* Whether the key file at PATH has replaced the newest key of KEYS by a later one. */
static bool has_later_key(const char *path, struct keyring *keys)
{
	const uint8_t salt[SEAL_SALT_SIZE] = { 0 };
	struct fault ignored;
	struct keyring *other = keyring_open(path, false, &ignored);
	const bool has = other != NULL && keyring_newest(other) != keyring_newest(keys) &&
	                 keyring_derive(other, keyring_newest(keys), "", salt, &(struct seal_key){ 0 }, &ignored);

	keyring_close(&other);
	return has;
}

/* The installed key comes first, because the operator may have made or rotated it. But this host may also have missed
 * a rotation on another one. */
static bool provide_backup_key(struct setup *s, struct fault *why)
{
	const char *path = backup_secret_path(s, SITE_KEY_FILE);
	struct keyring *keys;
	struct bytes text;
	bool is_outdated;

	if (!s->starts_hosts || !setup_exists(INSTALLED_KEY) || rotation_stage(s) >= ROTATION_ACCEPTED)
		return setup_exists(path) ||
		       setup_run(s, SETUP_ARGS("roost", "archive", "new-key", path), NULL, why) != NULL;
	if ((keys = keyring_open(INSTALLED_KEY, false, why)) == NULL)
		return false;
	is_outdated = has_later_key(path, keys);
	keyring_close(&keys);
	return is_outdated || (setup_read(s, INSTALLED_KEY, &text, why) && file_replace(path, text, 0600, why));
}

/* It would protect nothing while all daemons share an account, and earlier releases do not know the setting. */
static bool provide_recovery_key(struct setup *s, struct fault *why)
{
	const char *path = backup_secret_path(s, "recovery.key");
	struct buffer text = { 0 };

	if (s->roles == SETUP_ROLES_SHARED)
		return true;
	if (!s->follows && !setup_exists(path)) {
		if (setup_run(s, SETUP_ARGS("roost", "archive", "new-key", path), NULL, why) == NULL)
			return false;
		if (s->old_hosts > 0)
			(void)printf("The backups get a second key, " INSTALLED_RECOVERY_KEY ", without which\n"
			             "the hosts' files cannot be restored. Keep a copy with that of " SITE_KEY_FILE
			             ".\n");
	}
	if ((s->backup_public_key = rotation_offered_recovery_key(s)) != NULL)
		return true;
	if (!public_key_of_file(path, &text, why))
		return false;
	s->backup_public_key = arena_str(&s->arena, buffer_bytes(&text));
	buffer_fini(&text);
	return true;
}

bool site_backups_write(struct setup *s, struct fault *why)
{
	if (s->follows) /* the files have come with the plan */
		return !s->has_encrypted_backups || provide_recovery_key(s, why);
	return !s->has_encrypted_backups ||
	       (provide_backup_key(s, why) && provide_recovery_key(s, why) &&
	        (s->backup_storage == NULL ||
	         file_replace(backup_secret_path(s, "storage.conf"), bytes_of(s->backup_storage), 0600, why)));
}

/* The first member keeps the local backups. This one keeps their second copy; NULL: the site has only one. */
static const struct setup_member *second_holder(const struct setup *s)
{
	for (const struct setup_member *m = s->members; m < s->members + s->member_count; m++) {
		if (strcmp(m->host, s->members[0].host) != 0)
			return m;
	}
	return NULL;
}

bool site_backups_are_on(const struct setup *s, const char *host)
{
	const struct setup_member *second = second_holder(s);

	return s->has_encrypted_backups && s->backup_storage == NULL && s->member_count > 0 &&
	       (strcmp(host, s->members[0].host) == 0 || (second != NULL && strcmp(host, second->host) == 0));
}

/* M is the first member of its host, so only a frontend has an earlier status port. */
static const char *holder_entry(struct setup *s, const struct setup_member *m)
{
	return arena_printf(&s->arena, "%s=%s:%d", m->name, setup_bracketed(s, m->host),
	                    SETUP_STATUS_PORT + setup_list_has(&s->frontends, m->host));
}

/* The value of backup_holders. The site has a second holder. */
static const char *holder_entries(struct setup *s)
{
	return arena_printf(&s->arena, "%s %s", holder_entry(s, s->members), holder_entry(s, second_holder(s)));
}

/* The first member of SERVER on a host of the local backups, or NULL. */
static const struct setup_member *local_backup_member(const struct setup *s, const char *server)
{
	for (const struct setup_member *m = s->members; m < s->members + s->member_count; m++) {
		if (strcmp(m->server, server) == 0 && site_backups_are_on(s, m->host))
			return m;
	}
	return NULL;
}

static void add_local_keys(struct setup *s, const struct setup_member *m, struct buffer *to)
{
	if (site_backups_are_on(s, m->host))
		buffer_add_str(to, "backup_url: " LOCAL_BACKUP_URL "\n");
	buffer_add_str(to, "backup_member:");
	for (const struct setup_member *o = s->members; o < s->members + s->member_count; o++) {
		if (strcmp(o->server, m->server) == 0 && site_backups_are_on(s, o->host))
			buffer_addf(to, " %s", o->name);
	}
	buffer_add_u8(to, '\n');
	if (second_holder(s) != NULL)
		buffer_addf(to, "backup_holders: %s\n", holder_entries(s));
}

void site_backups_add_keys(struct setup *s, const struct setup_member *m, struct buffer *to)
{
	const struct setup_member *local = m != NULL ? local_backup_member(s, m->server) : NULL;

	if (!s->has_encrypted_backups || (s->backup_storage == NULL && local == NULL))
		return;
	buffer_add_str(to, "\n# Encrypted backups. `roost setup --backups FILE` chooses another storage.\n");
	if (s->backup_storage == NULL) /* otherwise the storage is among the settings */
		add_local_keys(s, m, to);
	if (s->backup_public_key != NULL)
		buffer_addf(to, "backup_public_key: %s\n", s->backup_public_key);
	buffer_add_str(to, "archive_key_file: " INSTALLED_KEY "\n");
	if (m != NULL)
		buffer_add_str(to, "backup_key_reminder: yes\n");
}

static bool do_daemons_need_key(const struct setup *s, const char *host)
{
	bool is_needed = s->backup_storage != NULL;

	for (const struct setup_member *m = s->members; m < s->members + s->member_count; m++)
		is_needed |= strcmp(m->host, host) == 0 && local_backup_member(s, m->server) != NULL;
	return is_needed;
}

/* The key in the setup directory is only for root. */
void site_backups_add_command_keys(struct setup *s, const char *host, struct buffer *to)
{
	if (!s->has_encrypted_backups || do_daemons_need_key(s, host) || second_holder(s) == NULL)
		return;
	buffer_addf(to, "backup_holders: %s\narchive_key_file: " INSTALLED_DIR "/setup/private/" SITE_KEY_FILE "\n",
	            holder_entries(s));
	if (s->backup_public_key != NULL)
		buffer_addf(to, "backup_public_key: %s\n", s->backup_public_key);
}

bool site_backups_add_key_file(struct setup *s, struct setup_folder *f, const char *host, struct fault *why)
{
	return !s->has_encrypted_backups || !do_daemons_need_key(s, host) ||
	       setup_folder_copy(s, f, SITE_KEY_FILE, backup_secret_path(s, SITE_KEY_FILE), why);
}

static bool covers_all_servers(const struct setup *s)
{
	for (size_t i = 0; s->backup_storage == NULL && i < s->servers.count; i++) {
		if (local_backup_member(s, s->servers.at[i]) == NULL)
			return false;
	}
	return s->has_encrypted_backups;
}

/* This proves that the timer's service works. */
static bool start_backup_units(struct setup *s, struct fault *why)
{
	for (const struct setup_member *m = s->members; m < s->members + s->member_count; m++) {
		const char *unit = arena_printf(&s->arena, "roost-backup@%s", m->name);

		if (!setup_unit_is(s, "is-enabled", arena_printf(&s->arena, "%s.timer", unit)))
			continue;
		if (setup_run(s, SETUP_ARGS("systemctl", "start", unit), NULL, NULL) == NULL)
			return fault_set(why, FAULT_OPERATOR, "the first backup has failed; see `journalctl -u %s`",
			                 unit);
		(void)printf("%s: made the first backup\n", unit);
	}
	return true;
}

static bool can_write_backups_here(struct setup *s)
{
	const struct setup_member *second = second_holder(s);

	return s->backup_storage != NULL || setup_is_this_machine(s, s->members[0].host) ||
	       (second != NULL && setup_is_this_machine(s, second->host));
}

bool site_backups_save_files(struct setup *s)
{
	struct fault cause;

	if (!covers_all_servers(s) || !setup_exists(SETUP_ADMIN_CONF) || !can_write_backups_here(s))
		return false;
	if (setup_run(s, SETUP_ADMIN_COMMAND("backup", "--files"), NULL, &cause) != NULL)
		return true;
	(void)printf("warning: this host's files are not backed up: %s\n", cause.what);
	return false;
}

static bool check_copy_is_complete(struct setup *s, const struct config *admin, const struct setup_member *holder,
                                   uint64_t end_ms, struct fault *why)
{
	const uint64_t now = clock_mono_ms();
	json_t *verdicts = copy_watch_compare(admin, bytes_of(holder_entries(s)),
	                                      end_ms > now + COMPARISON_MS ? end_ms - now : COMPARISON_MS, why);
	const char *verdict = json_get_text(verdicts, holder->name);
	const bool ok = verdicts != NULL && (verdict[0] == '\0' || fault_set(why, FAULT_TRANSIENT, "%s", verdict));

	json_decref(verdicts);
	return ok;
}

bool site_backups_await_elsewhere(struct setup *s, const char *host, struct fault *why)
{
	const uint64_t end_ms = clock_mono_ms() + s->wait_s * 1000;
	const struct setup_member *other;
	struct config *admin;
	bool ok;

	if (!site_backups_are_on(s, host))
		return true;
	if ((other = strcmp(host, s->members[0].host) == 0 ? second_holder(s) : s->members) == NULL)
		return fault_set(why, FAULT_CLIENT, "only %s has the backups; first add another host with a member",
		                 host);
	if ((admin = config_read(arena_printf(&s->arena, "%s/admin.conf", installed_dir()), why)) == NULL)
		return false;
	while (!(ok = check_copy_is_complete(s, admin, other, end_ms, why)) && clock_mono_ms() + COMPARISON_MS < end_ms)
		thread_sleep_us(COMPARISON_PAUSE_US);
	config_free(&admin);
	return ok ||
	       fault_context(why,
	                     "the backups still depend on %s, because their copy on %s is not known to be complete",
	                     host, other->host);
}

/* The file private/backed-up describes the storage that has worked. Only root can save the setup directory, so every
 * run does that. */
bool site_backups_make(struct setup *s, struct fault *why)
{
	const char *marker = backup_secret_path(s, "backed-up"), *printed;
	const struct bytes storage = bytes_of(s->backup_storage != NULL ? s->backup_storage : LOCAL_BACKUP_URL);
	struct bytes proven;

	if (!setup_is_finished(s) && !start_backup_units(s, why))
		return false;
	if (!covers_all_servers(s) || !setup_exists(SETUP_ADMIN_CONF))
		return true;
	if (setup_read(s, marker, &proven, NULL) && bytes_equal(proven, storage)) {
		(void)site_backups_save_files(s);
		return true;
	}
	if ((printed = setup_run(s, SETUP_ADMIN_COMMAND("backup"), NULL, why)) == NULL)
		return fault_context(why, "the first backup");
	(void)printf("%s\n", printed);
	return file_replace(marker, storage, 0600, why);
}

void site_backups_print_advice(struct setup *s)
{
	if (!covers_all_servers(s))
		(void)printf("  - Copy " INSTALLED_DIR " and " SETUP_BACKUP_DIR
		             " to another machine regularly. `roost setup --backups`\n"
		             "    gives all servers encrypted backups (see backup.md).\n");
	else if (s->backup_storage == NULL)
		(void)printf("  - Copy the backups in " LOCAL_BACKUP_URL " on %s to another machine regularly,\n"
		             "    or choose a bucket with `roost setup --backups FILE` (see backup.md).\n",
		             second_holder(s) == NULL
		                     ? s->members[0].host
		                     : arena_printf(&s->arena, "%s or %s", s->members[0].host, second_holder(s)->host));
	if (s->has_encrypted_backups)
		(void)printf("  - Keep a copy of " INSTALLED_KEY
		             " in a safe place. Without it, nobody can read the backups.\n"
		             "    The status warns until you give that copy to `roost backup --confirm-key`.\n");
	if (s->backup_public_key != NULL)
		(void)printf("  - Do the same with " INSTALLED_RECOVERY_KEY ", which opens the hosts' files.\n");
}
