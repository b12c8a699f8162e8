/* rotation_files.c - chooses the new secrets, and derives the files of the setup directory from a rotation's state.
 *
 * A step changes only ROTATION_FILE, which is atomic. Every run of setup then writes the other files, so an interrupted
 * step is completed by the next run. */
#include <dirent.h>
#include <errno.h>
#include <string.h>

#include "file.h"
#include "rotation_private.h"
#include "setup_backends.h"
#include "setup_copies.h"
#include "site_programs.h"
#include "site_roles.h"
#include "words.h"

/* Their files have several words, of which the first is used. The old words of these stay, because backups, queue
 * copies and webmail's settings need them. */
#define SECRETS_WITH_KEPT_WORDS ROLES_DKIM_SECRET " " BACKENDS_LOGIN_SECRET " " COPIES_SECRET " " WEBMAIL_KEY
#define CERTIFICATE_END "-----END CERTIFICATE-----"

static bool keeps_old_words(const char *name)
{
	return bytes_has_word(BYTES_LIT(SECRETS_WITH_KEPT_WORDS), bytes_of(name));
}

static bool put_if_changed(struct setup *s, const char *name, const char *text, struct fault *why)
{
	if (strcmp(rotation_read_text(s, name), text) == 0)
		return true;
	return site_copy_put(s, s->dir, name, bytes_of(text), why);
}

/* Choosing. */

static bool choose_secret(struct setup *s, json_t *secrets, const char *name, struct fault *why)
{
	const char *old = setup_password(s, name, why);
	const char *new = old != NULL ? setup_make_secret(s, name, why) : NULL;

	if (new == NULL)
		return false;
	if (json_object_set_new(secrets, name, json_pack("{s:s,s:s}", "old", old, "new", new)) != 0)
		return fault_set(why, FAULT_OPERATOR, "%s/passwords/%s is not text in UTF-8", s->dir, name);
	return true;
}

static bool is_secret_file(const struct dirent *entry)
{
	return entry->d_name[0] != '.' && !plan_files_is_spare_copy(bytes_of(entry->d_name));
}

static bool choose_passwords(struct setup *s, json_t *state, struct fault *why)
{
	const char *path = rotation_path(s, "passwords");
	DIR *dir = opendir(path);
	json_t *secrets = json_object();
	bool ok = true;

	(void)json_object_set_new(state, "secrets", secrets);
	if (dir == NULL)
		return fault_errno(why, FAULT_OPERATOR, errno, "%s: cannot read", path);
	for (const struct dirent *entry; ok && (entry = readdir(dir)) != NULL;) {
		if (is_secret_file(entry))
			ok = choose_secret(s, secrets, entry->d_name, why);
	}
	(void)closedir(dir);
	return ok;
}

static bool choose_authority(struct setup *s, json_t *state, struct fault *why)
{
	const struct bytes trusted = bytes_of(rotation_read_text(s, "ca.pem"));
	const size_t end = bytes_search(trusted, BYTES_LIT(CERTIFICATE_END));
	struct bytes certificate, key;

	if (end == trusted.n)
		return fault_set(why, FAULT_OPERATOR, "%s/ca.pem has no certificate", s->dir);
	if (!setup_make_authority(s, json_get_text(state, "id"), &certificate, &key, why))
		return false;
	registry_set_text(state, "old_ca", bytes_sub(trusted, 0, end + strlen(CERTIFICATE_END)));
	registry_set_text(state, "further_cas", bytes_trim(bytes_from(trusted, end + strlen(CERTIFICATE_END))));
	registry_set_text(state, "ca", certificate);
	registry_set_text(state, "ca_key", key);
	return true;
}

bool rotation_prepare_accepted(struct setup *s, json_t *state, struct fault *why)
{
	const char *recovery_key = plan_key_derive_recovery_key(s, rotation_path(s, NEXT_PLAN_KEY_FILE), why);
	const char *archive_key = recovery_key != NULL ? rotation_random_key(s, why) : NULL;

	if (archive_key == NULL)
		return false;
	(void)json_object_del(state, "envelopes");
	registry_set_text(state, "recovery_key", bytes_of(recovery_key));
	registry_set_text(state, "archive_key", bytes_of(archive_key));
	if (!choose_passwords(s, state, why))
		return false;
	return choose_authority(s, state, why);
}

/* The name of a key's file is "private/", this STEM, and ".key". */
static void note_old_key(struct setup *s, json_t *old_keys, const char *stem)
{
	const char *text = rotation_read_text(s, arena_printf(&s->arena, "private/%s.key", stem));

	if (text[0] != '\0')
		registry_set_text(old_keys, stem, bytes_of(host_digest_of_key(s, bytes_of(text))));
}

void rotation_prepare_switched(struct setup *s, json_t *state)
{
	json_t *old_keys = json_object();

	(void)json_object_set_new(state, "old_keys", old_keys);
	for (size_t i = 0; i < s->hosts.count; i++) {
		note_old_key(s, old_keys, s->hosts.at[i]);
		note_old_key(s, old_keys, arena_printf(&s->arena, "%s" ROLES_FRONTEND_STEM, s->hosts.at[i]));
		note_old_key(s, old_keys, arena_printf(&s->arena, "%s" BACKENDS_STEM, s->hosts.at[i]));
	}
}

/* The plan does not keep the CA's key, so that the operator can store it elsewhere. */
void rotation_prepare_dropped(struct setup *s, json_t *state)
{
	(void)json_object_del(state, "ca_key");
	(void)json_object_del(state, "old_keys");
	(void)json_object_del(state, "recovery_key");
	(void)json_object_del(state, "archive_key");
}

/* Writing. */

static const char *secret_at_stage(struct setup *s, const json_t *state, const char *name, enum rotation_stage stage)
{
	const char *old = rotation_value(state, name, "old"), *new = rotation_value(state, name, "new");

	if (!keeps_old_words(name) && strcmp(name, ROLES_TICKET_KEY) != 0)
		return stage == ROTATION_ACCEPTED ? old : new;
	if (stage == ROTATION_ACCEPTED)
		return arena_printf(&s->arena, "%s %s", old, new);
	if (stage == ROTATION_SWITCHED || keeps_old_words(name))
		return arena_printf(&s->arena, "%s %s", new, old);
	return new;
}

static bool write_passwords(struct setup *s, const json_t *state, enum rotation_stage stage, struct fault *why)
{
	const char *name;
	json_t *values;

	json_object_foreach (json_object_get(state, "secrets"), name, values) {
		if (!put_if_changed(s, arena_printf(&s->arena, "passwords/%s", name),
		                    arena_printf(&s->arena, "%s\n", secret_at_stage(s, state, name, stage)), why))
			return false;
	}
	return true;
}

/* The first line of a key file encrypts, and all decrypt. A site may lack the file NAME. */
static bool place_key(struct setup *s, const char *name, const char *key, bool is_first, struct fault *why)
{
	struct bytes rest = bytes_of(rotation_read_text(s, name));
	const char *others = "";

	if (rest.n == 0)
		return true;
	while (rest.n > 0) {
		const struct bytes line = bytes_cut(&rest, '\n');

		if (!bytes_equal_str(line, key))
			others = arena_printf(&s->arena, "%s%.*s\n", others, BYTES_FMT(line));
	}
	if (is_first)
		return put_if_changed(s, name, arena_printf(&s->arena, "%s\n%s", key, others), why);
	return put_if_changed(s, name, arena_printf(&s->arena, "%s%s\n", others, key), why);
}

static bool write_backup_keys(struct setup *s, const json_t *state, enum rotation_stage stage, struct fault *why)
{
	if (stage == ROTATION_DROPPED)
		return true;
	if (!place_key(s, "private/recovery.key", json_get_text(state, "recovery_key"), true, why))
		return false;
	return place_key(s, "private/" SITE_KEY_FILE, json_get_text(state, "archive_key"), stage == ROTATION_SWITCHED,
	                 why);
}

/* ca.pem is the same in two stages, because each change restarts etcd. */
static bool write_trusted_authorities(struct setup *s, const json_t *state, enum rotation_stage stage,
                                      struct fault *why)
{
	const char *text = json_get_text(state, "ca"), *further = json_get_text(state, "further_cas");

	if (stage != ROTATION_DROPPED)
		text = arena_printf(&s->arena, "%s\n%s", json_get_text(state, "old_ca"), text);
	if (further[0] != '\0')
		text = arena_printf(&s->arena, "%s%s\n", text, further);
	return put_if_changed(s, "ca.pem", text, why);
}

static bool write_signing_authority(struct setup *s, const json_t *state, enum rotation_stage stage, struct fault *why)
{
	if (stage == ROTATION_SWITCHED) {
		if (!put_if_changed(s, NEXT_AUTHORITY_STEM ".key", json_get_text(state, "ca_key"), why))
			return false;
		return put_if_changed(s, NEXT_AUTHORITY_STEM ".pem", json_get_text(state, "ca"), why);
	}
	if (!file_remove_in(s->dir, NEXT_AUTHORITY_STEM ".pem", why))
		return false;
	return file_remove_in(s->dir, NEXT_AUTHORITY_STEM ".key", why);
}

/* A host's key identifies its machine, so the table of hosts learns of the new one first. */
static bool replace_host_key(struct setup *s, const char *stem, struct bytes old_digest, struct fault *why)
{
	const char *name = arena_printf(&s->arena, "private/%s.key", stem);
	struct bytes key;

	if (!bytes_equal_str(old_digest, host_digest_of_key(s, bytes_of(rotation_read_text(s, name)))))
		return true;
	if (!setup_make_key(s, &key, why))
		return false;
	if (setup_list_has(&s->hosts, stem) && !host_table_renew_key(s, stem, key, why))
		return false;
	return site_copy_put(s, s->dir, name, key, why);
}

static bool write_host_keys(struct setup *s, const json_t *state, struct fault *why)
{
	const char *stem;
	json_t *digest;

	json_object_foreach (json_object_get(state, "old_keys"), stem, digest) {
		if (!replace_host_key(s, stem, bytes_of(json_string_value(digest)), why))
			return false;
	}
	return true;
}

bool rotation_write_files(struct setup *s, struct fault *why)
{
	const enum rotation_stage stage = rotation_stage(s);
	const json_t *state = rotation_read(s);

	if (stage < ROTATION_ACCEPTED)
		return true;
	if (!write_passwords(s, state, stage, why))
		return false;
	if (!write_backup_keys(s, state, stage, why))
		return false;
	if (!write_trusted_authorities(s, state, stage, why))
		return false;
	if (!write_signing_authority(s, state, stage, why))
		return false;
	return write_host_keys(s, state, why);
}
