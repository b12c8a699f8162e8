/* snapshot_receive.c - receiving a snapshot of the partition from the master, and putting it in the place of what is
 * here.
 *
 * What happens when all goes well, with all that touches the disk on a pool thread:
 * 1. snapshot_receive_begin(), for an OFFER: what an earlier try has left is opened, and TAKE says how far it goes.
 * 2. PIECE, BODIES and PACK: each is checked and stored, then TAKEN; what waits for that is bounded by the sender's
 * window.
 * 3. The connection is ended. When nobody looks at the partition it is closed, finished, and opened again; the core
 * hears COPIED, and the master is dialled again.
 *
 * Whatever ends the connection before ends this, and what was stored stays for the next time, or is removed if the next
 * master has all that is needed in its journal. A snapshot is finished only in the step that puts it in place, by a
 * member that is a follower then: so there is no moment at which a member could act on the old partition and find the
 * new one in its place later. While it is put in place the core hears nothing of the directory.
 *
 * What cannot be stored (damaged on the way, or no room) is logged, and tried again when there is room. If the
 * partition cannot be opened with the snapshot in place the process ends, as it would end at its start. */
#include "snapshot_receive.h"

#include <errno.h>
#include <stdlib.h>

#include "alloc.h"
#include "archiver.h"
#include "cleanup.h"
#include "clock.h"
#include "core_events.h"
#include "file.h"
#include "fill.h"
#include "flusher.h"
#include "follower.h"
#include "journal_gap.h"
#include "json.h"
#include "link.h"
#include "links.h"
#include "log.h"
#include "maintenance.h"
#include "pack_copy.h"
#include "pack_repair.h"
#include "progress.h"
#include "scrub.h"
#include "snapshot_send.h"
#include "store_compact.h"
#include "store_copy.h"
#include "store_fill.h"
#include "turn.h"
#include "writer.h"

/* Beside what is left of the snapshot and the growth of the index, before another try. */
#define ROOM_BESIDE (16u << 20)
/* For the small files that opening a partition writes. */
#define ROOM_TO_OPEN (1u << 20)
/* No member is connected while a partition waits to be cleared. After this time, the master may be gone. */
#define CLEAR_WAIT_MS 5000

enum receive_state {
	RECEIVE_IDLE,
	RECEIVE_OPENING, /* a job looks at what is there */
	RECEIVE_RUNNING,
	RECEIVE_READY, /* all is stored; to be put in place */
	RECEIVE_PLACING,
};

struct piece {
	struct list waiting;
	enum message_type type;
	uint64_t offset;
	lsn_t next, committed;
	uint64_t lsn; /* of the message */
	struct buffer raw;
};

struct snapshot_receiver {
	struct member_partition *partition;
	const char *dir;
	enum receive_state state;
	struct link *link; /* NULL in OPENING, GOING: it ended, and so does this when the job is done */
	bool clears;       /* READY, PLACING: nothing takes the place of the partition */
	bool has_asked;    /* on this link, for what may be away */
	bool may_fill;     /* the sender was allowed to leave out the packs */
	lsn_t lsn, first_complete_lsn;
	struct store_incoming *in;
	struct list pieces;
	uint64_t queued; /* bytes of those, and of the one that a job has */
	struct progress progress;
	uint64_t total;
	uint64_t began_ms, stored;
	uint64_t room;         /* bytes that are wanted before the next try; 0: any */
	uint64_t index_growth; /* that the last complete snapshot needed */
	uint64_t old_bytes;    /* PLACING: of the mail that the snapshot replaces */

	/* What came while it was placed. */
	bool has_term;
	uint64_t epoch;
	struct buffer master, in_sync;

	/* The job's. */
	bool is_working, is_ok, is_placed;
	lsn_t offered, opened;
	uint64_t origin; /* store_source_origin() of the sender; 0: it is too old to have packs */
	struct piece *piece;
	struct fault why;
};

static void free_piece(struct piece **p)
{
	if (*p == NULL)
		return;
	buffer_fini(&(*p)->raw);
	free(*p);
	*p = NULL;
}

static void clear_pieces(struct snapshot_receiver *r)
{
	struct list *at;

	while ((at = list_shift(&r->pieces)) != NULL) {
		struct piece *piece = LIST_OBJECT(at, struct piece, waiting);

		free_piece(&piece);
	}
	r->queued = 0;
}

/* Back to nothing; what was stored stays. No job is under way. */
static void stop_receiving(struct snapshot_receiver *r)
{
	if (r->link != NULL)
		r->link->is_receiving = false;
	r->link = NULL;
	clear_pieces(r);
	store_incoming_close(&r->in);
	r->state = RECEIVE_IDLE;
	r->clears = false;
}

static void receiving_failed(struct snapshot_receiver *r)
{
	struct member_partition *p = r->partition;
	struct writer *w = p->writer;
	struct link *l = r->link;

	log_event(LOG_ERROR, "driver.copy.failed", LOG_U64("lsn", r->lsn), LOG_U64("stored", r->stored),
	          LOG_U64("left", r->progress.left), LOG_FAULT(&r->why));
	links_note_refused(w, true);
	full_replica_note_refusal(w);
	r->room = r->progress.left + r->index_growth + ROOM_BESIDE;
	stop_receiving(r);
	if (l != NULL)
		links_disconnect(w, l->peer);
}

bool snapshot_receive_has_room(const struct member_partition *p)
{
	const struct snapshot_receiver *r = p->receiver;

	return r->room == 0 || file_space(r->dir).available >= r->room;
}

/* The jobs. */

static void start_job(struct snapshot_receiver *r, loop_fn *job, loop_fn *done)
{
	struct member_partition *p = r->partition;
	struct writer *w = p->writer;

	r->is_working = true;
	loop_work(w->loop, job, done, r);
}

static void open_job(void *arg)
{
	struct snapshot_receiver *r = arg;
	struct member_partition *p = r->partition;
	struct writer *w = p->writer;
	lsn_t begun = r->has_asked ? 0 : store_incoming_begun(r->dir);

	r->opened = begun != 0 ? begun : r->offered;
	r->in = store_incoming_open(r->dir, r->opened, config_number(w->o->config, "journal_segment_size"), &r->why);
	r->is_ok = r->in != NULL && store_incoming_set_origin(r->in, r->origin, &r->why);
}

static bool store_bodies(struct snapshot_receiver *r, struct bytes raw)
{
	lsn_t lsn;
	epoch_t epoch;
	uint64_t n;

	for (; raw.n > 0; raw = bytes_from(raw, (size_t)n)) {
		if (!store_entry_peek(raw, &lsn, &epoch, &n) || n > raw.n)
			return fault_set(&r->why, FAULT_OPERATOR, "what came is no entry");
		if (!store_incoming_entry(r->in, bytes_sub(raw, 0, (size_t)n), &r->why))
			return false;
	}
	return true;
}

static void piece_job(void *arg)
{
	struct snapshot_receiver *r = arg;
	const struct piece *piece = r->piece;
	const struct pack_piece of_pack = { piece->next, piece->lsn, piece->offset, piece->committed };

	if (piece->type == MESSAGE_PACK)
		r->is_ok = pack_target_add(store_incoming_packs(r->in), &of_pack, buffer_bytes(&piece->raw), &r->why);
	else if (piece->type == MESSAGE_BODIES)
		r->is_ok = store_bodies(r, buffer_bytes(&piece->raw));
	else if (piece->offset != store_incoming_size(r->in))
		r->is_ok = fault_set(&r->why, FAULT_OPERATOR, "a piece of the checkpoint is out of order");
	else
		r->is_ok = store_incoming_checkpoint(r->in, buffer_bytes(&piece->raw), &r->why);
}

/* A partition that cannot be opened ends the process, and by then the old copy is gone. */
static bool has_room_for_index(struct snapshot_receiver *r)
{
	uint64_t needed;

	r->index_growth = store_incoming_index_growth(r->in, r->partition->store);
	needed = r->index_growth + ROOM_TO_OPEN;
	if (needed <= r->old_bytes || needed - r->old_bytes <= file_space(r->dir).available)
		return true;
	return fault_errno(&r->why, FAULT_OPERATOR, ENOSPC, "%s: the snapshot's index may need %llu more bytes", r->dir,
	                   (unsigned long long)needed);
}

static void place_job(void *arg)
{
	struct snapshot_receiver *r = arg;
	struct member_partition *p = r->partition;

	if (r->clears) {
		r->is_ok = true;
		r->is_placed = store_reopen_empty(p->store, &r->why);
		return;
	}
	r->is_ok = has_room_for_index(r) && store_incoming_finish(r->in, r->first_complete_lsn, &r->why);
	if (!r->is_ok)
		return;
	store_incoming_close(&r->in);
	r->is_placed = store_reopen_run(p->store, &r->why);
}

/* What came of them, on the loop. */

static void send_message(struct snapshot_receiver *r, enum message_type type)
{
	struct member_partition *p = r->partition;
	struct writer *w = p->writer;
	struct buffer staged = { 0 };
	struct peer_message msg = {
		.type = type,
		.epoch = replica_epoch(w->core),
		.copy = { .lsn = r->lsn, .offset = store_incoming_size(r->in), .next = store_incoming_next(r->in) }
	};

	if (type == MESSAGE_TAKE && r->origin != 0)
		pack_target_list(store_incoming_packs(r->in), &staged);
	if (type == MESSAGE_TAKE) {
		r->may_fill = r->origin != 0 && staged.n == 0 && fill_is_possible(p, r->total);
		msg.lsn = r->may_fill ? MESSAGE_WITHOUT_PACKS : 0;
	}
	msg.raw = buffer_bytes(&staged);
	link_send(r->link, &msg);
	buffer_fini(&staged);
}

/* A job is done. False: receiving it ended meanwhile, or it failed. */
static bool job_succeeded(struct snapshot_receiver *r)
{
	struct member_partition *p = r->partition;
	struct writer *w = p->writer;

	r->is_working = false;
	if (w->is_closed || r->link == NULL) {
		stop_receiving(r);
		return false;
	}
	if (r->is_ok)
		return true;
	receiving_failed(r);
	return false;
}

static void open_done(void *arg)
{
	struct snapshot_receiver *r = arg;
	struct member_partition *p = r->partition;
	struct writer *w = p->writer;

	r->lsn = r->opened;
	if (!job_succeeded(r))
		return;
	r->has_asked = true;
	r->state = RECEIVE_RUNNING;
	log_event(LOG_INFO, "driver.copy.begun", LOG_STR("member", w->peers[r->link->peer].name),
	          LOG_U64("lsn", r->lsn), LOG_U64("offset", store_incoming_size(r->in)),
	          LOG_U64("next", store_incoming_next(r->in)));
	send_message(r, MESSAGE_TAKE);
}

static void next_piece(struct snapshot_receiver *r);

static void piece_done(void *arg)
{
	struct snapshot_receiver *r = arg;
	struct member_partition *p = r->partition;
	struct writer *w = p->writer;
	bool is_last = r->piece->type == MESSAGE_BODIES && r->piece->next == 0;
	uint64_t n = r->piece->raw.n;
	struct link *l;

	r->first_complete_lsn = r->may_fill && r->piece->lsn == MESSAGE_WITHOUT_PACKS ? STORE_FILLING
	                                                                              : r->piece->committed;
	free_piece(&r->piece);
	if (!job_succeeded(r))
		return;
	r->queued -= n + sizeof(*r->piece);
	r->stored += n;
	send_message(r, MESSAGE_TAKEN);
	if (!is_last) {
		next_piece(r);
		return;
	}
	l = r->link;
	l->is_receiving = false;
	r->link = NULL;
	r->state = RECEIVE_READY;
	links_disconnect(w, l->peer);
}

static void next_piece(struct snapshot_receiver *r)
{
	struct list *at = r->is_working || r->state != RECEIVE_RUNNING ? NULL : list_shift(&r->pieces);

	if (at == NULL)
		return;
	r->piece = LIST_OBJECT(at, struct piece, waiting);
	start_job(r, piece_job, piece_done);
}

static void tell_deferred_term(struct snapshot_receiver *r)
{
	struct member_partition *p = r->partition;
	struct writer *w = p->writer;
	struct replica_event ev = { .type = EVENT_CONFIG };

	if (!r->has_term)
		return;
	r->has_term = false;
	ev.term.epoch = r->epoch;
	ev.term.master = buffer_bytes(&r->master);
	ev.term.in_sync = buffer_bytes(&r->in_sync);
	core_event(w, &ev);
}

static void place_done(void *arg)
{
	struct snapshot_receiver *r = arg;
	struct member_partition *p = r->partition;
	struct writer *w = p->writer;

	r->is_working = false;
	p->is_replacing = false;
	if (w->is_closed) {
		stop_receiving(r);
		return;
	}
	if (r->is_ok && !r->is_placed) {
		log_event(LOG_ERROR, "driver.copy.unusable", LOG_FAULT(&r->why));
		writer_end_process(w);
		return;
	}
	store_reopen_done(p->store);
	cleanup_restart(p);
	archiver_restart(p);
	w->o->events->on_replaced(w->o->arg, w->number);
	if (!r->is_ok) {
		receiving_failed(r);
	} else {
		if (!r->clears)
			log_event(LOG_INFO, "driver.copy.taken", LOG_U64("lsn", r->lsn),
			          LOG_U64("floor", r->first_complete_lsn), LOG_U64("octets", r->stored),
			          LOG_NS("dur", (clock_mono_ms() - r->began_ms) * 1000000));
		r->room = r->index_growth = 0;
		stop_receiving(r);
		full_replica_note_progress(w);
		core_event_journal(w, EVENT_COPIED);
		pack_repair_restart(p);
		scrub_restart(p);
	}
	tell_deferred_term(r);
	links_dial_again(w);
}

/* Orders. */

void snapshot_receive_begin(struct member_partition *p, size_t peer, const struct peer_message *msg)
{
	struct writer *w = p->writer;
	struct snapshot_receiver *r = p->receiver;
	struct link *l = w->peers[peer].link;

	if (l == NULL)
		return;
	/* A job for an earlier snapshot may still be under way: the master offers again. */
	if (r->is_working || r->state == RECEIVE_READY || (r->state == RECEIVE_RUNNING && r->link != l)) {
		links_disconnect(w, peer);
		return;
	}
	/* Another offer on one connection: what was asked for is away. */
	if (r->link != l)
		r->has_asked = false;
	stop_receiving(r);
	r->link = l;
	l->is_receiving = true;
	r->lsn = r->offered = msg->copy.lsn;
	r->origin = msg->copy.offset;
	r->total = msg->copy.total;
	r->progress = (struct progress){ .left = msg->copy.left };
	r->began_ms = clock_mono_ms();
	r->stored = 0;
	r->state = RECEIVE_OPENING;
	start_job(r, open_job, open_done);
}

void snapshot_receive_message(struct link *l, const struct peer_message *msg)
{
	struct snapshot_receiver *r = l->writer->partition->receiver;
	struct piece *piece;

	if (msg->type == MESSAGE_PIECE && msg->raw.n == 0)
		return; /* a sign of life */
	if (!l->is_receiving || r->link != l || r->state != RECEIVE_RUNNING || msg->copy.lsn != r->lsn ||
	    r->queued > 2 * store_entry_max()) {
		link_drop(l, "a copy comes that was not asked for");
		return;
	}
	piece = must_calloc(1, sizeof(*piece));
	piece->type = msg->type;
	piece->offset = msg->copy.offset;
	piece->next = msg->copy.next;
	piece->committed = msg->committed;
	piece->lsn = msg->lsn;
	buffer_add(&piece->raw, msg->raw);
	r->queued += msg->raw.n + sizeof(*piece);
	r->total = msg->copy.total;
	progress_note(&r->progress, clock_mono_ms(), msg->copy.left);
	list_push(&r->pieces, &piece->waiting);
	next_piece(r);
}

static void remove_job(void *arg)
{
	struct snapshot_receiver *r = arg;

	r->is_ok = store_incoming_begun(r->dir) == 0 || store_incoming_remove(r->dir, &r->why);
}

static void remove_done(void *arg)
{
	struct snapshot_receiver *r = arg;

	r->is_working = false;
	r->room = r->index_growth = 0;
	if (!r->is_ok)
		log_event(LOG_WARNING, "driver.copy.left", LOG_FAULT(&r->why));
}

void snapshot_receive_discard(struct member_partition *p)
{
	if (p->receiver->state == RECEIVE_IDLE && !p->receiver->is_working)
		start_job(p->receiver, remove_job, remove_done);
}

void snapshot_receive_clear(struct member_partition *p)
{
	struct snapshot_receiver *r = p->receiver;

	if (r->state != RECEIVE_IDLE || r->is_working)
		return;
	r->state = RECEIVE_READY;
	r->clears = true;
	r->began_ms = clock_mono_ms();
}

uint64_t snapshot_receive_staged(const struct member_partition *p)
{
	const struct snapshot_receiver *r = p->receiver;

	return fill_staged(p) + (r->room != 0 && r->total > r->progress.left ? r->total - r->progress.left : 0);
}

void snapshot_receive_end(struct link *l)
{
	struct snapshot_receiver *r = l->writer->partition->receiver;

	if (!l->is_receiving)
		return;
	l->is_receiving = false;
	r->link = NULL;
	clear_pieces(r);
	if (!r->is_working)
		stop_receiving(r);
}

/* Nothing of this member's own work is under way, and nobody else's: what is there can be put aside. */
static bool partition_is_quiet(struct member_partition *p)
{
	struct writer *w = p->writer;

	return replica_role(w->core) != REPLICA_MASTER && !turn_is_open(p) && !flusher_is_busy(p) &&
	       !follower_is_applying(p) && !maintenance_is_busy(p) && !journal_gap_is_busy(p) &&
	       !pack_repair_is_busy(p) && !fill_is_busy(p) && snapshot_send_is_idle(p) && !partition_has_readers(p);
}

static bool may_still_clear(const struct snapshot_receiver *r)
{
	const struct writer *w = r->partition->writer;

	return (replica_in_sync(w->core) >> w->self & 1) == 0 && clock_mono_ms() < r->began_ms + CLEAR_WAIT_MS;
}

void snapshot_receive_tick(struct member_partition *p)
{
	struct writer *w = p->writer;
	struct snapshot_receiver *r = p->receiver;

	if (r->state != RECEIVE_READY)
		return;
	if (replica_role(w->core) == REPLICA_MASTER || (r->clears && !may_still_clear(r))) {
		stop_receiving(r); /* by an operator's order, with what it had */
		if (replica_role(w->core) != REPLICA_MASTER)
			links_dial_again(w);
		return;
	}
	for (size_t i = 0; i < w->count; i++) {
		snapshot_send_forget_kept(p, i);
		links_disconnect(w, i); /* who has called us meanwhile; nobody else gets in until it is done */
	}
	journal_gap_close(p); /* of what goes */
	if (!partition_is_quiet(p) || !store_reopen_begin(p->store))
		return;
	if (r->clears)
		log_event(LOG_WARNING, "driver.copy.discarded", LOG_STR("dir", p->dir),
		          LOG_U64("lsn", store_last_lsn(p->store)), LOG_U64("snapshot", w->full.received));
	r->old_bytes = store_mail_bytes(p->store);
	r->state = RECEIVE_PLACING;
	r->is_placed = false;
	p->is_replacing = true;
	start_job(r, place_job, place_done);
}

bool snapshot_receive_is_waiting(const struct member_partition *p)
{
	return p->receiver->state == RECEIVE_READY || p->receiver->state == RECEIVE_PLACING;
}

void snapshot_receive_defer_term(struct member_partition *p, uint64_t epoch, struct bytes master, struct bytes in_sync)
{
	struct snapshot_receiver *r = p->receiver;

	r->has_term = true;
	r->epoch = epoch;
	buffer_clear(&r->master);
	buffer_add(&r->master, master);
	buffer_clear(&r->in_sync);
	buffer_add(&r->in_sync, in_sync);
}

void snapshot_receive_status(const struct member_partition *p, struct buffer *to)
{
	static const char *const states[] = { "", "preparing", "taking", "placing", "placing" };
	const struct snapshot_receiver *r = p->receiver;

	if (r->state == RECEIVE_IDLE) {
		fill_status(p, to);
		return;
	}
	json_key(to, "copy");
	buffer_add_u8(to, '{');
	json_key_string(to, "state", bytes_of(states[r->state]));
	json_key_u64(to, "lsn", r->lsn);
	progress_json(to, &r->progress, r->total);
	buffer_add_u8(to, '}');
}

uint64_t snapshot_receive_left(const struct member_partition *p)
{
	return p->receiver->state == RECEIVE_IDLE ? fill_left(p) : p->receiver->progress.left;
}

void snapshot_receive_open(struct member_partition *p)
{
	p->receiver = must_calloc(1, sizeof(*p->receiver));
	p->receiver->partition = p;
	list_init(&p->receiver->pieces);
	p->receiver->dir = p->dir;
}

void snapshot_receive_free(struct member_partition *p)
{
	stop_receiving(p->receiver);
	buffer_fini(&p->receiver->master);
	buffer_fini(&p->receiver->in_sync);
	free(p->receiver);
	p->receiver = NULL;
}
