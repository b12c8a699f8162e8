/* outcomes_complaint.c - reports a master that gives this frontend no service, and names an in-sync member that greets
 * it. The directory passes the complaint on, and that member decides (relief.h). A frontend that has no requests of the
 * kinds that fail at another one abstains. */
#include <string.h>
#include <sys/param.h>

#include "clock.h"
#include "log.h"
#include "outcomes_private.h"
#include "separation.h"

/* The trouble must outlast this wait, which also covers a pause of the frontend itself. */
#define PARTNER_CHECK_MS 900
#define MAX_RETURN_WAIT_MS 9000
#define COMPLAINT_EAGER_MS 20000
#define COMPLAINT_GAP_MS 4000
#define COMPLAINT_CURRENT_MS 7000
/* Connections may still be stalled for this long after a fault of the network has ended. */
#define LINK_SUSPECT_MS 30000
#define RECENT_STEP_MS 5000
#define MAX_ADVANCING_MS 20000 /* the role still moves before the clients' 30 s have passed */

static_assert(TRAFFIC_IMAP == 0 && TRAFFIC_LMTP == 1 && TRAFFIC_HTTP == 4, "complaints carry these numbers");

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

static void send_complaint(struct server_outcomes *s, struct complaint c, const char *why, uint64_t now_ms)
{
	c.partner = bytes_of(s->partner.member);
	if (!locations_complain(s->owner->fe->locations, s->name, &c))
		return;
	if (s->voting_ms != 0)
		return;
	s->voting_ms = now_ms;
	if (c.stance == STANCE_COMPLAINS)
		log_event(LOG_WARNING, "frontend.server.unserved", LOG_STR("server", s->name),
		          LOG_STR("partner", s->partner.member), LOG_STR("why", why));
}

void outcomes_end_complaint(struct server_outcomes *s)
{
	end_partner_check(&s->partner);
	s->partner.turn = 0;
	s->partner.trusted_ms = 0;
	map_fini(&s->partner.silences);
	s->voting_ms = 0;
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

static void continue_complaint(struct server_outcomes *s, const struct complaint *c, const char *why, uint64_t now_ms)
{
	struct partner_check *p = &s->partner;

	if (s->stance != c->stance)
		s->voting_ms = 0;
	s->stance = c->stance;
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
			send_complaint(s, *c, why, now_ms);
		}
		end_partner_check(p);
	}
	if (s->voting_ms == 0 || now_ms < s->voting_ms + COMPLAINT_EAGER_MS || now_ms >= p->began_ms + COMPLAINT_GAP_MS)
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

/* The kinds of probes that do not prove that this frontend's link has worked since SINCE_MS. Nobody who makes such
 * probes abstains, so one broken link moves nothing. */
static uint64_t suspect_probes(const struct server_outcomes *s, uint64_t since_ms, uint64_t now_ms)
{
	uint64_t kinds = 0;

	for (enum traffic_kind kind = 0; outcomes_is_probed(s->owner, kind); kind++) {
		const struct probe_state *p = &s->probes[kind];
		const bool has_failed = p->failed_ms != 0 && now_ms < p->failed_ms + LINK_SUSPECT_MS;
		const bool hangs = p->began_ms != 0 && now_ms >= p->began_ms + PARTNER_CHECK_MS;

		if (has_failed || hangs || p->ended_ms < since_ms)
			kinds |= COMPLAINT_PROBES(kind);
	}
	return kinds;
}

static bool has_served(struct table_row *row, enum outcome_group group, uint64_t since_ms, uint64_t now_ms)
{
	bool result;

	if (row == NULL)
		return false;
	(void)pthread_mutex_lock(&row->shared.lock);
	result = outcome_row_has_served(&row->shared.row, group, since_ms, now_ms);
	(void)pthread_mutex_unlock(&row->shared.lock);
	return result;
}

/* The kinds for which this frontend cannot testify that the master has worked since SINCE_MS. */
static uint64_t unserved_kinds(const struct server_outcomes *s, uint64_t since_ms, uint64_t now_ms)
{
	uint64_t kinds = outcomes_is_probed(s->owner, TRAFFIC_LMTP) ? 0 : COMPLAINT_PROBES(TRAFFIC_LMTP);

	for (enum traffic_kind kind = 0; kind < TRAFFIC_KINDS; kind++) {
		if (!has_served(s->rows[kind], OUTCOME_GROUP_ALL, since_ms, now_ms))
			kinds |= COMPLAINT_REQUESTS(kind);
		if (!has_served(s->rows[kind], OUTCOME_GROUP_WRITES, since_ms, now_ms))
			kinds |= COMPLAINT_WRITES(kind);
	}
	return kinds;
}

static bool is_complaint_current(const struct server_outcomes *s, uint64_t now_ms)
{
	return s->received.kinds != 0 && now_ms < s->received.at_ms + COMPLAINT_CURRENT_MS;
}

static void consider_abstention(struct server_outcomes *s, uint64_t now_ms)
{
	struct complaint c = { .stance = STANCE_ABSTAINS };

	if (is_complaint_current(s, now_ms))
		c.kinds = unserved_kinds(s, s->received.since_ms, now_ms);
	if (c.kinds == 0 || (s->received.kinds & ~c.kinds) != 0) {
		outcomes_end_complaint(s);
		return;
	}
	continue_complaint(s, &c, "", now_ms);
}

/* A login or a probe has several round trips, so an overload can make them all overdue before its first late answer.
 * Their steps excuse the master only early in the trouble, because a lossy link also lets some steps through. */
static bool is_advancing(const struct server_outcomes *s, uint64_t trouble_began_ms, uint64_t now_ms)
{
	if (s->step_ms == 0 || now_ms >= s->step_ms + RECENT_STEP_MS)
		return false;
	if (is_complaint_current(s, now_ms))
		trouble_began_ms = MIN(trouble_began_ms, s->received.since_ms);
	return now_ms < trouble_began_ms + MAX_ADVANCING_MS;
}

static bool serves_users(struct server_outcomes *s, uint64_t now_ms)
{
	if (is_advancing(s, s->received.since_ms, now_ms))
		return true;
	for (enum traffic_kind kind = 0; kind < TRAFFIC_KINDS; kind++) {
		if (has_served(s->rows[kind], OUTCOME_GROUP_ALL, s->received.since_ms, now_ms))
			return true;
		if (s->rows[kind] != NULL && outcomes_judge(s, kind, now_ms).is_overloaded)
			return true;
	}
	return false;
}

/* The probes of idle frontends also fail if the master is merely overloaded, which only a busy one can see. */
static void consider_objection(struct server_outcomes *s, struct bytes partner, uint64_t now_ms)
{
	const struct complaint c = { .stance = STANCE_OBJECTS, .partner = partner };

	if (!complaint_is_only_of_probes(s->received.kinds) || now_ms < s->objected_ms + PARTNER_CHECK_MS)
		return;
	if (s->voting_ms != 0 || !serves_users(s, now_ms))
		return;
	s->objected_ms = now_ms;
	(void)locations_complain(s->owner->fe->locations, s->name, &c);
}

void outcomes_note_complaint(struct outcomes *o, const struct complaint *c)
{
	const uint64_t now_ms = clock_mono_ms();
	struct server_outcomes *s;

	(void)pthread_mutex_lock(&o->lock);
	s = outcomes_server(o, c->server);
	s->received.at_ms = now_ms;
	s->received.since_ms = now_ms - MIN(now_ms, c->age_ms);
	s->received.kinds = c->kinds;
	consider_objection(s, c->partner, now_ms);
	(void)pthread_mutex_unlock(&o->lock);
	outcomes_doubt_server(s);
}

/* What the rows of one server show together. */
struct server_trouble {
	struct row_verdict worst; /* of the rows that a move could affect */
	uint64_t kinds;
	uint64_t first_ms, since_ms; /* when the first of them began to fail, and when the last one did */
	bool exists, is_shedding, is_overloaded, is_broken;
};

static void add_row_trouble(struct server_outcomes *s, enum traffic_kind kind, struct server_trouble *t,
                            uint64_t now_ms)
{
	const struct row_verdict j = outcomes_judge(s, kind, now_ms);

	t->is_shedding |= j.is_shedding;
	t->is_overloaded |= j.is_overloaded;
	if (!j.probe_fails && !j.v.blames_server)
		return;
	t->exists = true;
	if (!can_move_affect(s, kind))
		return;
	t->is_broken |= j.probe_fails_quickly;
	t->first_ms = MIN(t->first_ms, j.v.since_ms);
	t->since_ms = MAX(t->since_ms, j.v.since_ms);
	if (j.probe_fails)
		t->kinds |= COMPLAINT_PROBES(kind);
	if (j.v.blames_server)
		t->kinds |= j.v.group == OUTCOME_GROUP_WRITES ? COMPLAINT_WRITES(kind) : COMPLAINT_REQUESTS(kind);
	if (!t->worst.probe_fails)
		t->worst = j;
}

static bool is_excused(const struct server_outcomes *s, const struct server_trouble *t, uint64_t now_ms)
{
	if (is_login_process(s->owner->fe->config) || outcomes_has_hung_loop(s->owner, now_ms))
		return true;
	if (t->is_shedding)
		return true;
	if (!t->is_broken && (t->is_overloaded || is_advancing(s, t->first_ms, now_ms)))
		return true;
	return may_have_wrong_password(s);
}

bool outcomes_consider_complaint(struct server_outcomes *s, uint64_t now_ms)
{
	struct server_trouble t = { .first_ms = now_ms };

	for (enum traffic_kind kind = 0; kind < TRAFFIC_KINDS; kind++) {
		if (s->rows[kind] != NULL)
			add_row_trouble(s, kind, &t, now_ms);
	}
	if (is_excused(s, &t, now_ms)) {
		outcomes_end_complaint(s);
	} else if (t.kinds == 0) {
		consider_abstention(s, now_ms);
	} else {
		const struct complaint c = { .is_silent = !t.worst.probe_fails && t.worst.v.is_silent,
			                     .kinds = t.kinds | suspect_probes(s, t.since_ms, now_ms),
			                     .age_ms = now_ms - MIN(now_ms, t.since_ms) };

		continue_complaint(s, &c, t.worst.why, now_ms);
	}
	return t.exists || s->voting_ms != 0 || s->partner.member[0] != '\0';
}
