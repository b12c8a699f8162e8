/* rules_view.c - combines the pause of a user's rules with the policy of their server, and prints the result. */
#include "rules_view.h"

#include "clock.h"
#include "daemon_features.h"

void rules_view_fini(struct rules_view *v)
{
	json_decref(v->account);
	json_decref(v->rules);
	*v = (struct rules_view){ 0 };
}

static json_t *copy_of_record(const json_t *record)
{
	return record != NULL ? json_deep_copy(record) : json_object();
}

void rules_view_read(struct rules_view *v, struct registry_txn *t, const char *id)
{
	struct account a = { 0 };

	rules_view_fini(v);
	if (account_by_id(t, bytes_of(id), &a))
		v->pause = rule_pause_of(t, &a);
	v->pause.account = v->account = copy_of_record(a.record);
	v->rules = copy_of_record(registry_peek(t, RULES_RECORDS, bytes_of(id)));
	v->user = json_get_text(v->account, "name");
	v->server = json_get_text(v->account, "server");
}

bool rules_view_check_daemons(const struct config *config, struct fault *why)
{
	return daemon_features_check(config, NAMING_KNOWS_APPROVALS, "a disabled user can have forwarding or a reply",
	                             why);
}

/* A daemon of an earlier release may have joined since the approval. */
static struct rules_support with_approval_support(const struct rules_view *v, const struct config *config,
                                                  struct rules_support s)
{
	if (s.problem_code != NULL || rule_pause_approval(&v->pause)[0] == '\0')
		return s;
	if (!rules_view_check_daemons(config, &s.problem))
		s.problem_code = s.problem.kind == FAULT_LIMIT ? "old_server" : "unreachable";
	return s;
}

struct rules_support rules_view_forwarding_support(const struct rules_view *v, const struct config *config)
{
	const size_t count = forwarding_from_record(v->rules).count;

	return with_approval_support(v, config, rules_support_forwarding(config, v->user, v->server, count));
}

struct rules_support rules_view_reply_support(const struct rules_view *v, const struct config *config)
{
	return with_approval_support(v, config, rules_support_vacation(config, v->user, v->server));
}

bool rules_view_reply_is_active(const struct rules_view *v, const struct rules_support *s)
{
	const struct vacation reply = vacation_from_record(v->rules);

	if (s->problem_code != NULL || rule_pause_stops_reply(&v->pause, &reply))
		return false;
	return vacation_is_active(&reply, (uint64_t)clock_wall_s());
}

void rules_view_print_pause(const struct rules_view *v, struct printer *out)
{
	printer_field(out, "pause_code", cell_str(rule_pause_code(v->pause.cause)));
	printer_field(out, "pause", cell_str(rule_pause_reason(v->pause.cause)));
}

void rules_view_print_forwarding(const struct rules_view *v, struct printer *out)
{
	static const struct table_column columns[] = { { .key = "address" }, { .key = "paused" }, { 0 } };
	const struct forwarding f = forwarding_from_record(v->rules);
	const bool keeps_copy = rule_pause_filter(&v->pause, &f).keeps_copy;

	printer_list(out, "forwarding", columns);
	for (size_t i = 0; i < f.count; i++) {
		const bool is_paused = rule_pause_stops_address(&v->pause, f.addresses[i]);

		PRINTER_ROW(out, cell_str(f.addresses[i]), cell_bool(is_paused));
		if (is_paused)
			printer_text(out, "forwarding: %s, paused because %s\n", f.addresses[i],
			             rule_pause_reason(v->pause.cause));
		else
			printer_text(out, "forwarding: %s%s\n", f.addresses[i], keeps_copy ? "" : ", without a copy");
	}
}

static void print_forwarding_state(const struct rules_view *v, const struct config *config, struct printer *out)
{
	const struct forwarding f = forwarding_from_record(v->rules);
	struct rules_support s = { .problem_code = NULL };

	rules_view_print_forwarding(v, out);
	if (rule_pause_filter(&v->pause, &f).count > 0)
		s = rules_view_forwarding_support(v, config);
	printer_field(out, "forwarding_stopped", cell_bool(rules_support_is_forbidden(&s)));
	printer_field(out, "forwarding_problem", cell_str(s.problem_code != NULL ? s.problem.what : NULL));
	if (s.problem_code != NULL)
		printer_text(out, "forwarding %s stopped: %s\n", rules_support_is_uncertain(&s) ? "may be" : "is",
		             s.problem.what);
}

static void print_reply_state(const struct rules_view *v, const struct config *config, struct printer *out)
{
	const struct vacation reply = vacation_from_record(v->rules);
	struct rules_support s;

	if (!reply.is_enabled) {
		printer_field(out, "reply", cell_str("off"));
		return;
	}
	if (rule_pause_stops_reply(&v->pause, &reply)) {
		printer_field(out, "reply", cell_str("paused"));
		printer_text(out, "out-of-office reply: paused because %s\n", rule_pause_reason(v->pause.cause));
		return;
	}
	s = rules_view_reply_support(v, config);
	if (rules_view_reply_is_active(v, &s)) {
		printer_field(out, "reply", cell_str("on"));
		printer_text(out, "out-of-office reply: on\n");
		return;
	}
	printer_field(out, "reply", cell_str("inactive"));
	printer_text(out, "out-of-office reply: not in force now: %s\n",
	             s.problem_code != NULL ? s.problem.what : "its dates do not include today");
}

void rules_view_print(const struct rules_view *v, const struct config *config, struct printer *out)
{
	print_forwarding_state(v, config, out);
	print_reply_state(v, config, out);
	rules_view_print_pause(v, out);
}
