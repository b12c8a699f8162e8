/* cmd_config.c - only `convert` prints texts of the file, and only to standard output: they may be secrets. */
#include "cmd_config.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#include "command.h"
#include "config_files.h"
#include "config_lines.h"
#include "cyrus_spool.h"
#include "installed.h"
#include "log.h"
#include "words.h"

/* L, refused if it names a spool of Cyrus. The reason is lent of ROOM then. */
static struct config_line with_spool_refused(const struct config_line *l, struct fault *room)
{
	struct config_line judged = *l;

	if (l->verdict == CONFIG_TAKEN && bytes_starts_nocase(bytes_of(l->name), BYTES_LIT("partition-")) &&
	    !cyrus_spool_check_dir(l->value, room)) {
		judged.verdict = CONFIG_REFUSED;
		judged.reason = room->what;
	}
	return judged;
}

size_t config_print_problems(const struct config *c, const struct cli_daemon *role)
{
	struct fault_list all = { 0 };
	struct fault why, room;
	size_t count;

	for (const struct config_line *l = config_first_line(c); l != NULL; l = l->next) {
		struct config_line judged = role == NULL || role->has_partitions ? with_spool_refused(l, &room) : *l;

		if (judged.verdict == CONFIG_REFUSED) {
			config_line_fault(&judged, &why);
			fault_list_add(&all, &why);
		}
	}
	if (role != NULL)
		role->examine(c, &all);
	for (size_t i = 0; i < all.count; i++)
		(void)command_failed(&all.at[i]);
	if (all.dropped > 0) {
		(void)fault_set(&why, FAULT_CLIENT, "and %zu more problems", all.dropped);
		(void)command_failed(&why);
	}
	count = all.count + all.dropped;
	fault_list_fini(&all);
	return count;
}

static void print_line_notice(const struct config_line *l, FILE *to)
{
	struct fault text; /* for its treatment of control characters */

	if (l->is_doubtful || l->verdict == CONFIG_IGNORED)
		(void)fault_set(&text, FAULT_NONE, "%s: %s: %s", l->written_name,
		                l->is_doubtful ? "warning" : "ignored", l->reason);
	else if (l->verdict == CONFIG_TRANSLATED)
		(void)fault_set(&text, FAULT_NONE, "%s: taken as %s", l->written_name, l->name);
	else
		return;
	if (l->number > 0)
		(void)fprintf(to, "%s: line %u: ", l->path, l->number);
	(void)fprintf(to, "%s\n", text.what);
}

/* BEFORE: the text of the previous line, which may be this one's warning from an earlier conversion. */
static void print_converted_line(const struct config_line *line, const char *before)
{
	struct fault room;
	const struct config_line l = with_spool_refused(line, &room);
	const bool is_setting = l.verdict == CONFIG_TAKEN || l.verdict == CONFIG_TRANSLATED;

	if (l.reason != NULL && !bytes_ends(bytes_of(before), bytes_of(l.reason)))
		(void)printf("# %s: %s\n",
		             l.verdict == CONFIG_REFUSED ? "REFUSED"
		             : l.is_doubtful             ? "warning"
		                                         : "ignored",
		             l.reason);
	if (is_setting && strchr(l.value, '#') != NULL)
		(void)printf("%s%s\n", l.name, strchr(l.text, ':')); /* it may need its quotes */
	else if (is_setting)
		(void)printf("%s: %s\n", l.name, l.value);
	else
		(void)printf("%s%s\n", l.verdict == CONFIG_COMMENT && l.name == NULL ? "" : "#", l.text);
}

/* Cyrus does these things without being asked. */
static void print_cyrus_defaults(const struct config *c)
{
	if (!config_is_set(c, "deleteright"))
		(void)printf("# Cyrus's default: the right d does not allow deleting a mailbox\ndeleteright: c\n");
	if (!config_is_set(c, "cyrus_behaviour"))
		(void)printf("# Create, delete and list mailboxes as Cyrus does\ncyrus_behaviour: yes\n");
}

const struct cli_daemon *config_find_role(const struct cli_daemon *roles, const char *name)
{
	while (roles->name != NULL && strcmp(roles->name, name) != 0)
		roles++;
	return roles->name != NULL ? roles : NULL;
}

/* The first of ROLES whose keys C sets; NULL: none. */
static const struct cli_daemon *role_of_config(const struct cli_daemon *roles, const struct config *c)
{
	for (; roles->name != NULL; roles++) {
		struct bytes rest = bytes_of(roles->keys), word;
		bool has_all = true;

		while (has_all && words_next(&rest, &word)) {
			char *key = bytes_to_str(word);

			has_all = config_is_set(c, key);
			free(key);
		}
		if (has_all || (roles->other_key != NULL && config_is_set(c, roles->other_key)))
			return roles;
	}
	return NULL;
}

/* The role of the daemon that this host starts with PATH; NULL: none. A damaged file's keys may suggest another. */
static const struct cli_daemon *role_of_installed_file(const struct cli_daemon *roles, const char *path)
{
	const struct cli_daemon *role = NULL;
	struct arena a = { 0 };
	struct installed_file *f;
	struct stat named, installed;
	struct fault ignored;

	if (stat(path, &named) != 0 || !installed_list(&a, installed_dir(), &f, &ignored))
		f = NULL;
	for (; f != NULL && role == NULL; f = f->next) {
		if (stat(f->path, &installed) == 0 && installed.st_dev == named.st_dev &&
		    installed.st_ino == named.st_ino)
			role = config_find_role(roles, f->role);
	}
	arena_fini(&a);
	return role;
}

/* ROLE: NULL if the operator has named none. */
static int show_config_file(const char *path, const struct cli_daemon *roles, const struct cli_daemon *role,
                            bool converts, bool is_installed)
{
	struct fault why;
	struct config *c = config_examine(path, &why);
	const char *before = "", *unchecked = "";
	const bool guesses_role = role == NULL && !is_installed && !converts;
	size_t problems;

	if (c == NULL)
		return command_failed(&why);
	for (const struct config_line *l = config_first_line(c); l != NULL; l = l->next) {
		if (converts)
			print_converted_line(l, before);
		if (!converts || l->is_doubtful)
			print_line_notice(l, converts ? stderr : stdout);
		before = l->text;
	}
	if (converts)
		print_cyrus_defaults(c);
	if (fflush(stdout) != 0 || ferror(stdout)) {
		(void)fault_errno(&why, FAULT_OPERATOR, errno, "cannot write to standard output");
		config_free(&c);
		return command_failed(&why);
	}
	if (guesses_role)
		role = role_of_config(roles, c);
	problems = config_print_problems(c, role);
	if (role == NULL)
		unchecked = is_installed ? "" : "; --role also checks what a daemon needs";
	else if (problems == 0 && !is_installed && config_files_are_elsewhere(c))
		unchecked = "; files and addresses are not checked, because this host does not have its users_file yet";
	else if (problems == 0 && !converts)
		problems = config_files_tell_problems(c, role, is_installed);
	if (guesses_role && role != NULL && problems > 0)
		(void)printf("%s: checked with --role %s, which its keys suggest\n", path, role->name);
	if (!converts)
		(void)printf("%s: %zu problem%s%s\n", path, problems, problems == 1 ? "" : "s", unchecked);
	config_free(&c);
	return problems > 0;
}

/* All configurations of this host, or those of the role ONLY. */
static int check_installed(const struct cli_daemon *roles, const struct cli_daemon *only)
{
	struct arena a = { 0 };
	struct installed_file *f;
	struct fault why;
	bool has_any = false;
	int status = 0;

	if (!installed_list(&a, installed_dir(), &f, &why))
		return command_failed(&why);
	for (; f != NULL; f = f->next) {
		const struct cli_daemon *role = config_find_role(roles, f->role);

		if (only != NULL && role != only)
			continue;
		has_any = true;
		status |= show_config_file(f->path, roles, role, false, true);
	}
	arena_fini(&a);
	if (has_any)
		return status;
	(void)fault_set(&why, FAULT_CLIENT, "%s has no configuration%s; `roost setup` writes them, or name a file",
	                installed_dir(), only != NULL ? " of that role" : "");
	return command_failed(&why);
}

static const struct cli_daemon *chosen_role(const struct args *a)
{
	return args_has(a, "--role") ? config_find_role(a->daemons, args_text(a, "--role")) : NULL;
}

static int run_config_check(const struct args *a)
{
	log_set_level(LOG_WARNING); /* the checks log warnings, such as for a certificate that expires soon */
	if (a->count == 0 && installed_is_environment())
		return show_config_file(CONFIG_ENVIRONMENT, a->daemons, chosen_role(a), false, false);
	if (a->count == 0)
		return check_installed(a->daemons, chosen_role(a));
	return show_config_file(a->operands[0], a->daemons,
	                        args_has(a, "--role") ? chosen_role(a)
	                                              : role_of_installed_file(a->daemons, a->operands[0]),
	                        false, false);
}

static int run_config_convert(const struct args *a)
{
	return show_config_file(a->operands[0], a->daemons, chosen_role(a), true, false);
}

/* clang-format off */
const struct cli_command roost_config = {
	.name = "config",
	.summary = "Change or show settings, or check a configuration file",
	.description = "`set`, `unset`, `show` and `adopt` work on the settings that `roost setup` gives to all hosts. `check` and "
	               "`convert` print all problems of a file on standard error, and exit with status 1 if there are any.",
	.example = "roost config set maxmessagesize 100M\nroost config check /etc/imapd.conf --role backend",
	.manual = "settings.md reference/configuration.md reference/cyrus-keys.md",
};

const struct cli_command roost_config_check = {
	.name = "config check",
	.summary = "Report all problems in a configuration file",
	.operands = "[FILE]",
	.description = "Checks FILE, or every configuration file in `/etc/roost`, or, if there is none, the "
	               "variables `ROOST_KEY`. For a daemon's configuration it "
	               "also tests the files, directories and addresses that are named in it. Problems are printed "
	               "on standard error, and the exit status is 1 if there are any.",
	.example = "roost config check /etc/imapd.conf --role backend",
	.options = OPTIONS(
		{ .name = "--role", .value = "backend|frontend|login|mupdate",
		  .help = "Check the file for this daemon. By default a file in `/etc/roost` has the role of its "
		          "name, and that of another file is guessed from its keys, if possible." }),
	.effect = COMMAND_SHOWS,
	.run_with_status = run_config_check,
};

const struct cli_command roost_config_convert = {
	.name = "config convert",
	.summary = "Translate a Cyrus imapd.conf to Roost's keys",
	.operands = "FILE",
	.description = "Prints FILE with Roost's keys on standard output, and adds `deleteright` and `cyrus_behaviour`. The output includes the passwords in the "
	               "file. Problems are printed on standard error, and the exit status is 1 if there are any.",
	.example = "(umask 077; roost config convert /etc/imapd.conf > backend.conf)",
	.options = OPTIONS(
		{ .name = "--role", .value = "backend|frontend|mupdate",
		  .help = "Also check that the file has everything that this daemon needs." }),
	.effect = COMMAND_SHOWS,
	.run_with_status = run_config_convert,
};
/* clang-format on */
