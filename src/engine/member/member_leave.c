/* member_leave.c - a master hands over, and then follows its successor. A follower stays until its master has committed
 * in the current term, asks to be removed from the in-sync set, and acknowledges entries until that is done. */
#include "member_leave.h"

#include "clock.h"
#include "core_events.h"
#include "log.h"
#include "member_join.h"
#include "member_private.h"
#include "member_term.h"

#define LEAVE_HAND_OVER_MS 2000
#define LEAVE_TOTAL_MS 4000
/* For a lost connection, and for the removal. A master of an earlier release ignores the request. */
#define LEAVE_STEP_MS 500

static void give_stop_event(struct writer *w, const void *type)
{
	core_event(w, &(struct replica_event){ .type = *(const enum replica_event_type *)type });
}

static void tell_cores(struct local_member *m, enum replica_event_type type)
{
	member_tell_all(m, give_stop_event, &type, sizeof(type));
}

/* A member that is reconnecting or catching up may be ready in a moment. */
static void note_candidates(struct local_member *m)
{
	const struct writer *w = m->writers[0];
	member_set_t set = m->departure.candidates | replica_in_sync(w->core);

	for (size_t i = 0; i < w->count; i++)
		set |= (member_set_t)(w->peers[i].link != NULL) << i;
	m->departure.candidates = set & ~(w->remote | replica_leaving(w->core) | (member_set_t)1 << w->self);
}

static bool continue_hand_over(struct local_member *m, uint64_t now)
{
	struct departure *d = &m->departure;
	const member_set_t ready = member_successors(m);

	note_candidates(m);
	/* Two members that stop together must not pass the term back and forth. */
	if (d->has_handed_over || d->candidates == 0 || now >= d->began_ms + LEAVE_HAND_OVER_MS)
		return false;
	if (ready == 0) {
		if (!d->has_waited)
			log_event(LOG_INFO, "driver.successor.awaited");
		d->has_waited = true;
		return true;
	}
	if ((ready & d->successor) == 0)
		d->successor = (member_set_t)1 << __builtin_ctz(ready);
	member_term_hand_over(m, (size_t)__builtin_ctz(d->successor));
	return true;
}

/* A partition that has not begun its term would have to wait for the lease of a member that is removed. */
static bool has_term_begun(const struct local_member *m)
{
	for (size_t i = 0; i < m->count; i++) {
		if (!atomic_load(&m->writers[i]->follows_begun_term))
			return false;
	}
	return true;
}

static bool continue_following(struct local_member *m, uint64_t now)
{
	struct departure *d = &m->departure;
	const struct writer *w = m->writers[0];

	d->has_handed_over = d->successor != 0;
	if (atomic_load(&w->is_ready))
		d->followed_ms = now;
	if (has_term_begun(m)) {
		d->asked_ms = d->asked_ms != 0 ? d->asked_ms : now;
		tell_cores(m, EVENT_LEAVE);
	}
	if ((replica_in_sync(w->core) >> w->self & 1) == 0 || w->count == 1 || w->has_given_up ||
	    now >= d->began_ms + LEAVE_TOTAL_MS)
		return false;
	if (d->asked_ms != 0)
		return now < d->asked_ms + LEAVE_STEP_MS;
	return d->has_handed_over || now < d->followed_ms + LEAVE_STEP_MS;
}

bool member_leave_step(struct local_member *m)
{
	struct departure *d = &m->departure;
	const uint64_t now = clock_mono_ms();

	if (d->began_ms == 0) {
		d->began_ms = d->followed_ms = now;
		tell_cores(m, EVENT_STOPPING);
	}
	/* Only the directory can change the configuration. */
	if (m->is_closed || !member_has_joined(m))
		return false;
	return replica_role(m->writers[0]->core) == REPLICA_MASTER ? continue_hand_over(m, now)
	                                                           : continue_following(m, now);
}
