/* command.c - finds the command on the command line, parses its arguments, loads its configuration and runs it. */
#include "command.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "alloc.h"
#include "audit_command.h"
#include "commands.h"
#include "confirmation.h"
#include "directory_link.h"
#include "help.h"
#include "log.h"
#include "site_naming.h"
#include "suggestion.h"
#include "version.h"

/* The first word of the running command, for error messages. */
static const char *running_name = "";
static struct fault last_error, deferred_error;
static bool is_change_unconfirmed, is_input_refused;
static struct command_embedding *embedding; /* NULL if the command was run from a shell */

void command_progress(uint64_t done, uint64_t total)
{
	if (embedding != NULL)
		embedding->on_progress(done, total);
}

static void release_kept_json(void *value)
{
	json_decref(value);
}

json_t *command_keep_json(const struct args *a, json_t *value)
{
	arena_on_free(a->arena, release_kept_json, value);
	return value;
}

int command_failed(const struct fault *why)
{
	last_error = *why;
	(void)fflush(stdout);
	(void)fprintf(stderr, "%sroost %s: %s\n", log_error_prefix(), running_name, why->what);
	return 1;
}

int command_refused(const struct fault *why)
{
	is_input_refused = true;
	return command_failed(why);
}

void command_fail_at_end(const struct fault *why)
{
	deferred_error = *why;
}

int command_usage_error(const struct cli_command *c, const struct fault *why)
{
	(void)fault_set(&last_error, FAULT_CLIENT, "%s", why->what);
	(void)fprintf(stderr, "%sroost %s: %s\n", log_error_prefix(), c->name, why->what);
	help_print_usage(c, stderr);
	(void)fprintf(stderr, "Run `roost %s --help` for details.\n", c->name);
	return EXIT_USAGE;
}

bool command_is_group(const struct cli_command *c)
{
	return c->run == NULL && c->run_with_status == NULL;
}

static int report_unknown_command(const char *word)
{
	struct suggestion s = { .typed = bytes_of(word) };
	struct command_iter it = { 0 };
	struct fault why;

	if (word[0] == '-') {
		s.typed = bytes_sub(s.typed, 0, bytes_find(s.typed, '='));
		suggestion_consider(&s, "--help", "--help");
		suggestion_consider(&s, "--version", "--version");
	}
	/* Subcommands are candidates too: "create" leads to "user create". */
	for (const struct cli_command *c; word[0] != '-' && (c = commands_next(&it)) != NULL;) {
		const char *space = strchr(c->name, ' ');

		if (space == NULL || strcmp(space + 1, word) == 0)
			suggestion_consider(&s, space == NULL ? c->name : word, c->name);
	}
	(void)suggestion_report(&s, word[0] == '-' ? "option" : "command", &why);
	(void)fprintf(stderr, "%sroost: %s\n", log_error_prefix(), why.what);
	help_print_usage(&roost_program, stderr);
	(void)fputs("Run `roost --help` for the list of commands.\n", stderr);
	return EXIT_USAGE;
}

/* Returns the subcommand of PARENT that ARGV selects, or PARENT if ARGV names none. Returns NULL with WHY if the
 * subcommand is unknown. Options may precede the subcommand, so each candidate looks for the first operand with its own
 * options. */
static const struct cli_command *select_subcommand(const struct cli_command *parent, int argc, char **argv,
                                                   struct fault *why)
{
	struct suggestion s = { 0 };
	struct command_iter it = { 0 };
	const struct cli_command *c, *first = NULL;
	const char *word, *typed = NULL;
	bool has_valid_options = false;

	while ((c = commands_next_below(&it, parent)) != NULL) {
		first = first != NULL ? first : c;
		if (!args_first_operand(c, argc, argv, &word))
			continue;
		if (word != NULL && strcmp(word, commands_last_word(c)) == 0)
			return c;
		has_valid_options = true;
		typed = typed != NULL ? typed : word;
	}
	if (first != NULL && !has_valid_options && command_is_group(parent)) {
		struct args invalid = { 0 };

		(void)args_parse(&invalid, first, argc, argv, why);
		args_fini(&invalid);
		return NULL;
	}
	if (typed == NULL)
		return parent;
	s.typed = bytes_of(typed);
	for (it = (struct command_iter){ 0 }; (c = commands_next_below(&it, parent)) != NULL;)
		suggestion_consider(&s, commands_last_word(c), commands_last_word(c));
	(void)suggestion_report(&s, "subcommand", why);
	return NULL;
}

int command_parse(struct args *a, int argc, char **argv)
{
	const struct cli_command *parent = commands_find(argv[0]), *c;
	struct fault why;
	bool ok;

	if (parent == NULL)
		return report_unknown_command(argv[0]);
	c = select_subcommand(parent, argc, argv, &why);
	if (c == NULL)
		return command_usage_error(parent, &why);
	ok = args_parse(a, c, argc, argv, &why);
	if (command_is_group(c))
		ok = fault_set(&why, FAULT_CLIENT, "a subcommand is missing");
	return ok || a->wants_help ? 0 : command_usage_error(c, &why);
}

static bool load_config(struct args *a, struct fault *why)
{
	const struct cli_command *c = a->command;
	const enum installed_need need = c->choose_config != NULL ? c->choose_config(a) : c->config;
	const struct given_option *file = args_find(a, "-C"), *dir = args_find(a, "--murder");
	char *path;

	if (need == INSTALLED_NONE)
		return true;
	if (need == INSTALLED_DEFAULTS && file == NULL)
		return (a->config = config_parse(BYTES_LIT(""), "defaults", why)) != NULL;
	path = file != NULL  ? must_strdup(file->text)
	       : dir != NULL ? must_printf("%s/cli.conf", dir->text)
	                     : installed_for_command(need, why);
	a->config = path != NULL ? config_read(path, why) : NULL;
	free(path);
	if (a->config != NULL && need != INSTALLED_DEFAULTS && need != INSTALLED_VIEW && need != INSTALLED_MEMBER &&
	    need != INSTALLED_DAEMON && !c->skips_naming_rules)
		site_naming_load(a->config);
	return a->config != NULL;
}

/* The exit status for an error that occurs before the command runs. */
static int start_error_status(const struct args *a, int status)
{
	for (size_t i = 0; i < a->given_count; i++) {
		if (a->given[i].option->error_status != 0)
			return a->given[i].option->error_status;
	}
	return status;
}

static const struct effect_rules {
	bool is_audited;
	enum confirmation_need need;
} effect_rules[] = {
	[COMMAND_SHOWS] = { false, CONFIRM_BRIEFLY },        [COMMAND_LOCAL] = { false, CONFIRM_BRIEFLY },
	[COMMAND_READS_PRIVATE] = { true, CONFIRM_BRIEFLY }, [COMMAND_OPERATES] = { true, CONFIRM_BRIEFLY },
	[COMMAND_CHANGES] = { true, CONFIRM_CHANGE },        [COMMAND_REVOKES] = { true, CONFIRM_REVOCATION },
};

static struct effect_rules rules_of_command(const struct args *a)
{
	const struct cli_command *c = a->command;

	return effect_rules[c->choose_effect != NULL ? c->choose_effect(a) : c->effect];
}

static int end_confirmation(int status)
{
	struct fault why;

	if (status != 0) {
		confirmation_abort();
		return status;
	}
	if (confirmation_end(&why))
		return 0;
	is_change_unconfirmed = true;
	return command_failed(&why);
}

static int run_in_arena(struct args *a)
{
	struct arena arena = { 0 };
	struct fault why = { .kind = FAULT_NONE };
	bool ok = true;
	int status = 0;

	a->arena = &arena;
	if (a->command->run != NULL)
		ok = a->command->run(a, &why);
	else
		status = a->command->run_with_status(a);
	arena_fini(&arena);
	a->arena = NULL;
	return ok ? status : command_failed(&why);
}

static int run_configured(struct args *a)
{
	struct printer out = { .is_json = args_find(a, "--json") != NULL, .copies_text = embedding != NULL };
	const enum confirmation_need need = rules_of_command(a).need;
	struct fault why;
	bool keeps_output;
	int status;

	a->out = &out;
	deferred_error.kind = FAULT_NONE;
	confirmation_begin(need);
	status = run_in_arena(a);
	/* The output of an unconfirmed change can have a new password, which is shown only once. */
	keeps_output = status == 0 && deferred_error.kind == FAULT_NONE && need != CONFIRM_REVOCATION;
	status = end_confirmation(status);
	if (status == 0 && deferred_error.kind != FAULT_NONE)
		status = command_failed(&deferred_error);
	a->out = NULL;
	if (!printer_finish(&out, status == 0 || keeps_output)) {
		(void)fault_errno(&why, FAULT_OPERATOR, errno, "cannot write to standard output");
		return command_failed(&why);
	}
	return status;
}

static int run_parsed(struct args *a)
{
	struct fault why;
	int status;

	log_set_level(LOG_ERROR); /* commands print their own messages; a daemon sets its configured level */
	if (!load_config(a, &why))
		return start_error_status(a, command_failed(&why));
	status = run_configured(a);
	if (rules_of_command(a).is_audited && !is_input_refused)
		audit_command(a, status, is_change_unconfirmed, &last_error);
	return status;
}

static bool has_json_option(const struct cli_command *c)
{
	for (const struct cli_option *o = c->options; o != NULL && o->name != NULL; o++) {
		if (strcmp(o->name, "--json") == 0)
			return true;
	}
	return false;
}

int command_run_embedded(struct command_embedding *e, int argc, char **argv)
{
	static char json_option[] = "--json";
	char **with_json = must_calloc((size_t)argc + 2, sizeof(*with_json));
	struct args a = { 0 };
	int status;

	embedding = e;
	last_error = (struct fault){ .kind = FAULT_NONE };
	is_change_unconfirmed = false;
	running_name = argv[0];
	status = command_parse(&a, argc, argv);
	e->is_json = status == 0 && has_json_option(a.command);
	if (e->is_json) {
		with_json[0] = argv[0];
		with_json[1] = json_option;
		memcpy(with_json + 2, argv + 1, ((size_t)argc - 1) * sizeof(*argv));
		args_fini(&a);
		a = (struct args){ 0 };
		status = command_parse(&a, argc + 1, with_json);
	}
	if (status == 0) {
		a.config = e->config;
		status = run_configured(&a);
		a.config = NULL;
	}
	args_fini(&a);
	free(with_json);
	e->why = last_error;
	e->is_unconfirmed = is_change_unconfirmed;
	running_name = "";
	embedding = NULL;
	return status;
}

int command_main(int argc, char **argv, const struct cli_daemon *daemons)
{
	struct args a = { .daemons = daemons };
	int status;

	if (argc < 2) {
		help_print_overview(stderr);
		return EXIT_USAGE;
	}
	if (strcmp(argv[1], "--version") == 0) {
		(void)printf("roost %s\n", roost_version);
		return 0;
	}
	if (strcmp(argv[1], "--help") == 0 || strcmp(argv[1], "-h") == 0) {
		help_print_overview(stdout);
		return 0;
	}
	running_name = argv[1];
	status = command_parse(&a, argc - 1, argv + 1);
	if (status != 0)
		status = start_error_status(&a, status);
	else if (a.wants_help)
		help_print_command(a.command);
	else
		status = run_parsed(&a);
	directory_link_disconnect(directory_link_shared());
	args_fini(&a);
	return status;
}
