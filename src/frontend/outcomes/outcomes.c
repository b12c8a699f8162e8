/* outcomes.c - keeps the rows, and judges each by its requests and its probes. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "alloc.h"
#include "clock.h"
#include "outcomes_private.h"
#include "separation.h"

#define NEW_MASTER_MS 2000
#define RECENT_SUCCESS_MS 5000
#define RECENT_SHEDDING_MS 15000
#define SAME_TROUBLE_MS 30000
/* So many deliveries may hang at a hopeless server that passes its probes. They show when it has recovered. */
#define MAX_TRIAL_DELIVERIES 4
#define EXTRA_TRIAL_MS 30000 /* those may hang for a reason of their own */

static struct table_row *new_table_row(loop_fn *on_trouble, void *arg)
{
	struct table_row *row = must_calloc(1, sizeof(*row));

	row->shared.on_trouble = on_trouble;
	row->shared.arg = arg;
	(void)pthread_mutex_init(&row->shared.lock, NULL);
	return row;
}

static void free_table_row(struct table_row *row)
{
	if (row != NULL)
		(void)pthread_mutex_destroy(&row->shared.lock);
	free(row);
}

void outcomes_reset_row(struct table_row *row)
{
	if (row == NULL)
		return;
	row->trend = (struct outcome_trend){ 0 };
	(void)pthread_mutex_lock(&row->shared.lock);
	outcome_row_reset(&row->shared.row, clock_mono_ms());
	(void)pthread_mutex_unlock(&row->shared.lock);
}

struct server_outcomes *outcomes_server(struct outcomes *o, struct bytes name)
{
	char key[LOCATIONS_SERVER_MAX];
	struct server_outcomes *s = map_get(&o->servers, locations_server_key(key, name));

	if (s != NULL)
		return s;
	s = must_calloc(1, sizeof(*s));
	s->owner = o;
	s->exists = true;
	s->term_ms = clock_mono_ms();
	(void)snprintf(s->name, sizeof(s->name), "%s", key);
	for (enum traffic_kind kind = 0; kind < PROBED_KINDS; kind++)
		s->rows[kind] = new_table_row(outcomes_doubt_server, s);
	(void)map_put(&o->servers, bytes_of(key), s);
	return s;
}

struct shared_outcomes *outcomes_row(struct outcomes *o, const char *server, enum traffic_kind kind)
{
	struct server_outcomes *s;

	(void)pthread_mutex_lock(&o->lock);
	s = outcomes_server(o, bytes_of(server));
	if (s->rows[kind] == NULL)
		s->rows[kind] = new_table_row(outcomes_doubt_server, s);
	(void)pthread_mutex_unlock(&o->lock);
	return &s->rows[kind]->shared;
}

void outcomes_reset(struct outcomes *o, struct bytes server, bool exists)
{
	struct server_outcomes *s;

	(void)pthread_mutex_lock(&o->lock);
	s = outcomes_server(o, server);
	s->exists = exists;
	s->has_changed = s->has_changed || s->probes[TRAFFIC_IMAP].ended_ms != 0;
	s->term_ms = clock_mono_ms();
	memset(s->probes, 0, sizeof(s->probes));
	s->step_ms = 0;
	s->received.kinds = 0;
	for (enum traffic_kind kind = 0; kind < TRAFFIC_KINDS; kind++)
		outcomes_reset_row(s->rows[kind]);
	outcomes_end_complaint(s);
	(void)pthread_mutex_unlock(&o->lock);
}

void outcomes_note_step(struct outcomes *o, const char *server, uint64_t elapsed_ms)
{
	if (elapsed_ms <= OUTCOME_LATE_MS)
		return;
	(void)pthread_mutex_lock(&o->lock);
	outcomes_server(o, bytes_of(server))->step_ms = clock_mono_ms();
	(void)pthread_mutex_unlock(&o->lock);
}

bool outcomes_is_probed(const struct outcomes *o, enum traffic_kind kind)
{
	const struct config *c = o->fe->config;

	return kind == TRAFFIC_IMAP || (kind == TRAFFIC_LMTP && !is_login_process(c) &&
	                                (config_is_set(c, "lmtp_listen") || config_is_set(c, "lmtpsocket")));
}

bool outcomes_probe_was_early(const struct server_outcomes *s, enum traffic_kind kind)
{
	const struct probe_state *p = &s->probes[kind];

	return p->failing_ms != 0 && s->has_changed && p->ended_ms < s->term_ms + NEW_MASTER_MS;
}

bool outcomes_has_hung_loop(const struct outcomes *o, uint64_t now_ms)
{
	return o->silent_loops > 0 && now_ms >= o->pinged_ms + PROBE_LASTING_MS;
}

static struct row_verdict judge_row_requests(struct table_row *row, uint64_t now_ms, uint64_t *answered_ms_r)
{
	struct shared_outcomes *shared = &row->shared;
	struct row_verdict j = { 0 };

	(void)pthread_mutex_lock(&shared->lock);
	j.v = outcome_row_judge(&shared->row, now_ms);
	j.is_overloaded = outcome_row_is_strained(&shared->row, now_ms);
	j.is_known = j.v.state != OUTCOMES_OK || shared->row.answered_ms > shared->row.reset_ms;
	*answered_ms_r = shared->row.answered_ms;
	if (j.v.state >= OUTCOMES_PARTIAL)
		(void)snprintf(j.why, sizeof(j.why), "%s", shared->why_ms >= j.v.since_ms ? shared->why : "no answer");
	(void)pthread_mutex_unlock(&shared->lock);
	return j;
}

static void add_failed_probe(struct row_verdict *j, enum outcome_state state, uint64_t since_ms, const char *why)
{
	j->v.since_ms = j->v.state == OUTCOMES_OK ? since_ms : MIN(j->v.since_ms, since_ms);
	j->v.state = MAX(j->v.state, state);
	j->probe_fails = j->is_known = true;
	(void)snprintf(j->why, sizeof(j->why), "%s", why);
}

/* The row's sample of users is replaced all the time, so it does not know when a long trouble began. */
static void date_trouble(struct table_row *row, struct row_verdict *j, uint64_t answered_ms, uint64_t now_ms)
{
	outcome_trend_add(&row->trend, &j->v, j->is_overloaded, now_ms);
	if (j->v.state == OUTCOMES_OK) {
		if (answered_ms > row->seen_ms)
			row->seen_ms = 0;
		return;
	}
	if (row->seen_ms == 0 || j->v.since_ms > row->seen_ms + SAME_TROUBLE_MS)
		row->since_ms = j->v.since_ms;
	row->seen_ms = now_ms;
	j->v.since_ms = row->since_ms;
}

struct row_verdict outcomes_judge(struct server_outcomes *s, enum traffic_kind kind, uint64_t now_ms)
{
	uint64_t answered_ms;
	struct row_verdict j = judge_row_requests(s->rows[kind], now_ms, &answered_ms);

	if (kind < PROBED_KINDS) {
		const struct probe_state *p = &s->probes[kind];
		const uint64_t since_ms = p->failing_ms != 0 ? p->failing_ms : p->began_ms;

		j.is_known = j.is_known || (p->ended_ms != 0 && p->failing_ms == 0);
		j.is_shedding = p->shed_ms != 0 && now_ms < p->shed_ms + RECENT_SHEDDING_MS;
		j.is_overloaded = j.is_overloaded || j.is_shedding;
		if (since_ms != 0 && now_ms >= since_ms + PROBE_LASTING_MS)
			add_failed_probe(&j,
			                 answered_ms > since_ms && now_ms < answered_ms + RECENT_SUCCESS_MS
			                         ? OUTCOMES_PARTIAL
			                         : OUTCOMES_FAILING,
			                 since_ms, p->failing_ms != 0 ? p->why : "no answer");
		j.probe_fails_quickly = j.probe_fails && p->failing_ms != 0 && !p->was_slow;
	} else {
		j.is_known = true;
	}
	j.is_hopeless = j.v.state == OUTCOMES_FAILING && !j.is_overloaded &&
	                now_ms >= MAX(j.v.since_ms, answered_ms) + FRONTEND_PATIENCE_MS &&
	                (j.probe_fails || (j.v.is_silent && kind == TRAFFIC_LMTP) || j.v.blames_server);
	date_trouble(s->rows[kind], &j, answered_ms, now_ms);
	return j;
}

struct row_verdict outcomes_judge_logins(struct outcomes *o, uint64_t now_ms)
{
	uint64_t answered_ms;
	struct row_verdict j = judge_row_requests(o->logins, now_ms, &answered_ms);

	j.is_known = true;
	if (outcomes_has_hung_loop(o, now_ms))
		add_failed_probe(&j, OUTCOMES_FAILING, o->pinged_ms, "a thread that serves clients does not answer");
	date_trouble(o->logins, &j, answered_ms, now_ms);
	return j;
}

/* A protocol without a probe shares the verdict on IMAP's probe. *KIND becomes the row that has decided. */
static struct row_verdict judge_for_routing(struct server_outcomes *s, enum traffic_kind *kind)
{
	const uint64_t now_ms = clock_mono_ms();
	struct row_verdict own, imap;

	if (s->rows[*kind] == NULL || !s->has_trouble)
		return (struct row_verdict){ 0 };
	own = outcomes_judge(s, *kind, now_ms);
	if (*kind < PROBED_KINDS)
		return own;
	imap = outcomes_judge(s, TRAFFIC_IMAP, now_ms);
	if (!imap.is_hopeless || !imap.probe_fails)
		return own;
	*kind = TRAFFIC_IMAP;
	return imap;
}

bool outcomes_is_hopeless(struct outcomes *o, const char *server, enum traffic_kind kind)
{
	struct row_verdict j = { 0 };

	if (o->has_trouble && server[0] != '\0') {
		(void)pthread_mutex_lock(&o->lock);
		j = judge_for_routing(outcomes_server(o, bytes_of(server)), &kind);
		(void)pthread_mutex_unlock(&o->lock);
	}
	return (j.is_hopeless && (j.probe_fails || j.v.blames_server)) || locations_is_down(o->fe->locations, server);
}

/* If only one user's mail hangs, the other users are not held back. */
static bool may_try_delivery(struct server_outcomes *s, const struct row_verdict *j, uint64_t user)
{
	struct shared_outcomes *shared = &s->rows[TRAFFIC_LMTP]->shared;
	const uint64_t now_ms = clock_mono_ms();
	bool has_failed;

	(void)pthread_mutex_lock(&shared->lock);
	has_failed = outcome_row_has_failed(&shared->row, user, now_ms);
	(void)pthread_mutex_unlock(&shared->lock);
	if (shared->open > MAX_TRIAL_DELIVERIES && now_ms < s->trial_ms + EXTRA_TRIAL_MS)
		return j->v.users < 2 && !has_failed;
	s->trial_ms = now_ms;
	return true;
}

/* An attempt that fails quickly costs nothing, and ends the refusals as soon as the server is back. */
bool outcomes_is_worth_trying(struct outcomes *o, const char *server, enum traffic_kind kind, uint64_t user)
{
	bool is_worth = true;

	if (o->has_trouble) {
		struct server_outcomes *s;
		struct row_verdict j;

		(void)pthread_mutex_lock(&o->lock);
		s = outcomes_server(o, bytes_of(server));
		j = judge_for_routing(s, &kind);
		if (j.is_hopeless && j.probe_fails)
			is_worth = !s->probes[kind].was_slow;
		else if (j.is_hopeless && kind == TRAFFIC_LMTP)
			is_worth = may_try_delivery(s, &j, user);
		(void)pthread_mutex_unlock(&o->lock);
	}
	return is_worth && locations_is_worth_trying(o->fe->locations, server);
}

bool outcomes_is_cut_off(const struct outcomes *o)
{
	return o->is_cut_off;
}

/* Logins are judged only for the status. */
static void ignore_login_trouble(void *arg) {}

struct outcomes *outcomes_new(struct frontend *fe)
{
	struct outcomes *o = must_calloc(1, sizeof(*o));

	o->fe = fe;
	o->logins = new_table_row(ignore_login_trouble, NULL);
	(void)pthread_mutex_init(&o->lock, NULL);
	return o;
}

static void free_server_outcomes(void *server)
{
	struct server_outcomes *s = server;

	for (enum traffic_kind kind = 0; kind < TRAFFIC_KINDS; kind++)
		free_table_row(s->rows[kind]);
	free(s);
}

void outcomes_free(struct outcomes **o)
{
	map_fini_with(&(*o)->servers, free_server_outcomes);
	free_table_row((*o)->logins);
	(void)pthread_mutex_destroy(&(*o)->lock);
	free(*o);
	*o = NULL;
}
