/* site_settings.c - creates and checks the site's settings, and copies their keys into the daemons' files. */
#include "site_settings.h"

#include <string.h>

#include "acl_inherit.h"
#include "config_lines.h"
#include "file.h"
#include "site_roles.h"

static const char *settings_path(struct setup *s)
{
	return arena_printf(&s->arena, "%s/" SITE_SETTINGS_FILE, s->dir);
}

/* A host of an earlier release would ignore the settings, and still report the plan as applied. */
static bool check_hosts_know_settings(struct setup *s, struct fault *why)
{
	const bool are_shared = json_object_get(json_object_get(s->revision, "files"), SITE_SETTINGS_FILE) != NULL;

	if (s->follows || s->revision == NULL || are_shared)
		return true;
	for (size_t i = 0; i < s->old_hosts; i++) {
		if (!roles_ask_host(s, s->hosts.at[i], "knows_site_settings", true, &(bool){ true }, why))
			return fault_context(why, "%s", settings_path(s));
	}
	return true;
}

bool site_settings_provide(struct setup *s, struct fault *why)
{
	struct buffer text = { 0 };

	if (setup_exists(settings_path(s)))
		return check_hosts_know_settings(s, why);
	if (s->old_hosts > 0)
		return true;
	buffer_add_str(&text, "# `roost setup` writes these keys into the files of all hosts.\n");
	new_site_rules_add(&text, RULES_SETTINGS, ~0U);
	return file_replace(settings_path(s), arena_adopt(&s->arena, &text), 0600, why);
}

/* The files in which the setting KEY belongs. 0: the settings cannot have it. */
static unsigned files_of_setting(const char *key)
{
	for (const struct new_site_rule *rule = new_site_rules; rule->key != NULL; rule++) {
		if (rule->group == RULES_SETTINGS && strcmp(rule->key, key) == 0)
			return rule->files;
	}
	return 0;
}

static bool add_setting_lines(const struct config *settings, enum site_file file, struct buffer *to, struct fault *why)
{
	const size_t size_before = to->n;

	for (const struct config_line *line = config_first_line(settings); line != NULL; line = line->next) {
		unsigned files;

		if (line->verdict == CONFIG_COMMENT)
			continue;
		files = files_of_setting(line->written_name);
		if (files == 0)
			return fault_set(
				why, FAULT_CLIENT,
				"%s: line %u: %s is not among the site's settings; set it in the daemons' files",
				line->path, line->number, line->written_name);
		if ((files & file) == 0)
			continue;
		if (to->n == size_before)
			buffer_add_str(to, "\n# From " SITE_SETTINGS_FILE " in the directory of `roost setup`.\n");
		buffer_addf(to, "%s: %s\n", line->name, line->value);
	}
	return true;
}

bool site_settings_add(struct setup *s, enum site_file file, struct buffer *to, struct fault *why)
{
	const char *path = settings_path(s);
	struct config *settings;
	struct bytes text;
	bool ok;

	if (!setup_exists(path))
		return true;
	if (!setup_read(s, path, &text, why))
		return false;
	settings = config_parse(text, path, why);
	if (settings == NULL)
		return false;
	ok = acl_check_config(settings, why) && add_setting_lines(settings, file, to, why);
	config_free(&settings);
	return ok;
}
