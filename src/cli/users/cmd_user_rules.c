/* cmd_user_rules.c - `roost user vacation` and `roost user forward`: show or change a user's out-of-office reply and
 * forwarding. Turning either off never depends on the user's server. */
#include <string.h>

#include "clock.h"
#include "command.h"
#include "mime_syntax.h"
#include "registry_remote.h"
#include "rules_view.h"
#include "time_option.h"
#include "utc.h"

#define LATEST_TIME 253402300799 /* the end of the year 9999 */
#define DAY_S 86400

struct rules_edit {
	const struct args *args;
	bool has_changes;
	void (*apply)(const struct args *a, json_t *account, json_t *rules, enum approval_scope scope);

	const char *id;
	bool may_approve;
	struct fault old_daemon; /* why it may not, although the user is disabled */
	struct rules_view view;  /* as after the change */
};

static void apply_edit(const struct rules_edit *e, const struct rule_pause *pause, json_t *account, json_t *rules)
{
	enum approval_scope scope = args_has(e->args, "--resume") ? APPROVE_ALL : APPROVE_CHANGES;

	if (!pause->accepts_approvals)
		rule_pause_end_approvals(account); /* a command of an earlier release may have left them */
	if (!pause->accepts_approvals || !e->may_approve)
		scope = APPROVE_NOTHING;
	e->apply(e->args, account, rules, scope);
}

static bool read_edited_rules(void *arg, struct registry_txn *t, struct fault *why)
{
	struct rules_edit *e = arg;
	struct account a;

	if (!registry_remote_account(t, e->args->config, e->args->operands[0], &a, why))
		return false;
	e->id = arena_str(e->args->arena, bytes_of(a.id));
	rules_view_read(&e->view, t, a.id);
	return true;
}

/* Find the account, and its rules as they would be after the command. */
static bool preview_edit(struct rules_edit *e, struct fault *why)
{
	if (!registry_remote_once(e->args->config, read_edited_rules, e, why))
		return false;
	if (!e->has_changes)
		return true;
	if (e->view.pause.accepts_approvals)
		e->may_approve = rules_view_check_daemons(e->args->config, &e->old_daemon);
	if (e->old_daemon.kind != FAULT_NONE && e->old_daemon.kind != FAULT_LIMIT) {
		*why = e->old_daemon;
		return false;
	}
	apply_edit(e, &e->view.pause, e->view.account, e->view.rules);
	return true;
}

static bool store_edit(void *arg, struct registry_txn *t, struct fault *why)
{
	struct rules_edit *e = arg;
	struct rule_pause pause;
	struct account a;

	if (!account_by_id(t, bytes_of(e->id), &a) || a.state == ACCOUNT_DELETED)
		return fault_set(why, FAULT_CLIENT, "%s was deleted meanwhile", e->view.user);
	pause = rule_pause_of(t, &a);
	if (pause.cause != PAUSE_NONE && args_has(e->args, "--if-enabled"))
		return fault_set(why, FAULT_CLIENT, "nothing was changed, because %s", rule_pause_reason(pause.cause));
	apply_edit(e, &pause, account_edit(t, &a), registry_edit(t, RULES_RECORDS, bytes_of(e->id)));
	rules_view_read(&e->view, t, e->id);
	return true;
}

/* IS_ON: the rule is on after the change. */
static bool store_if_supported(struct rules_edit *e, bool is_on, const struct rules_support *s, struct fault *why)
{
	if (!e->has_changes)
		return true;
	if (!is_on || s->problem_code == NULL)
		return registry_remote_once(e->args->config, store_edit, e, why);
	*why = s->problem;
	return false;
}

static void print_way_out_of_pause(const struct rules_edit *e)
{
	if (e->old_daemon.kind != FAULT_NONE)
		printer_text(e->args->out, "note: %s; use --resume afterwards\n", e->old_daemon.what);
	else if (e->view.pause.accepts_approvals && e->view.pause.cause != PAUSE_SUSPENDED)
		printer_text(e->args->out, "An earlier setting may be an intruder's. If you trust it, use --resume.\n");
}

static bool run_rules_edit(struct rules_edit *e, bool (*run)(struct rules_edit *e, struct fault *why),
                           struct fault *why)
{
	const bool ok = preview_edit(e, why) && run(e, why);

	rules_view_fini(&e->view);
	return ok;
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
	       args_has(a, "--start") || args_has(a, "--end") || args_has(a, "--resume");
}

static void apply_vacation(const struct args *a, json_t *account, json_t *rules, enum approval_scope scope)
{
	const bool is_enabled = args_has(a, "--on");
	const uint64_t start = args_number(a, "--start", 0), end = args_number(a, "--end", 0);
	const struct vacation_change change = {
		.is_enabled = is_enabled || args_has(a, "--off") ? &is_enabled : NULL,
		.subject = args_text(a, "--subject"),
		.text = args_text(a, "--text"),
		.start = args_has(a, "--start") ? &start : NULL,
		.end = args_has(a, "--end") ? &end : NULL,
	};

	rule_pause_change_reply(account, rules, &change, scope);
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
	const struct rules_view *view = &e->view;
	struct printer *out = e->args->out;
	const bool is_active = rules_view_reply_is_active(view, s);
	const bool is_paused = v->is_enabled && rule_pause_stops_reply(&view->pause, v);

	printer_field(out, "user", cell_str(view->user));
	printer_field(out, "enabled", cell_bool(v->is_enabled));
	printer_field(out, "active", cell_bool(is_active));
	printer_field(out, "paused", cell_bool(is_paused));
	rules_view_print_pause(view, out);
	if (is_paused) {
		printer_text(out, "The out-of-office reply of %s is paused, because %s.\n", view->user,
		             rule_pause_reason(view->pause.cause));
		print_way_out_of_pause(e);
	} else if (v->is_enabled && !is_active) {
		printer_text(out, "The out-of-office reply of %s is set, but not in force now.\n", view->user);
	} else {
		printer_text(out, "The out-of-office reply of %s is %s.\n", view->user, is_active ? "on" : "off");
	}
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

static bool edit_vacation(struct rules_edit *e, struct fault *why)
{
	struct vacation v = vacation_from_record(e->view.rules);
	struct rules_support s;

	if (e->has_changes && !vacation_check(&v, (uint64_t)clock_wall_s(), why))
		return false;
	s = rules_view_reply_support(&e->view, e->args->config);
	if (!store_if_supported(e, v.is_enabled, &s, why))
		return false;
	v = vacation_from_record(e->view.rules);
	print_vacation(e, &v, &s);
	return true;
}

static bool run_user_vacation(const struct args *a, struct fault *why)
{
	struct rules_edit e = { .args = a, .has_changes = changes_vacation(a), .apply = apply_vacation };

	return run_rules_edit(&e, edit_vacation, why);
}

/* ---- roost user forward ---- */

static bool changes_forwarding(const struct args *a)
{
	return a->count > 1 || args_has(a, "--off") || args_has(a, "--resume");
}

static bool check_user_forward(const struct args *a, struct fault *why)
{
	if (args_has(a, "--off") && a->count > 1)
		return fault_set(why, FAULT_CLIENT, "--off takes no ADDRESS");
	if (args_has(a, "--no-copy") && a->count == 1)
		return fault_set(why, FAULT_CLIENT, "--no-copy needs an ADDRESS");
	return rules_support_check_addresses(a->operands + 1, a->count - 1, why);
}

static void apply_forwarding(const struct args *a, json_t *account, json_t *rules, enum approval_scope scope)
{
	struct forwarding f = { .count = a->count - 1, .keeps_copy = !args_has(a, "--no-copy") };

	memcpy(f.addresses, a->operands + 1, f.count * sizeof(*f.addresses));
	if (f.count == 0 && !args_has(a, "--off"))
		f = forwarding_from_record(rules);
	rule_pause_set_forwarding(account, rules, &f, scope);
}

static const char *forwarding_verb(const struct rules_support *s)
{
	if (s->problem_code == NULL)
		return "is";
	return rules_support_is_uncertain(s) ? "may not be" : "is not";
}

static void print_forwarding(const struct rules_edit *e, const struct rules_support *s)
{
	static const struct table_column columns[] = { { .key = "address" }, { .key = "paused" }, { 0 } };
	const struct rules_view *view = &e->view;
	const struct forwarding f = forwarding_from_record(view->rules), active = rule_pause_filter(&view->pause, &f);
	struct printer *out = e->args->out;

	printer_field(out, "user", cell_str(view->user));
	printer_list(out, "addresses", columns);
	for (size_t i = 0; i < f.count; i++) {
		const bool is_paused = rule_pause_stops_address(&view->pause, f.addresses[i]);

		PRINTER_ROW(out, cell_str(f.addresses[i]), cell_bool(is_paused));
		if (is_paused)
			printer_text(out, "Forwarding to %s is paused, because %s.\n", f.addresses[i],
			             rule_pause_reason(view->pause.cause));
		else
			printer_text(out, "Mail for %s %s forwarded to %s\n", view->user, forwarding_verb(s),
			             f.addresses[i]);
	}
	if (f.count == 0)
		printer_text(out, "Mail for %s is not forwarded.\n", view->user);
	else if (active.count > 0 && s->problem_code == NULL)
		printer_text(out, "%s copy is kept in the INBOX.\n", active.keeps_copy ? "A" : "No");
	if (active.count < f.count)
		print_way_out_of_pause(e);
	printer_field(out, "keep_copy", cell_bool(f.keeps_copy));
	printer_field(out, "max_addresses", cell_number(s->max_addresses));
	rules_view_print_pause(view, out);
	print_problem(out, s);
}

static bool edit_forwarding(struct rules_edit *e, struct fault *why)
{
	const struct rules_support s = rules_view_forwarding_support(&e->view, e->args->config);

	if (!store_if_supported(e, forwarding_from_record(e->view.rules).count > 0, &s, why))
		return false;
	print_forwarding(e, &s);
	return true;
}

static bool run_user_forward(const struct args *a, struct fault *why)
{
	struct rules_edit e = { .args = a, .has_changes = changes_forwarding(a), .apply = apply_forwarding };

	return run_rules_edit(&e, edit_forwarding, why);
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
#define OPTION_IF_ENABLED \
	{ .name = "--if-enabled", \
	  .help = "Refuse the change unless the user is enabled. Use it for a change that the user has asked for." }

const struct cli_command roost_user_vacation = {
	.name = "user vacation",
	.summary = "Show or change a user's out-of-office reply",
	.operands = "NAME",
	.description = "Changes the parts that the options name, and shows the result. The reply works beside the "
	               "user's Sieve script. It cannot be turned on if the user's server would not send it.\n"
	               "\n"
	               "The reply of a disabled user is paused. A new text replaces it, with its subject and times, and is "
	               "in force.\n"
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
		{ .name = "--resume", .excludes = "--off", .help = "Put the paused reply of a disabled user into force." },
		OPTION_IF_ENABLED,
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
	               "would not forward the mail.\n"
	               "\n"
	               "The forwarding of a disabled user is paused. A new ADDRESS is in force, but one that is paused stays "
	               "so, and a copy is then kept.",
	.example = "roost user forward fred fred@elsewhere.example\n"
	           "roost user forward fred --off",
	.options = OPTIONS(
		{ .name = "--no-copy", .help = "Do not keep forwarded mail in the INBOX." },
		{ .name = "--off", .help = "Stop forwarding." },
		{ .name = "--resume", .excludes = "--off", .help = "Also put the paused addresses of a disabled user into force." },
		OPTION_IF_ENABLED,
		OPTION_JSON, OPTION_CLUSTER),
	.config = INSTALLED_ADMIN,
	.choose_effect = effect_of_forward,
	.check = check_user_forward,
	.run = run_user_forward,
};
/* clang-format on */
