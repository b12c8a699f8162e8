/* cmd_history.c - `roost history` prints the cluster's failovers, outages and moves. */
#include "command.h"
#include "event_history.h"
#include "registry_remote.h"

#define DEFAULT_EVENTS 50

static bool read_history(void *arg, struct registry_txn *t, struct fault *why)
{
	json_t **events = arg;

	(void)why;
	json_decref(*events);
	*events = event_history_read(t);
	return true;
}

static struct cell event_cell(const json_t *event, const char *key)
{
	return cell_str(json_string_value(json_object_get(event, key)));
}

static bool run_history(const struct args *a, struct fault *why)
{
	static const struct table_column columns[] = {
		{ .key = "id" },
		{ .key = "time", .heading = "TIME", .width = -20 },
		{ .key = "kind" },
		{ .key = "severity", .heading = "SEVERITY", .width = -8, .has_gap = true },
		{ .key = "server" },
		{ .key = "subject" },
		{ .key = "text", .heading = "EVENT", .has_gap = true },
		{ 0 },
	};
	json_t *events = NULL;
	const bool ok = registry_remote_once(a->config, read_history, &events, why);

	printer_list(a->out, "events", columns);
	for (size_t i = 0; ok && i < json_array_size(events) && i < args_number(a, "--limit", DEFAULT_EVENTS); i++) {
		const json_t *e = json_array_get(events, i);

		PRINTER_ROW(a->out, event_cell(e, "id"), event_cell(e, "time"), event_cell(e, "kind"),
		            event_cell(e, "severity"), event_cell(e, "server"), event_cell(e, "subject"),
		            event_cell(e, "text"));
	}
	json_decref(events);
	return ok;
}

/* clang-format off */
const struct cli_command roost_history = {
	.name = "history",
	.summary = "Show the cluster's failovers, outages and moves",
	.description = "Prints the latest events, the newest first: changes of masters, members and frontends that went "
	               "down or came up, members that fell out of sync or caught up, and completed moves. The cluster "
	               "keeps 100 events for each server, member and frontend, and the last 100 moves.",
	.example = "roost history --limit 10",
	.manual = "monitoring.md",
	.options = OPTIONS(
		{ .name = "--limit", .value = "N", .min = 1, .max = UINT32_MAX, .help = "Print at most N events. The default is 50." },
		OPTION_JSON,
		OPTION_CLUSTER),
	.config = INSTALLED_ADMIN,
	.effect = COMMAND_SHOWS,
	.run = run_history,
};
/* clang-format on */
