/* command.h - describes a command of `roost`. Parsing, help, man pages and shell completion all use this description.
 *
 * To add a command:
 * 1. Define a `const struct cli_command` in a file cmd_NAME.c in the folder of its subject.
 * 2. Add it to the list in command_table.c.
 * 3. Run docs/man/generate.
 *
 * Help texts are plain sentences. A blank line separates paragraphs, a line that starts with "- " is a list item, and
 * literal text is in backquotes. Main thread only. */
#ifndef ROOST_CLI_COMMAND_H
#define ROOST_CLI_COMMAND_H

#include <jansson.h>

#include "args.h"
#include "installed.h"
#include "printer.h"

#define EXIT_USAGE 2

enum cli_option_flag {
	OPTION_REQUIRED = 1 << 0,
	OPTION_ONCE = 1 << 1,      /* repeating it is an error; by default the last value is used */
	OPTION_REPEATS = 1 << 2,   /* every value is used: see args_next() */
	OPTION_NOT_EMPTY = 1 << 3, /* its value must not be empty */
	OPTION_NO_DASH = 1 << 4,   /* a value that starts with '-' is treated as a missing value */
};

struct cli_option {
	const char *name;  /* "--purge" or "-C" */
	const char *value; /* the placeholder, such as "FILE", or all valid values, such as "a|b"; NULL for a flag */
	const char *help;  /* NULL: the option is accepted for compatibility, and not documented */
	unsigned flags;
	const char *needs, *excludes; /* the name of another option, or NULL */
	int error_status; /* if not 0, the exit status for usage and configuration errors when this option is given */

	/* A numeric option has either a range or a parser. See args_number(). */
	uint64_t min, max;
	bool (*parse)(const char *text, uint64_t *value_r);
	const char *expects; /* completes the message "--option takes ..." when PARSE fails */
};

/* What a command does. This decides whether it is audited, and how it waits for the daemons (confirmation.h). */
enum cli_effect {
	/* These are not audited. */
	COMMAND_SHOWS = 1,
	COMMAND_LOCAL, /* it works on a host's files, daemons or backups, so it must not wait for the audit log */

	/* These are audited. */
	COMMAND_READS_PRIVATE, /* it reads a user's mail, scripts, events or contacts from the cluster */
	COMMAND_OPERATES,      /* it changes servers or their data, and succeeds even if a frontend does not confirm */
	COMMAND_CHANGES,       /* frontends act on its change, so those that are connected must confirm it */
	COMMAND_REVOKES,       /* it may end somebody's access, so all running frontends must confirm it */
};

struct cli_command {
	const char *name;    /* "status", or "user create" for a subcommand */
	const char *summary; /* one imperative phrase, without a period */
	/* Such as "NAME [SERVER]" or "FILE...". The minimum and maximum number of operands are derived from it. */
	const char *operands;
	const struct cli_option *options; /* OPTIONS(...), or NULL */
	const char *usage; /* replaces the generated synopsis: one form per line, without the command's name */
	const char *description;
	const char *example; /* one shell command per line */
	const char *manual;  /* pages in docs/, separated by spaces; a subcommand uses those of its parent */

	size_t ignored_operands; /* the number of additional operands that are accepted for compatibility */
	bool accepts_stdin;      /* "-" is a valid operand */

	/* The configuration to load if neither -C nor --murder is given. CHOOSE_CONFIG, if set, overrides it. */
	enum installed_need config;
	enum installed_need (*choose_config)(const struct args *a);
	/* A command that can be run has exactly one of these two. The arguments have passed CHECK. */
	enum cli_effect effect;
	enum cli_effect (*choose_effect)(const struct args *a);
	/* It takes no names of users or mailboxes, and must stay quick while the directory hangs (site_naming.h). */
	bool skips_naming_rules;
	/* Optional. Checks the rules that the table cannot express; false is a usage error. It must have no side
	 * effects, and the configuration is not loaded yet. */
	bool (*check)(const struct args *a, struct fault *why);
	/* Runs the command. After a failure, WHY is printed and the exit status is 1. */
	bool (*run)(const struct args *a, struct fault *why);
	/* Replaces RUN in a command that reports several errors or has other exit statuses. It prints its errors with
	 * command_failed(), and returns the status. A command that only groups subcommands has neither function. */
	int (*run_with_status)(const struct args *a);
	unsigned action; /* distinguishes the commands that share one of these functions */
};

/* clang-format off */
#define OPTIONS(...) (const struct cli_option[]){ __VA_ARGS__, { 0 } }

/* The options that many commands share. -C, --murder and --json need no code in the command. */
#define OPTION_CONFIG \
	{ .name = "-C", .value = "FILE", .flags = OPTION_ONCE, \
	  .help = "Read this configuration file. The default is the file in `/etc/roost` that fits the command." }
#define OPTION_CLUSTER \
	OPTION_CONFIG, \
	{ .name = "--murder", .value = "DIR", .flags = OPTION_ONCE, .excludes = "-C", \
	  .help = "Use the local cluster that `roost murder` runs in DIR." }
#define OPTION_JSON { .name = "--json", .help = "Print the result as one JSON object." }
#define OPTION_PARTITION \
	{ .name = "--partition", .value = "NAME", .flags = OPTION_ONCE | OPTION_NOT_EMPTY, \
	  .help = "Use only this partition of the member." }
#define OPTION_RATE(text) \
	{ .name = "--rate", .value = "BYTES", .help = (text), .parse = args_parse_rate, \
	  .expects = "a number of bytes per second, such as 20M" }
/* clang-format on */

/* Whether C only groups subcommands. */
bool command_is_group(const struct cli_command *c);
/* Run the command that ARGV names, and return its exit status. DAEMONS is passed on in struct args. */
int command_main(int argc, char **argv, const struct cli_daemon *daemons);
/* Find the command that ARGV[0] names, and parse its arguments into *A. Returns 0, or the exit status after printing a
 * usage error. The caller calls args_fini() in both cases. */
int command_parse(struct args *a, int argc, char **argv);
/* For the API, which runs commands in its own process with a configuration that is loaded already. */
struct command_embedding {
	struct config *config;
	void (*on_progress)(uint64_t done, uint64_t total);
	bool is_json;        /* set before the command prints anything: it has --json, which is then given */
	bool is_unconfirmed; /* it has failed only because a frontend has not confirmed its change */
	struct fault why;    /* its last error; FAULT_NONE if it has reported none */
};
/* Run the command that ARGV[0] names, and return its exit status. */
int command_run_embedded(struct command_embedding *e, int argc, char **argv);
/* Returns VALUE, which may be NULL, and releases it when the command ends. */
json_t *command_keep_json(const struct args *a, json_t *value);
/* Report that DONE of TOTAL units of long work are finished. An API job shows this. */
void command_progress(uint64_t done, uint64_t total);

/* Print "roost COMMAND: WHY" on standard error, and return 1. */
int command_failed(const struct fault *why);
/* For a loss that does not stop the command: if it succeeds otherwise, it ends like command_failed(WHY). */
void command_fail_at_end(const struct fault *why);
/* Like command_failed(), for a command that has done nothing because of its input. As after a usage error, nothing is
 * audited, because that input may contain a misplaced password. */
int command_refused(const struct fault *why);
/* Print WHY and the synopsis of C on standard error, and return EXIT_USAGE. */
int command_usage_error(const struct cli_command *c, const struct fault *why);

#endif
