/* stored_files.c - keeps the contents of the settings' files in the setup directory, and finds the files that a setting
 * names. */
#include <openssl/sha.h>
#include <string.h>

#include "chars.h"
#include "config_keys.h"
#include "file.h"
#include "site_files.h"
#include "site_programs.h"
#include "site_setup.h"

#define STORED_DIGEST_SIZE 10
#define MAX_NAMED_FILES 16
#define RSPAMD_FILES \
	"/etc/rspamd/local.d/* /etc/rspamd/override.d/* /etc/rspamd/rspamd.local.lua /etc/rspamd/rspamd.conf.local " \
	"/etc/rspamd/rspamd.conf.override"
/* Each host has its own version of these. */
#define HOSTS_OWN_FILES \
	"/etc/ssl/certs/ca-certificates.crt /etc/ssl/*/ssl-cert-snakeoil.* /etc/letsencrypt/* /etc/aliases " \
	"/etc/mailname /etc/hosts /etc/passwd /etc/group /etc/shadow /etc/postfix/main.cf /etc/postfix/master.cf " \
	"/etc/roost/ca.pem /etc/roost/cert.pem /etc/roost/key.pem /etc/roost/*end-cert.pem /etc/roost/*end-key.pem " \
	"/etc/roost/archive.key /etc/roost/smarthost-login /etc/roost/users /etc/roost/daemons /etc/roost/*.conf " \
	"/etc/roost/public/* /etc/roost/setup/* /etc/roost/.setup/*"

#define POSTFIX_KEYS_WITH_PLAIN_PATHS "*file *_files *_domains *networks *_list *_exceptions"
/* The type matters, because a pattern in an inline table, such as /^Subject:/, can end like one. */
#define POSTFIX_TABLES_IN_FILES \
	"*hash:/* *btree:/* *db:/* *dbm:/* *regexp:/* *pcre:/* *cidr:/* *ldap:/* *sql:/* *sqlite:/* *memcache:/*"
/* Postfix itself writes these files. */
#define POSTFIX_KEYS_OF_STATE "postfix.*cache* postfix.address_verify_map postfix.maillog_file"

static bool is_plain_path(const char *path)
{
	const struct bytes text = bytes_of(path);

	if (!bytes_starts(text, BYTES_LIT("/etc/")) || bytes_ends(text, BYTES_LIT("/")))
		return false;
	return chars_are_alnum_or(text, "_-./+@") && strstr(path, "/.") == NULL && strstr(path, "//") == NULL;
}

static bool is_written_by_setup(const char *path)
{
	for (const struct site_program *p = site_programs; p->name != NULL; p++) {
		for (const struct program_file *file = p->files; file->name != NULL; file++) {
			if (strcmp(file->path, path) == 0)
				return true;
		}
	}
	return false;
}

bool site_files_check_path(const char *path, struct fault *why)
{
	if (!is_plain_path(path))
		return fault_set(why, FAULT_CLIENT, "%s is not the plain path of a file below /etc", path);
	if (is_written_by_setup(path))
		return fault_set(why, FAULT_CLIENT, "setup writes %s; for Rspamd, use /etc/rspamd/override.d", path);
	if (setting_key_matches(HOSTS_OWN_FILES, path))
		return fault_set(why, FAULT_CLIENT, "each host has its own %s", path);
	return true;
}

bool site_files_is_rspamds(const char *path)
{
	return setting_key_matches(RSPAMD_FILES, path);
}

static void add_named_file(struct setup *s, const char **paths, struct bytes path)
{
	size_t count = 0;

	while (paths[count] != NULL)
		count++;
	if (count < MAX_NAMED_FILES && !setting_key_matches(HOSTS_OWN_FILES, arena_str(&s->arena, path)))
		paths[count] = arena_str(&s->arena, path);
}

/* Postfix names a table as TYPE:PATH. */
static void add_postfix_tables(struct setup *s, const char **paths, struct bytes value)
{
	for (size_t at; (at = bytes_search(value, BYTES_LIT(":/etc/"))) < value.n;) {
		value = bytes_from(value, at + 1);
		add_named_file(s, paths, bytes_sub(value, 0, chars_span_alnum_or(value, "_-./+@")));
	}
}

/* Take the next entry off *REST, where commas or spaces separate them. NULL: there is none. */
static const char *take_list_entry(struct setup *s, struct bytes *rest)
{
	char *text = arena_str(&s->arena, *rest);
	const size_t start = strspn(text, ", \t");
	const size_t end = start + strcspn(text + start, ", \t");

	*rest = bytes_from(*rest, end);
	text[end] = '\0';
	return end > start ? text + start : NULL;
}

/* A list such as relay_domains can name a file of entries, without a type. */
static void add_postfix_lists(struct setup *s, const char **paths, struct bytes value)
{
	for (const char *entry; (entry = take_list_entry(s, &value)) != NULL;) {
		if (setting_key_matches("/etc/*", entry))
			add_named_file(s, paths, bytes_of(entry));
	}
}

static bool is_uncopied_entry(const char *key, const char *entry)
{
	if (setting_key_matches("/etc/* /usr/share/* *:/etc/* *:/usr/share/* *://* *unix:/* *local:/*", entry))
		return false;
	if (setting_kind_of(key) != SETTING_OF_POSTFIX)
		return setting_key_matches("/* *:/*", entry);
	if (setting_key_matches(POSTFIX_TABLES_IN_FILES " *config_directory*", entry))
		return true;
	return entry[0] == '/' && setting_key_matches(POSTFIX_KEYS_WITH_PLAIN_PATHS, key);
}

const char *site_files_find_uncopied(struct setup *s, const char *key, const char *value)
{
	struct bytes rest = bytes_of(setting_read_value(s, key, value));

	if (setting_key_matches(POSTFIX_KEYS_OF_STATE, key))
		return NULL;
	if (!setting_key_matches(POSTFIX_KEY_PREFIX "* sieve_list-*", key) &&
	    !config_key_has(config_key_of(bytes_of(key)), KEY_COPIED_FILE))
		return NULL;
	if (setting_key_matches("sieve_list-*", key))
		rest = bytes_from(rest, bytes_find(rest, ' ')); /* the first word is the list's name */
	for (const char *entry; (entry = take_list_entry(s, &rest)) != NULL;) {
		if (is_uncopied_entry(key, entry))
			return entry;
	}
	return NULL;
}

const char *const *site_files_named_by(struct setup *s, const char *key, const char *value)
{
	const char **paths = arena_zalloc(&s->arena, (MAX_NAMED_FILES + 1) * sizeof(*paths));
	const struct bytes read = bytes_of(setting_read_value(s, key, value));
	const size_t list = bytes_search(read, BYTES_LIT(" /etc/"));

	if (setting_kind_of(key) == SETTING_OF_POSTFIX) {
		add_postfix_tables(s, paths, read);
		if (setting_key_matches(POSTFIX_KEYS_WITH_PLAIN_PATHS, key) &&
		    !setting_key_matches(POSTFIX_KEYS_OF_STATE, key))
			add_postfix_lists(s, paths, read);
	} else if (setting_key_matches("sieve_list-*", key) && list < read.n) {
		add_named_file(s, paths, bytes_from(read, list + 1));
	} else if (config_key_has(config_key_of(bytes_of(key)), KEY_COPIED_FILE) &&
	           bytes_starts(read, BYTES_LIT("/etc/"))) {
		add_named_file(s, paths, read);
	}
	return paths;
}

const char *site_files_stored_name(struct setup *s, struct bytes content)
{
	uint8_t digest[SHA256_DIGEST_LENGTH];
	struct buffer name = { 0 };

	buffer_add_str(&name, STORED_FILES_DIR);
	buffer_add_hex(&name, bytes_make(SHA256(content.p, content.n, digest), STORED_DIGEST_SIZE));
	return arena_adopt_str(&s->arena, &name);
}

bool site_files_is_stored_name(const char *name)
{
	const struct bytes digest = bytes_from(bytes_of(name), strnlen(name, strlen(STORED_FILES_DIR)));

	return bytes_starts(bytes_of(name), BYTES_LIT(STORED_FILES_DIR)) && digest.n == 2 * STORED_DIGEST_SIZE &&
	       chars_are_alnum_or(digest, "");
}

struct stored_survey {
	size_t bytes;
	struct setup_list names;
	struct buffer references; /* the texts that may refer to stored files */
};

static void survey_stored_file(void *arg, const char *name, struct bytes content)
{
	struct stored_survey *survey = arg;

	if (site_files_is_stored_name(name) && survey->names.count < SETUP_LIST_MAX) {
		survey->bytes += content.n;
		survey->names.at[survey->names.count++] = name;
	} else if (setting_key_matches("private/settings.* private/edits/*", name)) {
		buffer_add(&survey->references, content);
	}
}

const char *site_files_store(struct setup *s, struct bytes content, struct fault *why)
{
	const char *name = site_files_stored_name(s, content);
	struct stored_survey survey = { 0 };
	const bool is_surveyed = site_copy_walk(s, survey_stored_file, &survey, why);

	(void)arena_adopt(&s->arena, &survey.references);
	if (!is_surveyed)
		return NULL;
	if (setup_list_has(&survey.names, name))
		return name;
	if (survey.bytes + content.n > MAX_STORED_BYTES || survey.names.count == SETUP_LIST_MAX) {
		(void)fault_set(why, FAULT_LIMIT, "the files of the site's settings can have %u KiB together",
		                MAX_STORED_BYTES >> 10);
		return NULL;
	}
	return site_copy_put(s, s->dir, name, content, why) ? name : NULL;
}

bool site_files_is_named(struct setup *s, const char *path)
{
	for (const struct site_setting *x = s->settings->first; x != NULL; x = x->next) {
		for (const char *const *named = site_files_named_by(s, x->key, x->value); *named != NULL; named++) {
			if (strcmp(*named, path) == 0)
				return true;
		}
	}
	return false;
}

void site_files_forget_unnamed(struct setup *s)
{
	for (const struct site_setting *x = s->settings->first; x != NULL; x = x->next) {
		if (setting_kind_of(x->key) != SETTING_OF_FILE || site_files_is_rspamds(x->key))
			continue;
		if (!site_files_is_named(s, x->key))
			settings_put(s, s->settings, &x->scope, x->key, NULL);
	}
}

void site_files_delete_unused(struct setup *s)
{
	struct stored_survey survey = { 0 };
	const bool is_surveyed = site_copy_walk(s, survey_stored_file, &survey, NULL);
	const struct bytes references = arena_adopt(&s->arena, &survey.references);

	for (size_t i = 0; is_surveyed && i < survey.names.count; i++) {
		if (bytes_search(references, bytes_of(survey.names.at[i])) == references.n)
			(void)file_remove_in(s->dir, survey.names.at[i], NULL);
	}
}
