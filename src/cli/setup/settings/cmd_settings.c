/* cmd_settings.c - the commands `roost config set`, `unset`, `adopt` and `show`. */
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "command.h"
#include "config_keys.h"
#include "file.h"
#include "json_get.h"
#include "settings_change.h"
#include "settings_view.h"
#include "setup_apply.h"
#include "site_hosts.h"

#define MAX_SETTINGS_INPUT (1u << 20)

enum settings_action { SETTINGS_SET, SETTINGS_UNSET };

/* The arena of OWNER keeps the name of the directory. */
static struct setup settings_options(struct setup *owner, const struct args *a, bool is_files_only)
{
	struct setup options = { .arena.is_secret = true,
		                 .dir = setup_choose_dir(owner, a, false),
		                 .days = SETUP_DAYS,
		                 .wait_s = SETUP_WAIT_S,
		                 .changes_hosts = true,
		                 .changes_settings = true,
		                 .daemons = a->daemons };

	options.starts_hosts = !is_files_only && strcmp(options.dir, setup_site_dir(owner)) == 0;
	return options;
}

static bool check_has_plan(struct setup *owner, const char *dir, struct fault *why)
{
	const char *path = arena_printf(&owner->arena, "%s/plan", dir);

	if (!setup_exists(path))
		return fault_set(why, FAULT_CLIENT,
		                 "%s has no plan. Name the directory of `roost setup` with --dir; in a cluster without "
		                 "setup, edit the daemons' files",
		                 dir);
	if (access(path, R_OK) != 0)
		return fault_set(why, FAULT_CLIENT, "only the owner of %s can use the settings; run this with sudo",
		                 dir);
	return true;
}

static bool read_settings_input(struct setup *s, const char *path, struct bytes *text_r, struct fault *why)
{
	struct buffer text = { 0 };
	bool ok = true;

	if (strcmp(path, "-") != 0)
		ok = file_read_all(path, MAX_SETTINGS_INPUT, &text, NULL, why);
	while (strcmp(path, "-") == 0 && text.n <= MAX_SETTINGS_INPUT && !feof(stdin) && !ferror(stdin))
		text.n += fread(buffer_reserve(&text, BUFSIZ), 1, BUFSIZ, stdin);
	*text_r = arena_adopt(&s->arena, &text);
	if (ok && (text_r->n > MAX_SETTINGS_INPUT || ferror(stdin)))
		return fault_set(why, FAULT_LIMIT, "standard input cannot be read, or has more than 1 MiB");
	return ok;
}

static struct site_settings *changes_in_file(struct setup *s, const char *path, struct fault *why)
{
	const char *name = strcmp(path, "-") == 0 ? "standard input" : path;
	struct site_settings *changes;
	struct bytes text;

	if (!read_settings_input(s, path, &text, why))
		return NULL;
	changes = settings_parse(s, text, name, why);
	if (changes == NULL)
		return NULL;
	for (const struct site_setting *x = changes->first; x != NULL; x = x->next) {
		if (!setting_scopes_equal(&x->scope, &(struct setting_scope){ 0 })) {
			(void)fault_set(why, FAULT_CLIENT, "%s: give the scope with --host, --server or --role", name);
			return NULL;
		}
	}
	if (changes->first == NULL) {
		(void)fault_set(why, FAULT_CLIENT, "%s has no line \"KEY: VALUE\"", name);
		return NULL;
	}
	return changes;
}

static struct site_settings *changes_in_operands(struct setup *s, const struct args *a)
{
	struct site_settings *changes = arena_zalloc(&s->arena, sizeof(*changes));
	const bool has_values = a->command->action == SETTINGS_SET;
	struct site_setting **end = &changes->first;

	for (size_t i = 0; i < a->count; i += has_values ? 2 : 1) {
		struct site_setting *x = arena_zalloc(&s->arena, sizeof(*x));

		x->key = a->operands[i];
		if (has_values)
			x->value = setting_written_value(s, x->key, a->operands[i + 1]);
		*end = x;
		end = &x->next;
	}
	return changes;
}

static bool read_request_scope(struct setup *s, const struct args *a, struct setting_scope *scope, struct fault *why)
{
	scope->role = args_text(a, "--role");
	scope->server = args_text(a, "--server");
	if (!args_has(a, "--host"))
		return true;
	scope->host = setup_plan_host(s, bytes_of(args_text(a, "--host")), why);
	return scope->host != NULL;
}

static bool change_settings(struct setup *owner, const struct args *a, struct fault *why)
{
	struct settings_request r = { .is_files_only = args_has(a, "--files-only") };
	struct setup options = settings_options(owner, a, r.is_files_only);
	const bool sets = a->command->action == SETTINGS_SET;
	const struct site_settings *changes;

	options.wait_s = args_number(a, "--wait", SETUP_WAIT_S);
	options.keeps_key_edits = args_has(a, "--keep");
	options.conflict = options.keeps_key_edits ? SETUP_KEEP : SETUP_REFUSE;
	r.copies_files = sets && !args_has(a, "--no-copy");
	if (!check_has_plan(owner, options.dir, why) || !read_request_scope(owner, a, &r.scope, why))
		return false;
	if (sets && args_has(a, "--file"))
		changes = changes_in_file(owner, args_text(a, "--file"), why);
	else
		changes = changes_in_operands(owner, a);
	if (changes == NULL)
		return false;
	r.changes = changes->first;
	return settings_change(&options, &r, why);
}

static bool run_settings_change(const struct args *a, struct fault *why)
{
	struct setup owner = { .arena.is_secret = true };
	const bool ok = change_settings(&owner, a, why);

	(void)fflush(stdout);
	arena_fini(&owner.arena);
	return ok;
}

static bool check_set_operands(const struct args *a, struct fault *why)
{
	if (args_has(a, "--file") != (a->count == 0) || a->count % 2 != 0)
		return fault_set(why, FAULT_CLIENT,
		                 "give a value after each key, in quotes if it has several words, or give --file");
	return true;
}

static bool run_settings_adopt(const struct args *a, struct fault *why)
{
	struct setup owner = { .arena.is_secret = true };
	const struct setup options = { .arena.is_secret = true,
		                       .dir = SETUP_SITE_DIR,
		                       .conflict = SETUP_KEEP,
		                       .days = SETUP_DAYS,
		                       .wait_s = args_number(a, "--wait", SETUP_WAIT_S),
		                       .starts_hosts = true,
		                       .changes_hosts = true,
		                       .changes_settings = true,
		                       .daemons = a->daemons };
	bool ok = setup_can_start(&owner, why) && check_has_plan(&owner, options.dir, why);

	if (ok)
		ok = settings_adopt_own_edits(&options, why);
	(void)fflush(stdout);
	arena_fini(&owner.arena);
	return ok;
}

static void print_view_rows(const struct args *a, const json_t *rows)
{
	static const struct table_column columns[] = {
		{ "key", "KEY", -28, false },    { "value", "VALUE", -24, true },       { "secret", NULL, 0, false },
		{ "origin", "FROM", -12, true }, { "place", "HOST AND FILE", 0, true }, { 0 },
	};
	const json_t *row;
	size_t i;

	printer_list(a->out, "settings", columns);
	json_array_foreach (rows, i, row)
		PRINTER_ROW(a->out, cell_str(json_get_text(row, "key")), cell_str(json_get_text(row, "value")),
		            cell_bool(json_get_flag(row, "secret")), cell_str(json_get_text(row, "origin")),
		            cell_optional(json_get_bytes(row, "place")));
}

static bool check_shown_key(struct setup *s, const char *key, struct fault *why)
{
	if (setting_kind_of(key) != SETTING_OF_ROOST || config_key_of(bytes_of(key)) != NULL)
		return true;
	return setting_check_key(s, &(struct site_setting){ .key = key }, why);
}

static bool show_settings(struct setup *s, const struct args *a, struct fault *why)
{
	const char *host = NULL;
	json_t *rows = setup_keep_json(s, json_array());

	s->dir = setup_choose_dir(s, a, false);
	s->starts_hosts = strcmp(s->dir, setup_site_dir(s)) == 0;
	if (!check_has_plan(s, s->dir, why) || !setup_plan_read(s, why) || !site_settings_read(s, why))
		return false;
	if (args_has(a, "--host")) {
		host = setup_plan_host(s, bytes_of(args_text(a, "--host")), why);
		if (host == NULL)
			return false;
		if (!setup_list_has(&s->hosts, host))
			return fault_set(why, FAULT_CLIENT, "the site has no host %s; see `roost host list`", host);
	}
	if (a->count == 0)
		rows = host != NULL ? settings_view_of_daemons(s, NULL, host) : settings_view(s, true);
	for (size_t i = 0; i < a->count; i++) {
		if (!check_shown_key(s, a->operands[i], why))
			return false;
		(void)json_array_extend(rows, settings_view_of_daemons(s, setting_usual_key(s, a->operands[i]), host));
	}
	print_view_rows(a, rows);
	if (json_array_size(rows) == 0)
		printer_text(a->out, "You have no such setting or edit.\n");
	return true;
}

static bool run_settings_show(const struct args *a, struct fault *why)
{
	struct setup s = { .arena.is_secret = true };
	const bool ok = show_settings(&s, a, why);

	arena_fini(&s.arena);
	return ok;
}

/* clang-format off */
#define OPTIONS_OF_A_CHANGE \
	{ .name = "--host", .value = "HOST", .flags = SETUP_VALUE | OPTION_ONCE, \
	  .help = "Change only this host. The status then does not report the difference." }, \
	{ .name = "--server", .value = "NAME", .flags = SETUP_VALUE | OPTION_ONCE, .excludes = "--role", \
	  .help = "Change only the members of this server." }, \
	{ .name = "--role", .value = "frontend|backend|mupdate", .flags = OPTION_ONCE, \
	  .help = "Change only the daemons of this role." }, \
	{ .name = "--keep", .help = "Continue although a host's own edit of the key wins there." }, \
	{ .name = "--files-only", .help = "Only write the hosts' folders, and print the commands that install them." }, \
	OPTION_SETUP_DIR, OPTION_SETUP_WAIT

const struct cli_command roost_config_set = {
	.name = "config set",
	.summary = "Change a setting on all hosts of a site",
	.operands = "[KEY VALUE...]",
	.description = "Run it as root on any host. It checks the result for every host, and then applies it to one host at a "
	               "time, by reloads or restarts. If a host fails, the change is undone. A host that is down gets it "
	               "before it serves again. A key is one of these:\n\n"
	               "- A key of `roost.conf`. A file that it names is copied to the hosts. The value `(default)` removes "
	               "setup's own line.\n"
	               "- `postfix.PARAMETER`, or `postfix.SERVICE/TYPE` for a line of `master.cf`.\n"
	               "- `webmail.OPTION`, whose value is JSON or a text.\n"
	               "- The path of a file in Rspamd's `override.d` or `local.d`. The value is a file with its content.",
	.example = "roost config set user_forwarding no\n"
	           "roost config set --file ldap.conf\n"
	           "roost config set log_level debug --host second.example.org\n"
	           "roost config set /etc/rspamd/override.d/actions.conf actions.conf",
	.manual = "settings.md reference/configuration.md",
	.options = OPTIONS(
		{ .name = "--file", .value = "FILE", .flags = OPTION_ONCE | OPTION_NOT_EMPTY,
		  .help = "Read lines `KEY: VALUE` from FILE, or from standard input if that is `-`. Use this for secrets, "
		          "because other accounts can see a command line." },
		{ .name = "--no-copy", .help = "Do not copy the files that the keys name. Each host then needs its own." },
		OPTIONS_OF_A_CHANGE),
	.effect = COMMAND_LOCAL,
	.check = check_set_operands,
	.run = run_settings_change,
	.action = SETTINGS_SET,
};

const struct cli_command roost_config_unset = {
	.name = "config unset",
	.summary = "Remove a setting from all hosts of a site",
	.operands = "KEY...",
	.description = "The hosts return to setup's value, or to the default. It works like `config set`.",
	.example = "roost config unset user_forwarding",
	.manual = "settings.md",
	.options = OPTIONS(OPTIONS_OF_A_CHANGE),
	.effect = COMMAND_LOCAL,
	.run = run_settings_change,
	.action = SETTINGS_UNSET,
};

const struct cli_command roost_config_adopt = {
	.name = "config adopt",
	.summary = "Make the edits in this host's files the site's settings",
	.description = "`roost setup` adopts the edits on which all hosts agree. This command also gives the other hosts those "
	               "that only this one has. Their own edits still win.",
	.example = "roost config adopt",
	.manual = "settings.md",
	.options = OPTIONS(OPTION_SETUP_WAIT),
	.effect = COMMAND_LOCAL,
	.run = run_settings_adopt,
};

const struct cli_command roost_config_show = {
	.name = "config show",
	.summary = "Show the site's settings, and where each comes from",
	.operands = "[KEY...]",
	.description = "Lists the settings, and the edits in single hosts' files. With KEY, it shows the value in each file that "
	               "uses the key, also if that is setup's or the default. Secrets are hidden.",
	.example = "roost config show\nroost config show maxmessagesize",
	.manual = "settings.md",
	.options = OPTIONS(
		{ .name = "--host", .value = "HOST", .flags = SETUP_VALUE | OPTION_ONCE,
		  .help = "Show only this host. Without KEY, this lists all values in its files." },
		OPTION_SETUP_DIR, OPTION_JSON),
	.effect = COMMAND_SHOWS,
	.run = run_settings_show,
};
/* clang-format on */
