/* outcomes_probe.c - decides when each master is probed, and records the results. One timer on the home loop reviews
 * all servers: twice a second while one has trouble, and otherwise twice a minute. */
#include <stdio.h>
#include <string.h>
#include <sys/param.h>

#include "clock.h"
#include "log.h"
#include "login_outcome.h"
#include "loop_beat.h"
#include "outcomes_private.h"
#include "separation.h"

#define TROUBLE_REVIEW_MS 500
#define IDLE_REVIEW_MS 30000 /* less than the life of an idle LMTP link, so that probes cause no logins there */
#define TROUBLE_ENDS_MS 2000
#define PROBE_GAP_MS 1000
#define PROBE_LONG_GAP_MS 10000
#define PROBE_EAGER_MS 20000
#define PROBE_SLOW_MS 500
#define CUT_OFF_AFTER_MS 8000

static void review_servers(void *arg);

static bool want_old_probes(struct outcomes *o, bool includes_failing, uint64_t now_ms)
{
	bool is_wanted = false;

	MAP_EACH (entry, &o->servers) {
		struct server_outcomes *s = entry.value;

		for (enum traffic_kind kind = 0; s->exists && outcomes_is_probed(o, kind); kind++) {
			struct probe_state *p = &s->probes[kind];
			const uint64_t gap_ms = p->failing_ms != 0 ? PROBE_GAP_MS : PROBE_LONG_GAP_MS;

			if (p->began_ms != 0 || (p->failing_ms != 0 && !includes_failing))
				continue;
			if (p->asked_ms == 0 || now_ms >= p->asked_ms + gap_ms || outcomes_probe_was_early(s, kind)) {
				p->asked_ms = now_ms;
				p->is_wanted = is_wanted = true;
			}
		}
	}
	return is_wanted;
}

static void note_probe(struct server_outcomes *s, enum traffic_kind kind, struct probe_result result)
{
	struct probe_state *p = &s->probes[kind];
	const uint64_t now_ms = clock_mono_ms(), began_ms = p->began_ms != 0 ? p->began_ms : now_ms;

	/* The requests that have failed meanwhile had the same cause. */
	if (result.why == NULL && p->failing_ms != 0 && !outcomes_judge(s, kind, now_ms).is_overloaded) {
		for (enum traffic_kind other = 0; other < TRAFFIC_KINDS; other++) {
			if ((other == TRAFFIC_LMTP) == (kind == TRAFFIC_LMTP))
				outcomes_reset_row(s->rows[other]);
		}
	}
	p->failing_ms = result.why == NULL ? 0 : p->failing_ms != 0 ? p->failing_ms : began_ms;
	p->failed_ms = result.why != NULL ? now_ms : p->failed_ms;
	p->shed_ms = result.is_shed ? now_ms : p->shed_ms;
	p->was_refused = result.why != NULL && (p->was_refused || result.is_refused);
	p->was_slow = result.why != NULL && now_ms >= began_ms + PROBE_SLOW_MS;
	p->began_ms = 0;
	p->ended_ms = now_ms;
	(void)snprintf(p->why, sizeof(p->why), "%s", result.why != NULL ? result.why : "");
	if (result.why != NULL && !outcomes_probe_was_early(s, kind))
		(void)want_old_probes(s->owner, false, now_ms); /* the fault may be this frontend's */
	if (s->owner->is_running && (result.why != NULL || s->owner->is_cut_off))
		loop_post(s->owner->fe->home, review_servers, s->owner);
}

void outcomes_note_login(struct outcomes *o, const char *server, const char *address, struct probe_result result)
{
	/* A master that the directory has lost may be frozen without a successor, or may only lack the directory. */
	if (locations_set_silent(o->fe->locations, server, address, result.is_silent))
		frontend_post_to_shards(o->fe, o->hooks->check_links, bytes_of(server));
	(void)pthread_mutex_lock(&o->lock);
	note_probe(outcomes_server(o, bytes_of(server)), TRAFFIC_IMAP, result);
	(void)pthread_mutex_unlock(&o->lock);
}

void outcomes_begin_login(struct outcomes *o, const char *server)
{
	(void)pthread_mutex_lock(&o->lock);
	outcomes_server(o, bytes_of(server))->probes[TRAFFIC_IMAP].began_ms = clock_mono_ms();
	(void)pthread_mutex_unlock(&o->lock);
}

void outcomes_note_delivery(struct outcomes *o, const char *server, uint64_t began_ms, struct probe_result result)
{
	struct server_outcomes *s;

	(void)pthread_mutex_lock(&o->lock);
	s = outcomes_server(o, bytes_of(server));
	if (s->probes[TRAFFIC_LMTP].began_ms == began_ms)
		note_probe(s, TRAFFIC_LMTP, result);
	(void)pthread_mutex_unlock(&o->lock);
}

static void begin_delivery_probe(void *server)
{
	struct server_outcomes *s = server;
	struct fe_shard *shard = &s->owner->fe->shards[0];
	uint64_t began_ms;

	(void)pthread_mutex_lock(&s->owner->lock);
	began_ms = s->probes[TRAFFIC_LMTP].began_ms;
	(void)pthread_mutex_unlock(&s->owner->lock);
	if (began_ms != 0 && !shard->is_ending)
		s->owner->hooks->probe_delivery(shard, s->name, began_ms);
}

static bool has_recent_traffic(struct shared_outcomes *shared, uint64_t now_ms)
{
	bool has_traffic;

	(void)pthread_mutex_lock(&shared->lock);
	has_traffic = shared->row.answered_ms != 0 && now_ms < shared->row.answered_ms + IDLE_REVIEW_MS / 2;
	(void)pthread_mutex_unlock(&shared->lock);
	return has_traffic;
}

/* After a slow failure, requests are refused without an attempt, so only a probe can notice the recovery. */
static bool is_probe_due(struct server_outcomes *s, enum traffic_kind kind, uint64_t now_ms)
{
	const struct probe_state *p = &s->probes[kind];

	if (p->is_wanted)
		return true;
	if (p->failing_ms != 0 && !p->was_slow && now_ms >= p->failing_ms + PROBE_EAGER_MS &&
	    !has_recent_traffic(&s->rows[kind]->shared, now_ms))
		return now_ms >= p->ended_ms + PROBE_LONG_GAP_MS;
	if (p->failing_ms != 0)
		return p->was_slow || now_ms >= p->ended_ms + PROBE_GAP_MS;
	if (s->doubted_ms > p->ended_ms)
		return now_ms >= p->ended_ms + PROBE_GAP_MS;
	return !is_login_process(s->owner->fe->config) && now_ms >= MAX(p->ended_ms, s->term_ms) + IDLE_REVIEW_MS / 2 &&
	       !has_recent_traffic(&s->rows[kind]->shared, now_ms);
}

/* Returns whether S needs another review soon. */
static bool review_server(struct server_outcomes *s, uint64_t now_ms)
{
	struct frontend *fe = s->owner->fe;
	char address[LOCATIONS_ADDRESS_MAX];
	bool has_trouble;

	if (atomic_exchange(&s->is_doubted, false) || locations_lost_master(fe->locations, s->name, address))
		s->doubted_ms = now_ms;
	has_trouble = now_ms < s->doubted_ms + TROUBLE_ENDS_MS;
	for (enum traffic_kind kind = 0; outcomes_is_probed(s->owner, kind); kind++) {
		struct probe_state *p = &s->probes[kind];

		if (p->began_ms == 0 && is_probe_due(s, kind, now_ms)) {
			if (kind == TRAFFIC_IMAP) {
				s->owner->hooks->probe_login(fe->capabilities, bytes_of(s->name));
			} else {
				p->began_ms = now_ms;
				loop_post(fe->shards[0].loop, begin_delivery_probe, s);
			}
		}
		p->is_wanted = false;
		has_trouble = has_trouble || p->failing_ms != 0 || (p->began_ms != 0 && s->has_trouble);
	}
	s->has_trouble = outcomes_consider_complaint(s, now_ms) || has_trouble;
	return s->has_trouble;
}

static bool has_live_master(const struct frontend *fe, const char *server)
{
	char address[LOCATIONS_ADDRESS_MAX];
	uint64_t epoch;

	return locations_master(fe->locations, server, SERVICE_IMAP, address, &epoch) &&
	       !locations_lost_master(fe->locations, server, address);
}

static bool has_probe_passed(const struct probe_state *p)
{
	return p->ended_ms != 0 && p->failing_ms == 0;
}

/* Whether every service of every server fails, although the directory has last reported a live master. Servers that
 * are down, or a single blocked service, must not take all frontends out of the load balancer. */
static bool is_isolated(struct outcomes *o)
{
	bool misses_master = false;

	MAP_EACH (entry, &o->servers) {
		const struct server_outcomes *s = entry.value;

		if (has_probe_passed(&s->probes[TRAFFIC_IMAP]) || has_probe_passed(&s->probes[TRAFFIC_LMTP]))
			return false;
		misses_master = misses_master || (s->exists && has_live_master(o->fe, s->name));
	}
	return misses_master;
}

static void update_cut_off(struct outcomes *o, uint64_t now_ms)
{
	bool is_cut_off;

	o->isolated_ms = !is_isolated(o) ? 0 : o->isolated_ms != 0 ? o->isolated_ms : now_ms;
	is_cut_off = o->isolated_ms != 0 && now_ms >= o->isolated_ms + CUT_OFF_AFTER_MS;
	if (atomic_exchange(&o->is_cut_off, is_cut_off) == is_cut_off)
		return;
	if (is_cut_off)
		log_event(LOG_WARNING, "frontend.reach.lost");
	else
		log_event(LOG_INFO, "frontend.reach.recovered");
}

static void answer_loop_ping(void *arg)
{
	((struct outcomes *)arg)->silent_loops--;
}

/* A loop that hangs cannot report its own requests. */
static void ping_loops(struct outcomes *o, uint64_t now_ms)
{
	const struct frontend *fe = o->fe;

	if (o->silent_loops > 0 || now_ms < o->pinged_ms + PROBE_GAP_MS)
		return;
	o->pinged_ms = MIN(now_ms, o->reviewed_ms + IDLE_REVIEW_MS); /* a missed review is an unanswered ping */
	o->silent_loops = (unsigned)fe->loops.count + 1;
	loop_post(fe->home, answer_loop_ping, o);
	for (size_t i = 0; i < fe->loops.count; i++)
		loop_post(fe->loops.at[i], answer_loop_ping, o);
}

static void review_servers(void *arg)
{
	struct outcomes *o = arg;
	const uint64_t now_ms = clock_mono_ms();
	bool has_trouble = false;

	if (o->timer == NULL)
		return;
	(void)pthread_mutex_lock(&o->lock);
	MAP_EACH (entry, &o->servers) {
		struct server_outcomes *s = entry.value;

		if (s->exists && review_server(s, now_ms))
			has_trouble = true;
	}
	o->reviewed_ms = now_ms;
	update_cut_off(o, now_ms);
	ping_loops(o, now_ms);
	(void)outcomes_judge_logins(o, now_ms); /* which notes when their trouble began */
	(void)pthread_mutex_unlock(&o->lock);
	o->has_trouble = has_trouble;
	timer_start_on_beat(o->timer, o->fe->home, has_trouble ? TROUBLE_REVIEW_MS : IDLE_REVIEW_MS);
}

/* While the reviews are frequent, the next one is soon enough. */
static void review_after_doubt(void *server)
{
	struct server_outcomes *s = server;

	if (!s->has_trouble)
		review_servers(s->owner);
}

void outcomes_doubt_server(void *server)
{
	struct server_outcomes *s = server;

	if (!atomic_exchange(&s->is_doubted, true))
		loop_post(s->owner->fe->home, review_after_doubt, s);
}

void outcomes_doubt(struct outcomes *o, struct bytes server)
{
	char key[LOCATIONS_SERVER_MAX];
	struct server_outcomes *s;

	(void)pthread_mutex_lock(&o->lock);
	s = map_get(&o->servers, locations_server_key(key, server));
	(void)pthread_mutex_unlock(&o->lock);
	if (s != NULL)
		outcomes_doubt_server(s);
}

void outcomes_refresh(struct outcomes *o)
{
	const uint64_t now_ms = clock_mono_ms();

	(void)pthread_mutex_lock(&o->lock);
	if (o->is_running) {
		ping_loops(o, now_ms);
		if (want_old_probes(o, true, now_ms)) {
			o->asked_ms = now_ms;
			loop_post(o->fe->home, review_servers, o);
		}
	}
	(void)pthread_mutex_unlock(&o->lock);
}

void outcomes_start(struct outcomes *o, const struct outcomes_hooks *hooks)
{
	o->hooks = hooks;
	login_service_count_in(o->fe->login_service, &o->logins->shared);
	o->timer = timer_new(o->fe->home, review_servers, o);
	timer_start_on_beat(o->timer, o->fe->home, IDLE_REVIEW_MS);
	(void)pthread_mutex_lock(&o->lock);
	o->is_running = true;
	o->reviewed_ms = clock_mono_ms();
	(void)pthread_mutex_unlock(&o->lock);
}

void outcomes_stop(struct outcomes *o)
{
	timer_free(&o->timer);
	(void)pthread_mutex_lock(&o->lock);
	o->is_running = false;
	MAP_EACH (entry, &o->servers)
		outcomes_end_complaint(entry.value);
	(void)pthread_mutex_unlock(&o->lock);
}
