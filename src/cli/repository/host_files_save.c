/* host_files_save.c - collects /etc/roost, the configurations beside this one, and the files that they name. */
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <grp.h>
#include <inttypes.h>
#include <libgen.h>
#include <limits.h>
#include <pwd.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "backup_round.h"
#include "backup_settings.h"
#include "base64.h"
#include "clock.h"
#include "config_keys.h"
#include "config_lines.h"
#include "file.h"
#include "host_files.h"
#include "installed.h"
#include "public_seal.h"
#include "registry_txn.h"

#define MAX_BUNDLE_BYTES (256u << 20)
#define MAX_BUNDLE_DEPTH 5
#define MAX_BUNDLE_DELAY_S 60

struct bundling {
	struct arena *arena;
	json_t *files;     /* by path; a directory precedes its content */
	json_t *daemons;   /* names, by path */
	json_t *forbidden; /* a set of paths */
	struct stat key_file;
	const char *public_key; /* may be NULL */
	size_t bytes;
	struct fault why; /* FAULT_NONE unless it has failed */
};

const char *host_files_name(const char *name, struct arena *a)
{
	char own[HOST_NAME_MAX + 1] = "";

	(void)gethostname(own, sizeof(own) - 1);
	return repository_name(name != NULL ? name : own, a);
}

uint64_t host_files_time(const char *name)
{
	const char *hyphen = strrchr(name, '-');

	return hyphen != NULL ? strtoull(hyphen + 1, NULL, 10) : 0;
}

/* The time of the last change is not saved, so it makes short files in private directories harder to guess. */
static void encode_sealed_content(struct bundling *b, const struct stat *st, struct bytes content, struct buffer *to)
{
	struct buffer sealed = { 0 };
	struct public_key key;

	if (!public_key_parse(bytes_of(b->public_key), &key)) {
		(void)fault_set(&b->why, FAULT_OPERATOR,
		                "backup_public_key is not the output of `roost backup --public-key`");
	} else if (public_seal(&key, bytes_make(&st->st_mtim, sizeof(st->st_mtim)), content, &sealed, &b->why)) {
		buffer_add_str(to, HOST_FILE_SEALED);
		base64_encode(to, buffer_bytes(&sealed));
	}
	buffer_fini(&sealed);
}

static void bundle_content(struct bundling *b, const char *path, const struct stat *st, json_t *file)
{
	struct buffer content = { 0 }, text = { 0 };

	if (file_read_all(path, MAX_BUNDLE_BYTES - b->bytes, &content, NULL, &b->why)) {
		b->bytes += content.n;
		if (b->public_key != NULL)
			encode_sealed_content(b, st, buffer_bytes(&content), &text);
		else
			base64_encode(&text, buffer_bytes(&content));
		registry_set_text(file, "content", buffer_bytes(&text));
	}
	buffer_fini(&content);
	buffer_fini(&text);
}

static json_t *describe_host_file(const struct stat *st)
{
	const struct passwd *owner = getpwuid(st->st_uid);
	const struct group *group = getgrgid(st->st_gid);

	return json_pack("{s:i, s:s*, s:s*, s:b}", "mode", (int)(st->st_mode & 0777), "owner",
	                 owner != NULL ? owner->pw_name : NULL, "group", group != NULL ? group->gr_name : NULL,
	                 "is_directory", S_ISDIR(st->st_mode));
}

/* access() does not consider the sandbox. False with errno. */
static bool can_open_host_file(const char *path, const struct stat *st)
{
	int fd;

	if (!S_ISREG(st->st_mode) && !S_ISDIR(st->st_mode))
		return access(path, R_OK) == 0;
	fd = open(path, O_RDONLY | O_CLOEXEC);
	return fd >= 0 && close(fd) == 0;
}

/* Links are followed, because certificates are often links into an ACME client's directory. */
static void bundle_path(struct bundling *b, const char *path, unsigned depth)
{
	struct dirent **entries = NULL;
	struct stat st;
	json_t *file;
	int count = 0;

	if (b->why.kind != FAULT_NONE || json_object_get(b->files, path) != NULL)
		return;
	if (stat(path, &st) != 0 || !can_open_host_file(path, &st)) {
		if (errno != ENOENT)
			(void)json_object_set_new(b->forbidden, path, json_true());
		return;
	}
	if (!S_ISREG(st.st_mode) && !S_ISDIR(st.st_mode))
		return;
	if (json_object_set_new(b->files, path, file = describe_host_file(&st)) != 0)
		(void)fault_set(&b->why, FAULT_OPERATOR, "%s: the name is not valid UTF-8", path);
	else if (st.st_dev == b->key_file.st_dev && st.st_ino == b->key_file.st_ino)
		registry_set_flag(file, "is_key", true);
	else if (S_ISREG(st.st_mode))
		bundle_content(b, path, &st, file);
	else if (depth > 0 && (count = scandir(path, &entries, NULL, alphasort)) < 0)
		(void)fault_errno(&b->why, FAULT_OPERATOR, errno, "%s", path);
	for (int i = 0; i < count; i++) {
		if (strcmp(entries[i]->d_name, ".") != 0 && strcmp(entries[i]->d_name, "..") != 0)
			bundle_path(b, arena_printf(b->arena, "%s/%s", path, entries[i]->d_name), depth - 1);
		free(entries[i]);
	}
	free(entries);
}

static void bundle_config(void *arg, const struct config *c)
{
	struct bundling *b = arg;
	const char *daemon = config_is_set(c, "mupdate_listen") ? "mupdate" : config_string(c, "member");

	if (daemon != NULL && !config_is_set(c, "frontend_config"))
		(void)json_object_set_new(b->daemons, config_path(c), json_string(daemon));
	for (const struct config_line *l = config_first_line(c); l != NULL; l = l->next) {
		bundle_path(b, l->path, 0);
		(void)json_object_set_new(json_object_get(b->files, l->path), "is_config", json_true());
		if ((l->verdict == CONFIG_TAKEN || l->verdict == CONFIG_TRANSLATED) &&
		    config_key_has(config_key_of(bytes_of(l->name)), KEY_HOST_FILE) && l->value[0] != '\0')
			bundle_path(b, backup_settings_absolute(l->value, b->arena), MAX_BUNDLE_DEPTH);
	}
}

/* Returns the directory of the configuration PATH. NULL with WHY. */
static const char *collect_host_files(struct bundling *b, const char *path, struct fault *why)
{
	static const char *const drop_ins[] = { INSTALLED_DROP_IN("frontend"), INSTALLED_DROP_IN("queue"),
		                                INSTALLED_DROP_IN("mupdate"), INSTALLED_DROP_IN("etcd") };
	char real[PATH_MAX], installed[PATH_MAX];
	struct config *own;

	if (realpath(dirname(arena_str(b->arena, bytes_of(path))), real) == NULL) {
		(void)fault_errno(why, FAULT_OPERATOR, errno, "%s", path);
		return NULL;
	}
	path = arena_printf(b->arena, "%s/%s", real, basename(arena_str(b->arena, bytes_of(path))));
	if ((own = config_read(path, why)) == NULL)
		return NULL;
	bundle_path(b, real,
	            realpath(installed_dir(), installed) != NULL && strcmp(real, installed) == 0 ? MAX_BUNDLE_DEPTH
	                                                                                         : 0);
	for (size_t i = 0; strcmp(real, INSTALLED_DIR) == 0 && i < sizeof(drop_ins) / sizeof(drop_ins[0]); i++)
		bundle_path(b, drop_ins[i], 0);
	backup_settings_each_sibling(path, bundle_config, b);
	bundle_config(b, own);
	config_free(&own);
	*why = b->why;
	return b->why.kind == FAULT_NONE ? arena_str(b->arena, bytes_of(real)) : NULL;
}

/* Take the forbidden files from the PREVIOUS bundle. Returns one that it lacks, or NULL. */
static const char *carry_forbidden_files(struct bundling *b, const json_t *previous)
{
	const char *forbidden, *path, *unsaved = NULL;
	json_t *value, *file;

	json_object_foreach (b->forbidden, forbidden, value) {
		const size_t length = strlen(forbidden);

		json_object_foreach (json_object_get(previous, "files"), path, file) {
			if (strncmp(path, forbidden, length) == 0 && (path[length] == '\0' || path[length] == '/'))
				(void)json_object_set(b->files, path, file);
		}
		if (json_object_get(b->files, forbidden) == NULL)
			unsaved = forbidden;
	}
	return unsaved;
}

/* A daemon cannot read the configurations of other accounts. Their daemons are taken from the PREVIOUS bundle, and so
 * are all files that may still exist, because those configurations may name them. */
static void carry_other_daemons(struct bundling *b, const json_t *previous)
{
	bool has_others = false;
	const char *path;
	json_t *value;

	json_object_foreach (json_object_get(previous, "daemons"), path, value) {
		if (json_object_get(b->forbidden, path) != NULL) {
			(void)json_object_set(b->daemons, path, value);
			has_others = true;
		}
	}
	json_object_foreach (has_others ? json_object_get(previous, "files") : NULL, path, value) {
		if (json_object_get(b->files, path) == NULL && (access(path, F_OK) == 0 || errno != ENOENT))
			(void)json_object_set(b->files, path, value);
		else if (json_get_flag(value, "is_config"))
			(void)json_object_set_new(json_object_get(b->files, path), "is_config", json_true());
	}
}

/* A round may save its files after its mail. They get the time at which it began, so that --until finds both. */
static uint64_t date_bundle(uint64_t round)
{
	const uint64_t now = (uint64_t)clock_wall_s(), began = backup_round_time(round);

	return began <= now && now - began <= MAX_BUNDLE_DELAY_S ? began : now;
}

/* Of two concurrent bundles, the one that was read completely sorts last. */
static bool store_bundle(struct repository *r, const char *folder, const struct repository_listing *earlier,
                         const json_t *bundle, bool is_complete, uint64_t time, struct fault *why)
{
	const uint64_t keep = config_number(r->config, "backup_keep_s");
	const uint64_t last = earlier->count > 0
	                              ? strtoull(earlier->at[earlier->count - 1].name + strlen(folder), NULL, 10)
	                              : 0;
	bool ok = repository_write_json(r,
	                                arena_printf(&r->arena, "%s%010" PRIu64 "-%d-%" PRIu64, folder, last + 1,
	                                             is_complete, time),
	                                bundle, why);

	for (size_t i = 0; ok && r->may_delete && i + HOST_FILES_MIN_KEPT <= earlier->count &&
	                   host_files_time(earlier->at[i + 1].name) + keep < time;
	     i++)
		ok = repository_delete(r, earlier->at[i].name, why);
	return ok;
}

bool host_files_save(struct repository *r, uint64_t round, json_t *outcome, struct fault *why)
{
	json_t *bundle = repository_keep(r,
	                                 json_pack("{s:s, s:{}, s:{}}", "key", repository_key(r), "files", "daemons")),
	       *previous = NULL;
	struct bundling b = { .arena = &r->arena,
		              .files = json_object_get(bundle, "files"),
		              .daemons = json_object_get(bundle, "daemons"),
		              .public_key = config_string(r->config, "backup_public_key"),
		              .forbidden = repository_keep(r, json_object()) };
	const char *host = host_files_name(NULL, &r->arena), *dir, *folder;
	const uint64_t time = date_bundle(round);
	struct repository_listing earlier;

	registry_set_text(outcome, "host", bytes_of(host));
	if (strcmp(config_path(r->config), CONFIG_ENVIRONMENT) == 0)
		return true;
	(void)stat(config_string(r->config, "archive_key_file"), &b.key_file);
	if ((dir = collect_host_files(&b, config_path(r->config), why)) == NULL)
		return false;
	folder = arena_printf(&r->arena, HOSTS_FOLDER "%s/%016" PRIx64 "/", host, entry_hash(bytes_of(dir)));
	if (!repository_list(r, folder, &earlier, why))
		return false;
	if (earlier.count > 0 &&
	    (previous = repository_keep(r, repository_read_json(r, earlier.at[earlier.count - 1].name, why))) == NULL &&
	    why->kind == FAULT_TRANSIENT)
		return false;
	registry_set_text(outcome, "unsaved", bytes_of(carry_forbidden_files(&b, previous)));
	carry_other_daemons(&b, previous);
	(void)json_object_set(outcome, "daemons", b.daemons);
	return json_equal(bundle, previous) ||
	       store_bundle(r, folder, &earlier, bundle, json_object_size(b.forbidden) == 0, time, why);
}
