/* rotation_host.c - what each host does for a stage of a rotation, besides installing its files. */
#include <string.h>
#include <unistd.h>

#include "config_lines.h"
#include "file.h"
#include "restored_secrets.h"
#include "rotation_private.h"
#include "setup_backends.h"
#include "site_programs.h"
#include "site_roles.h"

#define STAGE_IN_FORCE_PATH HOST_STATE_DIR "/new-secrets"
#define ROTATED_SETTINGS \
	"mupdate_password proxy_password smtp_auth_password ticket_key dkim_secret login_secret queue_copy_secret " \
	"backup_public_key"
#define ROTATED_FILES "ca.pem key.pem " ROLES_FRONTEND_KEY " " BACKENDS_KEY " " SITE_KEY_FILE

static bool is_accounts_file(const char *name)
{
	return bytes_has_word(BYTES_LIT("users daemons"), bytes_of(name)) ||
	       bytes_ends(bytes_of(name), BYTES_LIT(BACKENDS_USERS_ENDING));
}

/* The line of ACCOUNTS that is for the same name as LINE. The last one counts, as in the daemons. */
static struct bytes find_account_line(struct bytes accounts, struct bytes line)
{
	const struct bytes name = bytes_trim(bytes_cut(&line, ':'));
	struct bytes found = BYTES_NONE;

	while (accounts.n > 0) {
		const struct bytes other = bytes_cut(&accounts, '\n');

		if (bytes_equal(bytes_trim(bytes_sub(other, 0, bytes_find(other, ':'))), name))
			found = other;
	}
	return found;
}

bool rotation_merge_accounts(struct setup *s, struct setup_file *file, struct bytes present)
{
	struct buffer merged = { 0 };

	if (!is_accounts_file(file->name) || rotation_stage(s) == ROTATION_NONE)
		return false;
	buffer_add(&merged, file->content);
	while (present.n > 0) {
		const struct bytes line = bytes_cut(&present, '\n');

		if (find_account_line(file->content, line).n == 0)
			buffer_addf(&merged, "%.*s\n", BYTES_FMT(line));
	}
	file->merged = arena_adopt(&s->arena, &merged);
	return true;
}

/* The checks: an operator's edit, or a run with --keep, can leave an old secret in an installed file. */

static bool has_planned_accounts(struct bytes installed, struct bytes planned)
{
	while (planned.n > 0) {
		const struct bytes line = bytes_cut(&planned, '\n');

		if (!bytes_equal(find_account_line(installed, line), line))
			return false;
	}
	return true;
}

/* The last line that sets NAME, or "". */
static const char *value_of_setting(const struct config *c, struct bytes name)
{
	const char *value = "";

	for (const struct config_line *l = config_first_line(c); l != NULL; l = l->next) {
		if (l->verdict == CONFIG_TAKEN && bytes_equal_str(name, l->name))
			value = l->value;
	}
	return value;
}

/* The first secret that has another value in the file at PATH than in PLANNED, or NULL. The operator's login for their
 * own smtp_host does not count. */
static const char *find_outdated_setting(struct setup *s, const char *path, struct bytes planned)
{
	struct config *installed = config_examine(path, &(struct fault){ 0 });
	const char *found = NULL;

	while (installed != NULL && found == NULL && planned.n > 0) {
		struct bytes value = bytes_cut(&planned, '\n');
		const struct bytes name = bytes_cut(&value, ':');

		if (!bytes_has_word(BYTES_LIT(ROTATED_SETTINGS), name))
			continue;
		if (bytes_equal_str(name, "smtp_auth_password") &&
		    strcmp(value_of_setting(installed, BYTES_LIT("smtp_auth_authname")), SETUP_RELAY_ACCOUNT) != 0)
			continue;
		if (!bytes_equal_str(bytes_trim(value), value_of_setting(installed, name)))
			found = arena_str(&s->arena, name);
	}
	config_free(&installed);
	return found;
}

static bool report_outdated_file(const char *path, const char *what, struct fault *why)
{
	return fault_set(why, FAULT_OPERATOR,
	                 "%s does not have setup's %s, so the secrets cannot be replaced. Copy that from this host's "
	                 "folder in " SETUP_SITE_DIR "/hosts, and run `roost setup` on this host",
	                 path, what);
}

static bool check_installed_file(struct setup *s, const struct setup_file *file, struct fault *why)
{
	const char *path = arena_printf(&s->arena, INSTALLED_DIR "/%s", file->name), *setting;
	struct bytes installed;

	if (!setup_read(s, path, &installed, NULL))
		return true; /* it belongs to another program */
	if (is_accounts_file(file->name) && !has_planned_accounts(installed, file->content))
		return report_outdated_file(path, "accounts", why);
	if (bytes_has_word(BYTES_LIT(ROTATED_FILES), bytes_of(file->name)) && !bytes_equal(installed, file->content))
		return report_outdated_file(path, "content", why);
	if (!bytes_ends(bytes_of(file->name), BYTES_LIT(".conf")))
		return true;
	if ((setting = find_outdated_setting(s, path, file->content)) != NULL)
		return report_outdated_file(path, setting, why);
	return true;
}

/* The file at PATH, if this host has it, must contain the key that webmail uses. */
static bool check_webmail_file(struct setup *s, const char *path, struct fault *why)
{
	struct bytes keys = bytes_trim(bytes_of(rotation_read_text(s, "passwords/" WEBMAIL_KEY))), installed;
	const struct bytes used = bytes_cut(&keys, ' ');

	if (!webmail_is_planned(s) || !setup_read(s, path, &installed, NULL))
		return true;
	if (bytes_search(installed, used) < installed.n)
		return true;
	return report_outdated_file(path, WEBMAIL_KEY, why);
}

/* A host that has no ca.key gets none, because the operator keeps it elsewhere. The command's host always gets it. */
static bool take_authority_key(struct setup *s, const json_t *state, struct fault *why)
{
	const char *path = rotation_path(s, "ca.key");

	if (s->follows && access(path, F_OK) != 0)
		return true;
	if (!file_remove_in(s->dir, "ca.key", why)) /* it may be a link */
		return false;
	return file_replace(path, json_get_bytes(state, "ca_key"), 0600, why);
}

static const char *stage_name(struct setup *s)
{
	return arena_printf(&s->arena, "%s %d", json_get_text(rotation_read(s), "id"), (int)rotation_stage(s));
}

/* The plan key comes last, because the next backup of this host's files must be for the new recovery key. */
bool rotation_finish_on_host(struct setup *s, const struct setup_folder *planned, struct fault *why)
{
	const enum rotation_stage stage = rotation_stage(s);

	if (stage == ROTATION_NONE)
		return true;
	for (size_t i = 0; i < planned->count; i++) {
		if (!check_installed_file(s, &planned->files[i], why))
			return false;
	}
	if (!check_webmail_file(s, WEBMAIL_KEY_PATH, why) || !check_webmail_file(s, WEBMAIL_HOSTS_PATH, why))
		return false;
	if (stage == ROTATION_SWITCHED && !take_authority_key(s, rotation_read(s), why))
		return false;
	if (stage == ROTATION_OFFERED && !plan_key_accept(s, rotation_read(s), why))
		return false;
	if (stage == ROTATION_DROPPED && !file_remove_in(INSTALLED_DIR, RESTORED_SECRETS_FILE, why))
		return false;
	return file_replace(STAGE_IN_FORCE_PATH, bytes_of(stage_name(s)), 0600, why);
}

bool rotation_is_in_force_here(struct setup *s)
{
	struct bytes noted;

	return setup_read(s, STAGE_IN_FORCE_PATH, &noted, NULL) && bytes_equal_str(noted, stage_name(s));
}
