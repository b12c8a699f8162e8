/* cmd_rule_list.c - `roost rule list`. The site comes first and then each domain, with attachments before senders. A
 * page ends with its last rule's position, which is "SCOPE/0KIND" or "SCOPE/1SENDER". */
#include <stdlib.h>
#include <string.h>

#include "page_options.h"
#include "registry_remote.h"
#include "rule_rows.h"

struct rule_listing {
	struct rule_rows rows;
	struct registry_txn *txn;
	struct rule_scope asked, scope; /* by the options; the one that is being read */
	struct bytes match;             /* in lower case */
	struct bytes first_scope,
		after; /* of the page; AFTER is "0KIND" or "1SENDER", and applies to the first scope */
	size_t limit;
	bool has_more;
};

static bool is_listed_after(const struct rule_listing *l, uint8_t section, struct bytes value)
{
	if (l->after.n == 0 || !bytes_equal(l->scope.name, l->first_scope))
		return true;
	if (section != l->after.p[0])
		return section > l->after.p[0];
	return bytes_compare(value, bytes_from(l->after, 1)) > 0;
}

/* Whether the rule for VALUE belongs on the page. */
static bool is_on_rule_page(struct rule_listing *l, uint8_t section, struct bytes value)
{
	if (!is_listed_after(l, section, value) || bytes_search(value, l->match) == value.n)
		return false;
	l->has_more = l->rows.count == l->limit;
	return !l->has_more;
}

static bool list_sender_rule(void *arg, struct bytes name, const json_t *record)
{
	struct rule_listing *l = arg;
	const struct bytes entry = bytes_from(name, l->scope.name.n + 1);
	const struct sender_rule rule = sender_rule_of(record);

	if (rule.action != SENDER_UNLISTED && is_on_rule_page(l, '1', entry))
		rule_rows_add_sender(&l->rows, &l->scope, entry, &rule);
	return !l->has_more;
}

static bool list_scope_rules(void *arg, struct bytes scope, const json_t *record)
{
	struct rule_listing *l = arg;
	struct arena *a = l->rows.args->arena;
	const json_t *kinds = mail_rules_kinds(l->txn, scope);
	const struct bytes prefix = bytes_of(arena_printf(a, "%.*s/", BYTES_FMT(scope)));
	struct bytes after = BYTES_NONE;

	l->scope = (struct rule_scope){ .kind = bytes_equal_str(scope, SITE_SCOPE) ? SCOPE_OF_SITE : SCOPE_OF_DOMAIN,
		                        .name = arena_copy(a, scope) };
	for (size_t i = 0; i < json_array_size(kinds) && !l->has_more; i++) {
		const struct bytes kind = bytes_of(json_string_value(json_array_get(kinds, i)));

		if (is_on_rule_page(l, '0', kind))
			rule_rows_add_kind(&l->rows, &l->scope, kind);
	}
	if (bytes_equal(scope, l->first_scope) && bytes_starts(l->after, BYTES_LIT("1")))
		after = bytes_of(arena_printf(a, "%.*s%.*s", BYTES_FMT(prefix), BYTES_FMT(bytes_from(l->after, 1))));
	if (!l->has_more)
		registry_list(l->txn, SENDER_RULE_RECORDS, prefix, after, list_sender_rule, l);
	return !l->has_more;
}

static int compare_listed_entries(const void *a, const void *b)
{
	return strcmp(*(const char *const *)a, *(const char *const *)b);
}

static void list_users_rules(struct rule_listing *l)
{
	const json_t *record = registry_peek(l->txn, RULES_RECORDS, l->asked.account);
	json_t *lists = json_object_get(record, SENDER_LISTS_MEMBER), *value;
	const char **entries = arena_array(l->rows.args->arena, json_object_size(lists) + 1, sizeof(*entries));
	const char *entry;
	size_t count = 0;

	json_object_foreach (lists, entry, value)
		entries[count++] = entry;
	qsort(entries, count, sizeof(*entries), compare_listed_entries);
	l->scope = l->asked;
	for (size_t i = 0; i < count && !l->has_more; i++) {
		const struct sender_rule rule = { .action = sender_lists_find(lists, bytes_of(entries[i])) };

		if (is_on_rule_page(l, '1', bytes_of(entries[i])))
			rule_rows_add_sender(&l->rows, &l->scope, bytes_of(entries[i]), &rule);
	}
}

static bool collect_listed_rules(void *arg, struct registry_txn *t, struct fault *why)
{
	struct rule_listing *l = arg;
	struct bytes first;

	l->txn = t;
	l->rows.count = 0;
	l->has_more = false;
	if (!rule_scope_find(l->rows.args, t, &l->asked, why))
		return false;
	if (l->first_scope.n > 0 && l->asked.kind != SCOPE_OF_ALL && !bytes_equal(l->first_scope, l->asked.name))
		return page_fail_unknown(why);
	first = l->first_scope.n > 0 ? l->first_scope : l->asked.name;
	if (l->asked.kind == SCOPE_OF_USER)
		list_users_rules(l);
	else if (list_scope_rules(l, first, NULL) && l->asked.kind == SCOPE_OF_ALL)
		registry_list(t, RULE_SCOPE_RECORDS, BYTES_NONE, first, list_scope_rules, l);
	return true;
}

static bool read_rule_page_options(const struct args *a, struct rule_listing *l, struct fault *why)
{
	char *match = arena_str(a->arena, bytes_of(args_text(a, "--match")));

	bytes_lower((uint8_t *)match, bytes_of(match));
	l->match = bytes_of(match);
	l->limit = (size_t)args_number(a, "--limit", SIZE_MAX);
	if (!args_has(a, "--from"))
		return true;
	l->after = bytes_of(args_text(a, "--from"));
	l->first_scope = bytes_cut(&l->after, '/');
	if (l->first_scope.n == 0 || l->after.n < 2 || (l->after.p[0] != '0' && l->after.p[0] != '1'))
		return page_fail_unknown(why);
	return true;
}

static bool run_rule_list(const struct args *a, struct fault *why)
{
	struct rule_listing l = { .rows.args = a };
	const char *next = "";

	if (!read_rule_page_options(a, &l, why) || !registry_remote_once(a->config, collect_listed_rules, &l, why))
		return false;
	rule_rows_check_filters(&l.rows);
	rule_rows_check_senders(&l.rows);
	rule_rows_print(&l.rows);
	if (l.rows.count == 0)
		printer_text(a->out, "There is no such rule.\n");
	if (l.has_more) {
		const struct rule_row *last = &l.rows.at[l.rows.count - 1];

		next = arena_printf(a->arena, "%.*s/%d%.*s", BYTES_FMT(last->scope.name),
		                    last->action != SENDER_UNLISTED, BYTES_FMT(last->value));
	}
	page_print_next(a, bytes_of(next));
	return true;
}

/* clang-format off */
const struct cli_command roost_rule_list = {
	.name = "rule list",
	.summary = "List the rules on senders and attachments",
	.description = "Lists the rules of the site and of all domains, unless an option chooses a scope. A rule that has "
	               "no effect is marked, and a warning gives the reason.",
	.example = "roost rule list\n"
	           "roost rule list --domain example.org --match supplier",
	.options = OPTIONS(OPTIONS_OF_RULE_SCOPE,
		{ .name = "--match", .value = "TEXT", .flags = OPTION_ONCE, .help = "List only the senders and kinds that contain TEXT." },
		OPTIONS_OF_PAGE, OPTION_JSON, OPTION_CLUSTER),
	.config = INSTALLED_ADMIN,
	.effect = COMMAND_SHOWS,
	.run = run_rule_list,
};
/* clang-format on */
