/* conversion.c - nothing is stored: the index shows what is left to convert, and the turn is negotiated again after a
 * restart or a failover. */
#include "conversion.h"

#include <stdlib.h>

#include "alloc.h"
#include "clock.h"
#include "json.h"
#include "links.h"
#include "log.h"
#include "member_private.h"
#include "metric.h"
#include "store_compact.h"
#include "store_tidy.h"
#include "writer.h"

#define ASK_FOR_TURN_MS 400
/* A replica stops without an answer before its master gives the turn to another member. */
#define TURN_EXPIRY_MS 3000
#define TURN_KEPT_MS 5000
/* A master leaves the replicas this long to ask. */
#define MASTER_DELAY_MS 1000
/* A conversion that makes no progress for so long after a failure gives up its turn, and asks again after the pause. */
#define STUCK_MS 10000
#define STUCK_PAUSE_MS 30000
#define MEASURE_CONVERSION_MS 250
#define LOG_PROGRESS_MS 600000

/* A replica's message. */
enum { ASKS_FOR_TURN = 1, IS_CAUGHT_UP = 2 };

struct conversion {
	struct store_pack_stats stats;
	bool is_needed;
	uint64_t measure_ms, log_ms;
	enum conversion_state state;
	uint64_t failed_ms;   /* the first failure since the last progress; 0: none */
	uint64_t failed_left; /* unconverted_bytes at that time */
	uint64_t stuck_ms;    /* when it gave up its turn; 0: never */

	/* On a replica. */
	uint64_t ask_ms, answered_ms, caught_up_ms;
	enum conversion_state answer;
	lsn_t master_lsn; /* in that answer */

	/* On the master. */
	uint64_t remote_ms;  /* when a replica last reported that it has caught up */
	uint64_t blocked_ms; /* when this member last could not have begun */
};

void conversion_open(struct member_partition *p)
{
	p->conversion = must_calloc(1, sizeof(*p->conversion));
	p->conversion->state = CONVERSION_TOO_EARLY;
}

void conversion_free(struct member_partition *p)
{
	free(p->conversion);
	p->conversion = NULL;
}

static bool is_within_ms(uint64_t then_ms, uint64_t span_ms)
{
	return then_ms != 0 && clock_mono_ms() < then_ms + span_ms;
}

static bool has_link_to_master(const struct writer *w)
{
	const int master = replica_master(w->core);

	return replica_role(w->core) != REPLICA_MASTER && master >= 0 && w->peers[master].link != NULL;
}

/* A remote member is never in the in-sync set, so it compares itself with its master's answers. */
bool conversion_is_member_current(const struct member_partition *p)
{
	const struct writer *w = p->writer;

	if (!has_link_to_master(w))
		return writer_may_serve(w);
	return (replica_in_sync(w->core) >> w->self & 1) != 0 ||
	       is_within_ms(p->conversion->caught_up_ms, TURN_EXPIRY_MS);
}

static bool wants_turn(const struct conversion *c)
{
	return c->is_needed && !is_within_ms(c->stuck_ms, STUCK_PAUSE_MS);
}

void conversion_note_failure(struct member_partition *p)
{
	struct conversion *c = p->conversion;

	if (c->state != CONVERSION_RUNNING || p->writer->count == 1 || c->failed_ms != 0)
		return;
	c->failed_ms = clock_mono_ms();
	c->failed_left = c->stats.unconverted_bytes;
}

static void check_conversion_progress(struct conversion *c)
{
	if (c->state != CONVERSION_RUNNING || c->stats.unconverted_bytes < c->failed_left)
		c->failed_ms = 0;
	if (c->failed_ms != 0 && !is_within_ms(c->failed_ms, STUCK_MS))
		c->stuck_ms = clock_mono_ms();
}

/* ---- the master ---- */

static bool is_turn_taken(const struct local_member *m)
{
	for (size_t i = 0; i < m->count; i++) {
		if (is_within_ms(m->conversion_turn.claimed_ms[i], TURN_KEPT_MS))
			return true;
	}
	return false;
}

/* Claim the turn for this partition of MEMBER, or release its claim. False: another member has the turn. */
static bool set_turn_claim(struct member_partition *p, size_t member, bool claims)
{
	struct local_member *m = p->writer->member;
	struct conversion_turn *turn = &m->conversion_turn;
	bool is_available;

	(void)pthread_mutex_lock(&m->lock);
	is_available = turn->holder == member || !is_turn_taken(m);
	if (is_available) {
		turn->holder = member;
		turn->claimed_ms[p->writer->number] = claims ? clock_mono_ms() : 0;
	}
	(void)pthread_mutex_unlock(&m->lock);
	return is_available;
}

static void answer_replica(struct member_partition *p, size_t peer, uint64_t flags)
{
	struct conversion *c = p->conversion;
	const bool asks = (flags & ASKS_FOR_TURN) != 0;
	struct peer_message answer = { .type = MESSAGE_CONVERSION,
		                       .epoch = replica_epoch(p->writer->core),
		                       .lsn = store_applied_lsn(p->store) };

	if ((flags & IS_CAUGHT_UP) != 0)
		c->remote_ms = clock_mono_ms();
	answer.committed = set_turn_claim(p, peer, asks) && asks ? CONVERSION_RUNNING : CONVERSION_QUEUED;
	links_send(p->writer, peer, &answer);
}

static bool has_conversion_partner(const struct member_partition *p)
{
	return p->writer->able_count > 1 ? writer_sees_successor(p->writer)
	                                 : is_within_ms(p->conversion->remote_ms, TURN_KEPT_MS);
}

static enum conversion_state state_of_master(struct member_partition *p)
{
	struct conversion *c = p->conversion;
	const struct writer *w = p->writer;
	const bool has_partner = has_conversion_partner(p);
	const bool claims = has_partner && !is_within_ms(c->blocked_ms, MASTER_DELAY_MS);

	if (w->count == 1)
		return CONVERSION_RUNNING;
	if (!set_turn_claim(p, w->self, claims) || !has_partner) {
		c->blocked_ms = clock_mono_ms();
		return has_partner ? CONVERSION_QUEUED : CONVERSION_ALONE;
	}
	return claims ? CONVERSION_RUNNING : CONVERSION_QUEUED;
}

/* ---- a replica ---- */

static void ask_master(struct member_partition *p)
{
	struct conversion *c = p->conversion;
	struct writer *w = p->writer;
	const bool is_current = conversion_is_member_current(p), is_remote = (w->remote >> w->self & 1) != 0;
	const struct peer_message question = {
		.type = MESSAGE_CONVERSION,
		.epoch = replica_epoch(w->core),
		.committed = is_current ? IS_CAUGHT_UP | (wants_turn(c) ? ASKS_FOR_TURN : 0) : 0,
	};

	if (clock_mono_ms() < c->ask_ms || !(wants_turn(c) || is_remote || c->answer == CONVERSION_RUNNING))
		return;
	c->ask_ms = clock_mono_ms() + ASK_FOR_TURN_MS;
	links_send(w, (size_t)replica_master(w->core), &question);
}

static void note_masters_answer(struct member_partition *p, const struct peer_message *answer)
{
	struct conversion *c = p->conversion;

	if (c->master_lsn != 0 && store_applied_lsn(p->store) >= c->master_lsn)
		c->caught_up_ms = clock_mono_ms();
	c->master_lsn = answer->lsn;
	c->answered_ms = clock_mono_ms();
	c->answer = answer->committed == CONVERSION_RUNNING ? CONVERSION_RUNNING : CONVERSION_QUEUED;
}

static enum conversion_state state_of_replica(struct member_partition *p)
{
	const struct conversion *c = p->conversion;

	if (!has_link_to_master(p->writer))
		return CONVERSION_ALONE;
	return is_within_ms(c->answered_ms, TURN_EXPIRY_MS) ? c->answer : CONVERSION_QUEUED;
}

/* ---- both ---- */

void conversion_message(struct member_partition *p, size_t peer, const struct peer_message *message)
{
	const struct writer *w = p->writer;

	if (p->is_replacing || message->epoch != replica_epoch(w->core))
		return;
	if (replica_role(w->core) == REPLICA_MASTER)
		answer_replica(p, peer, message->committed);
	else if (replica_master(w->core) == (int)peer)
		note_masters_answer(p, message);
}

static void measure_conversion(struct member_partition *p)
{
	struct conversion *c = p->conversion;

	c->measure_ms = clock_mono_ms() + MEASURE_CONVERSION_MS;
	store_pack_stats(p->store, &c->stats);
	/* Tidying that needs no turn hides whether there is any that does. */
	c->is_needed = c->stats.converting_to != 0 ||
	               (store_wants_tidying(p->store, false) ? c->is_needed : store_wants_tidying(p->store, true));
}

static enum conversion_state find_conversion_state(struct member_partition *p)
{
	struct conversion *c = p->conversion;
	const bool is_master = replica_role(p->writer->core) == REPLICA_MASTER;
	const bool has_level = store_format_level(p->store) >= STORE_LEVEL_PACKS;

	if (!is_master || !has_level)
		c->blocked_ms = clock_mono_ms();
	if (!has_level)
		return CONVERSION_TOO_EARLY;
	if (clock_mono_ms() >= c->measure_ms)
		measure_conversion(p);
	check_conversion_progress(c);
	if (has_link_to_master(p->writer))
		ask_master(p);
	else
		c->answered_ms = 0;
	if (wants_turn(c))
		return is_master ? state_of_master(p) : state_of_replica(p);
	if (is_master && c->state == CONVERSION_RUNNING)
		(void)set_turn_claim(p, p->writer->self, false);
	if (!c->is_needed)
		return CONVERSION_DONE;
	return is_master && !has_conversion_partner(p) ? CONVERSION_ALONE : CONVERSION_STUCK;
}

void conversion_tick(struct member_partition *p)
{
	struct conversion *c = p->conversion;
	const enum conversion_state before = c->state;

	c->state = find_conversion_state(p);
	if (c->state == CONVERSION_RUNNING && (before != CONVERSION_RUNNING || clock_mono_ms() >= c->log_ms)) {
		c->log_ms = clock_mono_ms() + LOG_PROGRESS_MS;
		log_event(LOG_INFO, "driver.conversion.running", LOG_U64("left", c->stats.unconverted_bytes));
	} else if (before == CONVERSION_RUNNING && c->state == CONVERSION_DONE) {
		log_event(LOG_INFO, "driver.conversion.finished");
	} else if (before == CONVERSION_RUNNING && c->state != CONVERSION_RUNNING) {
		log_event(LOG_INFO, "driver.conversion.paused", LOG_STR("why", conversion_obstacle(p)),
		          LOG_U64("left", c->stats.unconverted_bytes));
	}
}

enum conversion_state conversion_state(const struct member_partition *p)
{
	return p->conversion->state;
}

const char *conversion_obstacle(const struct member_partition *p)
{
	static const char *const obstacles[CONVERSION_STATES] = {
		[CONVERSION_DONE] = "",
		[CONVERSION_RUNNING] = "",
		[CONVERSION_QUEUED] = "another member converts first",
		[CONVERSION_ALONE] = "no other member is in sync",
		[CONVERSION_TOO_EARLY] = "not all members have run this version yet",
		[CONVERSION_STUCK] = "it has failed, as on a full disk",
	};

	return obstacles[p->conversion->state];
}

void conversion_status(const struct member_partition *p, struct buffer *to)
{
	const struct conversion *c = p->conversion;
	const char *state = c->state == CONVERSION_DONE      ? "done"
	                    : c->state == CONVERSION_RUNNING ? "running"
	                                                     : "waiting";

	json_key_u64(to, "packs", c->stats.packs);
	json_key_u64(to, "pack_bytes", c->stats.pack_bytes);
	json_key_u64(to, "summary_bytes", c->stats.summary_bytes);
	json_key_string(to, "conversion", bytes_of(state));
	json_key_string(to, "conversion_waits_because", bytes_of(conversion_obstacle(p)));
	if (c->state == CONVERSION_STUCK)
		json_key_bool(to, "conversion_stuck", true);
	json_key_u64(to, "unconverted_bytes", c->stats.unconverted_bytes);
}

void conversion_metrics(const struct member_partition *p, struct buffer *to)
{
	const struct conversion *c = p->conversion;

	metric_add(to, "roost_packs", c->stats.packs);
	metric_add(to, "roost_pack_bytes", c->stats.pack_bytes);
	metric_add(to, "roost_summary_bytes", c->stats.summary_bytes);
	metric_add(to, "roost_conversion_running", c->state == CONVERSION_RUNNING);
	metric_add(to, "roost_unconverted_bytes", c->stats.unconverted_bytes);
}
