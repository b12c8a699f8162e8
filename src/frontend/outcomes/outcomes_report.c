/* outcomes_report.c - writes the table for the status and the metrics. */
#include <stdio.h>

#include "clock.h"
#include "json.h"
#include "metric.h"
#include "outcomes_private.h"
#include "separation.h"

#define JUST_BEGUN_MS 250

static const char *const counter_names[OUTCOME_COUNTERS] = { "served", "late", "failed", "unanswered" };

struct reported_row {
	const char *server, *service;
	struct row_verdict verdict;
	struct outcome_counts minute, total;
	uint64_t now_ms;
	bool is_recurring;
};
typedef void reported_row_fn(void *arg, const struct reported_row *r);

static void report_row(struct table_row *row, struct reported_row r, reported_row_fn *fn, void *arg)
{
	r.is_recurring = outcome_trend_apply(&row->trend, &r.verdict.v, r.now_ms);
	(void)pthread_mutex_lock(&row->shared.lock);
	r.minute = outcome_row_last_minute(&row->shared.row, r.now_ms);
	r.total = row->shared.row.total;
	(void)pthread_mutex_unlock(&row->shared.lock);
	fn(arg, &r);
}

static void each_reported_row(struct outcomes *o, reported_row_fn *fn, void *arg)
{
	static const char *const services[TRAFFIC_KINDS] = { "imap", "lmtp", "pop3", "sieve", "http" };
	struct reported_row r = { .server = "", .service = "login", .now_ms = clock_mono_ms() };

	r.verdict = outcomes_judge_logins(o, r.now_ms);
	report_row(o->logins, r, fn, arg);
	if (is_login_process(o->fe->config))
		return;
	MAP_EACH (entry, &o->servers) {
		struct server_outcomes *s = entry.value;

		for (enum traffic_kind kind = 0; s->exists && kind < TRAFFIC_KINDS; kind++) {
			if (kind < PROBED_KINDS ? !outcomes_is_probed(o, kind) : s->rows[kind] == NULL)
				continue;
			r.server = s->name;
			r.service = services[kind];
			r.verdict = outcomes_judge(s, kind, r.now_ms);
			report_row(s->rows[kind], r, fn, arg);
		}
	}
}

static void write_row_json(void *to, const struct reported_row *r)
{
	static const char *const states[] = { "ok", "slow", "partial", "failing" };
	const struct row_verdict *j = &r->verdict;
	const uint64_t count = outcome_counts_sum(&r->minute);
	const bool is_troubled = j->v.state != OUTCOMES_OK;

	json_sep(to);
	buffer_add_u8(to, '{');
	json_key_string(to, "server", bytes_of(r->server));
	json_key_string(to, "service", bytes_of(r->service));
	json_key_string(to, "state", bytes_of(j->is_known ? states[j->v.state] : "unknown"));
	json_key_u64(to, "since_s", is_troubled && r->now_ms > j->v.since_ms ? (r->now_ms - j->v.since_ms) / 1000 : 0);
	json_key_u64(to, "users", is_troubled ? j->v.users : 0);
	json_key_string(to, "why", bytes_of(j->why));
	json_key_bool(to, "refusing", j->is_hopeless);
	if (j->probe_fails)
		json_key_bool(to, "probe_fails", true);
	if (r->is_recurring)
		json_key_bool(to, "recurring", true);
	for (size_t i = 0; i < OUTCOME_COUNTERS; i++)
		json_key_u64(to, counter_names[i], r->minute.of[i]);
	json_key_u64(to, "mean_ms", count > 0 ? r->minute.wait_ms / count : 0);
	buffer_add_u8(to, '}');
}

/* The last probes of S. False: they prove nothing yet. WHY_R is empty if they have passed. */
static bool read_reach(const struct server_outcomes *s, char why_r[OUTCOME_WHY_SIZE + 8])
{
	bool is_known = s->probes[TRAFFIC_IMAP].ended_ms != 0;

	why_r[0] = '\0';
	for (enum traffic_kind kind = 0; kind < PROBED_KINDS; kind++) {
		if (outcomes_probe_was_early(s, kind)) {
			is_known = false;
		} else if (s->probes[kind].failing_ms != 0) {
			(void)snprintf(why_r, OUTCOME_WHY_SIZE + 8, "%s: %s", kind == TRAFFIC_IMAP ? "IMAP" : "LMTP",
			               s->probes[kind].why);
			return true;
		}
	}
	return is_known;
}

void outcomes_json(struct outcomes *o, struct buffer *to)
{
	char why[OUTCOME_WHY_SIZE + 8];

	(void)pthread_mutex_lock(&o->lock);
	json_key(to, "outcomes");
	buffer_add_u8(to, '[');
	each_reported_row(o, write_row_json, to);
	buffer_add_u8(to, ']');
	json_key_bool(to, "probing", clock_mono_ms() - o->asked_ms < JUST_BEGUN_MS);
	json_key(to, "reaches");
	buffer_add_u8(to, '{');
	MAP_EACH (entry, &o->servers) {
		if (!read_reach(entry.value, why))
			continue;
		json_sep(to);
		json_add_text(to, entry.key);
		buffer_add_str(to, ":{");
		json_key_bool(to, "ok", why[0] == '\0');
		if (why[0] != '\0')
			json_key_string(to, "why", bytes_of(why));
		buffer_add_u8(to, '}');
	}
	(void)pthread_mutex_unlock(&o->lock);
	buffer_add_u8(to, '}');
}

static void begin_row_sample(struct buffer *to, const char *name, const struct reported_row *r)
{
	buffer_addf(to, "%s{", name);
	metric_add_label(to, "target", r->server);
	buffer_addf(to, ",service=\"%s\"", r->service);
}

static void write_row_metrics(void *to, const struct reported_row *r)
{
	for (size_t i = 0; i < OUTCOME_COUNTERS; i++) {
		begin_row_sample(to, "roost_frontend_requests_total", r);
		buffer_addf(to, ",outcome=\"%s\"} %llu\n", counter_names[i], (unsigned long long)r->total.of[i]);
	}
	begin_row_sample(to, "roost_frontend_request_wait_seconds_total", r);
	buffer_addf(to, "} %.3f\n", (double)r->total.wait_ms / 1000);
}

static void add_row_minute(void *sum, const struct reported_row *r)
{
	outcome_counts_add(sum, &r->minute);
}

void outcomes_metrics(struct outcomes *o, struct buffer *to)
{
	struct outcome_counts minute = { 0 };
	char why[OUTCOME_WHY_SIZE + 8];

	(void)pthread_mutex_lock(&o->lock);
	each_reported_row(o, write_row_metrics, to);
	each_reported_row(o, add_row_minute, &minute);
	MAP_EACH (entry, &o->servers) {
		const struct server_outcomes *s = entry.value;

		if (!read_reach(s, why))
			continue;
		buffer_add_str(to, "roost_frontend_reaches{");
		metric_add_label(to, "target", s->name);
		buffer_addf(to, "} %d\n", why[0] == '\0');
	}
	(void)pthread_mutex_unlock(&o->lock);
	if (outcome_counts_sum(&minute) > 0)
		buffer_addf(to, "roost_frontend_served_ratio %.4f\n",
		            (double)minute.of[OUTCOME_SERVED] / (double)outcome_counts_sum(&minute));
}

static void add_row_total(struct outcome_counts *sum, struct table_row *row)
{
	if (row == NULL)
		return;
	(void)pthread_mutex_lock(&row->shared.lock);
	outcome_counts_add(sum, &row->shared.row.total);
	(void)pthread_mutex_unlock(&row->shared.lock);
}

struct outcome_counts outcomes_totals(struct outcomes *o)
{
	struct outcome_counts sum = { 0 };

	(void)pthread_mutex_lock(&o->lock);
	add_row_total(&sum, o->logins);
	MAP_EACH (entry, &o->servers) {
		for (enum traffic_kind kind = 0; kind < TRAFFIC_KINDS; kind++)
			add_row_total(&sum, ((struct server_outcomes *)entry.value)->rows[kind]);
	}
	(void)pthread_mutex_unlock(&o->lock);
	return sum;
}
