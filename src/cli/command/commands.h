/* commands.h - the list of all commands, grouped by task. */
#ifndef ROOST_CLI_COMMANDS_H
#define ROOST_CLI_COMMANDS_H

#include "command.h"

struct command_group {
	const char *title;
	const struct cli_command *const *commands; /* ends with NULL */
};

/* The program defines this table, which ends with a NULL title. That of `roost` is in command_table.c. */
extern const struct command_group command_groups[];

/* Describes `roost` itself. It is not in the list. */
extern const struct cli_command roost_program;

/* Zero-initialize to start. */
struct command_iter {
	size_t group, position;
	const char *title; /* of the group of the last command returned */
};

/* The next command or subcommand in the order of the help, or NULL after the last one. */
const struct cli_command *commands_next(struct command_iter *it);
/* The next subcommand of PARENT, or NULL. */
const struct cli_command *commands_next_below(struct command_iter *it, const struct cli_command *parent);
/* The command with the one-word name WORD, or NULL. */
const struct cli_command *commands_find(const char *word);
/* "create" for the command "user create". */
const char *commands_last_word(const struct cli_command *c);

#endif
