/* cmd_help.c - `roost help`: the help of a command, or the table of all commands for the generator of the man pages. */
#include <string.h>

#include "commands.h"
#include "help.h"

#define MAN_PAGE_INDENT 8

static void print_command_table(struct printer *out)
{
	static const struct table_column columns[] = { { .key = "name" },        { .key = "group" },
		                                       { .key = "summary" },     { .key = "usage" },
		                                       { .key = "description" }, { .key = "example" },
		                                       { .key = "manual" },      { 0 } };
	struct command_iter it = { 0 };
	struct buffer usage = { 0 };

	printer_list(out, "commands", columns);
	for (const struct cli_command *c = &roost_program; c != NULL; c = commands_next(&it)) {
		buffer_clear(&usage);
		help_add_synopsis(&usage, c, MAN_PAGE_INDENT);
		PRINTER_ROW(out, cell_str(c->name), cell_str(it.title), cell_str(c->summary),
		            cell_text(buffer_bytes(&usage)), cell_str(c->description), cell_str(c->example),
		            cell_str(c->manual));
	}
	buffer_fini(&usage);
}

static void print_option_table(struct printer *out)
{
	static const struct table_column columns[] = {
		{ .key = "command" }, { .key = "name" }, { .key = "value" }, { .key = "help" }, { 0 }
	};
	struct command_iter it = { 0 };

	printer_list(out, "options", columns);
	for (const struct cli_command *c = &roost_program; c != NULL; c = commands_next(&it)) {
		for (const struct cli_option *o = c->options; o != NULL && o->name != NULL; o++) {
			if (o->help != NULL)
				PRINTER_ROW(out, cell_str(c->name), cell_str(o->name), cell_str(o->value),
				            cell_str(o->help));
		}
	}
}

static bool check_help(const struct args *a, struct fault *why)
{
	if (args_has(a, "--json") && a->count > 0)
		return fault_set(why, FAULT_CLIENT, "--json describes all commands, and takes no COMMAND");
	return a->count > 0 || !args_has(a, "--validate") || fault_set(why, FAULT_CLIENT, "--validate needs a COMMAND");
}

/* `roost help WORDS` is parsed as `roost WORDS --help`. */
static int run_help(const struct args *a)
{
	const bool validates = args_has(a, "--validate");
	struct args other = { 0 };
	char **argv;
	int argc = 0, status;

	if (args_has(a, "--json")) {
		print_command_table(a->out);
		print_option_table(a->out);
		return 0;
	}
	if (a->count == 0) {
		help_print_overview(stdout);
		return 0;
	}
	argv = arena_array(a->arena, a->count + 2, sizeof(*argv));
	for (size_t i = 0; i < a->count; i++) {
		argv[argc++] = arena_str(a->arena, bytes_of(a->operands[i]));
		if (i == 0 && !validates)
			argv[argc++] = arena_str(a->arena, BYTES_LIT("--help"));
	}
	status = command_parse(&other, argc, argv);
	if (status == 0 && !validates)
		help_print_command(other.command);
	args_fini(&other);
	return status;
}

/* clang-format off */
const struct cli_command roost_help = {
	.name = "help",
	.summary = "Show the help of a command",
	.operands = "[COMMAND...]",
	.usage = "[COMMAND [SUBCOMMAND]]\n"
	         "--validate -- COMMAND [ARGUMENT...]\n"
	         "--json",
	.description = "Prints the description, the options and an example of COMMAND. Without COMMAND it lists all "
	               "commands.",
	.example = "roost help user create\n"
	           "roost help --validate -- user delete fred --purge",
	.options = OPTIONS(
		{ .name = "--validate",
		  .help = "Check the syntax of the command line that follows, without running it. The exit status "
		          "is 0 if it is valid, and 2 otherwise." },
		{ .name = "--json", .help = "Print all commands and their options as one JSON object." }),
	.effect = COMMAND_SHOWS,
	.check = check_help,
	.run_with_status = run_help,
};
/* clang-format on */
