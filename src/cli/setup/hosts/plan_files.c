/* plan_files.c - the files of the setup directory that all hosts share, and how two versions of them are merged.
 *
 * Each host writes the folders in hosts/ itself, so only their edited files are shared. A file's content is a string,
 * or an array with its base64 if it is not text. */
#include <errno.h>
#include <openssl/sha.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "base64.h"
#include "file.h"
#include "rotation.h"
#include "site_hosts.h"
#include "site_settings.h"
#include "utf8.h"

/* The CA's key travels only in invitations, so that the operator can keep it elsewhere. */
#define UNSHARED_FILES "private/finished " PLAN_KEY_FILE " " NEXT_PLAN_KEY_FILE
/* They record steps that are done, and change no host's files. */
#define MARKER_FILES \
	"private/backed-up private/converted private/dkim.imported " ROTATION_REQUEST_FILE " " ROTATION_END_FILE
/* A stored file has an effect only through the setting that has its digest. */
#define SETTINGS_RECORD_FILES "private/edits/* private/files/* private/settings.previous private/settings.failure"

struct plan_collection {
	struct setup *setup;
	json_t *files;
};

static json_t *encode_plan_file(struct bytes content)
{
	struct buffer text = { 0 };
	json_t *value;

	if (utf8_valid_prefix(content) == content.n && bytes_find(content, '\0') == content.n)
		return json_stringn(content.n > 0 ? (const char *)content.p : "", content.n);
	base64_encode(&text, content);
	value = json_pack("[s%]", text.p, text.n);
	buffer_fini(&text);
	return value;
}

static struct bytes decode_plan_file(struct setup *s, const json_t *value)
{
	struct buffer content = { 0 };

	if (json_is_string(value))
		return bytes_of(json_string_value(value));
	(void)base64_decode(&content, bytes_of(json_string_value(json_array_get(value, 0))));
	return arena_adopt(&s->arena, &content);
}

/* An edited file comes with the digest of setup's version, so that other hosts also recognize it as edited. */
static void collect_edited_file(struct plan_collection *c, const char *name, struct bytes content)
{
	struct setup *s = c->setup;
	const char *last = strrchr(name, '/');
	const char *digest_name = arena_printf(&s->arena, "%.*s/.setup%s", (int)(last - name), name, last);
	uint8_t digest[SHA256_DIGEST_LENGTH];
	struct bytes offered;

	if (!setup_read(s, arena_printf(&s->arena, "%s/%s", s->dir, digest_name), &offered, NULL) ||
	    bytes_equal(offered, bytes_make(SHA256(content.p, content.n, digest), sizeof(digest))))
		return;
	(void)json_object_set_new(c->files, name, encode_plan_file(content));
	(void)json_object_set_new(c->files, digest_name, encode_plan_file(offered));
}

bool plan_files_is_spare_copy(struct bytes path)
{
	return bytes_ends(path, BYTES_LIT(".old")) || bytes_ends(path, BYTES_LIT("~")) ||
	       bytes_ends(path, BYTES_LIT(".swp"));
}

static void collect_plan_file(void *arg, const char *name, struct bytes content)
{
	struct plan_collection *c = arg;
	const struct bytes path = bytes_of(name);

	if (bytes_starts(path, BYTES_LIT("hosts/")))
		collect_edited_file(c, name, content);
	else if (bytes_has_word(BYTES_LIT("plan ca.pem"), path) ||
	         ((bytes_starts(path, BYTES_LIT("passwords/")) || bytes_starts(path, BYTES_LIT("private/"))) &&
	          !bytes_has_word(BYTES_LIT(UNSHARED_FILES), path) && !plan_files_is_spare_copy(path)))
		(void)json_object_set_new(c->files, name, encode_plan_file(content));
}

json_t *plan_files_read(struct setup *s, struct fault *why)
{
	struct plan_collection c = { .setup = s, .files = setup_keep_json(s, json_object()) };

	return site_copy_walk(s, collect_plan_file, &c, why) ? c.files : NULL;
}

static bool is_same_file(const json_t *a, const json_t *b, const char *name)
{
	const json_t *first = json_object_get(a, name), *second = json_object_get(b, name);

	return first == second || json_equal(first, second);
}

/* Programs write the others, such as certificates and the first user's password, so any host's version will do. */
static bool is_operators_file(const char *name)
{
	if (bytes_starts(bytes_of(name), BYTES_LIT("passwords/")))
		return strchr(name, '@') == NULL;
	return !bytes_starts(bytes_of(name), BYTES_LIT("private/")) ||
	       bytes_has_word(BYTES_LIT(HOST_TABLE_FILE " " ROTATION_FILE " " SITE_SETTINGS_FILE), bytes_of(name));
}

static const char *find_edit_among(json_t *names, const json_t *base, const json_t *local)
{
	const char *name;
	json_t *value;

	json_object_foreach (names, name, value) {
		if (is_operators_file(name) && !is_same_file(base, local, name))
			return name;
	}
	return NULL;
}

const char *plan_files_find_edit(json_t *base, json_t *local)
{
	const char *name = find_edit_among(local, base, local);

	return name != NULL ? name : find_edit_among(base, base, local);
}

/* VALUE is NULL for a file that is removed. */
static bool put_plan_file(struct setup *s, const char *name, const json_t *value, struct fault *why)
{
	if (value != NULL)
		return site_copy_put(s, s->dir, name, decode_plan_file(s, value), why);
	return file_remove_in(s->dir, name, why);
}

bool plan_files_save_old(struct setup *s, const char *name, const json_t *value, struct fault *why)
{
	return put_plan_file(s, arena_printf(&s->arena, "%s.old", name), value, why);
}

bool plan_files_merge(struct setup *s, json_t *base, json_t *next, const char **conflict_r, struct fault *why)
{
	json_t *local = plan_files_read(s, why), *all = setup_keep_json(s, json_object()), *value;
	const char *name;

	*conflict_r = NULL;
	if (local == NULL)
		return false;
	(void)json_object_update(all, base);
	(void)json_object_update(all, next);
	json_object_foreach (all, name, value) {
		if (is_same_file(base, next, name) || is_same_file(local, next, name))
			continue;
		if (is_operators_file(name) && !is_same_file(local, base, name)) {
			*conflict_r = name;
			if (!plan_files_save_old(s, name, json_object_get(local, name), why))
				return false;
		}
		if (!put_plan_file(s, name, json_object_get(next, name), why))
			return false;
	}
	return true;
}

const char *plan_files_effect(struct setup *s, json_t *files)
{
	json_t *effective = setup_keep_json(s, json_object()), *value;
	uint8_t digest[SHA256_DIGEST_LENGTH];
	struct buffer hex = { 0 };
	const char *name;
	char *text;

	json_object_foreach (files, name, value) {
		if (!setting_key_matches(MARKER_FILES " " SETTINGS_RECORD_FILES, name))
			(void)json_object_set(effective, name, value);
	}
	text = json_dumps(effective, JSON_COMPACT | JSON_SORT_KEYS);
	buffer_add_hex(&hex, bytes_make(SHA256((const uint8_t *)text, strlen(text), digest), sizeof(digest)));
	free(text);
	return arena_adopt_str(&s->arena, &hex);
}
