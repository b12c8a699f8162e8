/* setup_folder.c - write files without losing the operator's changes. FOLDER/.setup/NAME has the SHA-256 of what setup
 * offered as NAME last time, which tells who has changed the file since. It is written after the file, so a run that
 * was interrupted is completed by the next. */
#include <errno.h>
#include <fcntl.h>
#include <grp.h>
#include <openssl/sha.h>
#include <stdio.h>
#include <string.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include "config_proposed.h"
#include "file.h"
#include "rotation.h"
#include "setup_backends.h"
#include "site_files.h"
#include "site_merge.h"
#include "site_roles.h"
#include "site_setup.h"

#define SETUP_FILE_MAX (256u << 20) /* as large as a users_file may be */

bool setup_read(struct setup *s, const char *path, struct bytes *content_r, struct fault *why)
{
	struct buffer text = { 0 };
	bool ok = file_read_all(path, SETUP_FILE_MAX, &text, NULL, why);

	*content_r = arena_adopt(&s->arena, &text);
	return ok;
}

bool setup_exists(const char *path)
{
	return access(path, F_OK) == 0 || errno != ENOENT;
}

bool setup_lock_dir(const char *dir, int *fd_r, struct fault *why)
{
	if (!file_make_dirs(dir, 0700, why) || (*fd_r = file_open(dir, O_RDONLY | O_DIRECTORY, 0, why)) < 0)
		return false;
	return flock(*fd_r, LOCK_EX | LOCK_NB) == 0 || errno != EWOULDBLOCK ||
	       fault_set(why, FAULT_TRANSIENT, "another `roost setup` is running in %s; wait for it", dir);
}

static void close_setup_lock(void *fd)
{
	file_close(fd);
}

void setup_keep_lock(struct setup *s, int fd)
{
	int *kept = arena_alloc(&s->arena, sizeof(*kept));

	*kept = fd;
	arena_on_free(&s->arena, close_setup_lock, kept);
}

const char *setup_site_dir(struct setup *s)
{
	return arena_printf(&s->arena, "%s/setup", installed_dir());
}

bool setup_folder_add(struct setup_folder *f, const char *name, struct bytes content, struct fault *why)
{
	if (f->count == sizeof(f->files) / sizeof(f->files[0]))
		return fault_set(why, FAULT_LIMIT, "%s: a host's folder has at most %zu files", name, f->count);
	f->files[f->count++] = (struct setup_file){ .name = name, .content = content };
	return true;
}

bool setup_folder_copy(struct setup *s, struct setup_folder *f, const char *name, const char *from, struct fault *why)
{
	struct bytes content;

	return setup_read(s, from, &content, why) && setup_folder_add(f, name, content, why);
}

const char *setup_file_path(struct setup *s, const struct setup_folder *f, const struct setup_file *file)
{
	return file->path != NULL ? file->path : arena_printf(&s->arena, "%s/%s", f->path, file->name);
}

static struct bytes content_digest(struct setup *s, struct bytes content)
{
	return bytes_make(SHA256(content.p, content.n, arena_alloc(&s->arena, SHA256_DIGEST_LENGTH)),
	                  SHA256_DIGEST_LENGTH);
}

static const char *digest_path(struct setup *s, const struct setup_folder *f, const struct setup_file *file)
{
	return arena_printf(&s->arena, "%s/.setup/%s", f->path, file->name);
}

bool setup_was_offered(struct setup *s, const struct setup_folder *f, const struct setup_file *file)
{
	struct bytes offered;

	return setup_read(s, digest_path(s, f, file), &offered, NULL) &&
	       bytes_equal(offered, content_digest(s, file->content));
}

static bool is_daemons_file(const struct setup_file *file)
{
	return setting_key_matches("admin.conf backend-*.conf frontend.conf login.conf mupdate.conf", file->name);
}

/* Settings change some lines of these programs' files. */
static bool is_merged_by_lines(const struct setup_file *file)
{
	return setting_key_matches(
		"nginx-https.settings nginx-php.settings php-pool.settings roundcube-config.php rspamd-options.conf",
		file->name);
}

/* A host that has missed some versions, as in maintenance, needs the one that it was offered to merge its edits. That
 * version also shows which keys the operator has edited. */
static bool keeps_offered_version(const struct setup_file *file)
{
	return is_daemons_file(file) || is_merged_by_lines(file);
}

static bool merges_with_offered_version(const struct setup *s, const struct setup_folder *f)
{
	return s->changes_settings || strcmp(f->path, installed_dir()) == 0;
}

static bool merge_setup_file(struct setup *s, const char *path, struct bytes present, struct setup_file *file)
{
	if (is_merged_by_lines(file))
		return site_merge_lines(s, file->previous, present, file->content, &file->merged);
	return site_merge(s, path, file->previous, present, file->content, &file->merged);
}

/* In a host's folder, .setup/NAME.previous would be taken for the digest of NAME.previous. */
const char *setup_offered_path(struct setup *s, const char *dir, const char *name)
{
	return arena_printf(&s->arena, "%s/.setup/%s%s", dir, name,
	                    strcmp(dir, installed_dir()) == 0 ? SITE_PREVIOUS_ENDING : ".offered");
}

static bool compare_setup_file(struct setup *s, const struct setup_folder *f, struct setup_file *file,
                               struct fault *why)
{
	const char *path = setup_file_path(s, f, file);
	struct bytes present, offered;

	file->action = SETUP_NEW;
	if (!setup_exists(path))
		return true;
	if (!setup_read(s, path, &present, why))
		return false;
	(void)setup_read(s, digest_path(s, f, file), &offered, NULL); /* without one the file is the operator's */
	if (keeps_offered_version(file) && merges_with_offered_version(s, f) &&
	    !bytes_equal(offered, content_digest(s, file->previous)))
		(void)setup_read(s, setup_offered_path(s, f->path, file->name), &file->previous, NULL);
	if (bytes_equal(present, file->content))
		file->action = SETUP_SAME;
	else if (bytes_equal(offered, content_digest(s, file->content)))
		file->action = SETUP_EDITED;
	else if (bytes_equal(offered, content_digest(s, present)) ||
	         (s->conflict != SETUP_REPLACE && bytes_equal(offered, content_digest(s, file->previous)) &&
	          merge_setup_file(s, path, present, file)))
		file->action = SETUP_UPDATE;
	else if (file->is_from_settings)
		file->action = SETUP_EDITED;
	else
		file->action = rotation_merge_accounts(s, file, present) ? SETUP_UPDATE : SETUP_BOTH_CHANGED;
	return true;
}

bool setup_folder_compare(struct setup *s, struct setup_folder *f, struct fault *why)
{
	const char *names = "";

	for (struct setup_file *file = f->files; file < f->files + f->count; file++) {
		if (!compare_setup_file(s, f, file, why))
			return false;
		if (file->action == SETUP_BOTH_CHANGED)
			names = arena_printf(&s->arena, "%s %s", names, file->path != NULL ? file->path : file->name);
	}
	return names[0] == '\0' || s->conflict != SETUP_REFUSE ||
	       (s->is_dry_run && strcmp(f->path, INSTALLED_DIR) == 0) ||
	       fault_set(why, FAULT_CLIENT,
	                 "%s: your changes would be lost in%s; add --keep (the new version goes to NAME.new)%s",
	                 f->path, names, s->changes_settings ? "" : " or --replace (yours goes to NAME.old)");
}

struct bytes setup_file_next(const struct setup_file *file)
{
	return file->merged.n > 0 ? file->merged : file->content;
}

bool setup_file_changes(const struct setup *s, const struct setup_file *file)
{
	return file->action == SETUP_NEW || file->action == SETUP_UPDATE ||
	       (file->action == SETUP_BOTH_CHANGED && s->conflict == SETUP_REPLACE);
}

const struct setup_file *setup_folder_find(const struct setup_folder *f, const char *name)
{
	for (const struct setup_file *file = f->files; file < f->files + f->count; file++) {
		if (strcmp(file->name, name) == 0)
			return file;
	}
	return NULL;
}

bool setup_file_outcome(struct setup *s, const struct setup_folder *f, const struct setup_file *file,
                        struct bytes *content_r, struct fault *why)
{
	*content_r = setup_file_next(file);
	return setup_file_changes(s, file) || setup_read(s, setup_file_path(s, f, file), content_r, why);
}

static void release_setup_config(void *config)
{
	struct config *c = config;

	config_free(&c);
}

/* The file that login.conf names may not be installed yet, so its line becomes a comment. */
static struct bytes without_frontend_config(struct setup *s, struct bytes text)
{
	const size_t at = bytes_search(text, BYTES_LIT("\nfrontend_config:"));

	return at == text.n ? text
	                    : bytes_of(arena_printf(&s->arena, "%.*s\n#%.*s", BYTES_FMT(bytes_sub(text, 0, at)),
	                                            BYTES_FMT(bytes_from(text, at + 1))));
}

const struct config *setup_parse_config(struct setup *s, struct bytes text, const char *path, struct fault *why)
{
	struct config *config = config_read_proposed(without_frontend_config(s, text), path, why);

	arena_on_free(&s->arena, release_setup_config, config);
	return config;
}

const struct config *setup_file_config(struct setup *s, const struct setup_folder *f, const struct setup_file *file,
                                       struct fault *why)
{
	struct bytes content;

	if (!setup_file_outcome(s, f, file, &content, why))
		return NULL;
	return setup_parse_config(s, content, setup_file_path(s, f, file), why);
}

static bool give_program_rights(const struct setup_file *file, const char *path, struct fault *why)
{
	const struct group *group = file->group != NULL ? getgrnam(file->group) : NULL;
	const mode_t mode_without_group = file->is_private ? 0600 : 0644;

	if (file->group != NULL && group == NULL)
		return fault_set(why, FAULT_OPERATOR, "%s: this host has no group %s", path, file->group);
	if ((group != NULL && chown(path, (uid_t)-1, group->gr_gid) != 0) ||
	    chmod(path, group != NULL ? 0640 : mode_without_group) != 0)
		return fault_errno(why, FAULT_OPERATOR, errno, "%s: cannot set its group and mode", path);
	return true;
}

/* No daemon needs the administrator's password, or that for the smarthost. */
static bool give_setup_rights(const struct setup_folder *f, const struct setup_file *file, const char *path,
                              struct fault *why)
{
	bool is_public = bytes_has_word(BYTES_LIT("ca.pem cert.pem " ROLES_FRONTEND_CERT " " BACKENDS_CERT),
	                                bytes_of(file->name));
	bool is_shared = f->has_group && !file->is_from_settings &&
	                 !bytes_has_word(BYTES_LIT("admin.conf " SITE_SMARTHOST_FILE), bytes_of(file->name));

	if (file->path != NULL || file->group != NULL)
		return give_program_rights(file, path, why);
	if ((is_shared && chown(path, (uid_t)-1, f->group) != 0) || chmod(path, is_public   ? 0644
	                                                                        : is_shared ? 0640
	                                                                                    : 0600) != 0)
		return fault_errno(why, FAULT_OPERATOR, errno, "%s: cannot set its group and mode", path);
	return true;
}

/* Save the version that does not get the name PATH, beside those that were saved before. */
static bool save_other_version(struct setup *s, const struct setup_folder *f, const struct setup_file *file,
                               const char *path, struct fault *why)
{
	bool keeps = s->conflict == SETUP_KEEP;
	const char *first = arena_printf(&s->arena, "%s.%s", path, keeps ? "new" : "old"), *other = first;

	for (unsigned i = 2; access(other, F_OK) == 0; i++)
		other = arena_printf(&s->arena, "%s%u", first, i);
	if (keeps && !(file_replace(other, file->content, 0600, why) && give_setup_rights(f, file, other, why)))
		return false;
	if (!keeps && rename(path, other) != 0)
		return fault_errno(why, FAULT_OPERATOR, errno, "%s: cannot rename", path);
	(void)printf("%s: %s %s\n", path, keeps ? "kept; merge the changes from" : "your version is saved as", other);
	return true;
}

/* The host needs it to merge the operator's changes. */
static bool keep_previous_version(struct setup *s, const struct setup_folder *f, const struct setup_file *file,
                                  const char *path, struct fault *why)
{
	struct bytes present;

	if ((s->domain == NULL && s->roles == SETUP_ROLES_SHARED) || file->action != SETUP_UPDATE ||
	    strcmp(f->path, installed_dir()) == 0 || !bytes_ends(bytes_of(file->name), BYTES_LIT(".conf")))
		return true;
	return setup_read(s, path, &present, why) &&
	       file_replace(arena_printf(&s->arena, "%s" SITE_PREVIOUS_ENDING, path), present, 0600, why);
}

static bool replace_if_changed(struct setup *s, const char *path, struct bytes content, struct fault *why)
{
	struct bytes present;

	return (setup_read(s, path, &present, NULL) && bytes_equal(present, content)) ||
	       file_replace(path, content, 0600, why);
}

static bool write_setup_file(struct setup *s, const struct setup_folder *f, const struct setup_file *file,
                             struct fault *why)
{
	const char *path = setup_file_path(s, f, file);
	bool changes = setup_file_changes(s, file);

	if (file->action == SETUP_BOTH_CHANGED && !save_other_version(s, f, file, path, why))
		return false;
	if (changes && file->path != NULL &&
	    !file_make_dirs(arena_str(&s->arena, bytes_make(path, bytes_rfind(bytes_of(path), '/'))), 0755, why))
		return false;
	if (changes && !keep_previous_version(s, f, file, path, why))
		return false;
	if (file->is_from_settings && file->path != NULL && file->action != SETUP_NEW) {
		if (changes && !site_files_replace(s, file, why))
			return false;
		return replace_if_changed(s, digest_path(s, f, file), content_digest(s, file->content), why);
	}
	if (changes && !file_replace(path, setup_file_next(file), 0600, why))
		return false;
	/* A role's account must also read a file that the operator has edited. */
	if ((changes || file->action == SETUP_SAME || (file->path == NULL && file->group != NULL)) &&
	    !give_setup_rights(f, file, path, why))
		return false;
	return (!keeps_offered_version(file) ||
	        replace_if_changed(s, setup_offered_path(s, f->path, file->name), file->content, why)) &&
	       replace_if_changed(s, digest_path(s, f, file), content_digest(s, file->content), why);
}

static void print_files_with(struct setup *s, const struct setup_folder *f, enum setup_action action, const char *what)
{
	const char *names = "";

	for (size_t i = 0; i < f->count; i++) {
		if (f->files[i].action == action && f->files[i].path != NULL)
			(void)printf("%s %s\n", what, f->files[i].path);
		else if (f->files[i].action == action)
			names = arena_printf(&s->arena, "%s %s", names, f->files[i].name);
	}
	if (names[0] != '\0')
		(void)printf("%s: %s%s\n", f->path, what, names);
}

bool setup_folder_write(struct setup *s, const struct setup_folder *f, struct fault *why)
{
	if (!file_make_dirs(arena_printf(&s->arena, "%s/.setup", f->path), 0700, why))
		return false;
	for (size_t i = 0; i < f->count; i++) {
		if (!write_setup_file(s, f, &f->files[i], why))
			return false;
	}
	if (s->is_dry_run || ((s->follows || s->changes_hosts) && strcmp(f->path, INSTALLED_DIR) != 0))
		return true;
	print_files_with(s, f, SETUP_NEW, "wrote");
	print_files_with(s, f, SETUP_UPDATE, "updated");
	print_files_with(s, f, SETUP_EDITED, "kept your");
	return true;
}

bool setup_folder_drop_roles(struct setup *s, const struct setup_folder *f, struct fault *why)
{
	struct installed_file *c = NULL;
	bool ok = installed_list(&s->arena, f->path, &c, why);

	for (; ok && c != NULL; c = c->next) {
		const struct setup_file file = { .name = arena_printf(&s->arena, "%s.conf", c->name) };

		if (setup_folder_find(f, file.name) == NULL && setup_exists(digest_path(s, f, &file)))
			ok = (rename(c->path, arena_printf(&s->arena, "%s.old", c->path)) == 0 ||
			      fault_errno(why, FAULT_OPERATOR, errno, "%s: cannot rename", c->path));
	}
	return ok;
}

static const char *news_marker(struct setup *s, const struct setup_folder *f)
{
	return arena_printf(&s->arena, "%s/.setup/unreported", f->path);
}

bool setup_folder_has_news(struct setup *s, const struct setup_folder *f)
{
	for (size_t i = 0; i < f->count; i++) {
		if (f->files[i].action != SETUP_SAME && f->files[i].action != SETUP_EDITED)
			return true;
	}
	return setup_exists(news_marker(s, f));
}

bool setup_folder_remember_news(struct setup *s, const struct setup_folder *f, struct fault *why)
{
	return !setup_folder_has_news(s, f) ||
	       (file_make_dirs(arena_printf(&s->arena, "%s/.setup", f->path), 0700, why) &&
	        file_replace(news_marker(s, f), BYTES_NONE, 0600, why));
}

void setup_folder_forget_news(struct setup *s, const struct setup_folder *f)
{
	(void)unlink(news_marker(s, f));
}
