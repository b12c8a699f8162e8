/* script_forecast_call.c - examines a user's active script with the filter of deliveries, and repeats that until the
 * directory has answered about every mailbox that is not on this server. */
#include "script_forecast_call.h"

#include "clock.h"
#include "filter.h"
#include "script_forecast_wire.h"
#include "thread.h"

#define MAX_FORECAST_RUNS 16
#define GROUPS_PAUSE_US 200000

struct script_findings {
	json_t *texts;
	bool is_cut;
};

static void add_script_finding(void *arg, const char *text)
{
	struct script_findings *findings = arg;

	if (json_array_size(findings->texts) < MAX_SCRIPT_FINDINGS)
		(void)json_array_append_new(findings->texts, jmap_string(bytes_of(text)));
	else
		findings->is_cut = true;
}

static bool find_wanted_mailboxes(struct call *c, struct filter *f)
{
	for (struct absent_mailbox *a; (a = filter_wanted(f)) != NULL;) {
		if (!filter_ask_directory(f, a))
			return call_unavailable(c, CAUSE_DIRECTORY, "the directory cannot be asked for a folder");
	}
	return true;
}

static bool forecast_until_decided(struct call *c, struct filter *f, struct script_findings *findings)
{
	for (unsigned runs = 0; runs < MAX_FORECAST_RUNS; runs++) {
		enum filter_outcome outcome;

		(void)json_array_clear(findings->texts);
		findings->is_cut = false;
		outcome = filter_forecast(f, add_script_finding, findings);
		if (outcome == FILTER_FAILED)
			return call_fail_with_fault(c, &f->why);
		if (f->lacks_groups)
			thread_sleep_us(GROUPS_PAUSE_US);
		else if (outcome == FILTER_DECIDED)
			return true;
		if (!find_wanted_mailboxes(c, f))
			return false;
	}
	if (f->lacks_groups)
		return call_unavailable(c, CAUSE_LOOKUP, "the user's groups are not known yet");
	return call_fail(c, "serverFail", "the script has not come to a decision in %d runs", MAX_FORECAST_RUNS);
}

static bool serve_script_forecast(struct call *c)
{
	struct filter f = { .backend = c->backend,
		            .kept = &c->task.arena,
		            .user = bytes_of(c->head.user),
		            .keeps_in = c->root,
		            .input.now = clock_wall_s() };
	struct script_findings findings = { .texts = call_keep(c, json_array()) };
	bool ok, is_complete;

	if (!c->is_owner || c->root.n == 0)
		return call_fail(c, "invalidArguments", "the call needs a user");
	ok = forecast_until_decided(c, &f, &findings);
	is_complete = !findings.is_cut && filter_is_thorough(&f);
	arena_fini(&f.arena);
	return ok &&
	       call_respond(c, NULL, json_pack("{s:O,s:b}", "findings", findings.texts, "is_complete", is_complete));
}

const struct call_handler script_forecast_calls[] = {
	{ SCRIPT_FORECAST_CALL, serve_script_forecast, NULL, CALL_FOR_ADMINS },
	{ 0 },
};
