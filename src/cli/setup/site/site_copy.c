/* site_copy.c - copies of the setup directory. Each host of a site gets one with its invitation.
 *
 * In the text of a copy, each line has the path of a file and its content in base64. */
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#include "base64.h"
#include "file.h"
#include "partition_files.h"
#include "site_setup.h"

#define COPY_MAX_DEPTH 4 /* hosts/HOST/.setup/NAME */

struct copy_walk {
	site_copy_fn *fn;
	void *arg;
};

/* Names with white space are not setup's own. */
static int is_copied_entry(const struct dirent *entry)
{
	return strcmp(entry->d_name, ".") != 0 && strcmp(entry->d_name, "..") != 0 &&
	       strpbrk(entry->d_name, " \n") == NULL;
}

static bool walk_setup_entry(struct setup *s, const char *name, unsigned depth, const struct copy_walk *to,
                             struct fault *why);

static bool walk_setup_directory(struct setup *s, const char *prefix, unsigned depth, const struct copy_walk *to,
                                 struct fault *why)
{
	const char *path = arena_printf(&s->arena, "%s/%s", s->dir, prefix);
	struct dirent **entries;
	const int count = scandir(path, &entries, is_copied_entry, alphasort);
	bool ok = true;

	if (count < 0)
		return errno == ENOENT || fault_errno(why, FAULT_OPERATOR, errno, "%s: cannot read", path);
	for (int i = 0; i < count; i++) {
		ok = ok && walk_setup_entry(s, arena_printf(&s->arena, "%s%s", prefix, entries[i]->d_name), depth + 1,
		                            to, why);
		free(entries[i]);
	}
	free(entries);
	return ok;
}

/* A link is left out: the operator may keep the CA's key elsewhere. */
static bool walk_setup_entry(struct setup *s, const char *name, unsigned depth, const struct copy_walk *to,
                             struct fault *why)
{
	const char *path = arena_printf(&s->arena, "%s/%s", s->dir, name);
	struct bytes content;
	struct stat st;

	if (lstat(path, &st) != 0)
		return fault_errno(why, FAULT_OPERATOR, errno, "%s: cannot read", path);
	if (S_ISDIR(st.st_mode) && depth < COPY_MAX_DEPTH)
		return walk_setup_directory(s, arena_printf(&s->arena, "%s/", name), depth, to, why);
	if (!S_ISREG(st.st_mode))
		return true;
	if (!setup_read(s, path, &content, why))
		return false;
	to->fn(to->arg, name, content);
	return true;
}

bool site_copy_walk(struct setup *s, site_copy_fn *fn, void *arg, struct fault *why)
{
	return walk_setup_directory(s, "", 0, &(struct copy_walk){ fn, arg }, why);
}

static void pack_setup_file(void *text, const char *name, struct bytes content)
{
	buffer_addf(text, "%s ", name);
	base64_encode(text, content);
	buffer_add_u8(text, '\n');
}

bool site_copy_pack(struct setup *s, struct bytes *text_r, struct fault *why)
{
	struct buffer text = { 0 };
	const bool ok = site_copy_walk(s, pack_setup_file, &text, why);

	*text_r = arena_adopt(&s->arena, &text);
	return ok;
}

bool site_copy_put(struct setup *s, const char *dir, const char *name, struct bytes content, struct fault *why)
{
	const char *path = arena_printf(&s->arena, "%s/%s", dir, name);

	if (strstr(arena_printf(&s->arena, "/%s/", name), "/../") != NULL)
		return fault_set(why, FAULT_CLIENT, "the copy of the setup directory is damaged");
	return file_make_dirs(arena_str(&s->arena, bytes_make(path, bytes_rfind(bytes_of(path), '/'))), 0700, why) &&
	       file_replace(path, content, 0600, why);
}

static bool unpack_setup_file(struct setup *s, const char *dir, char *line, struct fault *why)
{
	const char *name = strsep(&line, " ");
	struct buffer content = { 0 };
	const bool ok = line != NULL && base64_decode(&content, bytes_of(line))
	                        ? site_copy_put(s, dir, name, buffer_bytes(&content), why)
	                        : fault_set(why, FAULT_CLIENT, "the copy of the setup directory is damaged");

	buffer_fini(&content);
	return ok;
}

static bool unpack_setup_directory(struct setup *s, const char *dir, struct bytes text, struct fault *why)
{
	char *rest = arena_str(&s->arena, text);

	for (char *line; (line = strsep(&rest, "\n")) != NULL;) {
		if (line[0] != '\0' && !unpack_setup_file(s, dir, line, why))
			return false;
	}
	return true;
}

static bool have_same_plan(struct setup *s, const char *a, const char *b)
{
	struct bytes first, second;

	return setup_read(s, arena_printf(&s->arena, "%s/plan", a), &first, NULL) &&
	       setup_read(s, arena_printf(&s->arena, "%s/plan", b), &second, NULL) && bytes_equal(first, second);
}

/* Only the original creates the first user, so the copy counts as finished. The directories are exchanged in one step,
 * and the new one is locked before. */
static bool replace_setup_directory(struct setup *s, struct bytes text, struct fault *why)
{
	const char *next = SETUP_SITE_DIR ".new", *old = SETUP_SITE_DIR ".old";
	int lock = -1;

	if (!store_remove_tree(next, COPY_MAX_DEPTH, why) || !unpack_setup_directory(s, next, text, why) ||
	    !file_replace(SETUP_SITE_DIR ".new/private/finished", BYTES_NONE, 0600, why) ||
	    !setup_lock_dir(next, &lock, why) || !file_make_dirs(SETUP_SITE_DIR, 0700, why))
		return false;
	setup_keep_lock(s, lock);
	if (renameat2(AT_FDCWD, next, AT_FDCWD, SETUP_SITE_DIR, RENAME_EXCHANGE) != 0)
		return fault_errno(why, FAULT_OPERATOR, errno, "%s: cannot replace", SETUP_SITE_DIR);
	(void)printf(SETUP_SITE_DIR ": has a copy of the site's plan and keys\n");
	if (!setup_exists(SETUP_SITE_DIR ".new/plan") || have_same_plan(s, next, SETUP_SITE_DIR))
		return store_remove_tree(next, COPY_MAX_DEPTH, why);
	return store_remove_tree(old, COPY_MAX_DEPTH, why) &&
	       (rename(next, old) == 0 || fault_errno(why, FAULT_OPERATOR, errno, "%s: cannot rename", next));
}

/* A host that invites itself keeps its original. */
bool site_copy_install(struct setup *s, struct bytes text, struct fault *why)
{
	struct bytes present;

	return site_copy_pack(s, &present, why) &&
	       (bytes_equal(present, text) || replace_setup_directory(s, text, why)) && setup_schedule_renewal(s, why);
}

static void remove_temporary_copy(void *path)
{
	(void)store_remove_tree(path, COPY_MAX_DEPTH, &(struct fault){ 0 });
}

bool site_copy_enter(struct setup *s, struct fault *why)
{
	char *path = arena_printf(&s->arena, "/run/roost-setup.XXXXXX");
	struct bytes text;

	if (!site_copy_pack(s, &text, why))
		return false;
	if (mkdtemp(path) == NULL)
		return fault_errno(why, FAULT_OPERATOR, errno, "%s: cannot create", path);
	arena_on_free(&s->arena, remove_temporary_copy, path);
	s->dir = path;
	return unpack_setup_directory(s, path, text, why);
}
