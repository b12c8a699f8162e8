/* cmd_user_search.c - `roost user search`: lists accounts without asking the servers of their mailboxes. */
#include "command.h"
#include "domain_edit.h"
#include "registry_remote.h"
#include "user_search.h"

struct search_command {
	const struct args *args;
	struct user_query query;
};

/* It changes nothing, so it is not repeated. */
static bool print_found_users(void *arg, struct registry_txn *t, struct fault *why)
{
	static const struct table_column columns[] = {
		{ .key = "name", .heading = "USER", .width = -32 },
		{ .key = "server", .heading = "SERVER", .width = -12 },
		{ .key = "display_name", .heading = "DISPLAY-NAME" },
		{ .key = "id" },
		{ 0 },
	};
	struct search_command *c = arg;
	struct found_user *users;
	size_t total;
	const size_t count = user_search(t, c->args->config, &c->query, c->args->arena, &users, &total);

	if (registry_has_failed(t, why))
		return false;
	printer_list(c->args->out, "users", columns);
	for (size_t i = 0; i < count; i++)
		PRINTER_ROW(c->args->out, cell_str(users[i].name), cell_optional(bytes_of(users[i].server)),
		            cell_optional(bytes_of(users[i].display_name)), cell_str(users[i].id));
	printer_field(c->args->out, "total", cell_number(total));
	return true;
}

static bool run_user_search(const struct args *a, struct fault *why)
{
	struct search_command c = { .args = a,
		                    .query.text = bytes_of(a->operands[0]),
		                    .query.only_rooms = args_has(a, "--rooms") };
	const char *domain = args_text(a, "--domain");

	return (domain == NULL || domain_operand(domain, a->arena, &c.query.domain, why)) &&
	       registry_remote_once(a->config, print_found_users, &c, why);
}

/* clang-format off */
const struct cli_command roost_user_search = {
	.name = "user search",
	.summary = "Find users by their name, address or display name",
	.operands = "[TEXT]",
	.description = "Lists the accounts whose name, address or display name contains TEXT, in any case, and those "
	               "that the alias TEXT reaches. It includes users who have no mailbox yet.",
	.example = "roost user search flint\n"
	           "roost user search sales@example.org",
	.options = OPTIONS(
		{ .name = "--domain", .value = "DOMAIN", .flags = OPTION_ONCE | OPTION_NOT_EMPTY,
		  .help = "List only the users of this domain." },
		{ .name = "--rooms", .help = "List only rooms." },
		OPTION_JSON, OPTION_CLUSTER),
	.config = INSTALLED_ADMIN,
	.effect = COMMAND_SHOWS,
	.run = run_user_search,
};
/* clang-format on */
