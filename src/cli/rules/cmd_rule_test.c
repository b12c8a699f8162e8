/* cmd_rule_test.c - `roost rule test`: what would happen to a message, by the function that decides about real ones. */
#include <string.h>

#include "account_address.h"
#include "address_forms.h"
#include "alias_target.h"
#include "command.h"
#include "ip_address.h"
#include "mail_verdict.h"
#include "names.h"
#include "registry_remote.h"

struct rule_test {
	const struct args *args;
	struct message_facts facts;
	struct mail_judge judge;
};

static bool read_tested_sender(const struct args *a, const char *option, struct bytes *address_r, struct fault *why)
{
	char entry[MAX_LISTED_SENDER_LENGTH + 1];

	*address_r = bytes_of(args_text(a, option));
	if (!sender_entry_parse(*address_r, entry, NULL) || strchr(entry, '@') == NULL)
		return fault_set(why, FAULT_CLIENT, "%s takes an address, such as pat@example.net", option);
	return true;
}

/* Windows ignores dots and spaces at the end of a name. */
static struct bytes tested_extensions(const struct args *a)
{
	struct buffer extensions = { 0 };
	size_t position = 0;
	const char *text;

	while ((text = args_next(a, "--attachment", &position)) != NULL) {
		struct bytes name = bytes_of(text);

		while (bytes_ends(name, BYTES_LIT(".")) || bytes_ends(name, BYTES_LIT(" ")))
			name.n--;
		name = bytes_from(name, bytes_rfind(name, '.') + 1);
		if (bytes_find(name, ' ') == name.n && !bytes_equal_str(name, "*"))
			buffer_addf(&extensions, "%.*s ", BYTES_FMT(name));
	}
	bytes_lower(extensions.p, buffer_bytes(&extensions));
	return arena_adopt(a->arena, &extensions);
}

static bool read_tested_facts(const struct args *a, struct message_facts *facts, struct fault *why)
{
	const struct bytes score = bytes_of(args_text(a, "--score"));
	struct bytes envelope = BYTES_NONE;
	struct ip_address client;

	if (!read_tested_sender(a, "--from", &facts->author, why))
		return false;
	if (args_has(a, "--envelope") && !read_tested_sender(a, "--envelope", &envelope, why))
		return false;
	facts->claimed = bytes_of(
		arena_printf(a->arena, "%.*s\n%.*s\n", BYTES_FMT(envelope), BYTES_FMT(facts->author)));
	facts->client = bytes_of(args_text(a, "--client"));
	if (args_has(a, "--client") && !ip_address_parse(facts->client, &client))
		return fault_set(why, FAULT_CLIENT, "--client takes an IP address, such as 198.51.100.7");
	if (!args_has(a, "--unverified"))
		facts->verified = facts->author;
	facts->is_clear_spam = bytes_equal_str(score, "clear-spam");
	if (facts->is_clear_spam || bytes_equal_str(score, "spam"))
		facts->finding = WHY_SCORE;
	facts->extensions = tested_extensions(a);
	return true;
}

/* As the frontend finds them, but without asking LDAP or SQL. */
static bool find_tested_targets(const struct args *a, struct registry_txn *t, struct address_targets *targets,
                                struct fault *why)
{
	const struct bytes address = address_registered_form(t, a->config, bytes_of(a->operands[0]), a->arena);
	const struct bytes key = address_key(a->config, address, a->arena);
	const struct bytes catch_all = alias_find_catch_all(t, key);
	struct account account;

	if (address_account(t, a->config, address, &account)) {
		address_targets_add(targets, (struct address_target){ TARGET_ACCOUNT, account.id, account.name });
		return true;
	}
	if (account_alias_targets(t, a->config, address, targets) && targets->count > 0)
		return true;
	if (targets->discards)
		return fault_set(why, FAULT_CLIENT, "that alias discards all mail");
	if (bytes_equal_str(address_split(key).local, "postmaster") &&
	    !address_postmasters(t, address_split(key).domain, targets, why))
		return false;
	if (targets->count == 0 && catch_all.n > 0 && !alias_expand(t, catch_all, targets, why))
		return false;
	if (targets->count == 0 && targets->discards)
		return fault_set(why, FAULT_CLIENT, "the catch-all discards all mail");
	if (targets->count == 0)
		return fault_set(why, FAULT_CLIENT, "no user, alias or catch-all has that address");
	return true;
}

static struct mail_verdict judge_tested_target(struct rule_test *x, struct registry_txn *t,
                                               const struct address_target *target)
{
	struct mail_recipient recipient = { .address = bytes_of(x->args->operands[0]) };

	if (target->kind == TARGET_ACCOUNT)
		recipient.user = bytes_of(target->user);
	else if (target->kind == TARGET_FOLDER)
		recipient.folder = bytes_of(target->value);
	return mail_verdict_decide(&x->judge, t, &recipient);
}

static void print_tested_target(const struct args *a, const struct address_target *target, const struct mail_verdict *v)
{
	const struct names names = names_of(a->config, BYTES_NONE, true);
	struct buffer shown = { 0 };

	if (target->kind == TARGET_FOLDER)
		names_to_external(&names, bytes_of(target->value), &shown);
	else
		buffer_add_str(&shown, target->kind == TARGET_ACCOUNT ? target->user : target->value);
	PRINTER_ROW(a->out, cell_str(alias_target_kind(target->kind)), cell_text(buffer_bytes(&shown)),
	            cell_str(mail_outcome_name(v->outcome)), cell_str(mail_reason_name(v->reason)),
	            cell_optional(cited_rule_scope(&v->rule)), cell_optional(v->rule.value),
	            cell_text(mail_verdict_sentence(v, a->arena)));
	buffer_fini(&shown);
}

/* As at the port, a message is refused only if all targets refuse it. */
static void print_tested_targets(struct rule_test *x, struct registry_txn *t, const struct address_targets *targets)
{
	const bool has_mailbox = address_targets_count(targets, TARGET_FORWARD) < targets->count;
	struct mail_verdict *verdicts = arena_alloc(x->args->arena, targets->count * sizeof(*verdicts));
	bool is_refused = true;

	for (size_t i = 0; i < targets->count; i++) {
		verdicts[i] = judge_tested_target(x, t, &targets->at[i]);
		if (verdicts[i].outcome != MAIL_REFUSED)
			is_refused = false;
	}
	for (size_t i = 0; i < targets->count; i++) {
		if (!is_refused)
			mail_verdict_keep(&verdicts[i]);
		if (targets->at[i].kind == TARGET_FORWARD)
			mail_verdict_for_forwarding(&verdicts[i], has_mailbox);
		print_tested_target(x->args, &targets->at[i], &verdicts[i]);
	}
}

/* It only peeks, so it is not repeated and can print as it reads. */
static bool test_rules(void *arg, struct registry_txn *t, struct fault *why)
{
	static const struct table_column columns[] = {
		{ .key = "kind" },
		{ .key = "target", .heading = "RECIPIENT", .width = -24 },
		{ .key = "outcome" },
		{ .key = "reason" },
		{ .key = "scope" },
		{ .key = "rule" },
		{ .key = "why", .heading = "DECISION", .has_gap = true },
		{ 0 },
	};
	struct rule_test *x = arg;
	const struct args *a = x->args;
	struct address_targets targets = { .arena = a->arena };
	const bool is_own_author = mail_rules_is_own_domain(t, a->config, sender_entry_domain(x->facts.author));

	if (is_own_author && x->facts.verified.n == 0 && x->facts.finding == WHY_NONE)
		x->facts.finding = WHY_OWN_DOMAIN;
	if (!find_tested_targets(a, t, &targets, why))
		return false;
	printer_list(a->out, "recipients", columns);
	print_tested_targets(x, t, &targets);
	return true;
}

static bool run_rule_test(const struct args *a, struct fault *why)
{
	struct rule_test x = { .args = a };

	x.judge = (struct mail_judge){ .config = a->config, .facts = &x.facts, .arena = a->arena };
	return read_tested_facts(a, &x.facts, why) && registry_remote_once(a->config, test_rules, &x, why);
}

/* clang-format off */
const struct cli_command roost_rule_test = {
	.name = "rule test",
	.summary = "Show what would happen to a message, and why",
	.operands = "RECIPIENT",
	.description = "Prints the decision about a message from another site for each mailbox and outside address that "
	               "RECIPIENT leads to. Nothing is sent. Without options, the message passes SPF or DKIM, and has a low "
	               "spam score and no attachment.\n"
	               "\n"
	               "A user's own script then runs on the mail that is accepted; `roost sieve run` tries that.",
	.example = "roost rule test fred@example.org --from pat@example.net --attachment a.exe\n"
	           "roost rule test sales@example.org --from pat@example.net --score spam",
	.options = OPTIONS(
		{ .name = "--from", .value = "ADDRESS", .flags = OPTION_REQUIRED | OPTION_ONCE, .help = "Use this visible sender." },
		{ .name = "--envelope", .value = "ADDRESS", .flags = OPTION_ONCE, .help = "Use this sender in the envelope." },
		{ .name = "--unverified", .help = "Assume that neither SPF nor DKIM vouches for the message." },
		{ .name = "--client", .value = "ADDRESS", .flags = OPTION_ONCE, .help = "Assume that it comes from this IP address." },
		{ .name = "--score", .value = "low|spam|clear-spam", .flags = OPTION_ONCE,
		  .help = "Assume a score for which the filter accepts, marks or refuses a message." },
		{ .name = "--attachment", .value = "NAME", .flags = OPTION_REPEATS | OPTION_NOT_EMPTY, .help = "Attach a file of this name." },
		OPTION_JSON, OPTION_CLUSTER),
	.config = INSTALLED_ADMIN,
	.effect = COMMAND_SHOWS,
	.run = run_rule_test,
};
/* clang-format on */
