/* member_relief.c - gathers the facts for each complaint, and carries out the resulting step. */
#include "member_relief.h"

#include <sys/param.h>

#include "clock.h"
#include "core_events.h"
#include "json.h"
#include "log.h"
#include "map.h"
#include "member_fitness.h"
#include "member_join.h"
#include "member_private.h"

void member_relief_note_term(struct local_member *m, uint64_t epoch, struct bytes master)
{
	relief_note_term(&m->relief, epoch, member_number(m, master), clock_mono_ms());
}

static void report_relief(struct local_member *m, uint64_t epoch)
{
	const struct last_failover *last = &m->last_failover;
	struct buffer number = { 0 };
	struct bytes args[3];

	if (mupdate_client_level(m->directory) < MUPDATE_LEVEL_REASONS)
		return;
	buffer_add_u64(&number, epoch);
	args[0] = buffer_bytes(&number);
	args[1] = bytes_of(last->from);
	args[2] = bytes_of(last->reason);
	(void)mupdate_client_send(m->directory, "XRELIEVED", args, 3, NULL, NULL, NULL);
	buffer_fini(&number);
}

void member_relief_note_master(struct local_member *m, uint64_t epoch, struct bytes master)
{
	struct last_failover *last = &m->last_failover;
	const char *reason = member_fitness_yield_reason(m, bytes_of(last->to));

	if (reason[0] == '\0' && relief_is_under_way(&m->relief, clock_mono_ms()))
		reason = LAST_FAILOVER_UNSERVED;
	if (!last_failover_note(last, &m->ballot, m->name, master, reason))
		return;
	if (last->reason != NULL)
		report_relief(m, epoch);
}

static struct relief_facts gather_relief_facts(struct local_member *m)
{
	const struct writer *first = m->writers[0];
	struct relief_facts x = { .now_ms = clock_mono_ms(),
		                  .lease_ms = config_number(m->o.config, "lease_ms"),
		                  .self = first->self,
		                  .lagged_ms = atomic_load(&m->lagged_ms),
		                  .could_take_over = config_switch(m->o.config, "failover_if_unserved") &&
		                                     member_has_joined(m) && m->departure.began_ms == 0 &&
		                                     replica_follows_begun_term(first->core),
		                  .is_async = first->is_async };

	(void)pthread_mutex_lock(&m->lock);
	for (size_t i = 0; i < m->count; i++) {
		x.sync_ms = MAX(x.sync_ms, m->writers[i]->timings.latest_sync_ms);
		x.could_take_over = x.could_take_over && m->writers[i]->able_in == m->relief.epoch;
	}
	(void)pthread_mutex_unlock(&m->lock);
	return x;
}

static void ask_for_relief(struct local_member *m, const struct complaint *c)
{
	struct buffer epoch = { 0 };

	log_event(LOG_WARNING, "driver.relief.asked", LOG_U64("epoch", c->epoch), LOG_U64("frontends", c->frontends),
	          LOG_BYTES("symptom", complaint_symptom(c->is_silent)));
	buffer_add_u64(&epoch, c->epoch);
	(void)mupdate_client_send(m->directory, "XRELIEVE", (struct bytes[]){ buffer_bytes(&epoch) }, 1, NULL, NULL,
	                          NULL);
	buffer_fini(&epoch);
}

static void depose_master(struct writer *w, const void *epoch)
{
	if (!w->partition->is_replacing)
		core_event(w, &(struct replica_event){ .type = EVENT_DEPOSE, .epoch = *(const uint64_t *)epoch });
}

void member_relief_note_complaint(void *arg, const struct complaint *c)
{
	static const enum relief_stance stances[] = { [STANCE_COMPLAINS] = RELIEF_COMPLAINS,
		                                      [STANCE_ABSTAINS] = RELIEF_ABSTAINS,
		                                      [STANCE_OBJECTS] = RELIEF_OBJECTS };
	struct local_member *m = arg;
	struct relief_complaint vote;
	struct relief_facts facts;

	if (m->is_closed || !bytes_equal_nocase_str(c->server, m->server) || c->epoch != m->relief.epoch)
		return;
	vote = (struct relief_complaint){ .frontend = map_hash(c->frontend),
		                          .frontends = c->frontends,
		                          .partner = (size_t)member_number(m, c->partner),
		                          .is_silent = c->is_silent,
		                          .stance = stances[c->stance],
		                          .is_only_of_probes = complaint_is_only_of_probes(c->kinds),
		                          .age_ms = c->age_ms,
		                          .kinds = c->kinds };
	facts = gather_relief_facts(m);
	if (c->kinds != 0 && (c->kinds & ~COMPLAINT_STORING) == 0)
		facts.shares_cause = member_fitness_shares_lack_of_room(m);
	switch (relief_note_complaint(&m->relief, &vote, &facts)) {
	case RELIEF_ASK:
		ask_for_relief(m, c);
		break;
	case RELIEF_FORCE:
		log_event(LOG_WARNING, "driver.relief.forced", LOG_U64("epoch", c->epoch));
		member_tell_all(m, depose_master, &c->epoch, sizeof(c->epoch));
		break;
	case RELIEF_WAIT:
		break;
	}
}

void member_relief_status(const struct local_member *m, struct buffer *to)
{
	const uint64_t wait_ms = relief_wait_ms(&m->relief, clock_mono_ms());

	if (wait_ms > 0)
		json_key_u64(to, "relief_wait_s", (wait_ms + 999) / 1000);
}
