/* outcomes_complaint.c - reports a master that gives this frontend no service, and names an in-sync member that greets
 * it. The directory passes the complaint on, and that member decides (relief.h). */
#include <string.h>
#include <sys/param.h>

#include "log.h"
#include "outcomes_private.h"
#include "separation.h"

/* The trouble must outlast this wait, which also covers a pause of the frontend itself. */
#define PARTNER_CHECK_MS 900
#define MAX_RETURN_WAIT_MS 9000
#define COMPLAINT_EAGER_MS 20000
#define COMPLAINT_GAP_MS 4000

static const enum service service_of_traffic[TRAFFIC_KINDS] = {
	[TRAFFIC_IMAP] = SERVICE_IMAP,   [TRAFFIC_LMTP] = SERVICE_LMTP, [TRAFFIC_POP3] = SERVICE_POP3,
	[TRAFFIC_SIEVE] = SERVICE_SIEVE, [TRAFFIC_HTTP] = SERVICE_IMAP,
};

static bool has_partner_greeted(const struct partner_check *p)
{
	for (size_t i = 0; i < TRAFFIC_KINDS; i++) {
		if (p->knocks[i].is_unanswered)
			return false;
	}
	return true;
}

static void end_partner_check(struct partner_check *p)
{
	for (size_t i = 0; i < TRAFFIC_KINDS; i++)
		fe_knock_end(&p->knocks[i]);
	p->member[0] = '\0';
}

/* Whether the master offers this service, or its partner does. Otherwise a move changes nothing for it. */
static bool can_move_affect(const struct server_outcomes *s, enum traffic_kind kind)
{
	char address[LOCATIONS_ADDRESS_MAX], member[LOCATIONS_SERVER_MAX];
	struct locations *locations = s->owner->fe->locations;
	struct services at;
	uint64_t epoch;

	return locations_master(locations, s->name, service_of_traffic[kind], address, &epoch) ||
	       (locations_partner(locations, s->name, s->partner.turn, member, &at) &&
	        at.at[service_of_traffic[kind]][0] != '\0');
}

/* The member must not be worse than the master for any protocol that is in use. */
static void begin_partner_check(struct server_outcomes *s, uint64_t now_ms)
{
	const struct frontend *fe = s->owner->fe;
	struct partner_check *p = &s->partner;
	struct services at;

	p->began_ms = now_ms;
	p->silent_ms = 0;
	if (!locations_partner(fe->locations, s->name, p->turn, p->member, &at))
		return;
	for (enum traffic_kind kind = 0; kind < TRAFFIC_KINDS; kind++) {
		if (can_move_affect(s, kind) &&
		    (outcomes_is_probed(s->owner, kind) ||
		     (s->rows[kind] != NULL && outcomes_judge(s, kind, now_ms).v.blames_server)))
			fe_knock_begin(&p->knocks[kind], fe->home, at.at[service_of_traffic[kind]], PROBE_LASTING_MS);
	}
}

static void send_complaint(struct server_outcomes *s, const struct row_verdict *j, uint64_t now_ms)
{
	if (!locations_complain(s->owner->fe->locations, s->name, s->partner.member,
	                        !j->probe_fails && j->v.is_silent) ||
	    s->complaining_ms != 0)
		return;
	s->complaining_ms = now_ms;
	log_event(LOG_WARNING, "frontend.server.unserved", LOG_STR("server", s->name),
	          LOG_STR("partner", s->partner.member), LOG_STR("why", j->why));
}

void outcomes_end_complaint(struct server_outcomes *s)
{
	end_partner_check(&s->partner);
	s->partner.turn = 0;
	s->partner.trusted_ms = 0;
	map_fini(&s->partner.silences);
	s->complaining_ms = 0;
}

/* When a fault ends for both members, the partner may greet first, so the master gets time to pass a probe. Like
 * TCP's pauses, that time grows with the length of the fault, which only this partner's own silence indicates. */
static void judge_partner(struct partner_check *p, bool has_greeted, uint64_t now_ms)
{
	const uintptr_t silent_ms = (uintptr_t)map_get(&p->silences, bytes_of(p->member)) + p->silent_ms;

	if (!has_greeted) {
		(void)map_put(&p->silences, bytes_of(p->member), (void *)silent_ms);
		p->trusted_ms = 0;
		p->turn++;
	} else if (p->trusted_ms == 0) {
		p->trusted_ms = now_ms + MIN(2 * silent_ms, MAX_RETURN_WAIT_MS);
	}
}

static void continue_complaint(struct server_outcomes *s, const struct row_verdict *j, uint64_t now_ms)
{
	struct partner_check *p = &s->partner;

	if (p->member[0] != '\0') {
		const bool has_greeted = has_partner_greeted(p);

		if (!has_greeted && now_ms >= p->began_ms + PARTNER_CHECK_MS)
			p->silent_ms = now_ms - p->began_ms;
		if (now_ms < p->began_ms + (has_greeted ? PARTNER_CHECK_MS : PROBE_LASTING_MS))
			return;
		judge_partner(p, has_greeted, now_ms);
		if (has_greeted && now_ms < p->trusted_ms) {
			for (enum traffic_kind kind = 0; outcomes_is_probed(s->owner, kind); kind++)
				s->probes[kind].is_wanted = true;
		} else if (has_greeted) {
			send_complaint(s, j, now_ms);
		}
		end_partner_check(p);
	}
	if (s->complaining_ms == 0 || now_ms < s->complaining_ms + COMPLAINT_EAGER_MS ||
	    now_ms >= p->began_ms + COMPLAINT_GAP_MS)
		begin_partner_check(s, now_ms);
}

/* A replica accepts no login, so only another server can show that the frontend's password is right. */
static bool may_have_wrong_password(const struct server_outcomes *s)
{
	const struct probe_state *own = &s->probes[s->probes[TRAFFIC_IMAP].was_refused ? TRAFFIC_IMAP : TRAFFIC_LMTP];

	if (!own->was_refused)
		return false;
	MAP_EACH (entry, &s->owner->servers) {
		const struct server_outcomes *other = entry.value;
		const struct probe_state *p = &other->probes[TRAFFIC_IMAP];

		/* If its probes have failed meanwhile, the password may just have been corrected. */
		if (other != s && other->exists && p->ended_ms > own->failing_ms && p->failing_ms == 0 &&
		    p->failed_ms < own->failing_ms)
			return false;
	}
	return true;
}

bool outcomes_consider_complaint(struct server_outcomes *s, uint64_t now_ms)
{
	struct row_verdict worst = { 0 };
	bool is_overloaded = false, is_broken = false, has_trouble = false;
	bool is_excused = is_login_process(s->owner->fe->config) || outcomes_has_hung_loop(s->owner, now_ms) ||
	                  may_have_wrong_password(s);

	for (enum traffic_kind kind = 0; kind < TRAFFIC_KINDS; kind++) {
		if (s->rows[kind] != NULL) {
			const struct row_verdict j = outcomes_judge(s, kind, now_ms);

			is_excused = is_excused || j.is_shedding;
			is_overloaded = is_overloaded || j.is_overloaded;
			has_trouble = has_trouble || j.probe_fails || j.v.blames_server;
			if ((!j.probe_fails && !j.v.blames_server) || !can_move_affect(s, kind))
				continue;
			is_broken = is_broken || j.probe_fails_quickly;
			if (!worst.probe_fails)
				worst = j;
		}
	}
	if (worst.v.state == OUTCOMES_OK || is_excused || (is_overloaded && !is_broken))
		outcomes_end_complaint(s);
	else
		continue_complaint(s, &worst, now_ms);
	return has_trouble;
}
