/* program_settings.c - turns the site's settings into files of Postfix, Rspamd and Roundcube. A site without such
 * settings gets exactly the files of the templates. */
#include "program_settings.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "settings_trial.h"
#include "site_files.h"
#include "site_programs.h"
#include "words.h"

#define ATTACHMENT_PERCENT 71
#define INDEXED_TABLE_TYPES "btree cdb dbm hash lmdb"
#define WEBMAIL_INCLUDE "\n// The site's settings, from `roost config set`.\ninclude '" WEBMAIL_SITE_PATH "';\n"

static const struct site_setting *program_setting(struct setup *s, const char *host, const char *key)
{
	return setting_at(s, &(struct setting_place){ .file = SITE_FILE_FRONTEND, .host = host }, key);
}

uint64_t program_settings_max_message(struct setup *s, const char *host)
{
	const struct site_setting *x = program_setting(s, host, "maxmessagesize");
	const char *line = "maxmessagesize: " NEW_SITE_MAX_MESSAGE;
	struct config *c;
	uint64_t size;

	if (x != NULL && strcmp(x->value, SETTING_DEFAULT) == 0)
		line = "";
	else if (x != NULL)
		line = arena_printf(&s->arena, "maxmessagesize: %s", x->value);
	c = config_parse(bytes_of(line), SITE_SETTINGS_FILE, NULL); /* it was checked when it was read */
	size = config_number(c, "maxmessagesize");
	config_free(&c);
	return size;
}

const char *program_settings_delimiters(struct setup *s, const char *host)
{
	const struct site_setting *x = program_setting(s, host, "recipient_delimiter");

	if (x == NULL || strcmp(x->value, SETTING_DEFAULT) == 0)
		return "+";
	return setting_read_value(s, x->key, x->value);
}

uint64_t program_settings_max_attachments(struct setup *s, const char *host)
{
	return program_settings_max_message(s, host) * ATTACHMENT_PERCENT / 100;
}

static void append_to_template(struct setup *s, struct setup_folder *f, const char *name, const char *text)
{
	for (struct setup_file *file = f->files; file < f->files + f->count; file++) {
		if (strcmp(file->name, name) == 0)
			file->content = bytes_of(arena_printf(&s->arena, "%.*s%s", BYTES_FMT(file->content), text));
	}
}

/* postdrop compares an account's name with its sender address up to the first delimiter. With '-', it would refuse the
 * mail of www-data, and let the account anna send as anna-lena. */
static void add_postfix_delimiters(struct buffer *lines, const char *delimiters)
{
	if (strcmp(delimiters, "+") != 0)
		buffer_addf(lines, "recipient_delimiter ?= ${{$process_name} == {postdrop} ? {+} : {%s}}\n",
		            delimiters);
}

/* Postfix's local delivery fails if its limit for a mailbox is below that for a message. */
static bool add_postfix_lines(struct setup *s, struct setup_folder *f, const char *host, struct fault *why)
{
	struct buffer lines = { 0 };
	const char *text;

	if (program_setting(s, host, "maxmessagesize") != NULL)
		buffer_addf(&lines, "message_size_limit ?= %" PRIu64 "\nmailbox_size_limit ?= 0\n",
		            program_settings_max_message(s, host));
	add_postfix_delimiters(&lines, program_settings_delimiters(s, host));
	for (const struct site_setting *x = s->settings->first; x != NULL; x = x->next) {
		if (setting_kind_of(x->key) == SETTING_OF_POSTFIX && program_setting(s, host, x->key) == x)
			buffer_addf(&lines, "%s := %s\n", x->key + strlen(POSTFIX_KEY_PREFIX), x->value);
	}
	if (lines.n == 0)
		return true;
	text = arena_printf(&s->arena, SETTINGS_HEADING "%s", arena_adopt_str(&s->arena, &lines));
	return site_files_add_one(s, f, POSTFIX_SITE_PATH, "postfix", bytes_of(text), why);
}

static void add_php_string(struct buffer *to, const char *text)
{
	buffer_add_u8(to, '\'');
	for (; *text != '\0'; text++) {
		if (*text == '\'' || *text == '\\')
			buffer_add_u8(to, '\\');
		buffer_add_u8(to, (uint8_t)*text);
	}
	buffer_add_u8(to, '\'');
}

/* A value is JSON, or else a string. It is never code. Roost's own plugins stay. */
static void add_webmail_option(struct setup *s, const struct site_setting *x, struct buffer *to)
{
	const char *option = x->key + strlen(WEBMAIL_KEY_PREFIX);
	const bool is_plugins = strcmp(option, "plugins") == 0;
	json_t *value = json_loads(x->value, JSON_DECODE_ANY, NULL);

	buffer_addf(to, "$config['%s'] = ", option);
	if (is_plugins)
		buffer_add_str(to, "array_unique(array_merge($config['plugins'], (array) ");
	buffer_add_str(to, value != NULL ? "json_decode(" : "");
	add_php_string(to, x->value);
	buffer_add_str(to, value != NULL ? ", true)" : "");
	buffer_add_str(to, is_plugins ? "));\n" : ";\n");
	json_decref(value);
}

static bool add_webmail_options(struct setup *s, struct setup_folder *f, const char *host, struct fault *why)
{
	struct buffer lines = { 0 };
	const char *text;

	for (const struct site_setting *x = s->settings->first; x != NULL; x = x->next) {
		if (setting_kind_of(x->key) == SETTING_OF_WEBMAIL && program_setting(s, host, x->key) == x)
			add_webmail_option(s, x, &lines);
	}
	if (lines.n == 0)
		return true;
	text = arena_printf(&s->arena, "<?php\n" SETTINGS_HEADING "%s", arena_adopt_str(&s->arena, &lines));
	append_to_template(s, f, "roundcube-config.php", WEBMAIL_INCLUDE);
	return site_files_add_one(s, f, WEBMAIL_SITE_PATH, "www-data", bytes_of(text), why);
}

bool program_settings_add(struct setup *s, struct setup_folder *f, const char *host, struct fault *why)
{
	/* Postfix adds fields to a message before Rspamd reads it. */
	const uint64_t rspamd_limit = program_settings_max_message(s, host) + (1U << 20);

	if (program_setting(s, host, "maxmessagesize") != NULL)
		append_to_template(s, f, "rspamd-options.conf",
		                   arena_printf(&s->arena, "max_message = %" PRIu64 ";\n", rspamd_limit));
	if (webmail_is_planned(s) && !add_webmail_options(s, f, host, why))
		return false;
	return add_postfix_lines(s, f, host, why);
}

bool program_settings_of_postfix(struct setup *s, const struct setup_folder *f, struct bytes *lines_r,
                                 struct fault *why)
{
	const struct setup_file *file = site_files_find(s, f, POSTFIX_SITE_PATH);

	*lines_r = BYTES_NONE;
	return file == NULL || setup_file_outcome(s, f, file, lines_r, why);
}

static bool is_indexed_table(struct setup *s, const char *value, const char *path, const char **table_r)
{
	struct bytes types = BYTES_LIT(INDEXED_TABLE_TYPES), type;

	while (words_next(&types, &type)) {
		const char *at;

		*table_r = arena_printf(&s->arena, "%.*s:%s", BYTES_FMT(type), path);
		at = strstr(value, *table_r);
		if (at != NULL && (at == value || !ascii_is_alpha((uint8_t)at[-1])))
			return true;
	}
	return false;
}

/* The source of a table has one of three formats, which its parameter decides. */
static bool build_table(struct setup *s, const char *name, const char *table, struct fault *why)
{
	if (strcmp(name, "alias_database") == 0)
		return setup_run(s, SETUP_ARGS("postalias", table), NULL, why) != NULL;
	if (strcmp(name, "tls_server_sni_maps") == 0)
		return setup_run(s, SETUP_ARGS("postmap", "-F", table), NULL, why) != NULL;
	return setup_run(s, SETUP_ARGS("postmap", table), NULL, why) != NULL;
}

bool program_settings_build_tables(struct setup *s, const char *name, const char *value, struct fault *why)
{
	const char *key = arena_printf(&s->arena, POSTFIX_KEY_PREFIX "%s", name), *table;

	for (const char *const *path = site_files_named_by(s, key, value); *path != NULL; path++) {
		if (!setup_exists(*path))
			return fault_set(why, FAULT_OPERATOR, "%s names %s, which this host lacks", key, *path);
		if (is_indexed_table(s, value, *path, &table) && !build_table(s, name, table, why))
			return false;
	}
	return true;
}

/* Only postconf knows the parameters that services and other parameters define. It lists no unused one. */
bool program_settings_check_used(struct setup *s, const char *name, struct fault *why)
{
	const char *listed = setup_run(s, SETUP_ARGS("postconf", "-n", name), NULL, why);

	if (listed == NULL)
		return false;
	if (listed[0] == '\0')
		return fault_set(why, FAULT_CLIENT, "Postfix does not know or use the parameter %s", name);
	return true;
}

/* Postfix checks most values only when a service starts for a client, and reports the result only in its log. */
bool program_settings_check_log(struct setup *s, struct fault *why)
{
	const char *pattern =
		"--grep=^fatal: (bad (string length|numerical|boolean|time)|(in )?parameter |invalid .*parameter)";
	const uint64_t changed_s = settings_trial_id(s) / 1000000;
	const char *since = arena_printf(&s->arena, "--since=@%" PRIu64, changed_s), *line;

	if (changed_s == 0)
		return true;
	line = setup_run(s, SETUP_ARGS("journalctl", "--quiet", "--output=cat", "--unit=postfix*", since, pattern),
	                 NULL, NULL);
	if (line == NULL || line[0] == '\0')
		return true;
	return fault_set(why, FAULT_OPERATOR, "Postfix refuses its settings: %.*s", (int)strcspn(line, "\n"), line);
}
