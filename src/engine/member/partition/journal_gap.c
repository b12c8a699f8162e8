/* journal_gap.c - a file of the journal that was missing at the start is made again, from the entries of another member
 * (store_gap.h).
 *
 * Until then this member asks for no term: what it lacks may have been acknowledged. Entries are asked for one at a
 * time, as for one that is damaged (entry_repair.c), and written on the pool. */
#include "journal_gap.h"

#include <stdlib.h>

#include "alloc.h"
#include "clock.h"
#include "core_events.h"
#include "flusher.h"
#include "link.h"
#include "links.h"
#include "log.h"
#include "maintenance.h"
#include "store_gap.h"
#include "writer.h"

#define ASK_MS 10000
#define AGAIN_MS 10000
/* Who is asked may have too much to do at the moment, and says that it does not have the entry. */
#define REFUSED_MS 200
#define REFUSALS_MAX 50

struct journal_gap {
	struct gap *running; /* a missing file that is being written; NULL: none */
	uint64_t again_ms;
};

struct gap {
	struct member_partition *partition;
	struct store_gap *of;
	lsn_t wanted;
	size_t peer;
	uint64_t until_ms;
	uint64_t ask_ms;   /* when to ask again, as it was refused; 0: it was not */
	unsigned refusals; /* of the present entry */
	size_t had;        /* bytes of what was coming, at the last look */
	bool is_stepping;  /* on the pool, which has it until it is back */
	struct buffer raw;
	enum store_result result;
	struct fault why;
};

static void end_gap(struct gap *g)
{
	struct member_partition *p = g->partition;

	store_gap_end(&g->of);
	buffer_fini(&g->raw);
	free(g);
	p->gap->running = NULL;
	p->gap->again_ms = clock_mono_ms() + AGAIN_MS;
}

static void gap_failed(struct gap *g, const char *why)
{
	log_event(LOG_ERROR, "driver.gap.not_mended", LOG_U64("lsn", g->wanted), LOG_STR("why", why));
	end_gap(g);
}

static void ask_for_entry(struct gap *g)
{
	struct member_partition *p = g->partition;
	struct writer *w = p->writer;
	const struct peer_message wanted = { .type = MESSAGE_WANTED,
		                             .epoch = replica_epoch(w->core),
		                             .lsn = g->wanted };

	g->ask_ms = 0;
	g->until_ms = clock_mono_ms() + ASK_MS;
	/* Else as soon as it is back: journal_gap_connected(). */
	if (w->peers[g->peer].link != NULL)
		links_send(w, g->peer, &wanted);
}

void journal_gap_connected(struct member_partition *p, size_t peer)
{
	struct gap *g = p->gap->running;

	/* What was asked over the connection before is not answered any more. */
	if (g != NULL && !g->is_stepping && g->peer == peer)
		ask_for_entry(g);
}

/* On the pool. */
static void write_entry(void *arg)
{
	struct gap *g = arg;
	struct member_partition *p = g->partition;

	g->result = store_gap_step(g->of, buffer_bytes(&g->raw), &g->wanted, &g->why);
	partition_reader_end(p);
}

static void write_done(void *arg)
{
	struct gap *g = arg;
	struct member_partition *p = g->partition;
	struct writer *w = p->writer;

	g->is_stepping = false;
	buffer_clear(&g->raw);
	if (w->is_closed) {
		end_gap(g);
	} else if (g->result != STORE_OK) {
		gap_failed(g, g->why.what);
	} else if (g->wanted != 0) {
		ask_for_entry(g);
	} else {
		log_event(LOG_WARNING, "driver.gap.mended", LOG_STR("from", w->peers[g->peer].name));
		end_gap(g);
		p->gap->again_ms = 0;
		/* What compaction relies on, the index can be made from what is left, has to become so. */
		maintenance_want_checkpoint(p);
		core_event_journal(w, EVENT_COPIED);
	}
}

static void write_next(struct gap *g)
{
	struct member_partition *p = g->partition;
	struct writer *w = p->writer;

	if (!store_gap_is_missed(g->of)) {
		end_gap(g);
		return;
	}
	g->is_stepping = true;
	partition_reader_begin(p);
	loop_work(w->loop, write_entry, write_done, g);
}

bool journal_gap_message(struct member_partition *p, size_t peer, const struct peer_message *msg)
{
	struct gap *g = p->gap->running;

	if (g == NULL || g->is_stepping || g->peer != peer || g->wanted == 0 || g->wanted != msg->lsn)
		return false;
	if (msg->type == MESSAGE_NONE) {
		if (++g->refusals < REFUSALS_MAX)
			g->ask_ms = clock_mono_ms() + REFUSED_MS;
		else
			gap_failed(g, "the other member does not have it");
		return true;
	}
	g->refusals = 0;
	buffer_add(&g->raw, msg->raw);
	write_next(g);
	return true;
}

void journal_gap_close(struct member_partition *p)
{
	struct gap *g = p->gap->running;

	if (g != NULL && !g->is_stepping)
		end_gap(g);
}

void journal_gap_open(struct member_partition *p)
{
	p->gap = must_calloc(1, sizeof(*p->gap));
}

void journal_gap_free(struct member_partition *p)
{
	free(p->gap);
	p->gap = NULL;
}

bool journal_gap_is_busy(const struct member_partition *p)
{
	return p->gap->running != NULL;
}

void journal_gap_tick(struct member_partition *p)
{
	struct writer *w = p->writer;
	struct fault why = { 0 };
	struct gap *g = p->gap->running;
	int from = replica_master(w->core);

	if (g != NULL) {
		if (w->peers[g->peer].link != NULL && link_is_moving(w->peers[g->peer].link, &g->had))
			g->until_ms = clock_mono_ms() + ASK_MS;
		if (!g->is_stepping && g->ask_ms != 0 && clock_mono_ms() >= g->ask_ms)
			ask_for_entry(g);
		else if (!g->is_stepping && clock_mono_ms() >= g->until_ms)
			gap_failed(g, "the other member does not answer");
		return;
	}
	if (w->is_closed || w->is_stopping || flusher_is_busy(p) || maintenance_is_busy(p) ||
	    clock_mono_ms() < p->gap->again_ms || !store_has_gap(p->store) || from < 0 || (size_t)from == w->self ||
	    w->peers[from].link == NULL)
		return;
	g = must_calloc(1, sizeof(*g));
	*g = (struct gap){ .partition = p, .peer = (size_t)from };
	p->gap->running = g;
	g->of = store_gap_begin(p->store, &why);
	if (g->of == NULL)
		gap_failed(g, why.what);
	else
		write_next(g);
}
