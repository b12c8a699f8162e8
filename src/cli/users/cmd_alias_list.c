/* cmd_alias_list.c - `roost alias list` and `show`. */
#include "alias_target.h"
#include "colleagues.h"
#include "command.h"
#include "record_labels.h"
#include "registry_remote.h"

static const struct table_column alias_columns[] = {
	{ "alias", "ALIAS", -32, false }, { "kind", "KIND", -7, true },
	{ "target", NULL, 0, false },     { "deleted", NULL, 0, false },
	{ "account", NULL, 0, false },    { "hidden", NULL, 0, false },
	{ NULL, "TARGET", 0, true },      { 0 },
};

struct alias_listing {
	const struct args *args;
	struct registry_txn *t;
	struct bytes name;   /* the alias to show, or "@DOMAIN" to list */
	const char *account; /* the id whose aliases are listed; NULL: all */
};

static void print_alias_target(struct alias_listing *l, struct bytes alias, bool is_hidden, enum target_kind kind,
                               struct bytes value)
{
	struct buffer target = { 0 };
	const bool is_deleted = !alias_target_name(l->t, l->args->config, kind, value, &target);
	const size_t length = target.n;

	buffer_add_str(&target, is_deleted ? " (deleted)" : "");
	buffer_add_str(&target, is_hidden ? " (hidden alias)" : "");
	PRINTER_ROW(l->args->out, cell_text(alias), cell_str(alias_target_kind(kind)),
	            cell_text(bytes_make(target.p, length)), cell_bool(is_deleted),
	            kind == TARGET_ACCOUNT ? cell_text(value) : cell_str(NULL), cell_bool(is_hidden),
	            cell_text(buffer_bytes(&target)));
	buffer_fini(&target);
}

static void print_alias(struct alias_listing *l, struct bytes name, const json_t *record)
{
	for (enum target_kind kind = 0; kind < TARGET_KINDS; kind++) {
		const char *value;

		for (size_t i = 0; (value = alias_target_at(record, kind, i)) != NULL; i++)
			print_alias_target(l, name, json_get_flag(record, COLLEAGUES_HIDDEN), kind, bytes_of(value));
	}
}

static bool print_listed_alias(void *arg, struct bytes name, const json_t *record)
{
	struct alias_listing *l = arg;
	const char *domain = args_text(l->args, "--domain");

	if (domain == NULL || bytes_equal(address_split(name).domain, bytes_from(l->name, 1)))
		print_alias(l, name, record);
	return true;
}

static bool print_alias_named(void *arg, struct bytes name)
{
	struct alias_listing *l = arg;

	return print_listed_alias(l, name, registry_peek(l->t, ALIAS_RECORDS, name));
}

/* It only peeks, so it is not repeated and can print as it reads. */
static bool list_aliases(void *arg, struct registry_txn *t, struct fault *why)
{
	struct alias_listing *l = arg;
	const struct registry_query in_domain = { .kind = ALIAS_RECORDS,
		                                  .label = label_in_domain(t, ALIAS_RECORDS, bytes_from(l->name, 1)) };

	(void)why;
	l->t = t;
	printer_list(l->args->out, "aliases", alias_columns);
	if (l->account != NULL)
		aliases_of_account(t, bytes_of(l->account), print_alias_named, l);
	else if (args_has(l->args, "--domain"))
		registry_find_sorted(t, &in_domain, BYTES_NONE, print_listed_alias, l);
	else
		registry_list(t, ALIAS_RECORDS, BYTES_NONE, BYTES_NONE, print_listed_alias, l);
	return true;
}

static bool find_listed_user(void *arg, struct registry_txn *t, struct fault *why)
{
	struct alias_listing *l = arg;
	struct account user;

	if (!registry_remote_account(t, l->args->config, args_text(l->args, "--user"), &user, why))
		return false;
	l->account = arena_str(l->args->arena, bytes_of(user.id));
	return true;
}

static bool run_alias_list(const struct args *a, struct fault *why)
{
	struct alias_listing l = { .args = a };

	if (args_has(a, "--domain"))
		l.name = address_key(a->config, bytes_of(arena_printf(a->arena, "@%s", args_text(a, "--domain"))),
		                     a->arena);
	return (!args_has(a, "--user") || registry_remote_once(a->config, find_listed_user, &l, why)) &&
	       registry_remote_once(a->config, list_aliases, &l, why);
}

static bool show_alias(void *arg, struct registry_txn *t, struct fault *why)
{
	struct alias_listing *l = arg;
	struct bytes name = alias_find(t, l->name);

	if (name.n == 0 && address_split(l->name).local.n == 0)
		name = alias_find_catch_all(t, l->name);
	if (name.n == 0)
		return fault_set(why, FAULT_CLIENT, "there is no alias %.*s", BYTES_FMT(l->name));
	l->t = t;
	printer_list(l->args->out, "aliases", alias_columns);
	print_alias(l, name, registry_peek(t, ALIAS_RECORDS, name));
	return true;
}

static bool run_alias_show(const struct args *a, struct fault *why)
{
	struct alias_listing l = { .args = a };

	l.name = address_key(a->config, bytes_of(a->operands[0]), a->arena);
	return registry_remote_once(a->config, show_alias, &l, why);
}

/* clang-format off */
const struct cli_command roost_alias_list = {
	.name = "alias list",
	.summary = "List the aliases",
	.description = "Prints one line for each target of each alias.",
	.example = "roost alias list --user fred",
	.options = OPTIONS(
		{ .name = "--domain", .value = "DOMAIN", .flags = OPTION_ONCE | OPTION_NOT_EMPTY,
		  .help = "List only the aliases in this domain." },
		{ .name = "--user", .value = "NAME", .flags = OPTION_ONCE | OPTION_NOT_EMPTY,
		  .help = "List only the aliases that have this user as a direct target." },
		OPTION_JSON, OPTION_CLUSTER),
	.config = INSTALLED_ADMIN,
	.effect = COMMAND_SHOWS,
	.run = run_alias_list,
};

const struct cli_command roost_alias_show = {
	.name = "alias show",
	.summary = "Show the targets of an alias",
	.operands = "ALIAS",
	.description = "Prints one line for each target of ALIAS.",
	.example = "roost alias show sales@example.org",
	.options = OPTIONS(OPTION_JSON, OPTION_CLUSTER),
	.config = INSTALLED_ADMIN,
	.effect = COMMAND_SHOWS,
	.run = run_alias_show,
};
/* clang-format on */
