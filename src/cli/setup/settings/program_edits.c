/* program_edits.c - finds the operator's own settings of Postfix, Rspamd and Roundcube on this host. */
#include <glob.h>
#include <string.h>
#include <sys/stat.h>

#include "file.h"
#include "local_edits.h"
#include "postfix_defaults.h"
#include "site_files.h"
#include "site_programs.h"

#define ROUNDCUBE_DEBIANS "/var/lib/ucf/cache/:etc:roundcube:config.inc.php"
#define ROUNDCUBE_TEMPLATE "roundcube-config.php"
#define SPARE_COPIES "*.old *.old[0-9]* *.new *.new[0-9]* *~ *.bak *.orig *.swp *.dpkg-* *.ucf-*"

/* It prints the options in which the second pair of files differs from the first, in the form of settings. Only
 * root can read the first pair. The second is code that the operator has written for www-data, and so runs as that. */
static const char compare_roundcube[] =
	"function load($a, $b) { $config = []; ob_start(); include $a; include $b; ob_end_clean(); return $config; }"
	"$usual = load($argv[1], $argv[2]);"
	"$account = posix_getpwnam('www-data');"
	"if (!chdir('/') || posix_setsid() < 0 || !posix_initgroups('www-data', $account['gid'])) exit(1);"
	"if (!posix_setgid($account['gid']) || !posix_setuid($account['uid'])) exit(1);"
	"foreach (load($argv[3], $argv[4]) as $key => $value) {"
	"  if ($key === 'des_key' || (array_key_exists($key, $usual) && $usual[$key] === $value)) continue;"
	"  if ($key === 'plugins') $value = array_values(array_diff($value, $usual[$key]));"
	"  $is_plain = is_string($value) && preg_match('/^[[:alpha:]][^[:cntrl:]]*\\S$/Du', $value)"
	"    && !in_array($value, ['true', 'false', 'null']);"
	"  if ($value !== [] || $key !== 'plugins')"
	"    echo $key, ' ', $is_plain ? $value : json_encode($value, JSON_UNESCAPED_SLASHES), \"\\n\";"
	"}";

static const char *installed_text(struct setup *s, const char *path)
{
	struct bytes text = BYTES_NONE;

	(void)setup_read(s, path, &text, NULL);
	return arena_str(&s->arena, text);
}

static bool is_merged_list(struct setup *s, const char *name)
{
	const char *settings = installed_text(s, INSTALLED_DIR "/" SETUP_POSTFIX_FILE);

	return strstr(settings, arena_printf(&s->arena, "%s ^=", name)) != NULL ||
	       strstr(settings, arena_printf(&s->arena, "%s +=", name)) != NULL;
}

/* The part of the list PRESENT that is not Roost's. The operator's milters are between two of Roost's. */
static const char *operators_entries(struct edit_collection *c, const char *key, const char *present,
                                     const char *recorded)
{
	struct setup *s = c->setup;
	const struct site_setting *setting = setting_at(s, &c->place, key);
	const char *at = strstr(present, recorded), *own;

	if (at == NULL)
		return postfix_words(s, postfix_words(s, present, "$filter_milter"), "$copy_milter");
	own = arena_printf(&s->arena, "%s %.*s%s", setting != NULL ? setting->value : "", (int)(at - present), present,
	                   at + strlen(recorded));
	return arena_str(&s->arena, bytes_trim(bytes_of(own + strspn(own, ", "))));
}

/* Each host has its own names, and the deployment of certificates sets the parameters that name its directory. */
static void compare_postfix_value(struct edit_collection *c, const char *name, const char *present, const char *usual,
                                  const char *recorded)
{
	struct setup *s = c->setup;
	const char *key = arena_printf(&s->arena, POSTFIX_KEY_PREFIX "%s", name);

	if (setting_key_matches("myhostname mydestination alias_maps config_directory", name))
		return;
	if (strstr(present, SETUP_PUBLIC_DIR) != NULL || postfix_values_equal(s, present, recorded))
		return;
	if (strcmp(name, "myorigin") == 0 && bytes_equal_str(bytes_of(site_settings_value(s, "site_domain")), present))
		return; /* `roost setup move` has written it */
	/* Setup replaces these at its next run. */
	if (postfix_values_equal(s, present, usual) || postfix_value_is_installers(s, name, present))
		return;
	if (recorded != NULL && is_merged_list(s, name))
		present = operators_entries(c, key, present, recorded);
	local_edits_add(c, key, present);
}

static void collect_postfix_edits(struct edit_collection *c)
{
	struct setup *s = c->setup;
	const char *record = installed_text(s, POSTFIX_RECORD), *defaults;
	struct bytes lines;

	if (record[0] == '\0' || (defaults = setup_run(s, SETUP_ARGS("postconf", "-d"), NULL, NULL)) == NULL)
		return;
	for (lines = bytes_of(setup_run(s, SETUP_ARGS("postconf", "-n"), NULL, NULL)); lines.n > 0;) {
		struct bytes value = bytes_cut(&lines, '\n');
		const char *name = arena_str(&s->arena, bytes_trim(bytes_cut(&value, '=')));

		compare_postfix_value(c, name, arena_str(&s->arena, bytes_trim(value)),
		                      postfix_listed_value(s, defaults, name), postfix_listed_value(s, record, name));
	}
	for (lines = bytes_of(setup_run(s, SETUP_ARGS("postconf", "-M"), NULL, NULL)); lines.n > 0;) {
		const struct bytes line = bytes_cut(&lines, '\n');
		const char *name = postfix_service_name(s, line);

		compare_postfix_value(c, name, arena_str(&s->arena, line), NULL, postfix_listed_value(s, record, name));
	}
}

static bool is_installed_setting(struct setup *s, const char *path)
{
	const char *const *installed = site_files_installed(s);

	while (*installed != NULL && strcmp(*installed, path) != 0)
		installed++;
	return *installed != NULL;
}

static void collect_rspamd_files(struct edit_collection *c)
{
	struct setup *s = c->setup;
	glob_t found = { 0 };
	struct stat st;

	(void)glob("/etc/rspamd/{*,*.d/*,*.d/*/*}", GLOB_BRACE, NULL, &found);
	for (size_t i = 0; i < found.gl_pathc; i++) {
		const char *path = arena_str(&s->arena, bytes_of(found.gl_pathv[i]));

		if (!site_files_is_rspamds(path) || setting_key_matches(SPARE_COPIES, path))
			continue;
		if (stat(path, &st) != 0 || !S_ISREG(st.st_mode) || !site_files_check_path(path, NULL))
			continue;
		if (!is_installed_setting(s, path))
			local_edits_add_file(c, path);
	}
	globfree(&found);
}

/* False: the files cannot be compared by their options. */
static bool collect_webmail_options(struct edit_collection *c, const char *own)
{
	struct setup *s = c->setup;
	const char *offered = setup_offered_path(s, INSTALLED_DIR, ROUNDCUBE_TEMPLATE), *printed;

	if (!setup_exists(offered) || !setup_exists(ROUNDCUBE_DEBIANS))
		return false;
	printed = setup_run(s,
	                    SETUP_ARGS("php", "-r", compare_roundcube, ROUNDCUBE_DEBIANS, offered,
	                               "/etc/roundcube/config.inc.php", own),
	                    NULL, NULL);
	for (struct bytes lines = bytes_of(printed); lines.n > 0;) {
		struct bytes value = bytes_cut(&lines, '\n');
		const struct bytes option = bytes_cut(&value, ' ');

		local_edits_add(c, arena_printf(&s->arena, WEBMAIL_KEY_PREFIX "%.*s", BYTES_FMT(option)),
		                arena_str(&s->arena, value));
	}
	return printed != NULL;
}

/* Later releases must be able to change such a file, so it cannot become a setting. */
static void compare_setups_file(struct edit_collection *c, const char *name, const char *path)
{
	struct setup *s = c->setup;
	struct setup_file file = { .name = name };

	if (!file_exists_in(INSTALLED_DIR "/.setup", name) || !setup_read(s, path, &file.content, NULL))
		return;
	if (strcmp(name, ROUNDCUBE_TEMPLATE) == 0 && collect_webmail_options(c, path))
		return;
	if (!setup_was_offered(s, &(struct setup_folder){ .path = INSTALLED_DIR }, &file))
		local_edits_add(c, path, EDIT_OF_OWN_FILE);
}

void program_edits_collect(struct edit_collection *c)
{
	collect_postfix_edits(c);
	collect_rspamd_files(c);
	compare_setups_file(c, "users", INSTALLED_DIR "/users");
	compare_setups_file(c, SETUP_POSTFIX_FILE, INSTALLED_DIR "/" SETUP_POSTFIX_FILE);
	for (const struct site_program *p = site_programs; p->name != NULL; p++) {
		for (const struct program_file *file = p->files; file->name != NULL; file++)
			compare_setups_file(c, file->name, program_local_name(c->setup, file->path));
	}
}
