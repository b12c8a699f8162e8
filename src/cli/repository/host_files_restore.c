/* host_files_restore.c - puts a host's files back. A file that exists is never changed, so the operator can correct
 * one and repeat the restore. */
#include <errno.h>
#include <grp.h>
#include <libgen.h>
#include <pwd.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base64.h"
#include "config_places.h"
#include "file.h"
#include "host_files.h"
#include "public_seal.h"
#include "registry_txn.h"
#include "utc.h"
#include "words.h"

#define MAX_RESTORED_KEY_FILE (1u << 20)

/* False: ARCHIVE_URL is in a place that the live cluster uses. */
static bool rewrite_for_drill(struct buffer *config, const char *archive_url)
{
	const struct bytes place = bytes_of(archive_url);
	bool is_separate = true;
	struct buffer changed = { 0 };

	for (struct bytes rest = buffer_bytes(config); rest.n > 0;) {
		const struct bytes line = bytes_sub(rest, 0, bytes_find(rest, '\n') + 1);
		const struct bytes key = bytes_trim(bytes_sub(line, 0, bytes_find(line, ':')));

		if (config_url_is_within(place, bytes_trim(bytes_from(line, bytes_find(line, ':') + 1))))
			is_separate = false;
		if (bytes_equal_nocase_str(key, "archive_url"))
			buffer_addf(&changed, "archive_url: %s\n", archive_url);
		else if (!words_have(BYTES_LIT("backup_url backup_member backup_holders"), key))
			buffer_add(&changed, line);
		rest = bytes_from(rest, line.n);
	}
	buffer_fini(config);
	*config = changed;
	return is_separate;
}

/* A restored directory starts empty, so it must not wait for the conversion of a single mupdate server. Setup's record
 * of that server would bring the key back. */
static void forget_conversion(const char *path, const json_t *file, struct buffer *content)
{
	const size_t at = bytes_search(buffer_bytes(content), BYTES_LIT("\ndirectory_conversion:"));

	if (bytes_ends(bytes_of(path), BYTES_LIT("setup/private/etcd"))) {
		buffer_clear(content);
	} else if (json_get_flag(file, "is_config") && at < content->n) {
		const size_t end = at + 1 + bytes_find(bytes_from(buffer_bytes(content), at + 1), '\n');

		memmove(content->p + at, content->p + end, content->n - end);
		content->n -= end - at;
	}
}

static bool open_sealed_content(struct repository *r, struct host_restore *h, struct buffer *content, struct fault *why)
{
	const char *dir = dirname(arena_str(&r->arena, bytes_of(config_string(r->config, "archive_key_file"))));
	const char *path = h->recovery_key != NULL ? h->recovery_key : arena_printf(&r->arena, "%s/recovery.key", dir);
	struct keyring *keys = keyring_open(path, false, why);
	struct buffer plain = { 0 };
	const bool ok = keys != NULL && public_unseal(keys, buffer_bytes(content), &plain, why);

	if (ok && public_seal_key_id(buffer_bytes(content)) != keyring_newest(keys))
		h->has_replaced_secrets = true;
	keyring_close(&keys);
	buffer_fini(content);
	*content = plain;
	return ok ||
	       fault_context(why, "the host's files need the recovery key (--recovery-key; see reference/backups.md)");
}

static bool read_bundled_content(struct repository *r, struct host_restore *h, const json_t *file, struct buffer *to,
                                 struct fault *why)
{
	const struct bytes text = json_get_bytes(file, "content");
	const bool is_sealed = bytes_starts(text, BYTES_LIT(HOST_FILE_SEALED));

	if (json_get_flag(file, "is_key"))
		return file_read_all(config_string(r->config, "archive_key_file"), MAX_RESTORED_KEY_FILE, to, NULL,
		                     why);
	if (!base64_decode(to, is_sealed ? bytes_from(text, strlen(HOST_FILE_SEALED)) : text))
		return fault_set(why, FAULT_OPERATOR, "%s: a host's files are malformed", r->url);
	if (is_sealed && !open_sealed_content(r, h, to, why))
		return false;
	if (h->drill != NULL && json_get_flag(file, "is_config") && !rewrite_for_drill(to, h->drill))
		return fault_set(why, FAULT_CLIENT, "--drill needs a place that the live cluster does not use");
	return true;
}

static bool create_host_file(struct repository *r, const char *path, const json_t *file, struct bytes content,
                             struct fault *why)
{
	const struct passwd *owner = getpwnam(json_get_text(file, "owner"));
	const struct group *group = getgrnam(json_get_text(file, "group"));
	const mode_t mode = json_get_number(file, "mode") & 0777;

	if (geteuid() == 0 && ((owner == NULL && json_object_get(file, "owner") != NULL) ||
	                       (group == NULL && json_object_get(file, "group") != NULL)))
		return fault_set(why, FAULT_OPERATOR,
		                 "%s belonged to %s:%s; create this user and group, or install the package", path,
		                 json_get_text(file, "owner"), json_get_text(file, "group"));
	if (!file_make_dirs(dirname(arena_str(&r->arena, bytes_of(path))), 0755, why) ||
	    !(json_get_flag(file, "is_directory") ? file_make_dirs(path, mode, why)
	                                          : file_replace(path, content, mode, why)))
		return false;
	if (geteuid() == 0 &&
	    lchown(path, owner != NULL ? owner->pw_uid : (uid_t)-1, group != NULL ? group->gr_gid : (gid_t)-1) != 0)
		return fault_errno(why, FAULT_OPERATOR, errno, "%s: cannot set the owner", path);
	if (!json_get_flag(file, "is_directory"))
		(void)printf("restored %s\n", path);
	return true;
}

static bool restore_host_file(struct repository *r, struct host_restore *h, const char *path, const json_t *file,
                              struct fault *why)
{
	struct buffer content = { 0 }, present = { 0 };
	struct stat st;
	bool ok = read_bundled_content(r, h, file, &content, why);

	forget_conversion(path, file, &content);
	if (ok && lstat(path, &st) != 0)
		ok = create_host_file(r, path, file, buffer_bytes(&content), why);
	else if (ok && !json_get_flag(file, "is_directory") &&
	         !(file_read_all(path, content.n, &present, NULL, why) &&
	           bytes_equal(buffer_bytes(&present), buffer_bytes(&content))))
		(void)printf("kept %s, which differs from the backup\n", path);
	buffer_fini(&content);
	buffer_fini(&present);
	return ok;
}

static bool restore_bundle(struct repository *r, struct host_restore *h, const json_t *bundle, struct fault *why)
{
	const mode_t mask = umask(022); /* a stricter one would keep the daemons out */
	const char *path;
	json_t *file;
	bool ok = true;

	json_object_foreach (json_object_get(bundle, "files"), path, file) {
		ok = ok && restore_host_file(r, h, path, file, why);
	}
	(void)umask(mask);
	(void)json_object_update(h->daemons, json_object_get(bundle, "daemons"));
	return ok;
}

bool host_files_is_latest(const struct repository_listing *l, size_t i)
{
	return i + 1 == l->count ||
	       strncmp(l->at[i].name, l->at[i + 1].name, bytes_rfind(bytes_of(l->at[i].name), '/') + 1) != 0;
}

static void warn_of_later_bundle(const struct host_restore *h, const char *name)
{
	char time[UTC_TEXT];

	if (h->until == 0 || host_files_time(name) <= h->until)
		return;
	utc_text((int64_t)host_files_time(name), UTC_READABLE, time);
	(void)fprintf(
		stderr,
		"warning: the oldest files of this host are from %s, which is after --until; check its configuration and users_file\n",
		time);
}

bool host_files_restore(struct repository *r, struct host_restore *h, struct fault *why)
{
	const char *host = host_files_name(h->host, &r->arena), *chosen = NULL;
	struct repository_listing l;

	h->daemons = repository_keep(r, json_object());
	if (!repository_list(r, arena_printf(&r->arena, HOSTS_FOLDER "%s/", host), &l, why))
		return false;
	for (size_t i = 0; i < l.count; i++) {
		const json_t *bundle;

		if (chosen == NULL || h->until == 0 || host_files_time(l.at[i].name) <= h->until)
			chosen = l.at[i].name;
		if (!host_files_is_latest(&l, i))
			continue;
		warn_of_later_bundle(h, chosen);
		if ((bundle = repository_keep(r, repository_read_json(r, chosen, why))) == NULL ||
		    !restore_bundle(r, h, bundle, why))
			return false;
		chosen = NULL;
	}
	return l.count > 0 ||
	       fault_set(why, FAULT_CLIENT,
	                 "the backup has no files of the host %s; `roost backup --list` shows the names for --host",
	                 host);
}
