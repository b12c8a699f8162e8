/* cmd_recording.c - `roost session record USER` and `roost session recording USER`: start, stop and read the recording
 * of a user's IMAP commands. The decision is in the account, and the commands are in the frontends' traces. */
#include <stdio.h>

#include "clock.h"
#include "command.h"
#include "confirmation.h"
#include "recording.h"
#include "registry_remote.h"
#include "story.h"
#include "utc.h"

struct recording_state {
	const struct config *config;
	const char *user;
	char account[ACCOUNT_ID_LENGTH + 1];
	uint64_t end_s; /* 0: none */
};

static bool read_recording_state(void *arg, struct registry_txn *t, struct fault *why)
{
	struct recording_state *r = arg;
	struct account a;

	if (!registry_remote_account(t, r->config, r->user, &a, why))
		return false;
	(void)snprintf(r->account, sizeof(r->account), "%s", a.id);
	r->end_s = json_get_number(a.record, RECORDING_END_FIELD);
	return true;
}

static bool write_recording_state(void *arg, struct registry_txn *t, struct fault *why)
{
	const struct recording_state *r = arg;
	struct account a;

	if (!registry_remote_account(t, r->config, r->user, &a, why))
		return false;
	registry_set_number(account_edit(t, &a), RECORDING_END_FIELD, r->end_s);
	return true;
}

static void print_recording_state(struct printer *out, const struct recording_state *r)
{
	char end[UTC_TEXT];

	if (r->end_s <= (uint64_t)clock_wall_s()) {
		printer_field(out, "until", cell_str(NULL));
		printer_text(out, "the commands of %s are not being recorded\n", r->user);
		return;
	}
	utc_text((int64_t)r->end_s, UTC_READABLE, end);
	printer_field(out, "until", cell_str(end));
	printer_text(out, "the commands of %s are recorded until %s\n", r->user, end);
}

/* A frontend of an earlier release, or one without a trace, would silently record nothing. Both refuse a search. */
static bool check_frontends_can_record(const struct config *config, struct fault *why)
{
	struct story s = { .config = config };
	struct cluster c;
	bool ok = true;

	if (!cluster_read(config, &c, why))
		return false;
	story_add_recording(&s, BYTES_LIT("no-account"));
	story_collect(&s, &c);
	for (const struct story_host *h = s.hosts; ok && h < s.hosts + s.host_count; h++) {
		if (h->state != HOST_ANSWERED && h->node->is_up)
			ok = fault_set(why, FAULT_LIMIT, "frontend %s cannot record: %s", h->node->name,
			               h->state == HOST_TOO_OLD ? "its version is too old" : h->why.what);
	}
	story_fini(&s);
	cluster_fini(&c);
	return ok;
}

static bool run_session_record(const struct args *a, struct fault *why)
{
	struct recording_state r = { .config = a->config, .user = a->operands[0] };

	if (!args_has(a, "--stop")) {
		if (!check_frontends_can_record(a->config, why))
			return false;
		r.end_s = (uint64_t)clock_wall_s() + 60 * args_number(a, "--minutes", RECORDING_DEFAULT_MINUTES);
	}
	if (!registry_remote_once(a->config, write_recording_state, &r, why))
		return false;
	if (!confirmation_has_failed())
		print_recording_state(a->out, &r);
	return true;
}

static const char *story_as_text(const struct args *a, const struct story *s,
                                 void (*write)(const struct story *s, struct buffer *to))
{
	struct buffer text = { 0 };

	write(s, &text);
	return arena_adopt_str(a->arena, &text);
}

static void print_recording(const struct args *a, const struct story *s)
{
	if (a->out->is_json) {
		printer_field(a->out, "events", cell_json(story_as_text(a, s, story_write_json_events)));
		printer_field(a->out, "hosts", cell_json(story_as_text(a, s, story_write_json_hosts)));
	} else {
		printer_text(a->out, "\n%s", story_as_text(a, s, story_write_text));
	}
}

static int run_session_recording(const struct args *a)
{
	struct recording_state r = { .config = a->config, .user = a->operands[0] };
	struct story s = { .config = a->config };
	struct cluster c;
	struct fault why;
	int status;

	if (!registry_remote_once(a->config, read_recording_state, &r, &why) || !cluster_read(a->config, &c, &why))
		return command_failed(&why);
	story_add_recording(&s, bytes_of(r.account));
	story_collect(&s, &c);
	print_recording_state(a->out, &r);
	print_recording(a, &s);
	status = story_has_all_hosts(&s) ? 0 : EXIT_TRACE_INCOMPLETE;
	story_fini(&s);
	cluster_fini(&c);
	return status;
}

/* clang-format off */
const struct cli_command roost_session_record = {
	.name = "session record",
	.summary = "Record a user's IMAP commands for a limited time",
	.operands = "USER",
	.description = "All frontends record the commands of USER and their results, also in sessions that are already "
	               "open. Passwords, messages and search texts are left out. `roost session recording` shows them.",
	.example = "roost session record fred --minutes 15",
	.manual = "troubleshooting.md reference/trace.md",
	.options = OPTIONS(
		{ .name = "--minutes", .value = "N", .flags = OPTION_ONCE, .min = 1, .max = RECORDING_MAX_MINUTES,
		  .help = "Record for this long, at most for a day. The default is 60." },
		{ .name = "--stop", .excludes = "--minutes", .help = "Stop now. The recorded commands remain readable." },
		OPTION_JSON,
		OPTION_CLUSTER),
	.config = INSTALLED_ADMIN,
	.effect = COMMAND_CHANGES,
	.run = run_session_record,
};

const struct cli_command roost_session_recording = {
	.name = "session recording",
	.summary = "Show a user's recorded IMAP commands",
	.operands = "USER",
	.description = "Collects the commands from all frontends, including those of earlier recordings. The exit status "
	               "is 3 if a frontend did not respond.",
	.example = "roost session recording fred",
	.manual = "troubleshooting.md reference/trace.md",
	.options = OPTIONS(OPTION_JSON, OPTION_CLUSTER),
	.config = INSTALLED_ADMIN,
	.effect = COMMAND_SHOWS,
	.run_with_status = run_session_recording,
};
/* clang-format on */
