/* cmd_collection.c - `roost calendar` and `roost addressbook`, which have the same subcommands. */
#include <string.h>

#include "collection_actions.h"
#include "command.h"
#include "commands.h"
#include "time_option.h"
#include "utf8.h"

static const struct {
	const char *word;
	collection_action_fn *run;
} collection_actions[] = {
	{ "list", collection_action_list },     { "create", collection_action_create },
	{ "set", collection_action_set },       { "delete", collection_action_delete },
	{ "share", collection_action_share },   { "unshare", collection_action_unshare },
	{ "feed", collection_action_feed },     { "import", collection_action_import },
	{ "export", collection_action_export }, { "rewind", collection_action_rewind },
};

static bool is_subcommand(const struct args *a, const char *word)
{
	return strcmp(commands_last_word(a->command), word) == 0;
}

static bool check_collection_texts(const struct args *a, struct fault *why)
{
	const struct given_option *name = args_find(a, "--name"), *color = args_find(a, "--color");
	const char *const texts[] = { a->operands[1],
		                      a->count > 2 && !is_subcommand(a, "import") ? a->operands[2] : NULL,
		                      name != NULL ? name->text : NULL, color != NULL ? color->text : NULL };

	for (size_t i = 0; i < sizeof(texts) / sizeof(texts[0]); i++) {
		if (!utf8_is_printable(bytes_of(texts[i])))
			return fault_set(why, FAULT_CLIENT, "names must be UTF-8, without control characters");
	}
	return !is_subcommand(a, "set") || name != NULL || color != NULL ||
	       fault_set(why, FAULT_CLIENT, "give a setting to change");
}

static bool run_collection_command(const struct args *a, struct fault *why)
{
	struct collection_remote r;
	size_t i = 0;
	bool ok;

	while (!is_subcommand(a, collection_actions[i].word))
		i++;
	ok = collection_remote_open(&r, a, why) && collection_actions[i].run(&r, why);
	if (r.call.is_missing)
		printer_field(a->out, "missing", cell_bool(true));
	collection_remote_close(&r);
	return ok;
}

/* clang-format off */
#define COLLECTION_COMMAND .config = INSTALLED_ADMIN, .check = check_collection_texts, .run = run_collection_command
#define OPTION_COLLECTION_NAME \
	{ .name = "--name", .value = "TEXT", .flags = OPTION_ONCE, .help = "The name that clients show." }
#define OPTION_COLLECTION_COLOR \
	{ .name = "--color", .value = "COLOR", .flags = OPTION_ONCE, .help = "The color, as in `#3366cc`." }
#define DELETE_OPTIONS_addressbook OPTION_JSON
#define DELETE_OPTIONS_calendar \
	{ .name = "--send-mail", .help = "Also notify outside participants, by mail." }, OPTION_JSON

/* WORD is the command's first word, A_NOUN has its article, and SETTINGS are the options of `create` and `set`. */
#define COLLECTION_COMMANDS(word, a_noun, plural, items, extension, ...) \
const struct cli_command roost_##word##_list = { \
	.name = #word " list", \
	.summary = "List a user's " plural, \
	.operands = "USER", \
	.description = "Shows the ID, name, size and URL of each, and who else may use it. The URLs lack their host " \
	               "unless the configuration has `public_name`.", \
	.example = "roost " #word " list fred", \
	.options = OPTIONS(OPTION_JSON, OPTION_CLUSTER), \
	.effect = COMMAND_SHOWS, \
	COLLECTION_COMMAND, \
}, roost_##word##_create = { \
	.name = #word " create", \
	.summary = "Create " a_noun, \
	.operands = "USER ID", \
	.description = "ID becomes the last part of its URL, and cannot be changed. It consists of letters, digits, " \
	               "`-` and `_`.", \
	.example = "roost " #word " create fred work --name 'At work'", \
	.options = OPTIONS(__VA_ARGS__, OPTION_JSON, OPTION_CLUSTER), \
	.effect = COMMAND_CHANGES, \
	COLLECTION_COMMAND, \
}, roost_##word##_set = { \
	.name = #word " set", \
	.summary = "Change how clients show " a_noun, \
	.operands = "USER ID", \
	.description = "An empty value removes the setting.", \
	.example = "roost " #word " set fred work --name Quarry", \
	.options = OPTIONS(__VA_ARGS__, OPTION_JSON, OPTION_CLUSTER), \
	.effect = COMMAND_CHANGES, \
	COLLECTION_COMMAND, \
}, roost_##word##_delete = { \
	.name = #word " delete", \
	.summary = "Delete " a_noun " with all its " items, \
	.operands = "USER ID", \
	.description = "It is kept like a deleted folder, for `roost undelete`. A calendar's coming meetings are " \
	               "cancelled or declined for local users and rooms, unless they were only imported.", \
	.example = "roost " #word " delete fred work", \
	.options = OPTIONS(DELETE_OPTIONS_##word, OPTION_CLUSTER), \
	.effect = COMMAND_CHANGES, \
	COLLECTION_COMMAND, \
}, roost_##word##_rewind = { \
	.name = #word " rewind", \
	.summary = "Put " a_noun " back as it was at an earlier time", \
	.operands = "USER ID", \
	.description = "Deleted " items " return, changed ones get their earlier version, and later ones are removed. " \
	               "The command prints the time with which another rewind undoes this. It changes nothing if the " \
	               "history of TIME is incomplete, for example after `expunge_delay`. Items that cannot be " \
	               "changed are listed with the reason, and make the exit status 1.", \
	.example = "roost " #word " rewind fred Default --to 2026-01-31T14:30:00Z --dry-run", \
	.options = OPTIONS( \
		{ .name = "--to", .value = "TIME", .flags = OPTION_REQUIRED, .parse = time_option_parse, \
		  .expects = TIME_OPTION_EXPECTS, .help = "Take back the changes from TIME on, which is " TIME_OPTION_FORMS "." }, \
		{ .name = "--dry-run", .help = "Only count the changes." }, \
		{ .name = "--partial", .help = "If the history is incomplete, restore the remaining versions and remove nothing." }, \
		OPTION_JSON, OPTION_CLUSTER), \
	.effect = COMMAND_CHANGES, \
	COLLECTION_COMMAND, \
}, roost_##word##_share = { \
	.name = #word " share", \
	.summary = "Share " a_noun " with a user or a group", \
	.operands = "USER ID WITH", \
	.description = "WITH is a user, or `group:NAME`, of the owner's domain. This replaces the access that WITH had.", \
	.example = "roost " #word " share fred work group:staff --write", \
	.options = OPTIONS({ .name = "--write", .help = "Allow changes. The default is to allow only reading." }, \
	                   OPTION_JSON, OPTION_CLUSTER), \
	.effect = COMMAND_CHANGES, \
	COLLECTION_COMMAND, \
}, roost_##word##_unshare = { \
	.name = #word " unshare", \
	.summary = "Stop sharing " a_noun " with a user or a group", \
	.operands = "USER ID WITH", \
	.description = "A user keeps the access that a group gives them.", \
	.example = "roost " #word " unshare fred work barney", \
	.options = OPTIONS(OPTION_JSON, OPTION_CLUSTER), \
	.effect = COMMAND_CHANGES, \
	COLLECTION_COMMAND, \
}, roost_##word##_import = { \
	.name = #word " import", \
	.summary = "Import " items " from " extension " file", \
	.operands = "USER ID FILE", \
	.description = "An item replaces the one with the same UID unless that is newer, so a second import makes " \
	               "no duplicates. Nobody is notified. " \
	               "Items that cannot be read or stored are listed with the reason, and make the exit status 1; " \
	               "the others are imported. FILE may have 64 MiB, and `-` is standard input.", \
	.example = "roost " #word " import fred Default - < FILE", \
	.options = OPTIONS({ .name = "--replace-newer", .help = "Also replace items that are newer than those in FILE." }, \
	                   OPTION_JSON, OPTION_CLUSTER), \
	.accepts_stdin = true, \
	.effect = COMMAND_CHANGES, \
	COLLECTION_COMMAND, \
}, roost_##word##_export = { \
	.name = #word " export", \
	.summary = "Print " a_noun " as " extension " file", \
	.operands = "USER ID", \
	.description = "The file has all " items ", and may have 64 MiB.", \
	.example = "roost " #word " export fred Default > FILE", \
	.options = OPTIONS(OPTION_CLUSTER), \
	.effect = COMMAND_READS_PRIVATE, \
	COLLECTION_COMMAND, \
}

const struct cli_command roost_calendar = {
	.name = "calendar",
	.summary = "Create, share, import and export calendars",
	.description = "A calendar is named by its owner and its ID, which `roost calendar list` shows. Every user starts with "
	               "the calendar `Default`. For rooms, see `--room` of `roost user create`.",
	.example = "roost calendar import fred Default holidays.ics",
	.manual = "calendars.md",
};

COLLECTION_COMMANDS(calendar, "a calendar", "calendars", "events and tasks", "an .ics", OPTION_COLLECTION_NAME,
                    OPTION_COLLECTION_COLOR);

const struct cli_command roost_calendar_feed = {
	.name = "calendar feed",
	.summary = "Publish a calendar at a secret address",
	.operands = "USER ID",
	.description = "Prints the address, and creates it if there is none. Anyone who knows it can read the calendar "
	               "without a login.",
	.example = "roost calendar feed fred work",
	.options = OPTIONS(
		{ .name = "--renew", .help = "Replace the address. The old one stops working." },
		{ .name = "--revoke", .excludes = "--renew", .help = "Remove the address." },
		OPTION_JSON, OPTION_CLUSTER),
	.effect = COMMAND_CHANGES,
	COLLECTION_COMMAND,
};

const struct cli_command roost_addressbook = {
	.name = "addressbook",
	.summary = "Create, share, import and export address books",
	.description = "An address book is named by its owner and its ID, which `roost addressbook list` shows. Every "
	               "user starts with the address book `Default`.",
	.example = "roost addressbook import fred Default contacts.vcf",
	.manual = "calendars.md",
};

COLLECTION_COMMANDS(addressbook, "an address book", "address books", "contacts", "a .vcf", OPTION_COLLECTION_NAME);
/* clang-format on */
