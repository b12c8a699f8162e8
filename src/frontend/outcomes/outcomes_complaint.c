/* outcomes_complaint.c - reports a master that gives this frontend no service, and names an in-sync member that greets
 * it. The directory passes the complaint on, and that member decides (relief.h). */
#include <string.h>

#include "log.h"
#include "outcomes_private.h"
#include "separation.h"

/* The trouble must outlast this wait, which also covers a pause of the frontend itself. */
#define PARTNER_CHECK_MS 900
#define COMPLAINT_EAGER_MS 20000
#define COMPLAINT_GAP_MS 4000

static void drop_partner_conn(struct partner_check *p, struct conn *c)
{
	for (size_t i = 0; i < TRAFFIC_KINDS; i++) {
		if (p->conns[i] == c)
			p->conns[i] = NULL;
	}
	conn_set_events(c, NULL, NULL);
}

static void read_partner_greeting(struct conn *c, void *arg)
{
	struct partner_check *p = arg;

	p->missing--;
	drop_partner_conn(p, c);
	conn_abort(c);
}

static void on_partner_closed(struct conn *c, void *arg, const struct fault *why)
{
	drop_partner_conn(arg, c);
}

static void end_partner_check(struct partner_check *p)
{
	for (size_t i = 0; i < TRAFFIC_KINDS; i++) {
		struct conn *c = p->conns[i];

		if (c != NULL) {
			drop_partner_conn(p, c);
			conn_abort(c);
		}
	}
	p->member[0] = '\0';
}

/* The member must not be worse than the master for any protocol that is in use. */
static void begin_partner_check(struct server_outcomes *s, uint64_t now_ms)
{
	static const struct conn_events events = { .on_input = read_partner_greeting, .on_closed = on_partner_closed };
	static const enum service ports[] = { [TRAFFIC_IMAP] = SERVICE_IMAP, [TRAFFIC_LMTP] = SERVICE_LMTP,
		                              [TRAFFIC_POP3] = SERVICE_POP3, [TRAFFIC_SIEVE] = SERVICE_SIEVE };
	const struct frontend *fe = s->owner->fe;
	struct partner_check *p = &s->partner;
	struct services at;

	p->began_ms = now_ms;
	p->missing = 0;
	if (!locations_partner(fe->locations, s->name, p->turn, p->member, &at))
		return;
	for (enum traffic_kind kind = 0; kind < sizeof(ports) / sizeof(ports[0]); kind++) {
		const char *address = at.at[ports[kind]];

		if (!outcomes_is_probed(s->owner, kind) && (s->rows[kind] == NULL || !outcomes_judge(s, kind, now_ms).v.blames_server))
			continue;
		p->missing++;
		if (address[0] != '\0')
			p->conns[kind] = conn_dial(fe->home, address, NULL, PROBE_LASTING_MS, &events, p);
	}
}

static void send_complaint(struct server_outcomes *s, const struct row_verdict *j, uint64_t now_ms)
{
	if (!locations_complain(s->owner->fe->locations, s->name, s->partner.member, !j->probe_fails && j->v.is_silent) ||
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
	s->complaining_ms = 0;
}

static void continue_complaint(struct server_outcomes *s, const struct row_verdict *j, uint64_t now_ms)
{
	struct partner_check *p = &s->partner;

	if (p->member[0] != '\0') {
		if (now_ms < p->began_ms + (p->missing == 0 ? PARTNER_CHECK_MS : PROBE_LASTING_MS))
			return;
		if (p->missing == 0)
			send_complaint(s, j, now_ms);
		else
			p->turn++;
		end_partner_check(p);
	}
	if (s->complaining_ms == 0 || now_ms < s->complaining_ms + COMPLAINT_EAGER_MS ||
	    now_ms >= p->began_ms + COMPLAINT_GAP_MS)
		begin_partner_check(s, now_ms);
}

bool outcomes_consider_complaint(struct server_outcomes *s, uint64_t now_ms)
{
	struct row_verdict worst = { 0 };
	bool is_excused = is_login_process(s->owner->fe->config) || outcomes_has_hung_loop(s->owner, now_ms);

	for (enum traffic_kind kind = 0; kind < TRAFFIC_KINDS; kind++) {
		if (s->rows[kind] != NULL) {
			const struct row_verdict j = outcomes_judge(s, kind, now_ms);

			is_excused = is_excused || j.is_overloaded;
			if (!worst.probe_fails && (j.probe_fails || j.v.blames_server))
				worst = j;
		}
	}
	if (worst.v.state == OUTCOMES_OK || is_excused)
		outcomes_end_complaint(s);
	else
		continue_complaint(s, &worst, now_ms);
	return worst.v.state != OUTCOMES_OK;
}
