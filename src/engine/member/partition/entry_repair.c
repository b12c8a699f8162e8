/* entry_repair.c - entries that this member's disk has spoilt are fetched from another member and put back; and the
 * same for others (docs/internals/formats.md, "Sync stream", WANTED, ENTRY, NONE).
 *
 * A reader or the scrubber names an entry. Whoever names one that is being repaired waits for the same. The members
 * with a connection are asked in turn, each for at most ASK_MS; what comes is checked and written on the pool, and the
 * waiting are told. Reading for another is done on the pool, too: nothing here holds a turn or a beacon up. */
#include "entry_repair.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

#include "alloc.h"
#include "clock.h"
#include "entry_serve.h"
#include "journal_gap.h"
#include "link.h"
#include "links.h"
#include "log.h"
#include "member_private.h"
#include "number_set.h"
#include "pack_repair.h"
#include "store_pack_scan.h"
#include "store_repair.h"
#include "ticker.h"

#define ASK_MS 3000
#define BUSY_MS 100      /* before a member that was busy is asked again */
#define PATIENT_MS 60000 /* while only the scrubber waits, and nobody is connected */
#define NOBODY REPLICA_MEMBERS_MAX
#define REPAIRS_MAX 256 /* entries at once; who names another is told that it is not repaired */
/* What could not be repaired is not asked for again, nor logged, for so long; each time longer, until another member
 * connects. */
#define AGAIN_MS 5000
#define AGAIN_LAST_MS 600000
#define GIVEN_UP_MAX 64

struct repairs {
	struct list running; /* struct repair */
	size_t running_count;
	struct given_up {
		lsn_t lsn;
		uint64_t until_ms, rest_ms;
		member_set_t refused;
	} given_up[GIVEN_UP_MAX]; /* a ring */
	size_t given_up_next;
	struct number_set unrepaired; /* entries that are counted already, however often they are tried again */
	struct entry_repair_counts counts;
};

struct repair {
	struct list running; /* in the repairs */
	struct member_partition *partition;
	lsn_t lsn;
	struct list waiting;         /* struct member_repair */
	member_set_t asked, refused; /* REFUSED have answered, and have no good copy */
	uint64_t again_ms;           /* when to ask the peer again, which was busy; 0: it was not */
	size_t peer;                 /* asked now; NOBODY */
	uint64_t began_ms, until_ms;
	size_t had;      /* bytes of what was coming from the peer, at the last look */
	bool is_writing; /* on the pool, which has it until it is back */
	struct buffer raw;
	uint64_t pack; /* that had it; 0: none */
	enum store_result result;
	struct fault why;
};

void entry_repair_open(struct member_partition *p)
{
	p->repairs = must_calloc(1, sizeof(*p->repairs));
	list_init(&p->repairs->running);
}

void entry_repair_free(struct member_partition *p)
{
	if (p->repairs != NULL)
		number_set_fini(&p->repairs->unrepaired);
	free(p->repairs);
	p->repairs = NULL;
}

struct entry_repair_counts entry_repair_counts(const struct member_partition *p)
{
	return p->repairs->counts;
}

void entry_repair_count(struct member_partition *p, struct entry_repair_counts more)
{
	p->repairs->counts.damaged += more.damaged;
	p->repairs->counts.repaired += more.repaired;
	p->repairs->counts.not_repaired += more.not_repaired;
	p->repairs->counts.gone += more.gone;
	if (p->repairs->counts.gone >= p->repairs->counts.not_repaired) {
		p->repairs->counts.gone = p->repairs->counts.not_repaired;
		number_set_fini(&p->repairs->unrepaired);
	}
}

static void answer_waiting(struct member_repair *wish, bool is_repaired)
{
	const struct writer *w = wish->writer;
	const member_set_t others = (((member_set_t)1 << w->count) - 1) & ~((member_set_t)1 << w->self);

	wish->is_repaired = is_repaired;
	wish->is_lost = !is_repaired && entry_repair_was_refused_by(w->partition, wish->lsn, others);
	if (wish->done == NULL)
		free(wish);
	else
		loop_post(wish->loop, wish->done, wish->arg);
}

static void note_given_up(struct member_partition *p, lsn_t lsn, member_set_t refused)
{
	struct repairs *repairs = p->repairs;
	struct given_up *g = NULL;
	uint64_t rest_ms = AGAIN_MS;

	for (size_t i = 0; i < GIVEN_UP_MAX && g == NULL; i++) {
		if (repairs->given_up[i].lsn == lsn)
			g = &repairs->given_up[i];
	}
	if (g == NULL)
		g = &repairs->given_up[repairs->given_up_next++ % GIVEN_UP_MAX];
	else if (g->rest_ms > 0)
		rest_ms = g->rest_ms * 2 < AGAIN_LAST_MS ? g->rest_ms * 2 : AGAIN_LAST_MS;
	*g = (struct given_up){ lsn, clock_mono_ms() + rest_ms, rest_ms, refused };
}

void entry_repair_retry(struct member_partition *p)
{
	struct repairs *repairs = p->repairs;

	memset(repairs->given_up, 0, sizeof(repairs->given_up));
	pack_repair_retry(p);
}

static void count_repair(struct member_partition *p, lsn_t lsn, bool is_repaired)
{
	struct number_set *unrepaired = &p->repairs->unrepaired;
	const bool has_failed_before = number_set_has(unrepaired, lsn);

	if (is_repaired && has_failed_before)
		number_set_remove(unrepaired, lsn);
	else if (!is_repaired && !has_failed_before)
		number_set_add(unrepaired, lsn);
	entry_repair_count(p, (struct entry_repair_counts){ .repaired = is_repaired,
	                                                    .not_repaired = !is_repaired && !has_failed_before,
	                                                    .gone = is_repaired && has_failed_before });
}

static void finish_repair(struct repair *r, bool is_repaired)
{
	struct member_partition *p = r->partition;
	struct repairs *repairs = p->repairs;
	struct list *l;

	assert(!r->is_writing);
	count_repair(p, r->lsn, is_repaired);
	if (!is_repaired)
		note_given_up(p, r->lsn, r->refused);
	while ((l = list_shift(&r->waiting)) != NULL)
		answer_waiting(LIST_OBJECT(l, struct member_repair, waiting), is_repaired);
	list_remove(&r->running);
	repairs->running_count--;
	buffer_fini(&r->raw);
	free(r);
}

static bool is_patient(const struct repair *r)
{
	struct member_partition *p = r->partition;
	struct writer *w = p->writer;

	LIST_EACH(l, &r->waiting)
	{
		if (LIST_OBJECT(l, struct member_repair, waiting)->done != NULL)
			return false;
	}
	return r->asked == 0 && w->count > 1 && clock_mono_ms() < r->began_ms + PATIENT_MS;
}

static void ask_peer_for_entry(struct repair *r)
{
	struct writer *w = r->partition->writer;
	const struct peer_message wanted = { .type = MESSAGE_WANTED, .epoch = replica_epoch(w->core), .lsn = r->lsn };

	r->again_ms = 0;
	links_send(w, r->peer, &wanted);
}

/* Ask the next member that was not asked yet; if there is none it is over. */
static void ask_next_member(struct repair *r)
{
	struct member_partition *p = r->partition;
	struct writer *w = p->writer;

	for (size_t i = 0; i < w->count; i++) {
		if (i == w->self || (r->asked >> i & 1) != 0 || w->peers[i].link == NULL)
			continue;
		r->asked |= (member_set_t)1 << i;
		r->peer = i;
		r->until_ms = clock_mono_ms() + ASK_MS;
		ask_peer_for_entry(r);
		return;
	}
	r->peer = NOBODY;
	if (is_patient(r))
		return;
	log_event(LOG_ERROR, "driver.entry.not_mended", LOG_U64("lsn", r->lsn),
	          LOG_STR("why", r->asked == 0 ? "no other member is connected" : "no other member has it whole"));
	finish_repair(r, false);
}

static struct repair *find_repair(const struct member_partition *p, lsn_t lsn)
{
	struct repairs *repairs = p->repairs;

	LIST_EACH(l, &repairs->running)
	{
		struct repair *r = LIST_OBJECT(l, struct repair, running);

		if (r->lsn == lsn)
			return r;
	}
	return NULL;
}

static const struct given_up *find_given_up(const struct member_partition *p, lsn_t lsn)
{
	struct repairs *repairs = p->repairs;
	uint64_t now = clock_mono_ms();

	for (size_t i = 0; i < GIVEN_UP_MAX; i++) {
		if (repairs->given_up[i].lsn == lsn && now < repairs->given_up[i].until_ms)
			return &repairs->given_up[i];
	}
	return NULL;
}

static void begin_repair(void *arg)
{
	struct member_repair *wish = arg;
	struct member_partition *p = wish->writer->partition;
	struct repairs *repairs = p->repairs;
	struct writer *w = p->writer;
	struct repair *r = find_repair(p, wish->lsn);

	if (r == NULL &&
	    (w->is_closed || repairs->running_count == REPAIRS_MAX || find_given_up(p, wish->lsn) != NULL)) {
		answer_waiting(wish, false);
		return;
	}
	if (r != NULL) {
		list_push(&r->waiting, &wish->waiting);
		if (r->peer == NOBODY)
			ask_next_member(r);
		return;
	}
	r = must_calloc(1, sizeof(*r));
	r->partition = p;
	r->lsn = wish->lsn;
	r->began_ms = clock_mono_ms();
	list_init(&r->waiting);
	list_push(&r->waiting, &wish->waiting);
	list_push(&repairs->running, &r->running);
	repairs->running_count++;
	ticker_stay_awake(p->writer);
	repairs->counts.damaged += !number_set_has(&repairs->unrepaired, r->lsn);
	log_event(LOG_ERROR, "driver.entry.damaged", LOG_U64("lsn", r->lsn));
	ask_next_member(r);
}

void entry_repair_request(struct member_partition *p, lsn_t lsn)
{
	struct member_repair *wish = must_alloc(sizeof(*wish));

	*wish = (struct member_repair){ .lsn = lsn, .writer = p->writer };
	begin_repair(wish);
}

bool entry_repair_is_asking(const struct member_partition *p, lsn_t lsn)
{
	const struct repair *r = find_repair(p, lsn);

	return r != NULL && r->peer != NOBODY;
}

bool entry_repair_was_refused_by(const struct member_partition *p, lsn_t lsn, member_set_t members)
{
	const struct given_up *g = find_given_up(p, lsn);

	return g != NULL && (g->refused & members) == members;
}

bool entry_repair_is_open(const struct member_partition *p, lsn_t lsn, member_set_t members)
{
	return find_repair(p, lsn) != NULL || p->repairs->running_count == REPAIRS_MAX ||
	       (find_given_up(p, lsn) != NULL && !entry_repair_was_refused_by(p, lsn, members));
}

void member_repair(struct local_member *m, size_t partition, struct member_repair *repair)
{
	struct writer *w = m->writers[partition];

	repair->writer = w;
	repair->loop = loop_current();
	repair->is_repaired = repair->is_lost = false;
	loop_post(w->loop, begin_repair, repair);
}

/* On the pool. */
static void write_back(void *arg)
{
	struct repair *r = arg;
	struct member_partition *p = r->partition;

	r->pack = store_pack_of(p->store, r->lsn);
	r->result = store_entry_repair(p->store, r->lsn, buffer_bytes(&r->raw), &r->why);
	partition_reader_end(p);
}

static void write_done(void *arg)
{
	struct repair *r = arg;
	struct member_partition *p = r->partition;
	struct writer *w = p->writer;

	r->is_writing = false;
	buffer_fini(&r->raw);
	/* Other messages share its block. */
	if (r->pack != 0)
		pack_repair_request(p, r->pack);
	if (r->result == STORE_OK) {
		log_event(LOG_WARNING, "driver.entry.mended", LOG_U64("lsn", r->lsn),
		          LOG_STR("from", w->peers[r->peer].name));
		finish_repair(r, true);
		return;
	}
	log_event(LOG_ERROR, "driver.entry.not_mended", LOG_U64("lsn", r->lsn), LOG_FAULT(&r->why));
	/* Another member's may be the right one; the disk will not be another. */
	if (r->result == STORE_BAD)
		r->refused |= (member_set_t)1 << r->peer;
	if (r->result == STORE_BAD && !w->is_closed)
		ask_next_member(r);
	else
		finish_repair(r, false);
}

static void take_answer(struct member_partition *p, size_t peer, const struct peer_message *said)
{
	struct writer *w = p->writer;
	struct repair *r = find_repair(p, said->lsn);

	if (journal_gap_message(p, peer, said))
		return;
	if (r == NULL || r->is_writing || r->peer != peer)
		return; /* too late */
	if (said->type == MESSAGE_NONE && said->committed == MESSAGE_NONE_BUSY) {
		r->again_ms = clock_mono_ms() + BUSY_MS;
		return;
	}
	if (said->type == MESSAGE_NONE) {
		r->refused |= (member_set_t)1 << peer;
		ask_next_member(r);
		return;
	}
	buffer_add(&r->raw, said->raw);
	r->is_writing = true;
	partition_reader_begin(p);
	loop_work(w->loop, write_back, write_done, r);
}

bool entry_repair_message(struct member_partition *p, size_t peer, const struct peer_message *msg)
{
	switch (msg->type) {
	case MESSAGE_WANTED:
		entry_serve(p, peer, msg->lsn);
		return true;
	case MESSAGE_WANTED_BATCH:
		entry_serve_batch(p, peer, msg);
		return true;
	case MESSAGE_BATCH:
		pack_repair_message(p, peer, msg);
		return true;
	case MESSAGE_ENTRY:
	case MESSAGE_NONE:
		take_answer(p, peer, msg);
		return true;
	default:
		return false;
	}
}

void entry_repair_tick(struct member_partition *p)
{
	struct repairs *repairs = p->repairs;
	struct writer *w = p->writer;
	uint64_t now = clock_mono_ms();

	LIST_EACH(l, &repairs->running)
	{
		struct repair *r = LIST_OBJECT(l, struct repair, running);

		ticker_stay_awake(w);
		/* A large one comes on a slow line for longer. */
		if (r->peer != NOBODY && w->peers[r->peer].link != NULL &&
		    link_is_moving(w->peers[r->peer].link, &r->had))
			r->until_ms = now + ASK_MS;
		if (!r->is_writing && (r->peer == NOBODY || now >= r->until_ms || w->peers[r->peer].link == NULL))
			ask_next_member(r);
		else if (!r->is_writing && r->again_ms != 0 && now >= r->again_ms)
			ask_peer_for_entry(r);
	}
}

void entry_repair_close(struct member_partition *p)
{
	struct repairs *repairs = p->repairs;

	LIST_EACH(l, &repairs->running)
	{
		struct repair *r = LIST_OBJECT(l, struct repair, running);

		if (!r->is_writing)
			finish_repair(r, false);
	}
}
