/* fill.c - see fill.h.
 *
 * 1. A TAKE without a checkpoint lists the staged packs. The master sends the others, and then its LSN in BODIES.
 * 2. When that LSN is applied, the packs are installed.
 * 3. pack_repair.c looks up every message of the index. It fetches those that this master has not packed, although the
 *    sender of the snapshot had.
 *
 * Step 1 begins again with each connection. The disk is used on the pool, one job at a time. */
#include "fill.h"

#include <stdlib.h>

#include "alloc.h"
#include "clock.h"
#include "copy_pace.h"
#include "copy_rate.h"
#include "core_events.h"
#include "file.h"
#include "json.h"
#include "link.h"
#include "links.h"
#include "log.h"
#include "pack_copy.h"
#include "pack_repair.h"
#include "progress.h"
#include "snapshot_receive.h"
#include "store_copy.h"
#include "store_fill.h"
#include "store_gap.h"
#include "ticker.h"
#include "writer.h"

#define FILL_RETRY_MS 10000
#define FILL_QUIET_MS 5000 /* without a new entry, after which packs are synced only when they are complete */
#define FILL_SYNC_BYTES (768u << 10)

struct fill_piece {
	struct list waiting;
	struct pack_piece at;
	struct buffer raw;
};

struct fill {
	struct link *link; /* on which the packs were requested; NULL: none */
	struct list pieces;
	uint64_t queued; /* their bytes */
	lsn_t end_lsn;   /* the master's when it had sent all packs; 0: it has not */
	struct progress progress;
	uint64_t total, stored, retry_ms;
	struct fault failure; /* the last one, until an attempt gets further */
	uint64_t failed_left;
	uint64_t piece_ns, piece_bytes; /* the start and the size of the last piece's job */
	lsn_t last_lsn;
	uint64_t appended_ms; /* when LAST_LSN was noticed */

	/* The job's while IS_WORKING. */
	bool is_working, is_ok;
	struct pack_target *target;
	struct fill_piece *piece;
	bool has_commits;
	uint64_t unsynced, sync_ms; /* bytes since the last sync, and its duration */
	struct fault why;
};

void fill_open(struct member_partition *p)
{
	p->fill = must_calloc(1, sizeof(*p->fill));
	list_init(&p->fill->pieces);
}

static void free_fill_piece(struct fill *f, struct fill_piece *piece)
{
	f->queued -= sizeof(*piece) + piece->raw.n;
	buffer_fini(&piece->raw);
	free(piece);
}

static void end_transfer(struct fill *f)
{
	for (struct list *at; (at = list_shift(&f->pieces)) != NULL;)
		free_fill_piece(f, LIST_OBJECT(at, struct fill_piece, waiting));
	f->link = NULL;
	f->end_lsn = 0;
	f->progress = (struct progress){ .left = f->progress.left };
	if (!f->is_working)
		pack_target_close(&f->target);
}

void fill_free(struct member_partition *p)
{
	end_transfer(p->fill);
	free(p->fill);
	p->fill = NULL;
}

void fill_end(struct link *l)
{
	if (l->writer->partition->fill->link == l)
		end_transfer(l->writer->partition->fill);
}

bool fill_is_busy(const struct member_partition *p)
{
	return p->fill->is_working;
}

/* Old data may have the only good copy of a message, so it stays until a complete snapshot replaces it. A disk that is
 * tight, or was cleared for that reason, has no room for a journal that is not compacted meanwhile. */
bool fill_is_possible(const struct member_partition *p, uint64_t total)
{
	return store_awaits_packs(p->store) ||
	       (store_last_lsn(p->store) == 0 && store_first_complete_lsn(p->store) == 0 &&
	        file_space(p->dir).available > total + total / 8);
}

/* All partitions join the in-sync set together, so commits must also wait for those that are already complete. */
static bool is_member_filling(const struct writer *w)
{
	const struct store_set *set = &w->o->partitions->set;

	for (size_t i = 0; i < set->count; i++) {
		if (store_is_filling(set->stores[i]))
			return true;
	}
	return false;
}

void fill_mark_message(const struct link *l, struct peer_message *head)
{
	if (head->type == MESSAGE_WELCOME && replica_is_filling(l->writer->core, l->peer))
		head->reads |= MESSAGE_WELCOME_FILLS;
	if (is_member_filling(l->writer))
		message_mark_filling(head);
}

/* A master of an earlier release would count this member as complete, and cannot send packs alone. The core has found
 * that it has all of our entries, so the partition starts again as an empty one. */
void fill_note_welcome(struct link *l, const struct peer_message *welcome)
{
	struct member_partition *p = l->writer->partition;

	if (l->is_dead || (int)l->peer != replica_master(l->writer->core) || !store_is_filling(p->store) ||
	    (welcome->reads & MESSAGE_WELCOME_FILLS) != 0)
		return;
	links_disconnect(l->writer, l->peer);
	snapshot_receive_clear(p);
}

/* ---- jobs ---- */

/* A sync empties the disk's whole cache, so the journal's would wait for all pieces since the previous one. Slow syncs
 * are made less often, because they would limit the rate. */
static bool store_fill_piece(struct fill *f)
{
	uint64_t began_ms;

	if (!pack_target_add(f->target, &f->piece->at, buffer_bytes(&f->piece->raw), &f->why))
		return false;
	f->unsynced += f->piece->raw.n;
	if (!f->has_commits || f->unsynced < FILL_SYNC_BYTES || f->unsynced < f->sync_ms * (COPY_PACE_MIN_RATE / 500))
		return true;
	began_ms = clock_mono_ms();
	if (!pack_target_sync(f->target, &f->why))
		return false;
	f->unsynced = 0;
	f->sync_ms = clock_mono_ms() - began_ms;
	return true;
}

static void run_fill_job(void *arg)
{
	struct member_partition *p = arg;
	struct fill *f = p->fill;

	if (f->target == NULL)
		f->is_ok = (f->target = store_fill_target(p->store, &f->why)) != NULL;
	else if (f->piece != NULL)
		f->is_ok = store_fill_piece(f);
	else
		f->is_ok = store_fill_install(p->store, f->target, &f->why);
}

static void start_fill_job(struct member_partition *p, loop_fn *done)
{
	p->fill->is_working = true;
	loop_work(p->writer->loop, run_fill_job, done, p);
}

static void note_fill_failure(struct fill *f)
{
	log_event(LOG_ERROR, "driver.fill.failed", LOG_U64("left", f->progress.left), LOG_FAULT(&f->why));
	f->failure = f->why;
	f->failed_left = f->progress.left;
	f->retry_ms = clock_mono_ms() + FILL_RETRY_MS;
}

/* Returns whether the transfer continues. Only the end of the connection stops the sender. */
static bool end_fill_job(struct member_partition *p)
{
	struct fill *f = p->fill;

	f->is_working = false;
	if (!f->is_ok)
		note_fill_failure(f);
	if (!f->is_ok && f->link != NULL)
		links_disconnect(p->writer, f->link->peer);
	if (f->link == NULL)
		end_transfer(f);
	return f->link != NULL;
}

static void send_to_master(struct member_partition *p, enum message_type type, struct bytes raw)
{
	link_send(p->fill->link,
	          &(struct peer_message){ .type = type, .epoch = replica_epoch(p->writer->core), .raw = raw });
}

static void request_packs(void *arg)
{
	struct member_partition *p = arg;
	struct buffer staged = { 0 };

	if (!end_fill_job(p))
		return;
	pack_target_list(p->fill->target, &staged);
	log_event(LOG_INFO, "driver.fill.begun", LOG_STR("member", p->writer->peers[p->fill->link->peer].name),
	          LOG_U64("staged", staged.n / sizeof(uint64_t)));
	send_to_master(p, MESSAGE_TAKE, buffer_bytes(&staged));
	buffer_fini(&staged);
}

static void packs_installed(void *arg)
{
	struct member_partition *p = arg;

	if (!end_fill_job(p))
		return;
	end_transfer(p->fill);
	pack_repair_tick(p);
}

static void continue_transfer(struct member_partition *p);

static void fill_piece_stored(void *arg)
{
	struct member_partition *p = arg;
	struct fill *f = p->fill;

	f->stored += f->piece->raw.n;
	free_fill_piece(f, f->piece);
	f->piece = NULL;
	if (!end_fill_job(p))
		return;
	if (f->progress.left + f->queued < f->failed_left)
		f->failure.kind = FAULT_NONE;
	send_to_master(p, MESSAGE_TAKEN, BYTES_NONE);
	continue_transfer(p);
}

static void start_fill_piece(struct member_partition *p)
{
	struct fill *f = p->fill;

	if (f->last_lsn != store_last_lsn(p->store))
		f->appended_ms = clock_mono_ms();
	f->last_lsn = store_last_lsn(p->store);
	f->has_commits = clock_mono_ms() < f->appended_ms + FILL_QUIET_MS;
	f->piece = LIST_OBJECT(list_shift(&f->pieces), struct fill_piece, waiting);
	f->piece_ns = clock_mono_ns();
	f->piece_bytes = f->piece->raw.n;
	start_fill_job(p, fill_piece_stored);
}

static void continue_transfer(struct member_partition *p)
{
	struct fill *f = p->fill;

	if (f->is_working)
		return;
	if (!list_is_empty(&f->pieces)) {
		if (!copy_rate_yields(p->writer, f->piece_bytes, f->piece_ns))
			start_fill_piece(p);
	} else if (f->end_lsn != 0 && store_applied_lsn(p->store) >= f->end_lsn) {
		start_fill_job(p, packs_installed);
	}
}

void fill_resume(struct member_partition *p)
{
	if (p->fill->link != NULL && !p->writer->is_stopping)
		continue_transfer(p);
}

static void queue_fill_piece(struct fill *f, const struct peer_message *msg)
{
	struct fill_piece *piece = must_calloc(1, sizeof(*piece));

	piece->at = (struct pack_piece){ msg->copy.next, msg->lsn, msg->copy.offset, msg->committed };
	buffer_add(&piece->raw, msg->raw);
	f->queued += sizeof(*piece) + piece->raw.n;
	list_push(&f->pieces, &piece->waiting);
}

bool fill_message(struct link *l, const struct peer_message *msg)
{
	struct member_partition *p = l->writer->partition;
	struct fill *f = p->fill;

	if (f->link != l || msg->type == MESSAGE_PIECE || f->end_lsn != 0 || f->queued > 2 * store_entry_max())
		return false;
	if (f->progress.since_ms == 0)
		f->progress.left = msg->copy.left;
	f->total = msg->copy.total;
	progress_note(&f->progress, clock_mono_ms(), msg->copy.left);
	if (msg->type == MESSAGE_PACK) {
		queue_fill_piece(f, msg);
	} else {
		f->end_lsn = msg->committed;
		send_to_master(p, MESSAGE_TAKEN, BYTES_NONE);
	}
	continue_transfer(p);
	return true;
}

static void finish_filling(struct member_partition *p)
{
	struct fill *f = p->fill;

	if (!store_fill_end(p->store, &f->why)) {
		note_fill_failure(f);
		return;
	}
	log_event(LOG_INFO, "driver.fill.finished", LOG_U64("bytes", f->stored));
	f->failure.kind = FAULT_NONE;
	f->stored = f->total = 0;
	core_event_lsn(p->writer, EVENT_FILLED, 0, 0);
}

void fill_tick(struct member_partition *p)
{
	struct writer *w = p->writer;
	struct fill *f = p->fill;

	if (store_is_filling(p->store))
		ticker_soon(w);
	if (!store_is_filling(p->store) || f->is_working || w->is_stopping || clock_mono_ms() < f->retry_ms ||
	    !replica_follows_begun_term(w->core))
		return;
	if (f->link != NULL) {
		continue_transfer(p);
	} else if (store_awaits_packs(p->store)) {
		f->link = w->peers[replica_master(w->core)].link;
		start_fill_job(p, request_packs);
	} else if (pack_repair_has_found_all(p) && !store_has_gap(p->store)) {
		finish_filling(p);
	}
}

void fill_status(const struct member_partition *p, struct buffer *to)
{
	const struct fill *f = p->fill;
	const char *state;

	if (!store_is_filling(p->store))
		return;
	state = f->end_lsn != 0 || !store_awaits_packs(p->store) ? "verifying"
	        : f->link != NULL                                ? "filling"
	                                                         : "waiting";
	json_key(to, "copy");
	buffer_add_u8(to, '{');
	json_key_string(to, "state", bytes_of(state));
	if (f->total != 0)
		progress_json(to, &f->progress, f->total);
	if (f->failure.kind != FAULT_NONE)
		json_key_string(to, "failure", bytes_of(f->failure.what));
	buffer_add_u8(to, '}');
}

uint64_t fill_left(const struct member_partition *p)
{
	return store_is_filling(p->store) ? p->fill->progress.left : 0;
}

uint64_t fill_staged(const struct member_partition *p)
{
	return store_is_filling(p->store) && p->fill->total > fill_left(p) ? p->fill->total - fill_left(p) : 0;
}
