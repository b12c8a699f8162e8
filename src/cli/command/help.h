/* help.h - formats the descriptions of commands for a terminal of 80 columns. */
#ifndef ROOST_CLI_HELP_H
#define ROOST_CLI_HELP_H

#include <stdio.h>

#include "command.h"

/* Print the commands, grouped by task. */
void help_print_overview(FILE *to);
/* Print the synopsis of C and of its subcommands. */
void help_print_usage(const struct cli_command *c, FILE *to);
/* Print the complete help of C on standard output. */
void help_print_command(const struct cli_command *c);
/* Append the synopsis of C alone. INDENT is the width that the caller will put in front of each line. */
void help_add_synopsis(struct buffer *to, const struct cli_command *c, size_t indent);

#endif
