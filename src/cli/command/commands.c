/* commands.c - describes `roost` itself, and searches the table of commands. */
#include "commands.h"

#include <string.h>

/* clang-format off */
const struct cli_command roost_program = {
	.name = "",
	.summary = "Roost is a replicated server for mail, calendars and contacts",
	.usage = "COMMAND [ARGUMENT...]\n"
	         "--help | --version",
	.description = "A cluster has three kinds of daemons. Backends store mail. The backends that hold the same "
	               "mail are the members of one server, and one member is that server's master. Frontends serve "
	               "mail clients and MTAs. The mupdate server keeps the directory, which records where each "
	               "mailbox is stored.\n\n"
	               "To get started, see `roost-setup`(1). Each command has its own page, and `roost COMMAND "
	               "--help` prints the same text.\n\n"
	               "Options may precede or follow the arguments, and cannot be abbreviated. `--option=value` is "
	               "the same as `--option value`. Everything after `--` is an argument, even if it starts with a "
	               "dash.\n\n"
	               "With `--json` a command prints one JSON object. Bytes that are not valid UTF-8 are read as "
	               "Latin-1.\n\n"
	               "On a terminal, commands show control characters and invalid UTF-8 as escapes, such as "
	               "`\\x1b`. Files and pipes receive the exact bytes.\n\n"
	               "## Exit status\n\n"
	               "- `0`: The command succeeded, or the daemon stopped gracefully.\n"
	               "- `1`: The command failed. The reason is on standard error.\n"
	               "- `2`: The command line is invalid.\n"
	               "- `3`: Another process uses the daemon's name, or its disk belongs to another member.\n\n"
	               "## Environment\n\n"
	               "- `ROOST_CONFIG_DIR`: The directory in which commands look for configuration files, instead "
	               "of `/etc/roost`.\n"
	               "- `ROOST_CORES`: The number of cores from which `roost setup` and `roost murder` derive a "
	               "new server's number of writers, instead of this machine's cores.\n\n"
	               "## Files\n\n"
	               "- `/etc/roost`: `mupdate.conf`, `backend-NAME.conf` and `frontend.conf` for the daemons, "
	               "`admin.conf` for commands, and `samples`.\n"
	               "- `/var/spool/roost`: The mail.\n"
	               "- `/var/lib/roost`: The list of mailboxes, and other state.\n"
	               "- `/usr/share/doc/roost`: The manual, whose `.md` files these pages refer to.",
	.example = "roost status\n"
	           "roost user show fred",
	.options = OPTIONS(
		{ .name = "--help", .help = "List the commands." },
		{ .name = "--version", .help = "Print the version." }),
};
/* clang-format on */

const struct cli_command *commands_next(struct command_iter *it)
{
	for (; command_groups[it->group].title != NULL; it->group++, it->position = 0) {
		const struct cli_command *c = command_groups[it->group].commands[it->position];

		if (c != NULL) {
			it->title = command_groups[it->group].title;
			it->position++;
			return c;
		}
	}
	return NULL;
}

const struct cli_command *commands_next_below(struct command_iter *it, const struct cli_command *parent)
{
	const size_t length = strlen(parent->name);
	const struct cli_command *c;

	do {
		c = commands_next(it);
	} while (c != NULL && (strncmp(c->name, parent->name, length) != 0 || c->name[length] != ' '));
	return c;
}

const struct cli_command *commands_find(const char *word)
{
	struct command_iter it = { 0 };
	const struct cli_command *c;

	do {
		c = commands_next(&it);
	} while (c != NULL && (strcmp(c->name, word) != 0 || strchr(word, ' ') != NULL));
	return c;
}

const char *commands_last_word(const struct cli_command *c)
{
	const char *space = strchr(c->name, ' ');

	return space != NULL ? space + 1 : c->name;
}
