/* cmd_undelete.c - `roost undelete MAILBOX` restores deleted mailboxes or expunged messages. */
#include "command.h"
#include "time_option.h"
#include "undelete_items.h"
#include "undelete_mailboxes.h"
#include "undelete_messages.h"
#include "undelete_names.h"
#include "undelete_overview.h"

static bool wants_messages(const struct args *a)
{
	return args_has(a, "--messages") || args_has(a, "--uid");
}

static bool run_for_tree(const struct args *a, const struct intent_undelete *in, const char *name, struct fault *why)
{
	const struct overview_request r = { .config = a->config,
		                            .out = a->out,
		                            .root = bytes_of(name),
		                            .since = in->since,
		                            .uids = in->uids,
		                            .uid_count = in->uid_count,
		                            .prefix = bytes_of(args_text(a, "--prefix")),
		                            .search = args_text(a, "--search"),
		                            .after = args_text(a, "--after"),
		                            .limit = args_number(a, "--limit", SIZE_MAX) };

	if (args_has(a, "--users"))
		return overview_print_users(&r, why);
	if (args_has(a, "--item"))
		return undelete_item(&r, args_text(a, "--item"), why);
	if (args_has(a, "--items"))
		return undelete_print_items(&r, false, why);
	if (names_above(r.root).n > 0)
		return fault_set(why, FAULT_CLIENT, "--all takes a user or a top-level shared folder");
	return (wants_messages(a) || r.search != NULL || overview_print_folders(&r, why)) &&
	       (args_has(a, "--folders") || overview_print_messages(&r, why)) &&
	       (wants_messages(a) || args_has(a, "--folders") || r.after != NULL ||
	        undelete_print_items(&r, true, why));
}

/* A member's configuration means messages. With an administrator's, deleted mailboxes come first. */
static bool undelete(const struct args *a, const struct intent_undelete *in, struct fault *why)
{
	struct undelete_wish folders = { a->operands[0], in->since, args_text(a, "--as"), args_has(a, "--list") };
	struct expunged_wish messages = { a->config, *in, args_text(a, "--uid"), folders.only_lists, a->out };
	const bool wants_folders = args_has(a, "--folders") || folders.as != NULL;
	const char *name, *dir;
	size_t count;

	if (a->count > 0 && !args_has(a, "--internal"))
		undelete_resolve_names(a->config, &folders.name, &folders.as, a->arena);
	if (args_has(a, "--item") || args_has(a, "--all") || args_has(a, "--users"))
		return run_for_tree(a, in, folders.name, why);
	messages.intent.name = bytes_of(folders.name);
	if (config_family(a->config, "partition-", 0, &name, &dir))
		return wants_folders
		               ? fault_set(why, FAULT_CLIENT,
		                           "%s is for deleted mailboxes: use an administrator's configuration with -C",
		                           folders.as != NULL ? "--as" : "--folders")
		               : undelete_messages_locally(&messages, why);
	if (wants_messages(a))
		return undelete_messages_remotely(&messages, why);
	if (!undelete_mailboxes(a->config, &folders, a->out, &count, why))
		return false;
	if (count > 0 || (!wants_folders && undelete_messages_remotely(&messages, why)))
		return true;
	if (wants_folders)
		return fault_set(why, FAULT_CLIENT, "no deleted mailbox %s was found", folders.name);
	return fault_context(why, "no deleted mailbox %s was found", folders.name);
}

static enum installed_need config_for_undelete(const struct args *a)
{
	if (args_has(a, "--item") || args_has(a, "--as") || args_has(a, "--folders") || args_has(a, "--all") ||
	    args_has(a, "--users"))
		return INSTALLED_ADMIN;
	return wants_messages(a) ? INSTALLED_ANY : INSTALLED_EITHER;
}

static bool read_undelete_intent(const struct args *a, struct arena *arena, struct intent_undelete *in_r,
                                 struct fault *why)
{
	const char *uids = args_text(a, "--uid");

	*in_r = (struct intent_undelete){ .name = bytes_of(a->operands[0]),
		                          .since = (int64_t)args_number(a, "--since", 0) };
	return uids == NULL || (uids[0] != '\0' && undelete_parse_uids(bytes_of(uids), arena, in_r)) ||
	       fault_set(why, FAULT_CLIENT, "--uid takes a set of UIDs, such as 3,7:9");
}

static bool check_undelete_page(const struct args *a, struct fault *why)
{
	const char *after = args_text(a, "--after");

	if (args_has(a, "--users"))
		return after == NULL || deleted_user_id_parse(after, &(uint64_t){ 0 }) ||
		       fault_set(why, FAULT_CLIENT, "--after takes the id of a listed user");
	if (!args_has(a, "--all") && (after != NULL || args_has(a, "--limit")))
		return fault_set(why, FAULT_CLIENT, "%s needs --all or --users", after != NULL ? "--after" : "--limit");
	return after == NULL || expunged_id_parse(bytes_of(after), &(struct expunged_id){ 0 }) ||
	       fault_set(why, FAULT_CLIENT, "--after takes the id of a listed message");
}

static bool check_undelete(const struct args *a, struct fault *why)
{
	struct arena arena = { 0 };
	struct intent_undelete in;
	const bool ok = read_undelete_intent(a, &arena, &in, why);

	arena_fini(&arena);
	if ((a->count == 1) == args_has(a, "--users"))
		return fault_set(why, FAULT_CLIENT, a->count == 0 ? "MAILBOX is missing" : "--users takes no MAILBOX");
	if (!check_undelete_page(a, why))
		return false;
	if ((args_has(a, "--item") || args_has(a, "--items")) &&
	    (wants_messages(a) || args_has(a, "--folders") || args_has(a, "--as")))
		return fault_set(why, FAULT_CLIENT,
		                 "--item and --items cannot be combined with options for messages or folders");
	return ok && (!wants_messages(a) || !(args_has(a, "--as") || args_has(a, "--folders")) ||
	              fault_set(why, FAULT_CLIENT, "--messages and --uid cannot be combined with --folders or --as"));
}

static bool run_undelete(const struct args *a, struct fault *why)
{
	struct intent_undelete in;

	return read_undelete_intent(a, a->arena, &in, why) && undelete(a, &in, why);
}

static enum cli_effect effect_of_undelete(const struct args *a)
{
	return args_has(a, "--list") ? COMMAND_SHOWS : COMMAND_CHANGES;
}

/* clang-format off */
const struct cli_command roost_undelete = {
	.name = "undelete",
	.summary = "Restore deleted messages, folders, events and contacts",
	.operands = "[MAILBOX]",
	.usage = "MAILBOX [--list] [--since TIME] [--folders] [--as NAME] [--internal] [--json] [-C FILE | --murder DIR]\n"
	         "MAILBOX [--list] [--since TIME] [--messages] [--uid SET] [--internal] [--json] [-C FILE | --murder DIR]\n"
	         "USER --list --all [--since TIME] [--folders | --messages | --items] [--search TEXT] [--limit N] "
	         "[--after ID] [--json] [-C FILE | --murder DIR]\n"
	         "USER --item ID [--json] [-C FILE | --murder DIR]\n"
	         "--list --users [--since TIME] [--prefix TEXT] [--limit N] [--after ID] [--json] [-C FILE | --murder DIR]",
	.description = "Expunged messages and deleted folders are kept for `expunge_delay`. MAILBOX is an internal "
	               "name such as `user.fred.Work`, a user such as `ann@example.com`, or an administrator's name such "
	               "as `user/ann/Work@example.com`. If a word can be several of these, the first that exists is used.\n\n"
	               "The command restores the deleted user or folder MAILBOX, and the deleted folders below it. If "
	               "there are none, it restores the expunged messages of MAILBOX. With a master's configuration "
	               "instead of an administrator's, it restores only messages.",
	.example = "roost undelete fred --list --all --search invoice\n"
	           "roost undelete user.fred.Work\n"
	           "roost undelete user.fred --messages --since 2026-01-31",
	.manual = "backup.md",
	.options = OPTIONS(
		{ .name = "--list", .help = "Only list what can be restored." },
		{ .name = "--all", .needs = "--list",
		  .help = "List the user's deleted folders, the expunged messages of all their folders, and the deleted and "
		          "earlier versions of their events and contacts, newest first." },
		{ .name = "--items", .needs = "--all", .help = "List only events and contacts." },
		{ .name = "--item", .value = "ID", .flags = OPTION_ONCE, .excludes = "--list",
		  .help = "Restore this version of an event or a contact. The version that it replaces is kept." },
		{ .name = "--search", .value = "TEXT", .needs = "--all", .excludes = "--folders",
		  .help = "List only the messages that have TEXT in their sender, subject or folder, and the events and "
		          "contacts that have it in their title or collection." },
		{ .name = "--limit", .value = "N", .min = 1, .max = UINT32_MAX,
		  .help = "List at most N users, N messages, and N events and contacts." },
		{ .name = "--after", .value = "ID",
		  .help = "Continue the list after the message or user that has this `id` in the JSON output." },
		{ .name = "--users", .needs = "--list", .excludes = "--all", .help = "List the deleted users." },
		{ .name = "--prefix", .value = "TEXT", .flags = OPTION_ONCE, .needs = "--users",
		  .help = "List only the users whose INBOX's internal name begins with TEXT, such as `example.com!`." },
		{ .name = "--internal", .help = "Read MAILBOX and NAME only as internal names." },
		{ .name = "--since", .value = "TIME", .parse = time_option_parse, .expects = TIME_OPTION_EXPECTS,
		  .help = "Skip what was removed before TIME, which is " TIME_OPTION_FORMS "." },
		{ .name = "--folders", .help = "Restore only deleted folders and users." },
		{ .name = "--as", .value = "NAME", .help = "Restore the folder or user under this name, which is written like MAILBOX." },
		{ .name = "--messages", .help = "Restore only expunged messages." },
		{ .name = "--uid", .value = "SET",
		  .help = "Restore only the messages with these UIDs, such as `3,7:9`." },
		OPTION_JSON,
		OPTION_CLUSTER),
	.choose_config = config_for_undelete,
	.choose_effect = effect_of_undelete,
	.check = check_undelete,
	.run = run_undelete,
};
/* clang-format on */
