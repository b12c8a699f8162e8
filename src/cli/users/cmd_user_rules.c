/* cmd_user_rules.c - `roost user vacation` and `roost user forward`: show or change a user's out-of-office reply and
 * forwarding. Turning either off never depends on the user's server. */
#include <string.h>

#include "account_rules.h"
#include "clock.h"
#include "command.h"
#include "mime_syntax.h"
#include "registry_remote.h"
#include "rules_support.h"
#include "sieve.h"
#include "time_option.h"
#include "utc.h"

#define LATEST_TIME 253402300799 /* the end of the year 9999 */
#define DAY_S 86400

struct rules_edit {
	const struct args *args;
	void (*apply)(const struct args *a, json_t *record);
	/* Results, in the command's arena. */
	json_t *record;
	const char *id, *user, *server;
};

/* Find the account, and the record as it would be after the command. */
static bool preview_edit(void *arg, struct registry_txn *t, struct fault *why)
{
	struct rules_edit *e = arg;
	const json_t *stored;
	struct account a;

	if (!registry_remote_account(t, e->args->config, e->args->operands[0], &a, why))
		return false;
	stored = registry_get(t, RULES_RECORDS, bytes_of(a.id));
	e->id = arena_str(e->args->arena, bytes_of(a.id));
	e->user = arena_str(e->args->arena, bytes_of(a.name));
	e->server = arena_str(e->args->arena, bytes_of(a.server));
	e->record = command_keep_json(e->args, stored != NULL ? json_deep_copy(stored) : json_object());
	e->apply(e->args, e->record);
	return true;
}

static bool store_edit(void *arg, struct registry_txn *t, struct fault *why)
{
	const struct rules_edit *e = arg;
	struct account a;

	if (!account_by_id(t, bytes_of(e->id), &a) || a.state == ACCOUNT_DELETED)
		return fault_set(why, FAULT_CLIENT, "%s was deleted meanwhile", e->user);
	e->apply(e->args, registry_edit(t, RULES_RECORDS, bytes_of(e->id)));
	return true;
}

/* IS_ON: the rule is on after the change. */
static bool store_if_supported(struct rules_edit *e, bool is_on, const struct rules_support *s, struct fault *why)
{
	if (!is_on || s->problem_code == NULL)
		return registry_remote_once(e->args->config, store_edit, e, why);
	*why = s->problem;
	return false;
}

static void print_problem(struct printer *out, const struct rules_support *s)
{
	printer_field(out, "problem_code", cell_str(s->problem_code));
	printer_field(out, "problem", cell_str(s->problem_code != NULL ? s->problem.what : NULL));
	if (s->problem_code != NULL)
		printer_text(out, "problem: %s\n", s->problem.what);
}

/* ---- roost user vacation ---- */

static bool parse_start(const char *text, uint64_t *seconds_r)
{
	*seconds_r = 0;
	return text[0] == '\0' || (time_option_parse(text, seconds_r) && *seconds_r <= LATEST_TIME - DAY_S);
}

/* A day is included. */
static bool parse_end(const char *text, uint64_t *seconds_r)
{
	if (!parse_start(text, seconds_r))
		return false;
	if (strchr(text, '-') != NULL && strchr(text, ':') == NULL)
		*seconds_r += DAY_S;
	else if (text[0] != '\0' && *seconds_r == 0)
		*seconds_r = 1; /* 0 would mean no end */
	return true;
}

static bool changes_vacation(const struct args *a)
{
	return args_has(a, "--on") || args_has(a, "--off") || args_has(a, "--subject") || args_has(a, "--text") ||
	       args_has(a, "--start") || args_has(a, "--end");
}

static struct vacation changed_vacation(const struct args *a, const json_t *record)
{
	struct vacation v = vacation_from_record(record);

	v.is_enabled = args_has(a, "--on") || (v.is_enabled && !args_has(a, "--off"));
	if (args_has(a, "--subject"))
		v.subject = args_text(a, "--subject");
	if (args_has(a, "--text"))
		vacation_set_text(&v, args_text(a, "--text"));
	v.start = args_number(a, "--start", v.start);
	v.end = args_number(a, "--end", v.end);
	return v;
}

static void apply_vacation(const struct args *a, json_t *record)
{
	const struct vacation v = changed_vacation(a, record);

	vacation_to_record(&v, record);
}

static void print_time(struct printer *out, const char *key, uint64_t seconds)
{
	char text[UTC_TEXT];

	utc_text((int64_t)seconds, UTC_READABLE, text);
	printer_field(out, key, cell_str(seconds != 0 ? text : NULL));
	if (seconds != 0)
		printer_text(out, "%s: %s\n", key, text);
}

static void print_vacation(const struct rules_edit *e, const struct vacation *v, const struct rules_support *s)
{
	struct printer *out = e->args->out;
	const bool is_active = vacation_is_active(v, (uint64_t)clock_wall_s()) && s->problem_code == NULL;

	printer_field(out, "user", cell_str(e->user));
	printer_field(out, "enabled", cell_bool(v->is_enabled));
	printer_field(out, "active", cell_bool(is_active));
	printer_text(out, "The out-of-office reply of %s is %s.\n", e->user,
	             !v->is_enabled ? "off"
	             : is_active    ? "on"
	                            : "on, but not in force now");
	print_problem(out, s);
	print_time(out, "start", v->start);
	print_time(out, "end", v->end);
	printer_field(out, "subject", cell_str(v->subject));
	printer_field(out, "text", cell_str(v->text));
	if (v->subject[0] != '\0')
		printer_text(out, "subject: %s\n", v->subject);
	for (struct bytes rest = bytes_of(v->text); rest.n > 0;) {
		const struct bytes line = mime_take_line(&rest, NULL);

		printer_text(out, "text: %.*s\n", BYTES_FMT(line));
	}
}

static bool run_user_vacation(const struct args *a, struct fault *why)
{
	struct rules_edit e = { .args = a, .apply = apply_vacation };
	struct rules_support s;
	struct vacation v;

	if (!registry_remote_once(a->config, preview_edit, &e, why))
		return false;
	v = changed_vacation(a, e.record);
	if (changes_vacation(a) && !vacation_check(&v, (uint64_t)clock_wall_s(), why))
		return false;
	s = rules_support_vacation(a->config, e.user, e.server);
	if (changes_vacation(a) && !store_if_supported(&e, v.is_enabled, &s, why))
		return false;
	print_vacation(&e, &v, &s);
	return true;
}

/* ---- roost user forward ---- */

static bool changes_forwarding(const struct args *a)
{
	return a->count > 1 || args_has(a, "--off");
}

static bool check_user_forward(const struct args *a, struct fault *why)
{
	if (args_has(a, "--off") && a->count > 1)
		return fault_set(why, FAULT_CLIENT, "--off takes no ADDRESS");
	if (args_has(a, "--no-copy") && a->count == 1)
		return fault_set(why, FAULT_CLIENT, "--no-copy needs an ADDRESS");
	if (a->count - 1 > MAX_FORWARD_ADDRESSES)
		return fault_set(why, FAULT_CLIENT, "mail can be forwarded to at most %d addresses",
		                 MAX_FORWARD_ADDRESSES);
	for (size_t i = 1; i < a->count; i++) {
		if (!sieve_is_address(bytes_of(a->operands[i])))
			return fault_set(why, FAULT_CLIENT, "address %zu is not of the form name@example.org", i);
		for (size_t earlier = 1; earlier < i; earlier++) {
			if (bytes_equal_nocase_str(bytes_of(a->operands[i]), a->operands[earlier]))
				return fault_set(why, FAULT_CLIENT, "address %zu repeats address %zu", i, earlier);
		}
	}
	return true;
}

static void apply_forwarding(const struct args *a, json_t *record)
{
	struct forwarding f = { .count = a->count - 1, .keeps_copy = !args_has(a, "--no-copy") };

	memcpy(f.addresses, a->operands + 1, f.count * sizeof(*f.addresses));
	if (changes_forwarding(a))
		forwarding_to_record(&f, record);
}

static void print_forwarding(const struct rules_edit *e, const struct forwarding *f, const struct rules_support *s)
{
	static const struct table_column columns[] = { { .key = "address" }, { 0 } };
	const bool is_stopped = rules_support_is_forbidden(s);
	struct printer *out = e->args->out;

	printer_field(out, "user", cell_str(e->user));
	printer_list(out, "addresses", columns);
	for (size_t i = 0; i < f->count; i++) {
		PRINTER_ROW(out, cell_str(f->addresses[i]));
		printer_text(out, "Mail for %s is %sforwarded to %s\n", e->user, is_stopped ? "not " : "",
		             f->addresses[i]);
	}
	if (f->count == 0)
		printer_text(out, "Mail for %s is not forwarded.\n", e->user);
	else if (!is_stopped)
		printer_text(out, "%s copy is kept in the INBOX.\n", f->keeps_copy ? "A" : "No");
	printer_field(out, "keep_copy", cell_bool(f->keeps_copy));
	printer_field(out, "max_addresses", cell_number(s->max_addresses));
	print_problem(out, s);
}

static bool run_user_forward(const struct args *a, struct fault *why)
{
	struct rules_edit e = { .args = a, .apply = apply_forwarding };
	struct rules_support s;
	struct forwarding f;

	if (!registry_remote_once(a->config, preview_edit, &e, why))
		return false;
	f = forwarding_from_record(e.record);
	s = rules_support_forwarding(a->config, e.user, e.server, f.count);
	if (changes_forwarding(a) && !store_if_supported(&e, f.count > 0, &s, why))
		return false;
	print_forwarding(&e, &f, &s);
	return true;
}

static enum cli_effect effect_of_vacation(const struct args *a)
{
	return changes_vacation(a) ? COMMAND_CHANGES : COMMAND_SHOWS;
}

static enum cli_effect effect_of_forward(const struct args *a)
{
	return changes_forwarding(a) ? COMMAND_CHANGES : COMMAND_SHOWS;
}

/* clang-format off */
const struct cli_command roost_user_vacation = {
	.name = "user vacation",
	.summary = "Show or change a user's out-of-office reply",
	.operands = "NAME",
	.description = "Changes the parts that the options name, and shows the result. The reply works beside the "
	               "user's Sieve script. It cannot be turned on if the user's server would not send it.\n"
	               "\n"
	               "TIME is " TIME_OPTION_FORMS ". An empty value removes a time or the subject.",
	.example = "roost user vacation fred --on --text 'I am back in May.' --end 2099-04-30\n"
	           "roost user vacation fred --off",
	.options = OPTIONS(
		{ .name = "--on", .excludes = "--off", .help = "Turn the reply on." },
		{ .name = "--off", .help = "Turn the reply off. Its text is kept." },
		{ .name = "--subject", .value = "TEXT", .flags = OPTION_ONCE,
		  .help = "The subject. The default is `Auto:` and the subject of the message." },
		{ .name = "--text", .value = "TEXT", .flags = OPTION_ONCE, .help = "The body, as plain text." },
		{ .name = "--start", .value = "TIME", .flags = OPTION_ONCE, .parse = parse_start,
		  .expects = TIME_OPTION_EXPECTS, .help = "Send no replies before TIME." },
		{ .name = "--end", .value = "TIME", .flags = OPTION_ONCE, .parse = parse_end,
		  .expects = TIME_OPTION_EXPECTS, .help = "Stop at TIME. A date means the end of that day." },
		OPTION_JSON, OPTION_CLUSTER),
	.config = INSTALLED_ADMIN,
	.choose_effect = effect_of_vacation,
	.run = run_user_vacation,
};

const struct cli_command roost_user_forward = {
	.name = "user forward",
	.summary = "Show or change where a user's mail is forwarded",
	.operands = "NAME [ADDRESS...]",
	.description = "Forwards the user's mail to each ADDRESS instead of the earlier ones, and shows the result. "
	               "Forwarding works beside the user's Sieve script. It cannot be turned on if the user's server "
	               "would not forward the mail.",
	.example = "roost user forward fred fred@elsewhere.example\n"
	           "roost user forward fred --off",
	.options = OPTIONS(
		{ .name = "--no-copy", .help = "Do not keep forwarded mail in the INBOX." },
		{ .name = "--off", .help = "Stop forwarding." },
		OPTION_JSON, OPTION_CLUSTER),
	.config = INSTALLED_ADMIN,
	.choose_effect = effect_of_forward,
	.check = check_user_forward,
	.run = run_user_forward,
};
/* clang-format on */
