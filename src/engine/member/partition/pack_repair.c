/* pack_repair.c - see pack_repair.h.
 *
 * A *survey* compares the catalog with the directory, at the start and then periodically. Damaged and missing packs are
 * repaired in *rounds*, one pack after the other (store_pack_repair.h), and each round asks another member. All work on
 * the disk is done on the pool, one job at a time. */
#include "pack_repair.h"

#include <stdlib.h>

#include "alloc.h"
#include "clock.h"
#include "core_events.h"
#include "entry_repair.h"
#include "json.h"
#include "link.h"
#include "links.h"
#include "log.h"
#include "scrub.h"
#include "snapshot_receive.h"
#include "store_copy.h"
#include "store_fill.h"
#include "store_pack_repair.h"
#include "store_pack_scan.h"
#include "ticker.h"
#include "writer.h"

#define SURVEY_MS 60000
#define SURVEY_BODIES 100000 /* in one job */
#define BATCH_ANSWER_MS 30000
#define BATCH_BUSY_MS 200
#define ROUND_FIRST_MS 5000
#define ROUND_LAST_MS 600000

struct pack_survey {
	struct number_set missing;
	lsn_t next_body; /* 0: it has ended */
	bool has_lost_bodies, is_held;
};

struct pack_repair {
	struct number_set waiting; /* packs to be repaired */
	struct number_set missing; /* some of them */
	bool is_surveyed;
	bool is_verified; /* the last survey has reached its end without an error */
	uint64_t survey_ms, held_since_ms;
	uint64_t round_ms, rest_ms; /* when the next round may begin, and the pause before it */
	uint64_t pack;              /* the last one of this round; 0: there is no round */
	size_t peer;
	struct number_set counted;                    /* packs whose messages have been counted as damaged */
	uint64_t unrepaired;                          /* those of the messages that the first attempt did not repair */
	struct number_set asked[REPLICA_MEMBERS_MAX]; /* packs for which a member has sent all that it has */

	/* The request that is open, if ANSWER_MS is set. */
	uint64_t request, answer_ms, ask_ms;
	size_t had;

	/* The job's while IS_WORKING. */
	bool is_working, is_ok;
	struct pack_survey survey;
	struct store_pack_repair *run;
	struct buffer entries;
	size_t answered;
	struct fault why;
};

void pack_repair_open(struct member_partition *p)
{
	p->pack_repair = must_calloc(1, sizeof(*p->pack_repair));
}

static void forget_asked(struct pack_repair *r)
{
	for (size_t i = 0; i < REPLICA_MEMBERS_MAX; i++)
		number_set_fini(&r->asked[i]);
}

static void forget_packs(struct pack_repair *r)
{
	forget_asked(r);
	store_pack_repair_end(&r->run);
	number_set_fini(&r->waiting);
	number_set_fini(&r->missing);
	number_set_fini(&r->counted);
	number_set_fini(&r->survey.missing);
	buffer_fini(&r->entries);
	*r = (struct pack_repair){ .request = r->request };
}

void pack_repair_free(struct member_partition *p)
{
	forget_packs(p->pack_repair);
	free(p->pack_repair);
	p->pack_repair = NULL;
}

bool pack_repair_is_busy(const struct member_partition *p)
{
	return p->pack_repair->is_working;
}

static void report_to_core(struct member_partition *p)
{
	const struct pack_repair *r = p->pack_repair;
	const bool is_complete = r->is_surveyed && r->missing.count == 0;

	core_event_lsn(p->writer, is_complete ? EVENT_PACKS_COMPLETE : EVENT_PACKS_IN_DOUBT, 0, 0);
}

static bool may_start_job(const struct member_partition *p)
{
	return !p->pack_repair->is_working && !p->writer->is_closed && !p->writer->is_stopping &&
	       !snapshot_receive_is_waiting(p);
}

static void start_pack_job(struct member_partition *p, loop_fn *job, loop_fn *done)
{
	p->pack_repair->is_working = true;
	partition_reader_begin(p);
	loop_work(p->writer->loop, job, done, p);
}

static char *name_of_pack(const struct member_partition *p, uint64_t pack)
{
	return pack == PACK_OF_LOST_BODIES ? must_printf("%s/journal/packs", p->dir) : store_pack_path(p->store, pack);
}

/* A filling member may lack bodies because its master has changed. That is not damage. */
static bool is_expected_loss(const struct member_partition *p, uint64_t pack)
{
	return pack == PACK_OF_LOST_BODIES && store_is_filling(p->store);
}

/* ---- surveys ---- */

/* On the pool. */
static void run_survey(void *arg)
{
	struct member_partition *p = arg;
	struct pack_repair *r = p->pack_repair;
	struct pack_survey *s = &r->survey;
	struct number_set lost = { 0 };

	if (s->next_body == 0) {
		s->is_held = store_packs_are_held(p->store);
		r->is_ok = store_find_missing_packs(p->store, &s->missing, &r->why);
		s->next_body = r->is_ok && !s->has_lost_bodies && store_may_lack_bodies(p->store) ? 1 : 0;
	}
	if (s->next_body != 0) {
		r->is_ok = store_find_lost_bodies(p->store, &s->next_body, SURVEY_BODIES, &lost, &r->why);
		s->has_lost_bodies = lost.count > 0;
		if (!r->is_ok || s->has_lost_bodies)
			s->next_body = 0;
		else if (s->next_body == 0)
			store_note_no_lost_bodies(p->store);
	}
	number_set_fini(&lost);
	partition_reader_end(p);
}

static void log_missing_pack(const struct member_partition *p, uint64_t pack)
{
	char *path = name_of_pack(p, pack);

	if (!is_expected_loss(p, pack))
		log_event(LOG_ERROR, "store.pack.missing", LOG_STR("file", path));
	free(path);
}

static void note_missing_packs(struct member_partition *p, struct number_set *missing)
{
	struct pack_repair *r = p->pack_repair;

	for (size_t i = 0; i < missing->count; i++) {
		if (!number_set_has(&r->missing, missing->at[i]))
			log_missing_pack(p, missing->at[i]);
		number_set_add(&r->waiting, missing->at[i]);
	}
	number_set_fini(&r->missing);
	r->missing = *missing;
	*missing = (struct number_set){ 0 };
}

/* The search for lost bodies takes time in proportion to the mail, and follows every snapshot. Only its first job,
 * which notices a lost directory, delays a takeover. */
static void report_unfinished_survey(struct member_partition *p)
{
	struct pack_repair *r = p->pack_repair;

	if (r->is_surveyed || r->survey.missing.count > 0)
		return;
	r->is_surveyed = true;
	report_to_core(p);
}

static void survey_done(void *arg)
{
	struct member_partition *p = arg;
	struct pack_repair *r = p->pack_repair;
	const uint64_t now = clock_mono_ms();

	r->is_working = false;
	if (p->writer->is_closed)
		return;
	if (r->survey.next_body != 0) {
		report_unfinished_survey(p);
		return;
	}
	if (!r->is_ok)
		log_event(LOG_ERROR, "driver.pack.unchecked", LOG_FAULT(&r->why));
	if (r->survey.has_lost_bodies)
		number_set_add(&r->survey.missing, PACK_OF_LOST_BODIES);
	note_missing_packs(p, &r->survey.missing);
	r->held_since_ms = !r->survey.is_held ? 0 : r->held_since_ms != 0 ? r->held_since_ms : now;
	r->is_surveyed = true;
	r->is_verified = r->is_ok;
	r->survey_ms = now + SURVEY_MS;
	report_to_core(p);
}

/* Until a snapshot is complete, its index has bodies that the sender had already removed. */
static void start_survey(struct member_partition *p)
{
	struct pack_repair *r = p->pack_repair;

	if (store_is_filling(p->store) ? store_awaits_packs(p->store) : store_first_complete_lsn(p->store) != 0)
		return;
	r->survey.has_lost_bodies = number_set_has(&r->missing, PACK_OF_LOST_BODIES);
	start_pack_job(p, run_survey, survey_done);
}

void pack_repair_restart(struct member_partition *p)
{
	forget_packs(p->pack_repair);
	p->pack_repair->is_surveyed = store_next_pack(p->store, 0) == 0 && !store_may_lack_bodies(p->store);
	report_to_core(p);
	if (!p->pack_repair->is_surveyed)
		start_survey(p);
}

/* ---- repairs ---- */

static void end_run(struct member_partition *p)
{
	struct pack_repair *r = p->pack_repair;

	store_pack_repair_end(&r->run);
	buffer_fini(&r->entries);
	r->answered = 0;
	r->answer_ms = r->ask_ms = 0;
}

static void count_messages(struct member_partition *p, const struct pack_repair_progress *at)
{
	struct pack_repair *r = p->pack_repair;
	const bool is_new = !number_set_has(&r->counted, r->pack);
	const struct entry_repair_counts counts = { .damaged = is_new ? at->found : 0,
		                                    .repaired = at->repaired,
		                                    .not_repaired = is_new ? at->found - at->repaired : 0 };

	r->unrepaired += counts.not_repaired;
	entry_repair_count(p, counts);
	number_set_add(&r->counted, r->pack);
}

static void forget_repaired_pack(struct member_partition *p)
{
	struct pack_repair *r = p->pack_repair;

	number_set_remove(&r->waiting, r->pack);
	number_set_remove(&r->missing, r->pack);
	number_set_remove(&r->counted, r->pack);
	if (r->waiting.count == 0) {
		entry_repair_count(p, (struct entry_repair_counts){ .gone = r->unrepaired });
		r->unrepaired = 0;
		forget_asked(r);
		scrub_recheck_damage(p); /* readers may have counted the same messages */
	}
	report_to_core(p);
}

/* FAILURE is NULL if the run has reached its end. */
static void finish_run(struct member_partition *p, const char *failure)
{
	struct pack_repair *r = p->pack_repair;
	const struct pack_repair_progress *at = store_pack_repair_progress(r->run);
	char *path = name_of_pack(p, r->pack);

	if (!is_expected_loss(p, r->pack))
		count_messages(p, at);
	if (failure != NULL || !at->is_complete) {
		log_event(LOG_ERROR, "driver.pack.not_repaired", LOG_STR("file", path),
		          LOG_U64("messages", at->found - at->repaired),
		          LOG_STR("why", failure != NULL ? failure : "no other member has sent an intact copy"));
		if (failure == NULL && !number_set_has(&r->asked[r->peer], r->pack))
			number_set_add(&r->asked[r->peer], r->pack);
	} else {
		if (at->damage.kind != FAULT_NONE && !is_expected_loss(p, r->pack))
			log_event(LOG_WARNING, "driver.pack.repaired", LOG_STR("file", path),
			          LOG_U64("messages", at->repaired), LOG_STR("damage", at->damage.what));
		forget_repaired_pack(p);
	}
	end_run(p);
	free(path);
}

static void ask_for_batch(struct member_partition *p)
{
	struct pack_repair *r = p->pack_repair;
	const struct pack_repair_progress *at = store_pack_repair_progress(r->run);
	struct peer_message msg = { .type = MESSAGE_WANTED_BATCH,
		                    .epoch = replica_epoch(p->writer->core),
		                    .lsn = ++r->request };
	struct buffer lsns = { 0 };

	for (size_t i = 0; i < at->wanted_count && i < MESSAGE_BATCH_MAX; i++)
		buffer_add_u64le(&lsns, at->wanted[i]);
	msg.raw = buffer_bytes(&lsns);
	r->ask_ms = 0;
	links_send(p->writer, r->peer, &msg);
	buffer_fini(&lsns);
}

/* On the pool. */
static void run_repair_step(void *arg)
{
	struct member_partition *p = arg;
	struct pack_repair *r = p->pack_repair;

	r->is_ok = store_pack_repair_step(r->run, buffer_bytes(&r->entries), r->answered, &r->why);
	buffer_clear(&r->entries);
	r->answered = 0;
	partition_reader_end(p);
}

static void repair_step_done(void *arg)
{
	struct member_partition *p = arg;
	struct pack_repair *r = p->pack_repair;
	const struct pack_repair_progress *at = store_pack_repair_progress(r->run);

	r->is_working = false;
	if (!may_start_job(p)) {
		end_run(p);
	} else if (!r->is_ok || at->is_done) {
		finish_run(p, r->is_ok ? NULL : r->why.what);
	} else if (at->wanted_count > 0 && p->writer->count > 1) {
		r->answer_ms = clock_mono_ms() + BATCH_ANSWER_MS;
		ask_for_batch(p);
	} else {
		r->answered = at->wanted_count;
		start_pack_job(p, run_repair_step, repair_step_done);
	}
}

void pack_repair_message(struct member_partition *p, size_t peer, const struct peer_message *msg)
{
	struct pack_repair *r = p->pack_repair;

	if (r->answer_ms == 0 || peer != r->peer || msg->lsn != r->request || !may_start_job(p))
		return;
	if (msg->committed == 0) {
		r->ask_ms = clock_mono_ms() + BATCH_BUSY_MS;
		return;
	}
	r->answer_ms = r->ask_ms = 0;
	r->answered = msg->committed < MESSAGE_BATCH_MAX ? (size_t)msg->committed : MESSAGE_BATCH_MAX;
	buffer_add(&r->entries, msg->raw);
	start_pack_job(p, run_repair_step, repair_step_done);
}

static void watch_request(struct member_partition *p, uint64_t now)
{
	struct pack_repair *r = p->pack_repair;
	const struct link *l = p->writer->peers[r->peer].link;

	if (l != NULL && link_is_moving(l, &r->had))
		r->answer_ms = now + BATCH_ANSWER_MS;
	if (l == NULL || now >= r->answer_ms)
		finish_run(p, "the other member does not answer");
	else if (r->ask_ms != 0 && now >= r->ask_ms)
		ask_for_batch(p);
}

/* Choose the next member that is connected. A member without others can still drop damage that nothing needs. */
static bool choose_peer(struct member_partition *p)
{
	const struct writer *w = p->writer;
	struct pack_repair *r = p->pack_repair;

	for (size_t i = 0; i < w->count; i++) {
		r->peer = (r->peer + 1) % w->count;
		if (r->peer != w->self && w->peers[r->peer].link != NULL)
			return store_format_level(p->store) >= STORE_LEVEL_PACKS;
	}
	return w->count == 1;
}

static void end_round(struct pack_repair *r, uint64_t now)
{
	const uint64_t longer = r->rest_ms == 0 ? ROUND_FIRST_MS : 2 * r->rest_ms;

	r->pack = 0;
	r->rest_ms = r->waiting.count == 0 ? 0 : longer < ROUND_LAST_MS ? longer : ROUND_LAST_MS;
	r->round_ms = now + r->rest_ms;
}

static void continue_round(struct member_partition *p, uint64_t now)
{
	struct pack_repair *r = p->pack_repair;
	const struct writer *w = p->writer;
	const bool has_peer = w->count == 1 || w->peers[r->peer].link != NULL;

	r->pack = has_peer && r->pack != PACK_OF_LOST_BODIES ? number_set_next(&r->waiting, r->pack + 1) : 0;
	if (r->pack == 0) {
		end_round(r, now);
		return;
	}
	r->run = store_pack_repair_begin(p->store, r->pack == PACK_OF_LOST_BODIES ? 0 : r->pack,
	                                 (int)config_number(w->o->config, "compression_level"));
	start_pack_job(p, run_repair_step, repair_step_done);
}

void pack_repair_tick(struct member_partition *p)
{
	struct pack_repair *r = p->pack_repair;
	const uint64_t now = clock_mono_ms();

	if (r->run != NULL || r->pack != 0 || r->waiting.count > 0)
		ticker_soon(p->writer);
	if (!may_start_job(p))
		return;
	if (r->run != NULL)
		watch_request(p, now);
	else if (now >= r->survey_ms)
		start_survey(p);
	else if (r->pack != 0 || (r->waiting.count > 0 && now >= r->round_ms && choose_peer(p)))
		continue_round(p, now);
}

void pack_repair_request(struct member_partition *p, uint64_t pack)
{
	struct pack_repair *r = p->pack_repair;

	if (number_set_has(&r->waiting, pack))
		return;
	number_set_add(&r->waiting, pack);
	r->round_ms = 0;
	ticker_soon(p->writer);
	if (pack != PACK_OF_LOST_BODIES)
		return;
	log_missing_pack(p, pack);
	number_set_add(&r->missing, pack);
	report_to_core(p);
}

void pack_repair_retry(struct member_partition *p)
{
	p->pack_repair->round_ms = p->pack_repair->rest_ms = 0;
	forget_asked(p->pack_repair);
}

bool pack_repair_is_exhausted(const struct member_partition *p, struct number_set *packs)
{
	const struct writer *w = p->writer;
	struct pack_repair *r = p->pack_repair;

	for (size_t peer = 0; peer < w->count; peer++) {
		for (size_t i = 0; peer != w->self && w->peers[peer].link != NULL && i < r->waiting.count; i++) {
			if (!number_set_has(&r->asked[peer], r->waiting.at[i]))
				return false;
		}
	}
	for (size_t i = 0; i < r->waiting.count; i++)
		number_set_add(packs, r->waiting.at[i]);
	return true;
}

bool pack_repair_has_found_all(const struct member_partition *p)
{
	struct number_set beyond_repair = { 0 };
	const bool has = p->pack_repair->is_verified && pack_repair_is_exhausted(p, &beyond_repair);

	number_set_fini(&beyond_repair);
	return has;
}

bool pack_repair_lacks_packs(const struct member_partition *p)
{
	return p->pack_repair->missing.count > 0;
}

void pack_repair_status(const struct member_partition *p, struct buffer *to)
{
	struct pack_repair *r = p->pack_repair;

	number_set_sort(&r->waiting);
	json_key_u64(to, "packs_missing", store_is_filling(p->store) ? 0 : r->missing.count);
	json_key_u64(to, "packs_damaged", r->waiting.count - r->missing.count);
	json_key_u64(to, "packs_held_s", r->held_since_ms == 0 ? 0 : (clock_mono_ms() - r->held_since_ms) / 1000);
}
