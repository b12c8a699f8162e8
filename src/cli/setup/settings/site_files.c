/* site_files.c - carries the files of the settings in a host's folder, and installs and removes them on the host. */
#include "site_files.h"

#include <errno.h>
#include <grp.h>
#include <openssl/sha.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "config_keys.h"
#include "file.h"

#define MAX_SITE_FILES 48 /* of one host */
#define NO_GROUP "-"
#define NAME_DIGEST_SIZE 6

/* A line of SITE_FILES_LIST. */
struct listed_file {
	const char *name, *group, *path;
};

const char *site_files_name(struct setup *s, const char *path)
{
	uint8_t digest[SHA256_DIGEST_LENGTH];
	struct buffer name = { 0 };

	buffer_add_str(&name, "site-");
	buffer_add_hex(&name, bytes_make(SHA256((const uint8_t *)path, strlen(path), digest), NAME_DIGEST_SIZE));
	return arena_adopt_str(&s->arena, &name);
}

/* The last element has no name. */
static const struct listed_file *parse_file_list(struct setup *s, struct bytes text)
{
	struct listed_file *all = arena_zalloc(&s->arena, (MAX_SITE_FILES + 1) * sizeof(*all));

	for (struct listed_file *file = all; text.n > 0 && file < all + MAX_SITE_FILES; file++) {
		struct bytes line = bytes_cut(&text, '\n');

		(void)bytes_cut(&line, ' ');
		file->group = arena_str(&s->arena, bytes_cut(&line, ' '));
		file->path = arena_str(&s->arena, line);
		file->name = site_files_name(s, file->path);
	}
	return all;
}

static const struct listed_file *listed_in_folder(struct setup *s, const struct setup_folder *f)
{
	const struct setup_file *list = setup_folder_find(f, SITE_FILES_LIST);

	return parse_file_list(s, list != NULL ? list->content : BYTES_NONE);
}

static const struct listed_file *listed_on_disk(struct setup *s, const char *dir)
{
	struct bytes text = BYTES_NONE;

	(void)setup_read(s, arena_printf(&s->arena, "%s/" SITE_FILES_LIST, dir), &text, NULL);
	return parse_file_list(s, text);
}

static struct setup_file *site_file_of_name(struct setup_folder *f, const char *name)
{
	const struct setup_file *file = setup_folder_find(f, name);

	return file != NULL ? &f->files[file - f->files] : NULL;
}

const struct setup_file *site_files_find(struct setup *s, const struct setup_folder *f, const char *path)
{
	return setup_folder_find(f, site_files_name(s, path));
}

bool site_files_add_one(struct setup *s, struct setup_folder *f, const char *path, const char *group,
                        struct bytes content, struct fault *why)
{
	const char *name = site_files_name(s, path);
	struct setup_file *list;

	if (listed_in_folder(s, f)[MAX_SITE_FILES - 1].name != NULL)
		return fault_set(why, FAULT_LIMIT, "%s: a host gets at most %d files from the settings", path,
		                 MAX_SITE_FILES);
	if (setup_folder_find(f, SITE_FILES_LIST) == NULL && !setup_folder_add(f, SITE_FILES_LIST, BYTES_NONE, why))
		return false;
	list = site_file_of_name(f, SITE_FILES_LIST);
	list->content = bytes_of(arena_printf(&s->arena, "%.*s%s %s %s\n", BYTES_FMT(list->content), name,
	                                      group != NULL ? group : NO_GROUP, path));
	return setup_folder_add(f, name, content, why);
}

/* The readers of a file on one host. */
struct file_readers {
	unsigned files;       /* of enum site_file */
	bool has_private_key; /* a certificate can share a file with its key */
	bool is_secret, is_postfixs, is_roosts;
};

static void add_readers_at(struct setup *s, const struct setting_place *place, const char *path,
                           struct file_readers *readers)
{
	const unsigned secret_rules = KEY_LOGIN_ONLY | (readers->has_private_key ? KEY_MOVED_TO_LOGIN : 0);

	for (const struct site_setting *x = s->settings->first; x != NULL; x = x->next) {
		if (setting_at(s, place, x->key) != x)
			continue;
		for (const char *const *named = site_files_named_by(s, x->key, x->value); *named != NULL; named++) {
			if (strcmp(*named, path) != 0)
				continue;
			readers->files |= place->file;
			readers->is_secret |= config_key_has(config_key_of(bytes_of(x->key)), secret_rules);
			readers->is_postfixs |= setting_kind_of(x->key) == SETTING_OF_POSTFIX;
			readers->is_roosts |= setting_kind_of(x->key) == SETTING_OF_ROOST;
		}
	}
}

/* roost.sysusers has the members of the groups. */
static const char *group_of_readers(const struct setup *s, const struct file_readers *readers)
{
	if (readers->is_postfixs && !readers->is_roosts)
		return "postfix";
	if (readers->files == SITE_FILE_BACKEND)
		return "roost";
	if (!readers->is_secret)
		return NULL;
	if (s->roles != SETUP_ROLES_SEPARATE)
		return "roost";
	return (readers->files & SITE_FILE_BACKEND) != 0 ? "roost-backup" : "roost-login";
}

static bool add_stored_file(struct setup *s, struct setup_folder *f, const char *host, const struct site_setting *x,
                            struct fault *why)
{
	struct file_readers readers = { 0 };
	const char *group = "_rspamd";
	struct bytes content;

	if (!setup_read(s, arena_printf(&s->arena, "%s/%s", s->dir, x->value), &content, why))
		return fault_context(why, "the site's copy of %s", x->key);
	readers.has_private_key = bytes_search(content, BYTES_LIT("PRIVATE KEY-----")) < content.n;
	if (!site_files_is_rspamds(x->key)) {
		for (const struct setting_place *place = setting_places(s); place->host != NULL; place++) {
			if (strcmp(place->host, host) == 0)
				add_readers_at(s, place, x->key, &readers);
		}
		if (readers.files == 0)
			return true;
		group = group_of_readers(s, &readers);
	} else if (!setup_list_has(&s->frontends, host)) {
		return true;
	}
	if (group == NULL && readers.has_private_key)
		return fault_set(why, FAULT_CLIENT,
		                 "%s would be public on the hosts, but has a private key; use a file without it",
		                 x->key);
	return site_files_add_one(s, f, x->key, group, content, why);
}

bool site_files_add(struct setup *s, struct setup_folder *f, const char *host, struct fault *why)
{
	const struct setting_place programs = { .file = SITE_FILE_FRONTEND, .host = host };

	for (const struct site_setting *x = s->settings->first; x != NULL; x = x->next) {
		if (setting_kind_of(x->key) != SETTING_OF_FILE || setting_at(s, &programs, x->key) != x)
			continue;
		if (!add_stored_file(s, f, host, x, why))
			return false;
	}
	return true;
}

bool site_files_load(struct setup *s, struct setup_folder *f, const char *from, struct fault *why)
{
	for (const struct listed_file *file = listed_on_disk(s, from); file->name != NULL; file++) {
		const char *group = strcmp(file->group, NO_GROUP) != 0 ? file->group : NULL;
		struct bytes content;

		if (!setup_read(s, arena_printf(&s->arena, "%s/%s", from, file->name), &content, why))
			return false;
		if (!site_files_add_one(s, f, file->path, group, content, why))
			return false;
	}
	return true;
}

/* A folder that $ROOST_CONFIG_DIR names changes nothing outside itself. NULL: the file stays in the folder. */
static const char *place_on_host(struct setup *s, const struct setup_folder *f, const char *path)
{
	if (strcmp(f->path, INSTALLED_DIR) == 0)
		return path;
	if (strcmp(f->path, installed_dir()) != 0 || !bytes_starts(bytes_of(path), BYTES_LIT(INSTALLED_DIR "/")))
		return NULL;
	return arena_printf(&s->arena, "%s%s", f->path, path + strlen(INSTALLED_DIR));
}

/* A file of a program that this host lacks stays in the folder, where only root can read it. */
void site_files_place(struct setup *s, struct setup_folder *f, bool has_programs)
{
	for (const struct listed_file *listed = listed_in_folder(s, f); listed->name != NULL; listed++) {
		struct setup_file *file = site_file_of_name(f, listed->name);
		const bool has_group = strcmp(listed->group, NO_GROUP) != 0;
		const bool is_programs = has_group && !bytes_starts(bytes_of(listed->group), BYTES_LIT("roost"));

		file->is_from_settings = true;
		if (is_programs && (!has_programs || getgrnam(listed->group) == NULL))
			continue;
		file->path = place_on_host(s, f, listed->path);
		file->is_private = has_group;
		if (file->path != NULL && has_group && f->has_group)
			file->group = listed->group;
	}
}

bool site_files_need_restart(struct setup *s, const struct setup_folder *f, const struct setup_file *config)
{
	for (struct bytes rest = setup_file_next(config); rest.n > 0;) {
		const struct bytes line = bytes_cut(&rest, '\n');
		const size_t colon = bytes_find(line, ':');
		const struct setup_file *named;

		if (colon == line.n || !config_key_has(config_key_of(bytes_sub(line, 0, colon)), KEY_RESTART))
			continue;
		named = site_files_find(s, f, arena_str(&s->arena, bytes_trim(bytes_from(line, colon + 1))));
		/* The operator may have changed the original, which is then the same already. */
		if (named != NULL && named->action != SETUP_EDITED && !setup_was_offered(s, f, named))
			return true;
	}
	return false;
}

/* Rspamd would continue to read its file. The file that a key has named may be the operator's original. */
static bool remove_installed_file(struct setup *s, const struct setup_folder *f, const struct listed_file *listed,
                                  const char *path, struct fault *why)
{
	struct setup_file file = { .name = listed->name };

	if (!setup_read(s, path, &file.content, NULL))
		return true;
	if (setting_key_matches(COPIED_FILES_DIR "* */roost/*site.*", listed->path))
		return unlink(path) == 0 || fault_errno(why, FAULT_OPERATOR, errno, "%s: cannot remove", path);
	if (!site_files_is_rspamds(path) || !setup_was_offered(s, f, &file))
		return true;
	if (rename(path, arena_printf(&s->arena, "%s.old", path)) != 0)
		return fault_errno(why, FAULT_OPERATOR, errno, "%s: cannot rename", path);
	(void)printf("%s: is no longer a setting, and is saved as %s.old\n", path, path);
	return true;
}

static bool retire_site_file(struct setup *s, const struct setup_folder *f, const struct listed_file *listed,
                             struct fault *why)
{
	const char *path = place_on_host(s, f, listed->path);

	if (path != NULL && site_files_is_rspamds(path) && !setup_unit_mark(s, "rspamd", why))
		return false;
	if (path != NULL && !remove_installed_file(s, f, listed, path, why))
		return false;
	if (!file_remove_in(f->path, listed->name, why))
		return false;
	return file_remove_in(f->path, arena_printf(&s->arena, ".setup/%s", listed->name), why);
}

bool site_files_retire(struct setup *s, const struct setup_folder *f, struct fault *why)
{
	for (const struct listed_file *listed = listed_on_disk(s, f->path); listed->name != NULL; listed++) {
		if (setup_folder_find(f, listed->name) == NULL && !retire_site_file(s, f, listed, why))
			return false;
	}
	for (const struct setup_file *file = f->files; file < f->files + f->count; file++) {
		if (!file->is_from_settings || file->path == NULL || !site_files_is_rspamds(file->path))
			continue;
		if ((file->action == SETUP_NEW || !setup_was_offered(s, f, file)) && !setup_unit_mark(s, "rspamd", why))
			return false;
	}
	if (setup_folder_find(f, SITE_FILES_LIST) != NULL || !file_exists_in(f->path, SITE_FILES_LIST))
		return true;
	return file_remove_in(f->path, SITE_FILES_LIST, why);
}

/* The replaced version may be an operator's, whose change is being undone. */
bool site_files_replace(struct setup *s, const struct setup_file *file, struct fault *why)
{
	const char *next = arena_printf(&s->arena, "%s.new", file->path);
	struct bytes present;
	struct stat st;

	if (stat(file->path, &st) != 0)
		return fault_errno(why, FAULT_OPERATOR, errno, "%s: cannot read", file->path);
	if (!setup_read(s, file->path, &present, why))
		return false;
	if (!file_replace(arena_printf(&s->arena, "%s.old", file->path), present, 0600, why))
		return false;
	if (!file_replace(next, file->content, 0600, why))
		return false;
	if (chown(next, st.st_uid, st.st_gid) != 0 || chmod(next, st.st_mode & 0666) != 0)
		return fault_errno(why, FAULT_OPERATOR, errno, "%s: cannot set its owner and mode", next);
	return rename(next, file->path) == 0 || fault_errno(why, FAULT_OPERATOR, errno, "%s: cannot rename", next);
}

const char *const *site_files_installed(struct setup *s)
{
	const char **paths = arena_zalloc(&s->arena, (MAX_SITE_FILES + 1) * sizeof(*paths));
	size_t count = 0;

	for (const struct listed_file *listed = listed_on_disk(s, INSTALLED_DIR); listed->name != NULL; listed++)
		paths[count++] = listed->path;
	return paths;
}
