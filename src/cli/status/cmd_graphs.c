/* cmd_graphs.c - `roost graphs` adds up the frontends' figures for each minute. */
#include <stdlib.h>

#include "command.h"
#include "gather.h"
#include "graphs.h"
#include "murder_health.h"

#define DEFAULT_GRAPH_MINUTES 60

/* Returns the frontends with their answers (gather.h). One that has not sent its status is not asked again. */
static json_t *ask_for_graphs(const struct health *h)
{
	struct gather *g = gather_new();
	json_t *frontends = json_array();

	for (const struct health_daemon *d = h->daemons; d < h->daemons + h->daemon_count; d++) {
		if (d->role == HEALTH_FRONTEND)
			(void)json_array_append_new(frontends, json_pack("{s:s, s:s}", "name", d->name, "at",
			                                                 d->page != NULL ? d->at : ""));
	}
	gather_ask(g, frontends, GRAPHS_PATH);
	gather_free(&g);
	return frontends;
}

static const json_t *graph_series_of(const json_t *frontend, size_t figure)
{
	return json_object_get(json_object_get(frontend, "status"), graph_kinds[figure].name);
}

/* AGE is 1 for the last completed minute. */
static int64_t graph_value(const json_t *series, size_t age)
{
	const size_t count = json_array_size(series);
	const json_t *value = age <= count ? json_array_get(series, count - age) : NULL;

	return json_is_integer(value) ? health_count(value) : GRAPH_UNKNOWN;
}

static int64_t graph_sum(const json_t *frontends, size_t figure, size_t age)
{
	int64_t sum = GRAPH_UNKNOWN;

	for (size_t i = 0; i < json_array_size(frontends); i++) {
		const int64_t value = graph_value(graph_series_of(json_array_get(frontends, i), figure), age);

		if (value != GRAPH_UNKNOWN)
			sum = (sum == GRAPH_UNKNOWN ? 0 : sum) + value;
	}
	return sum;
}

static struct cell graph_cell(int64_t value)
{
	return value == GRAPH_UNKNOWN ? cell_str(NULL) : cell_number((uint64_t)value);
}

static void print_graph(struct printer *out, const json_t *frontends, size_t figure, size_t minutes)
{
	int64_t value = GRAPH_UNKNOWN, peak = GRAPH_UNKNOWN, total = 0;
	json_t *values = json_array();
	char *text;

	for (size_t age = minutes; age > 0; age--) {
		value = graph_sum(frontends, figure, age);
		peak = value > peak ? value : peak;
		total += value > 0 ? value : 0;
		(void)json_array_append_new(values, value == GRAPH_UNKNOWN ? json_null() : json_integer(value));
	}
	text = json_dumps(values, JSON_COMPACT);
	PRINTER_ROW(out, cell_str(graph_kinds[figure].name), graph_cell(value), graph_cell(peak),
	            graph_cell(graph_kinds[figure].is_counter && peak != GRAPH_UNKNOWN ? total : GRAPH_UNKNOWN),
	            cell_json(text));
	free(text);
	json_decref(values);
}

static size_t known_graph_minutes(const json_t *series, size_t minutes)
{
	size_t count = 0;

	for (size_t age = 1; age <= minutes; age++)
		count += graph_value(series, age) != GRAPH_UNKNOWN;
	return count;
}

/* What the sums lack of FRONTEND, or NULL. */
static const char *graph_note(struct arena *a, const json_t *frontend, size_t minutes)
{
	const json_t *sessions = graph_series_of(frontend, GRAPH_SESSIONS);
	const json_t *queued = graph_series_of(frontend, GRAPH_QUEUED);
	const size_t known = known_graph_minutes(sessions, minutes), queue_known = known_graph_minutes(queued, minutes);

	if (json_get_flag(frontend, "lacks_path"))
		return "is not included, because its version keeps no figures";
	if (sessions == NULL)
		return "is not included, because it does not answer at admin_listen";
	if (queued != NULL && queue_known < known)
		return arena_printf(a, "has figures for %zu of the %zu minutes, and its queue's length for %zu", known,
		                    minutes, queue_known);
	if (known < minutes)
		return arena_printf(a, "has figures for %zu of the %zu minutes%s", known, minutes,
		                    json_array_size(sessions) < minutes ? ", because it started recently" : "");
	if (graph_series_of(frontend, GRAPH_REQUESTS) == NULL)
		return "is not included in the requests, because its version does not count them";
	return NULL;
}

static void print_graph_notes(struct printer *out, const json_t *frontends, size_t minutes)
{
	static const struct table_column columns[] = { { .key = "frontend" }, { .key = "text" }, { 0 } };
	struct arena a = { 0 };

	printer_list(out, "notes", columns);
	for (size_t i = 0; i < json_array_size(frontends); i++) {
		const json_t *frontend = json_array_get(frontends, i);
		const char *name = json_get_text(frontend, "name"), *note = graph_note(&a, frontend, minutes);

		if (note != NULL) {
			PRINTER_ROW(out, cell_str(name), cell_str(note));
			printer_text(out, "%s %s.\n", name, note);
		}
	}
	arena_fini(&a);
}

static bool run_graphs(const struct args *a, struct fault *why)
{
	static const struct table_column columns[] = {
		{ .key = "name", .heading = "FIGURE", .width = -14 },
		{ .key = "latest", .heading = "LATEST", .width = 8 },
		{ .key = "peak", .heading = "PEAK", .width = 8 },
		{ .key = "total", .heading = "TOTAL", .width = 10 },
		{ .key = "values" },
		{ 0 },
	};
	const size_t minutes = args_number(a, "--minutes", DEFAULT_GRAPH_MINUTES);
	bool has_queue = false;
	json_t *frontends;
	struct health h;

	if (murder_health_without_retry(a->config, &h, why) == MURDER_UNSEEN)
		return false;
	frontends = command_keep_json(a, ask_for_graphs(&h));
	for (size_t i = 0; i < json_array_size(frontends); i++)
		has_queue = has_queue || graph_series_of(json_array_get(frontends, i), GRAPH_QUEUED) != NULL;
	printer_list(a->out, "figures", columns);
	for (size_t figure = 0; figure < GRAPH_FIGURES; figure++) {
		if (figure != GRAPH_QUEUED || has_queue)
			print_graph(a->out, frontends, figure, minutes);
	}
	print_graph_notes(a->out, frontends, minutes);
	health_fini(&h);
	return true;
}

/* clang-format off */
const struct cli_command roost_graphs = {
	.name = "graphs",
	.summary = "Show the figures of the console's graphs",
	.description = "Adds up the frontends' deliveries, sessions, refused logins, queued messages and requests "
	               "for each minute. "
	               "It prints the latest minute, the highest one and the total, and names the frontends whose "
	               "figures are incomplete. With `--json` it also prints every minute.",
	.example = "roost graphs --minutes 1440",
	.manual = "reference/status.md",
	.options = OPTIONS(
		{ .name = "--minutes", .value = "N", .min = 1, .max = GRAPHS_MINUTES,
		  .help = "Cover the last N minutes, at most 1440. The default is 60." },
		OPTION_JSON,
		OPTION_CLUSTER),
	.config = INSTALLED_VIEW,
	.effect = COMMAND_SHOWS,
	.run = run_graphs,
};
/* clang-format on */
