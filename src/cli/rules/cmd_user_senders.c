/* cmd_user_senders.c - `roost user senders`: show or change the senders that a user allows or blocks. */
#include "account_summary.h"
#include "command.h"
#include "registry_remote.h"
#include "rule_rows.h"

struct senders_edit {
	const struct args *args;
	json_t *record; /* the result */
	const char *user;
};

static enum sender_action chosen_sender_action(const struct args *a)
{
	return args_has(a, "--allow") ? SENDER_ALLOWED : args_has(a, "--block") ? SENDER_BLOCKED : SENDER_UNLISTED;
}

static bool check_user_senders(const struct args *a, struct fault *why)
{
	const int actions = args_has(a, "--allow") + args_has(a, "--block") + args_has(a, "--remove");

	return actions == (a->count > 1) ||
	       fault_set(why, FAULT_CLIENT, "a change needs a SENDER, and one of --allow, --block and --remove");
}

static bool edit_user_senders(void *arg, struct registry_txn *t, struct fault *why)
{
	struct senders_edit *e = arg;
	const struct args *a = e->args;
	struct account account;
	struct bytes id;

	if (!registry_remote_account(t, a->config, a->operands[0], &account, why))
		return false;
	id = bytes_of(account.id);
	for (size_t i = 1; i < a->count; i++) {
		if (!sender_lists_set(registry_edit(t, RULES_RECORDS, id), bytes_of(a->operands[i]),
		                      chosen_sender_action(a), why))
			return a->count > 2 && fault_context(why, "sender %zu", i);
	}
	e->user = arena_str(a->arena, bytes_of(account.name));
	e->record = command_keep_json(a, json_deep_copy(registry_get(t, RULES_RECORDS, id)));
	return true;
}

/* This searches the trace, which a user's own page must not cause. The API asks for JSON. */
static void warn_about_allowed_senders(const struct senders_edit *e)
{
	const struct rule_scope scope = { .kind = SCOPE_OF_USER, .name = bytes_of(e->user) };
	struct rule_rows rows = { .args = e->args };
	const char *entry;
	json_t *value;

	if (e->args->out->is_json)
		return;
	json_object_foreach (json_object_get(e->record, SENDER_LISTS_MEMBER), entry, value)
		rule_rows_add_sender(&rows, &scope, bytes_of(entry),
		                     &(struct sender_rule){ .action = sender_action_of(value) });
	rule_rows_check_senders(&rows);
	rule_rows_print_warnings(&rows);
}

static bool run_user_senders(const struct args *a, struct fault *why)
{
	struct senders_edit e = { .args = a };

	if (!registry_remote_once(a->config, edit_user_senders, &e, why))
		return false;
	if (!account_summary_print_senders(e.record, "", a->out))
		printer_text(a->out, "%s has not allowed or blocked any sender.\n", e.user);
	warn_about_allowed_senders(&e);
	return true;
}

static enum cli_effect effect_of_user_senders(const struct args *a)
{
	return a->count > 1 ? COMMAND_CHANGES : COMMAND_SHOWS;
}

/* clang-format off */
const struct cli_command roost_user_senders = {
	.name = "user senders",
	.summary = "Show or change the senders that a user allows or blocks",
	.operands = "NAME [SENDER...]",
	.description = "Changes each SENDER as the option requires, and shows the user's list. A SENDER is an address, or "
	               "a domain with its subdomains. The most specific entry decides.\n"
	               "\n"
	               "Mail from a blocked sender goes to the user's Junk folder. Mail from an allowed sender is not "
	               "treated as spam, if SPF or DKIM shows that it is not forged. `roost rule` has such lists for a domain and the site.",
	.example = "roost user senders fred --allow news@example.net\n"
	           "roost user senders fred --block example.com",
	.options = OPTIONS(
		{ .name = "--allow", .help = "Allow each SENDER." },
		{ .name = "--block", .help = "Block each SENDER." },
		{ .name = "--remove", .help = "Remove each SENDER from the list." },
		OPTION_JSON, OPTION_CLUSTER),
	.config = INSTALLED_ADMIN,
	.choose_effect = effect_of_user_senders,
	.check = check_user_senders,
	.run = run_user_senders,
};
/* clang-format on */
