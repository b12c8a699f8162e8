/* backup_settings.c - derived configurations are made by packing settings, of which the first with each name counts. */
#include "backup_settings.h"

#include <dirent.h>
#include <libgen.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>
#include <unistd.h>

#include "alloc.h"
#include "config_keys.h"
#include "config_places.h"
#include "partition_files.h"
#include "registry_txn.h"

#define SCRATCH_DEPTH 8

enum installed_need backup_settings_need(const struct args *a)
{
	struct fault ignored;
	char *path = args_has(a, "-C") || args_has(a, "--murder") ? NULL
	                                                          : installed_for_command(INSTALLED_VIEW, &ignored);
	const bool has_config = path != NULL || args_has(a, "--murder");

	free(path);
	return has_config ? INSTALLED_VIEW : INSTALLED_DEFAULTS;
}

static void note_backup_url(void *has_url, const struct config *c)
{
	if (config_is_set(c, "backup_url") || config_is_set(c, "backup_holders"))
		*(bool *)has_url = true;
}

enum installed_need backup_settings_need_with_url(const struct args *a, enum installed_need need)
{
	struct fault ignored;
	bool keeps_need;
	char *path;

	if (args_has(a, "-C") || args_has(a, "--murder"))
		return need;
	path = installed_for_command(need, &ignored);
	keeps_need = path != NULL;
	if (path == NULL && (path = installed_for_command(INSTALLED_VIEW, &ignored)) != NULL)
		backup_settings_each_sibling(path, note_backup_url, &keeps_need);
	free(path);
	return keeps_need ? need : INSTALLED_DEFAULTS;
}

const char *backup_settings_absolute(const char *path, struct arena *a)
{
	char *here = path[0] == '/' ? NULL : getcwd(NULL, 0);
	const char *absolute = here != NULL ? arena_printf(a, "%s/%s", here, path) : path;

	free(here);
	return absolute;
}

void backup_settings_each_sibling(const char *path, sibling_config_fn *fn, void *arg)
{
	struct arena a = { 0 };
	const char *dir = dirname(arena_str(&a, bytes_of(path)));
	struct dirent **entries = NULL;
	const int count = access(path, F_OK) == 0 ? scandir(dir, &entries, NULL, alphasort) : 0;

	for (int i = 0; i < count; i++) {
		struct config *c = NULL;
		struct fault ignored;

		if (bytes_ends(bytes_of(entries[i]->d_name), BYTES_LIT(".conf")))
			c = config_read(arena_printf(&a, "%s/%s", dir, entries[i]->d_name), &ignored);
		if (c != NULL && (config_is_set(c, "mupdate_server") || config_is_set(c, "mupdate_listen")))
			fn(arg, c);
		config_free(&c);
		free(entries[i]);
	}
	free(entries);
	arena_fini(&a);
}

static void release_derived_config(void *config)
{
	struct config *c = config;

	config_free(&c);
}

/* Frees PACKED. */
static const struct config *derive_config(struct buffer *packed, const struct config *from, struct arena *a)
{
	struct config *c = config_unpack(buffer_bytes(packed), config_path(from));

	buffer_fini(packed);
	arena_on_free(a, release_derived_config, c);
	return c;
}

static void pack_storage_keys(void *packed, const struct config *c)
{
	for (const struct config_key *k = config_keys; k->name != NULL; k++) {
		const struct bytes name = bytes_of(k->name);
		char number[24];

		if (!(bytes_starts(name, BYTES_LIT("archive_")) || bytes_starts(name, BYTES_LIT("backup_")) ||
		      bytes_starts(name, BYTES_LIT("s3_"))) ||
		    !config_is_set(c, k->name))
			continue;
		if (k->type == CONFIG_NUMBER) {
			(void)snprintf(number, sizeof(number), "%llu", (unsigned long long)config_number(c, k->name));
			config_pack_setting(k->name, number, packed);
		} else if (k->type == CONFIG_SWITCH) {
			config_pack_setting(k->name, config_switch(c, k->name) ? "yes" : "no", packed);
		} else if (k->type == CONFIG_WORDS) {
			char *words = bytes_to_str(config_words(c, k->name));

			config_pack_setting(k->name, words, packed);
			free(words);
		} else if (config_string(c, k->name) != NULL) {
			config_pack_setting(k->name, config_string(c, k->name), packed);
		}
	}
}

const struct config *backup_settings_of(const struct config *c, const char *url, const char *key_file, struct arena *a)
{
	struct buffer packed = { 0 };

	if (url != NULL)
		config_pack_setting("backup_url", strstr(url, "://") != NULL ? url : backup_settings_absolute(url, a),
		                    &packed);
	if (key_file != NULL)
		config_pack_setting("archive_key_file", key_file, &packed);
	config_pack(c, &packed);
	if (!config_is_set(c, "backup_url") && !config_is_set(c, "archive_url") && !config_is_set(c, "member"))
		backup_settings_each_sibling(config_path(c), pack_storage_keys, &packed);
	return derive_config(&packed, c, a);
}

const struct config *backup_settings_with_archive(const struct config *c, const char *url, struct arena *a)
{
	struct buffer packed = { 0 };

	config_pack_setting("archive_url", url, &packed);
	config_pack(c, &packed);
	return derive_config(&packed, c, a);
}

static const struct config *config_of_copy(const struct repository *r, struct arena *a)
{
	struct buffer packed = { 0 };

	config_pack_setting("archive_url",
	                    arena_printf(a, "%s%s" REPOSITORY_ARCHIVE, r->url,
	                                 bytes_ends(bytes_of(r->url), BYTES_LIT("/")) ? "" : "/"),
	                    &packed);
	for (const struct config_key *k = config_keys; k->name != NULL; k++) {
		if (bytes_starts(bytes_of(k->name), BYTES_LIT("backup_s3_")) && k->type == CONFIG_STRING &&
		    config_is_set(r->config, k->name))
			config_pack_setting(k->name + strlen("backup_"),
			                    arena_str(a, bytes_of(config_string(r->config, k->name))), &packed);
	}
	if (config_is_set(r->config, "backup_s3_access_key"))
		config_pack_setting("s3_session_token", "", &packed); /* a token belongs to its access key */
	config_pack(r->config, &packed);
	return derive_config(&packed, r->config, a);
}

static void release_opened_archive(void *archive)
{
	struct archive *a = archive;

	archive_close(&a);
}

bool backup_settings_open_archive(const struct config *c, const struct repository *copy_in, struct arena *a,
                                  struct archive **archive_r, struct fault *why)
{
	if (!archive_open(copy_in != NULL ? config_of_copy(copy_in, a) : c, archive_r, why))
		return false;
	arena_on_free(a, release_opened_archive, *archive_r);
	if (*archive_r != NULL)
		object_store_be_patient((*archive_r)->objects);
	return true;
}

struct archive_search {
	const struct config *config;
	const struct backup_point *point;
	struct arena *arena;
	bool is_of_member; /* CONFIG has the archive_url of a member on this host */
	const char *url;   /* that of a member of the point's server */
};

static bool is_member_of(const struct config *c, const struct backup_point *p, struct arena *a)
{
	return config_is_set(c, "member") && config_is_set(c, "servername") &&
	       strcasecmp(repository_name(config_string(c, "servername"), a), p->server) == 0;
}

/* The member that made the backup is preferred, because only its directory has the hold. */
static void note_archive_of_member(void *arg, const struct config *c)
{
	struct archive_search *s = arg;
	const struct bytes url = config_url(c, "archive_url");

	if (url.n == 0 || !config_is_set(c, "member"))
		return;
	s->is_of_member = s->is_of_member || bytes_equal(url, config_url(s->config, "archive_url"));
	if (is_member_of(c, s->point, s->arena) &&
	    (s->url == NULL || strcmp(config_string(c, "member"), json_get_text(s->point->record, "member")) == 0))
		s->url = arena_str(s->arena, url);
}

/* Each member on a host may have its own directory, so the configured one may be that of another server. */
bool backup_settings_open_archive_of(const struct repository *r, const struct backup_point *p, struct arena *a,
                                     struct archive **archive_r, struct fault *why)
{
	struct archive_search s = { .config = r->config, .point = p, .arena = a };

	if (p->has_archive)
		return backup_settings_open_archive(r->config, r, a, archive_r, why);
	if (!is_member_of(r->config, p, a))
		backup_settings_each_sibling(config_path(r->config), note_archive_of_member, &s);
	if (s.is_of_member && s.url != NULL)
		s.config = backup_settings_with_archive(r->config, s.url, a);
	return backup_settings_open_archive(s.config, NULL, a, archive_r, why);
}

static void remove_scratch(void *path)
{
	(void)store_remove_tree(path, SCRATCH_DEPTH, NULL);
}

const char *backup_settings_scratch(struct arena *a, struct fault *why)
{
	const char *tmp = getenv("TMPDIR");
	char *path = arena_printf(a, "%s/roost-restore.XXXXXX", tmp == NULL ? "/var/tmp" : tmp);

	if (mkdtemp(path) == NULL) {
		(void)fault_set(why, FAULT_OPERATOR, "cannot create %s: set TMPDIR to a writable directory", path);
		return NULL;
	}
	arena_on_free(a, remove_scratch, path);
	return path;
}
