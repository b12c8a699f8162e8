/* args.h - the parsed command line that a command receives.
 *
 * Options and operands may be mixed, and "--" ends the options. A value follows its option as the next argument or
 * after '='. Abbreviated options are rejected. Error messages never repeat a value or an operand, because it could be a
 * password. */
#ifndef ROOST_CLI_ARGS_H
#define ROOST_CLI_ARGS_H

#include "arena.h"
#include "config.h"

struct cli_command;
struct cli_daemon;
struct cli_option;
struct printer;

struct given_option {
	const struct cli_option *option;
	char *text; /* points into argv; NULL for a flag */
	uint64_t number;
};

struct args {
	const struct cli_command *command;
	const char **operands; /* without the command and subcommand; followed by NULL */
	size_t count;          /* of OPERANDS */
	struct config *config; /* owned; NULL if the command uses INSTALLED_NONE */
	struct printer *out;
	/* For the function that runs the command. Its clean-ups precede the report of the outcome. */
	struct arena *arena;
	const struct cli_daemon *daemons;

	struct given_option *given; /* in the order of the command line */
	size_t given_count;
	bool wants_help;
	struct arena parsed;
};

/* In these functions NAME is spelled as in the table, such as "--yes". The process aborts if the command does not
 * declare that option. */
bool args_has(const struct args *a, const char *name);
/* The option's value, or NULL if it was not given. */
const char *args_text(const struct args *a, const char *name);
/* The value of a numeric option, or FALLBACK if it was not given. */
uint64_t args_number(const struct args *a, const char *name, uint64_t fallback);
/* Iterates over the values of a repeated option. *POSITION starts at 0. Returns NULL after the last value. */
char *args_next(const struct args *a, const char *name, size_t *position);

/* A check for struct cli_command: the command takes either the operand NAME or --all. */
bool args_check_name_or_all(const struct args *a, struct fault *why);
/* A parser for struct cli_option: a size such as 20M or 2MiB, optionally followed by "/s". */
bool args_parse_rate(const char *text, uint64_t *rate_r);

/* The remaining functions are for the dispatcher. ARGV[0] is the first word of the command's name. */

/* Parse and check ARGV for the command C. On failure *A still has all valid options, and WHY has the first error. */
bool args_parse(struct args *a, const struct cli_command *c, int argc, char **argv, struct fault *why);
/* Find the first operand according to the options of C; *OPERAND_R is NULL if there is none. Returns false if an
 * invalid option precedes it. */
bool args_first_operand(const struct cli_command *c, int argc, char **argv, const char **operand_r);
/* The last occurrence of an option, or NULL. The command does not have to declare it. */
const struct given_option *args_find(const struct args *a, const char *name);
void args_fini(struct args *a);

#endif
