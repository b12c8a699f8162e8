/* cmd_rule.c - `roost rule`, and its subcommands that change the rules on senders and attachments. */
#include <string.h>

#include "arena_grow.h"
#include "attachment_kinds.h"
#include "file.h"
#include "ip_address.h"
#include "map.h"
#include "registry_remote.h"
#include "rule_rows.h"

#define RULES_IN_AN_UPDATE 100
#define MAX_RULE_FILE (64u << 20) /* bytes */
#define MAX_SHOWN_CHANGES 100

enum rule_command { RULE_ALLOW, RULE_BLOCK, RULE_REFUSE, RULE_REMOVE };

struct rule_value {
	const char *text; /* in its stored form */
	bool is_kind;
};

struct rule_edit {
	const struct args *args;
	enum rule_command command;
	struct sender_rule rule;
	struct rule_scope scope;
	struct rule_value *values;
	size_t count, cap;
	struct map seen;
	size_t next, end; /* the values of the current update */
};

static bool check_rule_change(const struct args *a, struct fault *why)
{
	const bool has_file = args_find(a, "--file") != NULL;

	if (!args_has(a, "--site") && !args_has(a, "--domain") && !args_has(a, "--user"))
		return fault_set(why, FAULT_CLIENT, "choose --site, --domain or --user");
	if (a->count == 0 && !has_file)
		return fault_set(why, FAULT_CLIENT, "name at least one sender, or a --file");
	return true;
}

/* Reading the input. */

/* These have the form of a domain, but no mail comes from one. */
static bool check_possible_sender(struct bytes text, struct fault *why)
{
	struct ip_network network;

	if (ip_network_parse(text, &network))
		return fault_set(why, FAULT_CLIENT, "a sender is a mail address or a domain, not an IP address");
	if (bytes_equal_nocase_str(text, EXECUTABLE_KIND))
		return fault_set(why, FAULT_CLIENT, "that is a kind of attachment, which can only be refused");
	return true;
}

static bool add_rule_value(struct rule_edit *e, struct bytes text, struct fault *why)
{
	struct arena *a = e->args->arena;
	struct rule_value value = { .is_kind = e->command == RULE_REFUSE };
	char entry[MAX_LISTED_SENDER_LENGTH + 1];

	if ((e->command == RULE_ALLOW || e->command == RULE_BLOCK) && !check_possible_sender(text, why))
		return false;
	if (is_attachment_kind(text) && e->command == RULE_REMOVE)
		value.is_kind = true;
	if (value.is_kind)
		value.text = attachment_kind_parse(text, a, why);
	else if (sender_entry_parse(text, entry, why))
		value.text = arena_str(a, bytes_of(entry));
	if (value.text == NULL)
		return false;
	if (value.is_kind && args_has(e->args, "--user"))
		return fault_set(why, FAULT_CLIENT, "attachments are refused for a domain or the site, not for a user");
	if (map_put(&e->seen, bytes_of(value.text), e) != NULL)
		return true;
	e->values = arena_grow(a, e->values, e->count, &e->cap, sizeof(*e->values));
	e->values[e->count++] = value;
	return true;
}

static bool add_rule_lines(struct rule_edit *e, struct bytes text, struct fault *why)
{
	if (bytes_starts(text, BYTES_LIT("\xff\xfe")) || bytes_starts(text, BYTES_LIT("\xfe\xff")))
		return fault_set(why, FAULT_CLIENT, "the file is in UTF-16; save it as UTF-8");
	if (bytes_starts(text, BYTES_LIT("\xef\xbb\xbf")))
		text = bytes_from(text, 3);
	for (size_t number = 1; text.n > 0; number++) {
		const struct bytes line = bytes_trim(bytes_cut(&text, '\n'));

		if (line.n > 0 && line.p[0] != '#' && !add_rule_value(e, line, why))
			return fault_context(why, "line %zu", number);
	}
	return true;
}

static bool read_rule_values(struct rule_edit *e, struct fault *why)
{
	const struct args *a = e->args;
	const struct given_option *file = args_find(a, "--file");
	struct buffer text = { 0 };
	bool ok;

	for (size_t i = 0; i < a->count; i++) {
		if (!add_rule_value(e, bytes_of(a->operands[i]), why))
			return a->count > 1 && fault_context(why, "operand %zu", i + 1);
	}
	if (file == NULL)
		return true;
	ok = file_read_all(file->text, MAX_RULE_FILE, &text, NULL, why) && add_rule_lines(e, buffer_bytes(&text), why);
	buffer_fini(&text);
	if (ok && e->count > MAX_SCOPE_SENDERS)
		return fault_set(why, FAULT_LIMIT, "at most %d senders can be allowed or blocked", MAX_SCOPE_SENDERS);
	return ok;
}

static bool read_rule_networks(struct rule_edit *e, struct fault *why)
{
	json_t *networks = command_keep_json(e->args, json_array());
	size_t position = 0;
	const char *text;

	while ((text = args_next(e->args, "--network", &position)) != NULL) {
		if (!mail_rules_check_network(bytes_of(text), why))
			return false;
		if (args_has(e->args, "--user"))
			return fault_set(why, FAULT_CLIENT,
			                 "a network vouches for a sender for a domain or the site, not for a user");
		(void)json_array_append_new(networks, json_string(text));
	}
	e->rule.networks = networks;
	return true;
}

/* Changing the registry. */

static bool change_rule(struct rule_edit *e, struct registry_txn *t, const struct rule_value *value, struct fault *why)
{
	const struct bytes scope = e->scope.name;

	if (e->scope.kind == SCOPE_OF_USER)
		return sender_lists_set(registry_edit(t, RULES_RECORDS, e->scope.account), bytes_of(value->text),
		                        e->rule.action, why);
	if (!value->is_kind)
		return mail_rules_set_sender(t, e->args->config, scope, bytes_of(value->text), &e->rule, why);
	if (e->command == RULE_REMOVE)
		return mail_rules_remove_kind(t, scope, value->text, why);
	return mail_rules_refuse_kind(t, scope, value->text, why);
}

static bool find_edited_scope(void *arg, struct registry_txn *t, struct fault *why)
{
	struct rule_edit *e = arg;

	return rule_scope_find(e->args, t, &e->scope, why);
}

static bool change_next_rules(void *arg, struct registry_txn *t, struct fault *why)
{
	struct rule_edit *e = arg;

	if (!find_edited_scope(e, t, why))
		return false;
	for (size_t i = e->next; i < e->end; i++) {
		if (!change_rule(e, t, &e->values[i], why))
			return false;
	}
	return true;
}

/* A user's list is one record, so one update changes all of it. */
static bool change_all_rules(struct rule_edit *e, struct registry_remote *registry, struct fault *why)
{
	if (args_has(e->args, "--user")) {
		e->end = e->count;
		return registry_remote_run(registry, change_next_rules, e, why);
	}
	for (e->next = 0; e->next < e->count; e->next = e->end) {
		e->end = e->count - e->next > RULES_IN_AN_UPDATE ? e->next + RULES_IN_AN_UPDATE : e->count;
		if (!registry_remote_run_all(registry, change_next_rules, (void *[]){ e }, 1, why))
			return e->next > 0 &&
			       fault_context(why, "the first %zu are changed, but not the others", e->next);
		command_progress(e->end, e->count);
	}
	return true;
}

/* The result. */

struct rule_report {
	const struct rule_edit *edit;
	struct rule_rows rows;
};

static bool read_changed_rules(void *arg, struct registry_txn *t, struct fault *why)
{
	struct rule_report *r = arg;
	const struct rule_edit *e = r->edit;

	r->rows.count = 0;
	for (const struct rule_value *value = e->values; value < e->values + e->count; value++) {
		struct sender_rule rule = e->rule;

		if (value->is_kind) {
			rule_rows_add_kind(&r->rows, &e->scope, bytes_of(value->text));
			continue;
		}
		if (e->scope.kind != SCOPE_OF_USER)
			rule.networks = mail_rules_sender(t, e->scope.name, bytes_of(value->text)).networks;
		rule_rows_add_sender(&r->rows, &e->scope, bytes_of(value->text), &rule);
	}
	return true;
}

static bool report_rule_change(const struct rule_edit *e, struct registry_remote *registry, struct fault *why)
{
	struct rule_report r = { .edit = e, .rows.args = e->args };

	printer_field(e->args->out, "count", cell_number(e->count));
	if (e->command == RULE_REMOVE) {
		printer_text(e->args->out, "Rules removed: %zu\n", e->count);
		return true;
	}
	if (e->count > MAX_SHOWN_CHANGES) {
		printer_text(e->args->out, "Rules set: %zu\n", e->count);
		return true;
	}
	if (!registry_remote_run(registry, read_changed_rules, &r, why))
		return false;
	rule_rows_check_filters(&r.rows);
	rule_rows_check_senders(&r.rows);
	rule_rows_print(&r.rows);
	return true;
}

/* Released daemons apply a user's list, and a removal needs nothing of them. */
static bool check_daemons_know_rules(const struct rule_edit *e, struct fault *why)
{
	if (args_has(e->args, "--user") || e->command == RULE_REMOVE)
		return true;
	return rule_check_daemons(e->args->config, why);
}

static bool run_rule_change(const struct args *a, struct fault *why)
{
	struct rule_edit e = { .args = a, .command = a->command->action };
	const bool are_values_valid = read_rule_values(&e, why);
	struct registry_remote *registry;

	map_fini(&e.seen);
	if (!are_values_valid)
		return false;
	if (e.count == 0)
		return fault_set(why, FAULT_CLIENT, "the file has no sender");
	if (e.command == RULE_ALLOW && !read_rule_networks(&e, why))
		return false;
	if (e.command == RULE_ALLOW)
		e.rule.action = SENDER_ALLOWED;
	else if (e.command == RULE_BLOCK)
		e.rule.action = SENDER_BLOCKED;
	if (!check_daemons_know_rules(&e, why))
		return false;
	registry = registry_remote_open_in(a->arena, a->config, NULL, why);
	if (registry == NULL || !change_all_rules(&e, registry, why))
		return false;
	return report_rule_change(&e, registry, why);
}

/* clang-format off */
#define OPTION_OF_RULE_FILE \
	{ .name = "--file", .value = "FILE", .flags = OPTION_ONCE | OPTION_NOT_EMPTY, \
	  .help = "Read further ones from FILE, one in each line. Empty lines and those that begin with `#` are ignored." }

const struct cli_command roost_rule = {
	.name = "rule",
	.summary = "Manage the rules for senders, attachments and devices",
	.description = "A rule belongs to the site, a domain or a user. All hosts follow a change within seconds.\n"
	               "\n"
	               "Among the lists of senders, a user's wins over their domain's, and that over the site's. Within a "
	               "list the most specific entry decides. An allowed sender lifts no rule on attachments or viruses.",
	.example = "roost rule block spam.example --site",
	.manual = "rules.md",
};

const struct cli_command roost_rule_allow = {
	.name = "rule allow",
	.summary = "Keep a sender's mail out of Junk",
	.operands = "[SENDER...]",
	.description = "A SENDER is an address, or a domain with its subdomains. Anybody can forge a sender, so the rule "
	               "counts only if SPF or DKIM vouches for a message, or if it comes from one of the rule's networks.",
	.example = "roost rule allow news@example.net --user fred\n"
	           "roost rule allow supplier.example --domain example.org --network 198.51.100.7",
	.options = OPTIONS(OPTIONS_OF_RULE_SCOPE,
		{ .name = "--network", .value = "NETWORK", .flags = OPTION_REPEATS | OPTION_NOT_EMPTY,
		  .help = "Add an IP address or a network from which the sender needs neither SPF nor DKIM." },
		OPTION_OF_RULE_FILE, OPTION_JSON, OPTION_CLUSTER),
	.config = INSTALLED_ADMIN,
	.effect = COMMAND_CHANGES,
	.check = check_rule_change,
	.run = run_rule_change,
	.action = RULE_ALLOW,
};

const struct cli_command roost_rule_block = {
	.name = "rule block",
	.summary = "Send a sender's mail to Junk",
	.operands = "[SENDER...]",
	.description = "A SENDER is an address, or a domain with its subdomains. The rule applies to the field From and to "
	               "the envelope's sender. Aliases do not forward such mail.",
	.example = "roost rule block spam.example --site\n"
	           "roost rule block --file senders.txt --domain example.org",
	.options = OPTIONS(OPTIONS_OF_RULE_SCOPE, OPTION_OF_RULE_FILE, OPTION_JSON, OPTION_CLUSTER),
	.config = INSTALLED_ADMIN,
	.effect = COMMAND_CHANGES,
	.check = check_rule_change,
	.run = run_rule_change,
	.action = RULE_BLOCK,
};

const struct cli_command roost_rule_refuse = {
	.name = "rule refuse",
	.summary = "Refuse mail with a kind of attachment",
	.operands = "KIND...",
	.description = "A KIND is the extension of a file name, such as `.iso`, or `" EXECUTABLE_KIND "`, which stands for "
	               EXECUTABLE_EXTENSIONS ". The rule also applies to the files in an archive.\n"
	               "\n"
	               "A domain's rule applies to the mail that it receives. The site's also applies to the mail that users "
	               "send to other sites.",
	.example = "roost rule refuse executables .iso --site",
	.options = OPTIONS(OPTIONS_OF_RULE_SCOPE, OPTION_JSON, OPTION_CLUSTER),
	.config = INSTALLED_ADMIN,
	.effect = COMMAND_CHANGES,
	.check = check_rule_change,
	.run = run_rule_change,
	.action = RULE_REFUSE,
};

const struct cli_command roost_rule_remove = {
	.name = "rule remove",
	.summary = "Remove a rule on a sender or an attachment",
	.operands = "[VALUE...]",
	.description = "A VALUE is a sender or a kind of attachment, as `roost rule list` shows it.",
	.example = "roost rule remove spam.example .iso --site",
	.options = OPTIONS(OPTIONS_OF_RULE_SCOPE, OPTION_OF_RULE_FILE, OPTION_JSON, OPTION_CLUSTER),
	.config = INSTALLED_ADMIN,
	.effect = COMMAND_CHANGES,
	.check = check_rule_change,
	.run = run_rule_change,
	.action = RULE_REMOVE,
};
/* clang-format on */
