/* site_settings.h - the site's settings: one file of keys in the setup directory, which all hosts share. Setup writes
 * each setting into the files of the daemons and programs that use it (docs/internals/settings.md). The rules of
 * setup_private.h apply. */
#ifndef ROOST_CLI_SITE_SETTINGS_H
#define ROOST_CLI_SITE_SETTINGS_H

#include "new_site_rules.h"
#include "setup_private.h"

#define SITE_SETTINGS_FILE "private/settings.conf"
/* This value removes setup's own line, so that the daemon's default applies. */
#define SETTING_DEFAULT "(default)"
/* In a daemon's file, the lines from the settings follow this one. */
#define SETTINGS_HEADING "# The site's settings. Change them with `roost config set`.\n"
#define POSTFIX_KEY_PREFIX "postfix."
#define WEBMAIL_KEY_PREFIX "webmail."
#define MAX_SETTING_BYTES 4096

/* A member that is NULL does not restrict the scope. ROLE is that of an installed_file. */
struct setting_scope {
	const char *role, *server, *host;
};

struct site_setting {
	struct site_setting *next;
	struct setting_scope scope;
	const char *key;
	const char *value; /* as a daemon's file has it; of a file, its name in the setup directory */
	bool is_storage;   /* it comes from `roost setup --backups`, and is stored in a file of its own */
};

struct site_settings {
	struct site_setting *first;
};

enum setting_kind {
	SETTING_OF_ROOST,
	SETTING_OF_POSTFIX, /* postfix.PARAMETER, or postfix.SERVICE/TYPE */
	SETTING_OF_WEBMAIL, /* webmail.OPTION */
	SETTING_OF_FILE,    /* the key is an absolute path */
};

/* site_settings.c: reading, changing and writing. */

/* Parse TEXT without checking its keys. PATH is for messages. */
struct site_settings *settings_parse(struct setup *s, struct bytes text, const char *path, struct fault *why);
/* The text that settings_parse() reads. */
struct bytes settings_text(struct setup *s, const struct site_settings *all);
/* The setting of KEY with exactly this scope, or NULL. */
struct site_setting *settings_find(const struct site_settings *all, const struct setting_scope *scope, const char *key);
/* Set KEY in SCOPE, or remove it if VALUE is NULL. */
void settings_put(struct setup *s, struct site_settings *all, const struct setting_scope *scope, const char *key,
                  const char *value);
bool setting_scopes_equal(const struct setting_scope *a, const struct setting_scope *b);
/* Such as "site" or "host b.example.org role frontend". */
const char *setting_scope_text(struct setup *s, const struct setting_scope *scope);

/* Read and check the directory's file, which may be missing, and make the result S->settings. */
bool site_settings_read(struct setup *s, struct fault *why);
/* Write S->settings. */
bool site_settings_write(struct setup *s, struct fault *why);
/* Read the file, after creating it with RULES_SETTINGS if the site is new. */
bool site_settings_provide(struct setup *s, struct fault *why);
/* Check and store KEY for the whole site, and remove its settings for roles. A VALUE of NULL removes it. */
bool site_settings_set(struct setup *s, const char *key, const char *value, struct fault *why);
/* The value of KEY for the whole site, or NULL. */
const char *site_settings_value(struct setup *s, const char *key);
/* Give the settings and the stored edits of the host OLD to NEW, or remove them if that is NULL. */
bool site_settings_move_host(struct setup *s, const char *old, const char *new, struct fault *why);

/* setting_keys.c: the keys and values that a setting can have. */

enum setting_kind setting_kind_of(const char *key);
/* Whether KEY matches one of the shell PATTERNS, which spaces separate. */
bool setting_key_matches(const char *patterns, const char *key);
/* Check X, and give its key and value their usual spelling. *WARNING_R is NULL, or a doubt about the value. */
bool setting_check(struct setup *s, struct site_setting *x, const char **warning_r, struct fault *why);
/* The same for the key alone. */
bool setting_check_key(struct setup *s, struct site_setting *x, struct fault *why);
/* NAME as the table of keys spells it. */
const char *setting_usual_key(struct setup *s, const char *name);
/* The value that a daemon reads from the line "KEY: WRITTEN". */
const char *setting_read_value(struct setup *s, const char *key, const char *written);
/* The reverse: VALUE, in quotes if a daemon would otherwise cut it. */
const char *setting_written_value(struct setup *s, const char *key, const char *value);
/* Whether the words of KEY are added to those that setup needs. */
bool setting_adds_words(const char *key);
/* Whether the value must not be shown. */
bool setting_is_secret(const char *key, const char *value);
/* The same for an option of Postfix or Roundcube, as far as its name and its value tell. */
bool setting_is_secret_of_program(const char *key, const char *value);

/* setting_places.c: which setting applies to which file. */

/* A daemon's file. Postfix and the other programs of a host have the place of its frontend. */
struct setting_place {
	enum site_file file;
	const char *host;
	const char *server; /* of a backend */
	const char *name;   /* of the file */
};

/* The role of FILE, and the reverse, which is 0 for an unknown one. */
const char *setting_role_name(enum site_file file);
enum site_file setting_role_file(const char *role);
/* The files of all hosts. The last element has no host. */
const struct setting_place *setting_places(struct setup *s);
/* The kinds of files that get X, as a set of enum site_file. */
unsigned setting_files_of(struct setup *s, const struct site_setting *x);
bool setting_reaches(struct setup *s, const struct site_setting *x, const struct setting_place *place);
/* The most specific setting of KEY that reaches PLACE, or NULL. */
const struct site_setting *setting_at(struct setup *s, const struct setting_place *place, const char *key);
/* TEXT has setup's own version of the file PLACE. Put the settings in the place of its lines. */
void settings_add_to_config(struct setup *s, const struct setting_place *place, struct buffer *text);

#endif
